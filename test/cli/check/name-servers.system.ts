/** `pointsman config check --probe-rtt`: name servers that tell their secondaries late are named with the remedy. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { parseConfig } from "../../../src/config/config.js";
import { adviseNameServers } from "../../../src/kinds/routes/rfc2136/advise-servers.js";
import { type NameServerKind, skipNameServer, startNameServer } from "../../support/name-servers.js";
import { skipPowerdns, startPowerdns } from "../../support/powerdns.js";

const ZONE = "example.com";

/** What is said of a server that takes the updates of so many groups. */
async function advise(address: string | string[], groups: number): Promise<string[]> {
  const group = (at: number): string => {
    const site = (name: string) =>
      `${name}: { targets: { web: { tcp: h:1 } }, records: { g${at}.${ZONE}: { A: 192.0.2.1 } } }`;
    return `  g${at}: { fence: none, sites: { ${site("a")}, ${site("b")} }, route: [{ rfc2136: { zone: ${ZONE}, server: ${JSON.stringify(address)} } }] }`;
  };
  const text = `cluster: c
version: 1
witnesses: { w-a: { peer: h:1, admin: h:2 } }
sites: [a, b]
groups:
${Array.from({ length: groups }, (_, at) => group(at)).join("\n")}
`;
  const result = parseConfig(text, "test.yaml");
  assert.ok(result.kind === "accepted", JSON.stringify(result));
  const advice = await adviseNameServers(result.config);
  return advice.map(({ code, remedy }) => `${code}: ${remedy}`);
}

const start = async (context: TestContext, kind: NameServerKind, nameServers: readonly string[]) => {
  const records = ["ns1 IN A 127.0.0.1", "ns2 IN A 127.0.0.1"];
  const server = await startNameServer(kind, { zone: ZONE, nameServers, records });
  context.after(() => server.close());
  return server.address;
};

test("BIND, where several groups move names in one zone; Knot tells each change at once", {
  skip: skipNameServer("bind") || skipNameServer("knot"),
}, async (context) => {
  const both = ["ns1", "ns2"];
  const bind = await start(context, "bind", both);
  assert.deepEqual(await advise(bind, 1), []);
  assert.deepEqual(await advise(bind, 2), ["secondaries_late: Write `notify-delay 0;` in its options."]);
  assert.deepEqual(await advise(await start(context, "bind", ["ns1"]), 2), []);
  assert.deepEqual(await advise(await start(context, "knot", both), 2), []);
});

test("PowerDNS, unless it has no secondaries", { skip: skipPowerdns() }, async (context) => {
  const server = await startPowerdns({ zone: ZONE });
  context.after(() => server.close());
  assert.deepEqual(await advise(server.address, 1), []);
  const records = ["ns1", "ns2"].map((name) => ({ content: `${name}.${ZONE}.`, disabled: false }));
  const rrsets = [{ name: `${ZONE}.`, type: "NS", ttl: 60, changetype: "REPLACE", records }];
  await server.api("PATCH", `/zones/${ZONE}.`, { rrsets });
  assert.deepEqual(await advise(server.address, 1), [
    "secondaries_late: Run once on that server: pdnsutil set-meta example.com NOTIFY-DNSUPDATE 1",
  ]);
});

test("two PowerDNS servers that take the same updates", { skip: skipPowerdns() }, async (context) => {
  const servers = [await startPowerdns({ zone: ZONE }), await startPowerdns({ zone: ZONE })];
  for (const server of servers) context.after(() => server.close());
  const addresses = servers.map(({ address }) => address);
  assert.deepEqual(await advise(addresses, 1), ["several_writers: Name only one of them."]);
});
