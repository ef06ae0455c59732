/** The client's sockets: none outlives its call, and a witness that has too many is recognised. */
import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, type TestContext, test } from "node:test";
import { connectAdmin } from "../../src/client/connection.js";
import { AdminClient } from "../../src/index.js";
import { RESERVED_SLOTS, UNAUTHENTICATED_PER_SOURCE_MAX } from "../../src/io/limits/tcp-ports.js";
import { TcpListener } from "../../src/io/listener/listener.js";
import { Logins } from "../../src/io/tls/logins.js";
import { startAdminServer } from "../../src/witness/admin/server.js";
import { run } from "../cli/command.js";
import { MemoryLog } from "../protocol/transport/memory-log.js";
import { filesOf, TestAuthority } from "../support/certificates.js";
import { SILENT_LOG } from "../support/silent-log.js";
import { until } from "../support/until.js";
import { SampleBackend } from "../witness/admin/samples.js";

const LONG_MS = 600_000;
const folder = mkdtempSync(join(tmpdir(), "pointsman-connections-"));
after(() => rmSync(folder, { recursive: true }));

const ca = await TestAuthority.create();
const person = await ca.issue("admin/anna");
const IDENTITY = join(folder, "identity.pem");
writeFileSync(IDENTITY, person.key + person.cert + ca.authority.cert, { mode: 0o600 });

async function witness(t: TestContext, logins = new Logins(null, SILENT_LOG)): Promise<string> {
  const backend = new SampleBackend();
  const options = { address: "127.0.0.1:0", backend, log: SILENT_LOG, version: "0", logins };
  const server = await startAdminServer(options);
  t.after(() => server.close(0));
  return `127.0.0.1:${server.port}`;
}

