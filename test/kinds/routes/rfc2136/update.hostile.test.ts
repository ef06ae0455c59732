/** The route step at name servers that send what no name server should: it is their fault, and the others are asked. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeValue, TYPE } from "../../../../src/io/dns/rdata.js";
import { type DnsRouteRequest, routeDns } from "../../../../src/kinds/routes/rfc2136/update.js";
import { encodeEpochMark } from "../../../../src/kinds/routes/zone/epoch.js";
import { recordOf, speaker } from "../../../io/dns-client/speaker.js";
import { runningClock } from "../../../support/loop-clock.js";

runningClock();

const never = new AbortController().signal;
const EPOCH_NAME = "_pointsman.app.example.test";
const records = [{ name: "app.example.test", type: "A" as const, values: ["192.0.2.2"] }];

function request(servers: readonly string[], more: Partial<DnsRouteRequest> = {}): DnsRouteRequest {
  return {
    group: "shop",
    epoch: 7,
    site: "b",
    zone: "example.test",
    servers,
    key: null,
    ttlSeconds: 30,
    records,
    knownValues: [{ site: "b", records }],
    timeoutMs: 3000,
    ...more,
  };
}

test("an epoch record that cannot be read is its server's fault, and the next one is asked", async (t) => {
  const bad = await speaker(t, ({ name, type }) =>
    type === TYPE.TXT ? { answers: [recordOf(name, type, Buffer.from([9, 1]))] } : {},
  );
  // Here all stands as ordered.
  const good = await speaker(t, ({ name, type }) => {
    if (name === EPOCH_NAME)
      return {
        answers: [recordOf(name, type, encodeEpochMark({ epoch: 7, site: "b", group: "shop" }))],
      };
    return type === TYPE.A ? { answers: [recordOf(name, type, encodeValue("A", "192.0.2.2"))] } : {};
  });
  const outcome = await routeDns(request([bad, good]), never);
  assert.equal(outcome.kind, "done", outcome.message);
  const alone = await routeDns(request([bad]), never);
  assert.deepEqual([alone.kind, alone.code, alone.retriable], ["failed", "dns_malformed", true]);
  assert.ok(alone.message.includes(bad), alone.message);
});

test("a long text that somebody left at a name does not fill the log", async (t) => {
  const text = encodeValue("TXT", "x\n".repeat(20_000));
  const server = await speaker(t, ({ name, type }) =>
    type === TYPE.TXT ? { answers: [recordOf(name, type, text)] } : {},
  );
  const outcome = await routeDns(request([server]), never);
  assert.equal(outcome.code, "foreign_change");
  assert.ok(outcome.message.length < 2000 && !outcome.message.includes("\n"), outcome.message.slice(0, 200));
});

test("a group that no DNS message can hold is reported as such", async (t) => {
  const server = await speaker(t, () => ({}));
  const values = Array.from({ length: 300 }, (_, at) => `${at} ${"x".repeat(240)}`);
  const much = [{ name: "app.example.test", type: "TXT" as const, values }];
  const outcome = await routeDns(request([server], { records: much, knownValues: [] }), never);
  assert.deepEqual([outcome.kind, outcome.code], ["failed", "dns_invalid_request"]);
  assert.match(outcome.message, /takes \d+ bytes, but a DNS message has room for/);
});
