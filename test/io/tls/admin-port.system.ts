/** Logins and roles at the admin and metrics ports, over real TLS on loopback. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { statSync, writeFileSync } from "node:fs";
import { type ClientHttp2Session, type ClientHttp2Stream, connect as connectHttp2 } from "node:http2";
import { get } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { beforeEach, type TestContext, test } from "node:test";
import { connect as connectTls } from "node:tls";
import { connectAdmin } from "../../../src/client/connection.js";
import type { Login } from "../../../src/client/connection-tls.js";
import { Histogram } from "../../../src/core/base/histogram.js";
import { ROLES, type Token } from "../../../src/core/model/access.js";
import type { AdminRequest } from "../../../src/core/model/admin.js";
import { frameMessage } from "../../../src/io/net/grpc-frames.js";
import type { TlsEndpoint } from "../../../src/io/tls/certificate-policy.js";
import type { KeyPair } from "../../../src/io/tls/issue.js";
import { hashToken, Logins } from "../../../src/io/tls/logins.js";
import { DAY_MS } from "../../../src/io/tls/verify.js";
import { adminMethod, adminService } from "../../../src/protocol/admin/proto.js";
import { startAdminServer } from "../../../src/witness/admin/server.js";
import { startMetricsServer, Tallies } from "../../../src/witness/metrics/server.js";
import { MemoryLog } from "../../protocol/transport/memory-log.js";
import { EXPIRED, TestAuthority } from "../../support/certificates.js";
import { scaled } from "../../support/scale.js";
import { until } from "../../support/until.js";
import { SampleBackend, STATUS } from "../../witness/admin/samples.js";

const ca = await TestAuthority.create();
const witness = await ca.endpoint("witness/w1");
const HOLD = { kind: "hold", group: "shop", by: "policy", reason: "test" } as const;
const HOLD_PATH = adminMethod("Hold").path;
const HOLD_FRAME = frameMessage(adminMethod("Hold").requestSerialize(HOLD));
const SOCKET = join(witness.directory, "admin.sock");

beforeEach(() => {
  const token = (name: string, role: Token["role"], days: number) => ({
    name,
    role,
    sha256: hashToken(`pm_${name}`),
    expiresWallMs: Date.now() + days * DAY_MS,
  });
  ca.access = {
    tokens: [
      token("viewer", "viewer", 1),
      token("operator", "operator", 1),
      token("old", "operator", -1),
      token("jobs", "heartbeat", -1),
    ],
    revocations: [],
  };
});

const person = async (name: string): Promise<Login> => ({ trust: ca.client(await ca.issue(name)) });
const bearer = (name: string): Login => ({ trust: ca.client(), token: `pm_${name}` });

/** Both ports of a witness, and its local socket if `path` is given. */
async function start(t: TestContext, endpoint: TlsEndpoint | null = witness, path?: string) {
  const log = new MemoryLog();
  const logins = new Logins(endpoint, log);
  const backend = new SampleBackend();
  const admin = await startAdminServer({
    address: "127.0.0.1:0",
    backend,
    log,
    version: "0",
    logins,
    ...(path !== undefined && { local: { path, name: "local at w1" } }),
  });
  const lateness = new Histogram([1]);
  const metrics = await startMetricsServer({
    ...{ host: "127.0.0.1", port: 0, version: "0", logins, lateness, tallies: new Tallies() },
    status: async () => ({ kind: "status", status: STATUS }),
    peers: () => [],
    disk: () => ({ writeSeconds: lateness, entries: 0, logEntries: 0 }),
    dns: () => null,
  });
  t.after(() => Promise.all([admin.close(0), metrics.close()]));
  const address = `127.0.0.1:${admin.port}`;

  /** The `by` that reaches the core, or the refusal. */
  async function ask(login: Login | undefined, request: AdminRequest = HOLD, at = address): Promise<string> {
    const connection = await connectAdmin(at, 60_000, undefined, login);
    const answer = await connection.request(request, 60_000).finally(() => connection.close());
    return answer.kind === "refused"
      ? `${answer.code}: ${answer.message}`
      : (backend.requests.at(-1) as { by: string }).by;
  }

  const sessions = new Map<Partial<Login>, ClientHttp2Session>();

  /** A call as any gRPC client makes it, over one connection for each login; without `trust`, without TLS. */
  function call(method: string, login: Partial<Login>): ClientHttp2Stream {
    const { trust, token } = login;
    const session =
      sessions.get(login) ??
      connectHttp2(
        `${trust ? "https" : "http"}://localhost:${admin.port}`,
        trust && { secureContext: trust.context },
      ).on("error", () => {});
    sessions.set(login, session);
    t.after(() => session.destroy());
    const headers = {
      ":method": "POST",
      ":path": method,
      "content-type": "application/grpc",
      ...(token && { authorization: `Bearer ${token}` }),
    };
    return session.request(headers).on("error", () => {});
  }

  async function scrape(url: string, { trust, token }: Login): Promise<string> {
    const options = {
      agent: false,
      secureContext: trust.context,
      headers: token ? { authorization: `Bearer ${token}` } : {},
    };
    const [response] = await once(get(`https://localhost:${metrics.port}${url}`, options), "response");
    return `${response.statusCode} ${await text(response)}`;
  }

  return { address, port: admin.port, backend, log, logins, ask, call, scrape };
}

