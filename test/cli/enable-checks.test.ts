/** What `enable` refuses, and what it asks about. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { after, test } from "node:test";
import { risksOf } from "../../src/cli/config/enable-checks.js";
import type { GroupReport } from "../../src/core/model/admin.js";
import { accept } from "../config/fixture.js";

const PAGER = 'notify: { pager: { webhook: { url: "http://127.0.0.1:1/" } } }';

const other = createServer((socket) => socket.on("error", () => {}).end("no database"));
await once(other.listen(0, "127.0.0.1"), "listening");
after(() => other.close());
const USUAL = [(other.address() as AddressInfo).port, 2];

function risks(keys: string, { ports = USUAL, top = PAGER, witnesses = 3, reports = [] as unknown[] } = {}) {
  const all = [1, 2, 3]
    .slice(0, witnesses)
    .map((at) => `w${at}: { peer: "127.0.0.1:1${at}", admin: "127.0.0.1:2${at}" }`);
  const [a, b] = ports.map((port) => `{ targets: { db: { tcp: "127.0.0.1:${port}" } } }`);
  const { config } = accept(`cluster: c
version: 1
witnesses: { ${all.join(", ")} }
sites: [a, b]
${top}
groups:
  shop: { mode: observe, sites: { a: ${a}, b: ${b} }, ${keys} }
`);
  return risksOf(config, config.groups, reports as GroupReport[]);
}

test("three witnesses and a receiver for the group leave nothing to ask", async () => {
  assert.deepEqual(await risks("fence: agent"), []);
  assert.match((await risks("fence: agent", { witnesses: 2 })).join(), /two witnesses.*invite witness/);
  assert.match((await risks("fence: agent", { top: "" })).join(), /nobody is told.*notify add/);
});

test("a server that cannot be reached may be a database", async () => {
  assert.match(
    (await risks("fence: agent", { ports: [1, 2] })).join(),
    /cannot reach 127.0.0.1:1 and .*`data`/,
  );
  assert.deepEqual(await risks("fence: none", { ports: [1, 2] }), []);
});

test("a change of a host's source address is asked about", async () => {
  const cautions = [
    { code: "address_is_source", message: "this host sends from it" },
    { code: "cold_standby", message: "something else" },
  ];
  const reports = [{ group: { id: "shop" }, readiness: { cautions } }];
  assert.deepEqual(await risks("fence: agent", { reports }), ["this host sends from it"]);
});

test("a database that nothing would promote is refused, on whichever port it answers", async (t) => {
  const postgresql = createServer((socket) =>
    socket.on("error", () => {}).once("data", () => socket.end("N")),
  );
  await once(postgresql.listen(0, "127.0.0.1"), "listening");
  t.after(() => postgresql.close());
  const { port } = postgresql.address() as AddressInfo;
  await assert.rejects(risks("fence: agent", { ports: [1, port] }), /checks PostgreSQL at .*`promote` hook/);
  await assert.rejects(risks("fence: agent", { ports: [3306, 1] }), /checks a database at 127.0.0.1:3306/);
  assert.match((await risks("fence: none", { ports: [port, 1] })).join(), /unless it stores nothing/);
  for (const keys of [
    "fence: agent, data: { loss: none }",
    "fence: agent, promote: { exec: [/bin/true] }",
    "fence: { agent: { promote: 5s } }",
  ])
    assert.deepEqual(await risks(keys, { ports: [port, 1] }), [], keys);
  assert.deepEqual(
    await risks("fence: agent", { ports: [port, port] }),
    [],
    "a server that both sites share",
  );
});
