/** The client library against real admin servers whose answers the test chooses. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { after, before, beforeEach, test } from "node:test";
import { promisify } from "node:util";
import { refuse } from "../../src/core/model/admin.js";
import { AdminClient, AdminError } from "../../src/index.js";
import { type AdminServer, startAdminServer } from "../../src/witness/admin/server.js";
import { SILENT_LOG } from "../support/silent-log.js";
import { silentPort } from "../support/silent-port.js";
import { until } from "../support/until.js";
import { SampleBackend, STATUS } from "../witness/admin/samples.js";

const [first, second] = [new SampleBackend(), new SampleBackend()];
const usual = first.answer;
let servers: AdminServer[];
let address: string[];
let client: AdminClient;

before(async () => {
  const start = (backend: SampleBackend) =>
    startAdminServer({ address: "127.0.0.1:0", backend, log: SILENT_LOG, version: "0.2.0" });
  servers = await Promise.all([first, second].map(start));
  address = servers.map(({ port }) => `127.0.0.1:${port}`);
  client = new AdminClient({ address, identity: "none", by: "anna", timeoutMs: 60_000, patienceMs: 120_000 });
});
after(() => Promise.all(servers.map((server) => server.close(0))));
beforeEach(() => {
  for (const backend of [first, second]) {
    backend.answer = usual;
    backend.requests.length = 0;
  }
});

const failure = (kind: AdminError["kind"], code: string, message: RegExp) => (error: unknown) => {
  assert.ok(error instanceof AdminError, String(error));
  assert.deepEqual([error.kind, error.code], [kind, code]);
  assert.match(error.message, message);
  return true;
};

test("each change reaches the witness with only its required fields", async () => {
  const group = "shop";
  const witness = "w4";
  await client.switchover({ group, to: "lyon" });
  await client.hold({ group, reason: "work", by: "ben" });
  await client.resume({ group });
  await client.rejoin({ group, site: "a", discard: true });
  await client.approve({ group });
  await client.reject({ group, reason: "no" });
  await client.abort({ group });
  await client.transferLeader({ to: witness });
  await client.addMember({ witness, peers: ["192.0.2.4:7400"], admin: "192.0.2.4:7401" });
  await client.promoteMember({ witness });
  await client.removeMember({ witness });
  await client.replaceMember({ witness });
  const seen = [...first.requests, ...second.requests].map((request) => [
    request.kind,
    "by" in request ? request.by : null,
  ]);
  assert.deepEqual(Object.fromEntries(seen), {
    switchover: "anna",
    hold: "ben",
    resume: "anna",
    rejoin: "anna",
    approve: "anna",
    reject: "anna",
    abort: "anna",
    transfer: null,
    member_add: "anna",
    member_promote: "anna",
    member_remove: "anna",
    member_replace: "anna",
  });
});

test("a write whose outcome is unknown is repeated under the same name, and the next write has another", async () => {
  let tries = 0;
  for (const backend of [first, second])
    backend.answer = (request) =>
      ++tries === 1 ? refuse("unknown_outcome", "the leader was lost") : usual(request);
  const names = (): unknown[] =>
    [...first.requests, ...second.requests].map((request) => "session" in request && request.session?.id);
  assert.equal((await client.switchover({ group: "shop", to: "lyon" })).epoch, 6);
  assert.equal(names().length, 2);
  assert.equal(new Set(names()).size, 1);
  await client.resume({ group: "shop" });
  assert.equal(new Set(names()).size, 2);
  const session = { id: "a-name-of-the-callers", sequence: 7 };
  await client.resume({ group: "shop", session });
  assert.ok(names().includes(session.id));
});

test("a refused login does not hide that an earlier try may have been decided", async () => {
  let tries = 0;
  for (const backend of [first, second])
    backend.answer = () => refuse(++tries === 1 ? "unknown_outcome" : "no_identity", `try ${tries}`);
  await assert.rejects(client.revokeAccess({ name: "ci" }), failure("unknown", "unknown_outcome", /try 1/));
});

test("a write gets a session even if the caller's is undefined", async () => {
  await client.write({ kind: "resume", group: "shop", by: "anna", session: undefined as never });
  assert.ok([...first.requests, ...second.requests].every((request) => "session" in request));
});

test("a condition reaches the witness, and a field that would be dropped is refused", async () => {
  const misspelt = { group: "shop", to: "lyon", if_epoch: 3 };
  await assert.rejects(client.switchover(misspelt), failure("usage", "usage", /if_epoch is not a field/));
  const repeatable = { name: "ci", session: { id: "a-name-of-the-callers", sequence: 1 } };
  await assert.rejects(client.grantAccess(repeatable), failure("usage", "usage", /no session/));
  await client.switchover({ group: "shop", to: "lyon", ifEpoch: 3, despiteChecks: false });
  const sent = [...first.requests, ...second.requests];
  assert.deepEqual(
    sent.map((request) => "ifEpoch" in request && request.ifEpoch),
    [3],
  );
});

test("an error says what the caller may do next", async () => {
  await assert.rejects(client.explain({ group: "blog" }), failure("refused", "unknown_group", /blog/));
  const once = new AdminClient({ address, identity: "none", patienceMs: 0, timeoutMs: 60_000 });
  for (const [code, kind] of [
    ["no_leader", "unreachable"],
    ["unknown_outcome", "unknown"],
  ] as const) {
    for (const backend of [first, second]) backend.answer = () => refuse(code, "as the witness says");
    await assert.rejects(once.resume({ group: "shop" }), failure(kind, code, /as the witness says/));
  }
});

test("wrong options and requests are refused before anything is sent", async () => {
  for (const [options, message] of [
    [{ adress: "192.0.2.1:7401" }, /no option adress/],
    [{ address: "192.0.2.1" }, /address is "192.0.2.1": give host:port/],
    [{ address: [] }, /address is \[\]/],
    [{ timeoutMs: "10s" }, /timeoutMs is of type string/],
    [{ patienceMs: -1 }, /patienceMs is -1/],
    [{ token: "pm_x", caFile: "" }, /needs caFile/],
    ["192.0.2.1:7401", /not an object/],
  ] as const)
    assert.throws(() => new AdminClient(options as never), failure("usage", "usage", message));
  assert.doesNotThrow(
    () => new AdminClient({ address: "/run/admin.sock", token: "pm_x", caFile: "" }),
    "a socket needs no login",
  );
  await assert.rejects(client.explain("shop" as never), failure("usage", "usage", /give an object/));
  await assert.rejects(client.history({ since: 5 as never }), failure("usage", "usage", /since is 5/));
  await assert.rejects(client.history({ limit: 1e6 }), failure("refused", "invalid", /limit/));
  await assert.rejects(
    client.switchover({ group: "shop", to: 5 as never }),
    failure("refused", "invalid", /^to /),
  );
  await assert.rejects(client.hold({ group: "shop" } as never), failure("refused", "invalid", /^reason /));
  await assert.rejects(
    client.addMember({ witness: "w4", peers: "192.0.2.4:7400" } as never),
    failure("refused", "invalid", /wrong type/),
  );
  assert.deepEqual([...first.requests, ...second.requests], []);
});

test("whoever leaves the loop of a watch ends it at the witness", async () => {
  const listening = (): number => first.listeners.size + second.listeners.size;
  for await (const event of client.watch()) {
    assert.equal(event.kind, "started");
    assert.equal(listening(), 1);
    break;
  }
  await until("nobody listens", () => listening() === 0);
});

test("a program ends when it is done, although its first address is that of a dead site", async (t) => {
  const dead = await silentPort();
  t.after(() => dead.close());
  const options = { address: [`127.0.0.1:${dead.port}`, ...address], identity: "none", timeoutMs: 50_000 };
  const program = `
    import { AdminClient } from ${JSON.stringify(new URL("../../src/index.js", import.meta.url))};
    console.log((await new AdminClient(${JSON.stringify(options)}).status()).cluster);`;
  // The system would try for two minutes.
  const ended = promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], {
    timeout: 60_000,
  });
  assert.equal((await ended).stdout, `${STATUS.cluster}\n`);
});
