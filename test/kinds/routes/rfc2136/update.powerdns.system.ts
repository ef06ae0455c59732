/** What PowerDNS says of a wrong signature: nothing but "no", so the message has to name all that it may be. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type DnsRouteOptions, routeDns } from "../../../../src/kinds/routes/rfc2136/update.js";
import { testKey } from "../../../support/name-servers.js";
import { skipPowerdns, startPowerdns } from "../../../support/powerdns.js";

test("a wrong secret, an unknown key and a wrong clock are named as what may be wrong", {
  skip: skipPowerdns(),
}, async (context) => {
  const server = await startPowerdns();
  context.after(() => server.close());
  const good = testKey("pointsman");
  server.util("import-tsig-key", good.name, good.algorithm, good.secret.toString("base64"));
  server.util("set-meta", "example.com", "TSIG-ALLOW-DNSUPDATE", good.name);
  const records = [{ name: "www.example.com", type: "A" as const, values: ["192.0.2.1"] }];
  const route = (key: typeof good, options: DnsRouteOptions = {}) =>
    routeDns(
      {
        group: "shop",
        epoch: 1,
        site: "a",
        zone: "example.com",
        servers: [server.address],
        key,
        ttlSeconds: 5,
        records,
        knownValues: [{ site: "a", records }],
        timeoutMs: 60_000,
      },
      new AbortController().signal,
      options,
    );
  for (const [key, options] of [
    [{ ...good, secret: Buffer.alloc(32, 7) }, {}],
    [{ ...good, name: "nobody" }, {}],
    [good, { wallClockMs: () => Date.now() + 3_600_000 }],
  ] as const) {
    const outcome = await route(key, options);
    assert.deepEqual([outcome.kind, outcome.code], ["failed", "dns_notauth"], outcome.message);
    assert.match(
      outcome.message,
      new RegExp(`key "${key.name}" has another name, secret or algorithm.*clocks`),
    );
  }
  const outcome = await route(good);
  assert.equal(outcome.kind, "done", outcome.message);
});