/** Ends the request, and gives the code with which it was refused for its login, or "let in". */
async function verdictOf(
  stream: ClientHttp2Stream,
  bytes: Buffer = frameMessage(Buffer.alloc(0)),
): Promise<string> {
  const [headers] = await once(stream.end(bytes), "response");
  return ["7", "16"].includes(headers["grpc-status"]) ? headers["pointsman-code"] : "let in";
}

const wrong: [string, KeyPair | undefined, RegExp][] = [
  ["that is missing", undefined, /no_identity: neither a certificate nor a token/],
  ...(await ca.wrongOnes("admin/anna", "client")),
  ["that has expired", await ca.issue("admin/anna", EXPIRED), /no_identity: .* expired on/],
  [
    "from the day after tomorrow",
    await ca.issue("admin/anna", { fromWallMs: Date.now() + 2 * DAY_MS, days: 1 }),
    /not valid before/,
  ],
  ["that is revoked", await ca.issue("admin/gone"), /no_identity: .* was revoked/],
  ["of a witness", await ca.issue("witness/w2"), /not_allowed: witness\/w2 is a machine/],
  ["of an agent", await ca.issue("agent/a"), /not_allowed: agent\/a is a machine/],
];
for (const [what, pair, words] of wrong)
  test(`a certificate ${what} gets nothing at either port`, async (t) => {
    ca.revoke("admin/gone");
    const { ask, scrape, backend, log, logins } = await start(t);
    const login = { trust: ca.client(pair) };
    assert.match(await ask(login), words);
    assert.match(await scrape("/metrics", login), new RegExp(`^40[13] .*${words.source}`));
    assert.equal(await scrape("/healthz", login), "200 ok\n");
    assert.deepEqual(backend.requests, []);
    assert.equal(
      log.lines.filter(({ message }) => message.includes("was refused")).length,
      1,
      "one line a minute",
    );
    assert.deepEqual(
      logins.refused.samples.map(({ value }) => value),
      [1, 1],
    );
  });

for (const [what, pair, message] of await ca.wrongOnes("witness/w1", "server"))
  test(`the client sends nothing to a witness with a certificate ${what}`, async (t) => {
    const { ask, backend } = await start(t, await ca.impostor(pair));
    await assert.rejects(ask(bearer("operator")), { code: "admin_untrusted", message });
    assert.deepEqual(backend.requests, []);
  });

test("a client with a login does not go on without TLS", async (t) => {
  await assert.rejects((await start(t, null)).ask(bearer("operator")), { code: "admin_no_tls" });
});

test("an expired witness is asked, and a certificate that is some hours early is accepted", async (t) => {
  const { ask } = await start(t, await ca.endpoint("witness/w1", {}, EXPIRED));
  const early = await ca.issue("admin/anna", { fromWallMs: Date.now() + DAY_MS / 2, days: 1 });
  assert.equal(await ask({ trust: ca.client(early) }), "admin/anna (says: policy)");
});