/** Listens on TCP, or at `path`, and never closes a connection by itself. */
async function server(t: TestContext, serve: (socket: Socket) => void, path?: string): Promise<string> {
  const sockets: Socket[] = [];
  const listening = createServer({ allowHalfOpen: true }, (socket) => {
    sockets.push(socket.on("error", () => {}));
    serve(socket);
  }).listen(path === undefined ? { host: "127.0.0.1", port: 0 } : { path });
  t.after(() => {
    listening.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(listening, "listening");
  return path === undefined ? `127.0.0.1:${(listening.address() as AddressInfo).port}` : `unix:${path}`;
}

/** Like a witness that freezes once a client is connected: it only sends an empty SETTINGS frame of HTTP/2. */
function greet(socket: Socket): void {
  socket.write(Buffer.from("000000040000000000", "hex"));
}

/** The sockets that this process dials from now on. */
function dials(t: TestContext): readonly Socket[] {
  const sockets: Socket[] = [];
  const onSocket = (message: unknown): void => void sockets.push((message as { socket: Socket }).socket);
  subscribe("net.client.socket", onSocket);
  t.after(() => {
    unsubscribe("net.client.socket", onSocket);
    for (const socket of sockets) socket.destroy();
  });
  return sockets;
}

function allClosed(sockets: readonly Socket[]): Promise<boolean> {
  return until("every socket is closed", () => sockets.every(({ destroyed }) => destroyed));
}

const clientOf = (address: string | string[], timeoutMs = LONG_MS): AdminClient =>
  new AdminClient({ address, identity: "none", timeoutMs, patienceMs: 0 });

for (const [name, call] of Object.entries<(client: AdminClient) => Promise<unknown>>({
  "a read": (client) => client.status(),
  "a write": (client) => client.resume({ group: "shop" }),
  "a beat": (client) => client.beat({ name: "jobs" }),
  "a watch": (client) => client.watch().next(),
  "a backup": (client) => client.backup({ out: join(folder, "backup") }),
}))
  test(`${name} whose time has run out dials no more`, async (t) => {
    const [silent, healthy] = [await server(t, () => {}), await witness(t)];
    const sockets = dials(t);
    for (let i = 0; i < 30; i++)
      await assert.rejects(call(clientOf(silent, 1)), { code: "admin_unreachable" });
    await assert.rejects(connectAdmin(silent, 0), { code: "admin_unreachable" });
    const count = sockets.length;
    // A whole call gives whatever was left behind its turn.
    await clientOf(healthy).status();
    assert.equal(sockets.length, count + 1);
    await allClosed(sockets);
  });

test("a connection that is dropped late in its handshake is not dialled again", async (t) => {
  // By then gRPC's pause between two attempts is over.
  const dropping = await server(t, (socket) => void setTimeout(() => socket.destroy(), 300));
  const healthy = await witness(t);
  const sockets = dials(t);
  await assert.rejects(clientOf(dropping).status(), { code: "admin_unreachable" });
  await clientOf(healthy).status();
  assert.equal(sockets.length, 2);
});

test("a connection that became ready while another was in use is closed", async (t) => {
  const slow: Socket[] = [];
  const first = await server(t, (socket) => void slow.push(socket));
  const second = await witness(t);
  const sockets = dials(t);
  const { address } = await clientOf([first, second]).withWitness(async (connection) => {
    const socket = await until("the first address is dialled", () => slow[0]);
    greet(socket);
    let heard = "";
    socket.on("data", (bytes) => {
      heard += bytes.toString("hex");
    });
    await until("the client acknowledges the settings", () => heard.includes("000000040100000000"));
    return connection.request({ kind: "status", linearizable: false }, LONG_MS);
  });
  assert.equal(address, second);
  await allClosed(sockets);
});

for (const [name, path] of [
  ["port", undefined],
  ["local socket", join(folder, "admin.sock")],
])
  test(`a frozen witness's ${name} keeps no socket open`, async (t) => {
    const frozen = await server(t, greet, path);
    const sockets = dials(t);
    const connection = await connectAdmin(frozen, LONG_MS);
    await assert.rejects(connection.beat("jobs", 1), { code: "admin_no_answer" });
    connection.close();
    await allClosed(sockets);
  });

test("an aborted watch closes its connection, even if nobody reads on", async (t) => {
  const address = await witness(t, new Logins(await ca.endpoint("witness/w1"), SILENT_LOG));
  const sockets = dials(t);
  const stop = new AbortController();
  const events = new AdminClient({ address, identity: IDENTITY }).watch({ signal: stop.signal });
  assert.equal((await events.next()).value?.kind, "started");
  stop.abort();
  await allClosed(sockets);
  assert.equal((await events.next()).done, true);
});

for (const [name, identity] of [
  ["with", IDENTITY],
  ["without", "none"],
] as const)
  test(`a command ${name} TLS says that the witness has too many connections`, async (t) => {
    const log = new MemoryLog();
    // On a clock that stands still, no connection loses its slot.
    const listener = new TcpListener({
      ...{ port: "admin", connectionsMax: 1024, authTimeoutMs: LONG_MS, remembers: false },
      ...{ log, nowMs: () => 0, serve: () => {} },
    });
    t.after(() => listener.close());
    const port = await listener.listen({ host: "127.0.0.1", port: 0 });
    const leak = (): Promise<unknown> =>
      once(
        connect(port, "127.0.0.1").on("error", () => {}),
        "connect",
      );
    for (let i = 0; i < RESERVED_SLOTS + UNAUTHENTICATED_PER_SOURCE_MAX; i++) await leak();
    for (const verb of [["takeover", "--to", "a"], ["status"], ["watch"]]) {
      let isOver = false;
      const options = ["--address", `127.0.0.1:${port}`, "--identity", identity, "--timeout", "10m"];
      const ended = run([...verb, ...options]).finally(() => {
        isOver = true;
      });
      while (!isOver) await leak();
      const { exit, stderr } = await ended;
      assert.match(stderr, /closed the connection without an answer, .* too many connections/);
      assert.match(stderr, /admin_unreachable/);
      assert.doesNotMatch(stderr, /TLS/);
      assert.equal(exit, 3);
    }
    assert.match(log.lines[0]?.message ?? "", /too many connections/);
  });

test("dead witnesses do not hide that the survivor has too many connections", async (t) => {
  const [first, last] = ["first", "last"].map((name) => join(folder, `${name}.sock`)) as [string, string];
  const client = clientOf([first, await server(t, (socket) => socket.destroy()), last]);
  await assert.rejects(client.status(), /too many connections/);
  await assert.rejects(client.resume({ group: "shop" }), /too many connections/);
  await assert.rejects(client.watch().next(), /too many connections/);
});

test("a call that ends while it waits for a slot asks about too many connections", async (t) => {
  const stop = new AbortController();
  const waiting = await server(t, (socket) => socket.once("data", () => stop.abort()));
  await assert.rejects(connectAdmin(waiting, LONG_MS, stop.signal), /too many connections\?/);
});

test("a witness without certificates is not mistaken for one with too many connections", async (t) => {
  const files = filesOf(join(folder, "none"), "witness/w1");
  const endpoint = await ca.endpoint("witness/w1", { mode: "prefer", files });
  for (const logins of [new Logins(null, SILENT_LOG), new Logins(endpoint, SILENT_LOG)]) {
    const client = new AdminClient({ address: await witness(t, logins), identity: IDENTITY });
    for (let i = 0; i < 20; i++) await assert.rejects(client.status(), { code: "admin_no_tls" });
  }
});

test("a call that times out, or whose connection breaks, is reported without gRPC's internals", async (t) => {
  const breakAtRequest = (socket: Socket): void => {
    greet(socket);
    socket.on("data", (bytes) => bytes.includes("shop") && socket.resetAndDestroy());
  };
  for (const [serve, timeoutMs, why] of [
    [greet, 20, "(the time ran out|no answer within 20 ms)"],
    [breakAtRequest, LONG_MS, "the connection broke"],
  ] as const) {
    const address = await server(t, serve);
    for (const request of [
      { kind: "explain", group: "shop" },
      { kind: "resume", group: "shop", by: "ann" },
    ] as const) {
      const connection = await connectAdmin(address, LONG_MS);
      const result = await connection.request(request, timeoutMs).catch((error: Error) => error);
      connection.close();
      assert.match(
        "message" in result ? result.message : "",
        new RegExp(`: ${why}($|\\. It may have happened)`),
      );
    }
  }
});
