/**
 * Verify where a provider answers otherwise than its records say: a private zone, and addresses in place of a CNAME.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { parseConfig } from "../../../../src/config/config.js";
import type { ClusterConfig } from "../../../../src/core/model/config.js";
import { startDnsServer } from "../../../../src/witness/name-server/server.js";
import type { DnsZoneData } from "../../../../src/witness/name-server/zone.js";
import { runningClock } from "../../../support/loop-clock.js";
import { startRoute53 } from "../../../support/route53.js";
import { actuatorOf, order } from "../../../witness/steps/fixture.js";

runningClock();

const WWW = "www.example.com";
const ZONE = "example.com";

type Records = readonly {
  readonly name: string;
  readonly type: "A" | "TXT" | "CNAME";
  readonly value: string;
}[];

/** A name server with these records; `read` is called for each question. */
async function server(context: TestContext, read: () => Records): Promise<string> {
  const times = { refreshSeconds: 60, retrySeconds: 60, expireSeconds: 60, minimumSeconds: 1, ttlSeconds: 5 };
  const soa = { mname: "ns.example.com", rname: "a.example.com", ...times };
  const lookup = (): DnsZoneData => {
    const records = read().map(({ name, type, value }) => ({ name, type, ttlSeconds: 5, values: [value] }));
    const facts = { serial: 1, ns: ["ns.example.com"], stale: false, staleness: "stale" as const };
    return { zones: [{ name: ZONE, soa, records, ...facts }] };
  };
  const dns = await startDnsServer({ host: "127.0.0.1", port: 0, lookup });
  context.after(() => dns.close());
  return `127.0.0.1:${dns.port}`;
}

function configure([a, b]: readonly [string, string], route: string, verify: string): ClusterConfig {
  const text = `cluster: acme
version: 1
witnesses: { w-a: { peer: h:1, admin: h:2 } }
sites: [a, b]
groups:
  shop:
    fence: none
    sites:
      a: { targets: { web: { tcp: a:1 } }, records: { ${WWW}: { ${a} } } }
      b: { targets: { web: { tcp: b:1 } }, records: { ${WWW}: { ${b} } } }
    route: [{ ${route} }]
    verify: { ${verify} }
`;
  const result = parseConfig(text, "fixture");
  assert.ok(result.kind === "accepted", JSON.stringify(result));
  return result.config;
}

test("for a private zone Route 53 itself and the listed resolvers are believed", async (context) => {
  const api = await startRoute53();
  context.after(() => api.close());
  const ResourceRecords = [{ Value: "ns-0.awsdns-00.com." }, { Value: "ns-512.awsdns-00.net." }];
  api.put({ Name: ZONE, Type: "NS", TTL: 172_800, ResourceRecords });
  const key = `key: { id: ${api.id}, secretEnv: K }`;
  const route = `route53: { zone: ${ZONE}, hostedZoneId: ${api.zoneId}, url: "${api.url}", ${key} }`;
  const secrets = () => Promise.resolve(Buffer.from(api.secret));
  let address = "192.0.2.1";
  const resolver = await server(context, () => [{ name: WWW, type: "A", value: address }]);
  const verify = async (lines: string) => {
    const config = configure(["A: 192.0.2.1", "A: 192.0.2.2"], route, `timeout: 4s${lines}`);
    return actuatorOf(context, config, { secrets }).actuator.run(order(config, "verify"));
  };
  const listed = `, resolvers: "${resolver}"`;
  const cached = await verify(listed);
  assert.deepEqual([cached.code, cached.reached], ["ok", "announced"], cached.message);
  address = "192.0.2.2";
  const seen = await verify(listed);
  assert.deepEqual([seen.code, seen.reached], ["ok", "observed"], seen.message);
  const alone = await verify("");
  assert.deepEqual([alone.code, alone.reached], ["ok", "announced"], alone.message);
  assert.match(alone.message, /private zone/);
});

test("where Cloudflare answers with the addresses behind a CNAME, the epoch record tells", async (context) => {
  let epoch = 6;
  let alias: Records = [];
  const dns = await server(context, () => [
    ...(alias.length > 0 ? alias : [{ name: WWW, type: "A" as const, value: "198.51.100.7" }]),
    {
      name: `_pointsman.${WWW}`,
      type: "TXT",
      value: `epoch=${epoch} site=${epoch === 7 ? "b" : "a"} group=shop`,
    },
  ]);
  const route = `cloudflare: { zone: ${ZONE}, zoneId: abc, secretEnv: K }`;
  const aliases = ["CNAME: old.example.net", "CNAME: new.example.net"] as const;
  const config = configure(aliases, route, `servers: "${dns}", timeout: 1s`);
  const verify = () => actuatorOf(context, config).actuator.run(order(config, "verify"));
  const early = await verify();
  assert.equal(early.code, "dns_not_converged", early.message);
  epoch = 7;
  const flat = await verify();
  assert.equal(flat.code, "ok", flat.message);
  alias = [{ name: WWW, type: "CNAME", value: "old.example.net" }];
  const wrong = await verify();
  assert.equal(wrong.code, "dns_not_converged", "a CNAME that is shown is compared");
});