/** Join takes an invitation instead. */
const WITH_LOGIN = Object.entries(adminService()).filter(([name]) => name !== "Join");

test("every call of the proto file is tried with every role", async (t) => {
  const { call, scrape } = await start(t);
  const viewer = ["Status", "Explain", "History", "Moves", "Watch", "Plan", "Members", "Backup", "GetConfig"];
  const operator = [
    ...viewer,
    "Switchover",
    "Hold",
    "HoldFor",
    "Resume",
    "Approve",
    "Reject",
    "Rejoin",
    "Abort",
    "TransferLeader",
    "SetMaintenance",
    "TestNotify",
    "Beat",
  ];
  const allowed = { viewer, operator, admin: Object.keys(adminService()) };
  for (const role of ROLES)
    for (const login of [await person(`${role}/anna`), ...(role === "admin" ? [] : [bearer(role)])]) {
      for (const [name, { path }] of WITH_LOGIN)
        assert.equal(
          await verdictOf(call(path, login)),
          allowed[role].includes(name) ? "let in" : "not_allowed",
          `${name} as ${role}`,
        );
      assert.match(await scrape("/metrics", login), /^200 /);
    }
  for (const [login, code] of [
    [{}, "tls_required"],
    [{ trust: ca.client() }, "no_identity"],
  ] as const) {
    const reflection = ["v1", "v1alpha"].map(
      (version) => `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
    );
    for (const path of [...WITH_LOGIN.map(([, method]) => method.path), ...reflection])
      assert.equal(await verdictOf(call(path, login)), code, path);
    assert.equal(await verdictOf(call("/grpc.health.v1.Health/Check", login)), "let in");
  }
});

test("a token for beats may do nothing else, and works after its expiry unless that is refused", async (t) => {
  const { call, scrape } = await start(t);
  const jobs = bearer("jobs");
  for (const [name, { path }] of WITH_LOGIN)
    assert.equal(await verdictOf(call(path, jobs)), name === "Beat" ? "let in" : "not_allowed", name);
  assert.match(await scrape("/metrics", jobs), /^403 /);
  const strict = await start(t, { ...witness, expired: "refuse" });
  assert.equal(await verdictOf(strict.call(adminMethod("Beat").path, jobs)), "no_identity");
});

test("a token is refused when it is unknown or expired, and when it comes without TLS", async (t) => {
  const { ask, call } = await start(t, { ...witness, mode: "prefer" });
  assert.match(await ask(bearer("guess")), /^no_identity: the token is not known/);
  assert.match(await ask(bearer("old")), /^no_identity: token old expired/);
  assert.equal(await verdictOf(call(HOLD_PATH, { token: "pm_operator" })), "tls_required");
});

test("the witness writes who asked, and nobody passes for the policy", async (t) => {
  const { ask, logins } = await start(t, { ...witness, mode: "prefer" }, SOCKET);
  assert.equal(await ask(await person("operator/anna")), "operator/anna (says: policy)");
  assert.equal(await ask(await person("operator/policy")), "operator/policy");
  assert.equal(await ask(bearer("operator")), "token operator (says: policy)");
  assert.equal(await ask(undefined, HOLD, `unix:${SOCKET}`), "local at w1 (says: policy)");
  assert.equal(logins.unproven.length, 0);
  assert.equal(await ask(undefined), "unproven from 127.0.0.1 (says: policy)");
  assert.deepEqual(
    logins.unproven.map(({ who }) => who),
    ["a client at 127.0.0.1"],
  );
  assert.match(
    await ask(bearer("operator"), { ...HOLD, by: "🙂".repeat(250) }),
    /^token operator \(says: 🙂{238}\)$/u,
  );
});

test("without TLS a name stays as it was given, unless it would pass for the policy or a proven one", async (t) => {
  const { ask } = await start(t, null);
  for (const by of ["anna", "policy-team"]) assert.equal(await ask(undefined, { ...HOLD, by }), by);
  for (const by of ["policy", " policy ", "Policy: a is down", "admin/anna", "token ci", "local at w1"])
    assert.equal(await ask(undefined, { ...HOLD, by }), `unproven from 127.0.0.1 (says: ${by.trim()})`);
});

test("a client that disconnects at once gains no right", async (t) => {
  const { ask, call, backend, logins } = await start(t);
  for (let i = 0; i < scaled(20, 4); i++) {
    const stream = call(HOLD_PATH, i % 2 === 0 ? {} : { trust: ca.client() });
    const { session } = stream;
    await new Promise<void>((resolve) => stream.end(HOLD_FRAME, resolve));
    session?.destroy();
  }
  await until("the calls arrive", () => logins.refused.samples.length > 0);
  assert.match(await ask(bearer("operator")), /^token operator/);
  assert.equal(backend.requests.length, 1, "only the later call with a login got through");
});

test("a write that began before a revocation cannot be finished after it", async (t) => {
  const { call, backend, logins } = await start(t);
  const check = t.mock.method(logins, "check");
  const stream = call(HOLD_PATH, await person("admin/anna"));
  await new Promise((resolve) => stream.write(HOLD_FRAME, resolve));
  await until("the call is admitted", () => check.mock.calls[0]?.result?.kind === "caller");
  ca.revoke("admin/anna");
  assert.equal(await verdictOf(stream, Buffer.alloc(0)), "no_identity");
  assert.deepEqual(backend.requests, []);
});

test("an open watch ends when its certificate is revoked or expires, or its token is revoked", async (t) => {
  const { address } = await start(t);
  const brief = await ca.issue("viewer/ben", { fromWallMs: Date.now() - 0.9 * DAY_MS, days: 1 });
  const watches = [];
  for (const login of [{ trust: ca.client(brief) }, await person("viewer/anna"), bearer("viewer")]) {
    const connection = await connectAdmin(address, 60_000, undefined, login);
    t.after(() => connection.close());
    const watch = connection.watch({ group: null, since: null }, AbortSignal.timeout(90_000));
    assert.equal((await watch.next()).value?.kind, "started");
    watches.push(watch.next());
  }
  const laterMs = Date.now() + 0.2 * DAY_MS;
  t.mock.method(Date, "now", () => laterMs);
  ca.revoke("viewer/anna");
  ca.access = { ...ca.access, tokens: [] };
  for (const { value } of await Promise.all(watches))
    assert.equal(value?.kind === "refused" && value.code, "no_identity");
});

for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const)
  test(`no session of ${maxVersion} is resumed, so each connection shows its certificate`, async (t) => {
    const { port } = await start(t);
    const options = {
      ...(await ca.issue("admin/anna")),
      ca: ca.authority.cert,
      host: "localhost",
      port,
      maxVersion,
      ALPNProtocols: ["h2"],
    };
    const first = connectTls(options);
    const [session] = await once(first.resume(), "session");
    const second = connectTls({ ...options, session });
    await once(second, "secureConnect");
    assert.equal(second.isSessionReused(), false);
    for (const socket of [first, second]) socket.destroy();
  });

test("a revocation that reaches into the future is refused, as it could not be taken back", async (t) => {
  const request = {
    kind: "access_revoke",
    name: "witness/w2",
    untilWallMs: Date.now() + DAY_MS,
    by: "x",
  } as const;
  assert.match(
    await (await start(t)).ask(await person("admin/anna"), request),
    /^invalid: until_wall_ms is .* correct the clock/,
  );
});

test("the local socket is its owner's alone, replaces what a killed witness left, and may fail", async (t) => {
  writeFileSync(SOCKET, "");
  await start(t, witness, SOCKET);
  assert.deepEqual([statSync(SOCKET).isSocket(), statSync(SOCKET).mode & 0o077], [true, 0]);
  const { log, ask } = await start(t, witness, join(witness.directory, "x".repeat(100)));
  assert.ok(log.lines.some(({ message }) => /no local socket .* longer than 107/.test(message)));
  assert.match(await ask(bearer("operator")), /^token operator/);
});
