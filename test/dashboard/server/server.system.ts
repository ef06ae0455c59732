/** The dashboard's real thread and port, in front of a witness that the test plays. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { request as requestTls } from "node:https";
import { connect } from "node:net";
import { hostname } from "node:os";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { connect as connectTls } from "node:tls";
import type { Worker } from "node:worker_threads";
import { Histogram } from "../../../src/core/base/histogram.js";
import { epoch } from "../../../src/core/base/ids.js";
import { type AdminResponse, refuse } from "../../../src/core/model/admin.js";
import { LOG_VERSION } from "../../../src/core/model/log/log-version.js";
import { Feed } from "../../../src/dashboard/server/feed.js";
import { type Reading, Renderer } from "../../../src/dashboard/server/renderer.js";
import { type DashboardOptions, startDashboardServer } from "../../../src/dashboard/server/start-thread.js";
import type { Now } from "../../../src/dashboard/server/view.js";
import { DASHBOARD_CONNECTIONS_MAX, DASHBOARD_REQUESTS_MAX } from "../../../src/io/limits/dashboard.js";
import { refusedConnections } from "../../../src/io/listener/refusals.js";
import type { TlsEndpoint } from "../../../src/io/tls/certificate-policy.js";
import { hashToken, Logins } from "../../../src/io/tls/logins.js";
import {
  A,
  B,
  config,
  decideCommand,
  group,
  type Log,
  runToEnd,
  seen,
  started,
  W,
} from "../../core/model/fixture.js";
import { MemoryLog } from "../../protocol/transport/memory-log.js";
import { TestAuthority } from "../../support/certificates.js";
import { freePort } from "../../support/ports.js";
import { until } from "../../support/until.js";
import { STATUS } from "../../witness/admin/samples.js";

const CLUSTER = { status: STATUS, config: config(), peers: [], version: "1.0.0" };

const HOST = "127.0.0.1";

function readingOf({ state, nowMs }: Log, now: Now): Reading {
  return { state, present: { nowMs, heard: [] }, cluster: CLUSTER, now };
}

async function start(t: TestContext, log = started(), tls: TlsEndpoint | null = null) {
  const [port, output] = [await freePort(), new MemoryLog()];
  const source = {
    config: config(),
    state: () => log.state,
    present: () => ({ nowMs: log.nowMs, heard: [] }),
    status: (): AdminResponse => ({ kind: "status", status: STATUS }),
    peers: () => [],
  };
  const options: DashboardOptions = {
    host: HOST,
    port,
    version: CLUSTER.version,
    localName: null,
    source,
    request: () => Promise.reject(new Error("the planner is broken")),
    logins: new Logins(tls, output),
    sliceTimes: { elapsed: new Histogram([]), cpu: new Histogram([]) },
    log: output,
  };
  const server = await startDashboardServer(options);
  t.after(() => server.close());
  const ask = async (path: string): Promise<IncomingMessage> =>
    (await once(get(`http://${HOST}:${port}/api/${path}`, { agent: false }), "response"))[0];
  const logged = (words: RegExp) =>
    until(`${words} is logged`, () => output.lines.some(({ message }) => words.test(message)));
  return { server, options, port, source, ask, logged };
}

const parsed = (bytes: Uint8Array): Record<string, unknown> => JSON.parse(`{${Buffer.from(bytes)}}`);

test("through a failover and a change of the configuration, a stream shows the present state", async (t) => {
  const log = started(config([group(), group({ id: "mail" })]));
  const observe = (a: "up" | "down"): void => {
    const observations = Object.entries({ a, b: "up", c: "up" } as const).flatMap(([site, opinion]) =>
      ["web", "db"].map((target) => seen(`shop/${site}/${target}`, opinion)),
    );
    for (const witness of W) log.must({ kind: "observe", witness, abstaining: false, observations });
  };
  const events = [
    () =>
      log.must({ kind: "upgrade", version: LOG_VERSION, nodes: log.state.members.map(({ node }) => node) }),
    () => observe("up"),
    () => log.must(decideCommand()),
    () => runToEnd(log),
    () => observe("down"),
    () => log.must(decideCommand({ epoch: epoch(2), plan: "failover", from: A, to: B })),
    () => runToEnd(log),
    () => log.must({ kind: "configure", config: config([group()], { version: 2 }), hash: "h2" }),
  ];
  const { ask } = await start(t, log);
  const stream = await ask("events?group=shop");
  const lines = createInterface(stream)[Symbol.asyncIterator]();
  let page: Record<string, unknown> & { now?: Now } = {};
  for (const event of events) {
    event();
    log.nowMs += 1000;
    while (page.now?.clusterMs !== log.nowMs) {
      const data = /^data: (.*)/.exec((await lines.next()).value ?? assert.fail("the stream has ended"))?.[1];
      const members = Object.entries({ ...page, ...JSON.parse(data ?? "{}") });
      page = Object.fromEntries(members.filter(([, value]) => value !== null));
    }
    const reading = readingOf(log, page.now);
    const direct = new Renderer(() => reading);
    const { viewer: _, detail, ...frame } = page;
    assert.deepEqual(frame, parsed(direct.frame().whole));
    assert.deepEqual(detail, JSON.parse(direct.detail({ group: "shop", epoch: null })));
  }
  stream.destroy();
  assert.deepEqual(Object.keys(page).sort(), ["cluster", "detail", "now", "overview", "row/shop", "viewer"]);
  assert.match(await text(await ask("move?group=shop&move=2")), /from a to b/);
  assert.deepEqual(JSON.parse(await text(await ask("history?limit=2000"))).records, log.state.history);
  assert.match(await text(await ask("state?group=constructor")), /"detail":".*constructor.*shop/);
});

test("after a time without viewers, two that come together both get new data", async (t) => {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const feed = new Feed(async () =>
    readingOf(started(), { wallMs: 0, clusterMs: 0, recordIndex: 0, release: "r" }),
  );
  await feed.round();
  nowMs += 2100;
  const rounds = await Promise.all([feed.round(), feed.round()]);
  assert.deepEqual(
    rounds.map(({ number }) => number),
    [2, 2],
  );
});

test("a browser gets the page over TLS while the main thread is blocked", async (t) => {
  const ca = await TestAuthority.create();
  const { port } = await start(t, started(), await ca.endpoint("witness/w1"));
  const browser = `https.get("https://${HOST}:${port}", { rejectUnauthorized: false }, (page) => page.pipe(process.stdout))`;
  assert.match(
    String(execFileSync(process.execPath, ["-e", browser], { timeout: 30_000 })),
    /<title>Pointsman/,
  );
});

test("new connections get a renewed certificate, and a client's certificate works until it is revoked", async (t) => {
  const ca = await TestAuthority.create();
  const tls = await ca.endpoint("witness/w1");
  const { port } = await start(t, started(), tls);
  const anna = await ca.issue("viewer/anna");
  const visit = async () => {
    const socket = connectTls({ host: HOST, port, rejectUnauthorized: false, ...anna });
    await once(socket, "secureConnect");
    socket.write("GET /api/state HTTP/1.0\r\n\r\n");
    return { cert: String(socket.getPeerX509Certificate()), answer: await text(socket) };
  };
  const first = await visit();
  assert.match(first.answer, /"name":"viewer\/anna"/);
  await ca.write(tls.directory, "witness/w1");
  await tls.files.read();
  const chain = tls.files.current?.pem.cert ?? "";
  assert.ok(!chain.startsWith(first.cert));
  await until("the new certificate is used", async () => chain.startsWith((await visit()).cert));
  ca.revoke("viewer/anna");
  assert.match((await visit()).answer, /^HTTP\/1.1 401.*was revoked/s);
});

test("a refusal or an error in the witness fails one request, and the next is answered", async (t) => {
  const { ask, source, logged } = await start(t);
  const { status } = source;
  source.status = () => refuse("not_ready", "still reading its disk");
  assert.match(await text(await ask("state")), /"not_ready".*still reading its disk/);
  source.status = () => assert.fail("the status is broken");
  assert.equal((await ask("state")).resume().statusCode, 500);
  await logged(/the status is broken/);
  assert.equal((await ask("plan?group=shop&to=b")).resume().statusCode, 500);
  await logged(/the planner is broken/);
  source.status = status;
  assert.match(await text(await ask("state")), /"row\/shop"/);
});

test("a thread that has failed is replaced, and the new one gets the whole state", async (t) => {
  const [[worker], { ask, logged }] = await Promise.all([once(process, "worker"), start(t)]);
  await text(await ask("state"));
  await (worker as Worker).terminate();
  await logged(/the dashboard failed, and is restarting/);
  assert.match(await text(await until("it listens again", () => ask("state"))), /"row\/shop"/);
});

test("a port that is taken is an error with a code; closing ends the streams and frees the port", async (t) => {
  const { server, options, ask } = await start(t);
  await assert.rejects(startDashboardServer(options), { code: "dashboard_listen", message: /EADDRINUSE/ });
  const ended = assert.rejects(text(await ask("events")), /aborted/);
  await server.close();
  await ended;
  await (await startDashboardServer(options)).close();
});

test("refused connections reach the witness's log and metrics", async (t) => {
  const { port, logged } = await start(t);
  for (let count = 0; count <= DASHBOARD_CONNECTIONS_MAX; count++) {
    const socket = connect(port, HOST).on("error", () => {});
    socket.resume().write("HEAD / HTTP/1.1\r\nhost: localhost\r\n\r\n");
  }
  await logged(/to the dashboard port was closed/);
  await until("they are counted", () => refusedConnections.has("dashboard"));
});

test("a body that is too long is not read to its end", async (t) => {
  const { port } = await start(t);
  const body = Buffer.alloc(2 ** 26);
  const chunked = `transfer-encoding: chunked\r\n\r\n${body.length.toString(16)}`;
  for (const length of [`content-length: ${body.length}\r\n`, chunked]) {
    const socket = connect({ port, host: HOST, allowHalfOpen: true }).on("error", () => {});
    socket.write(`POST /api/act HTTP/1.1\r\nhost: localhost\r\n${length}\r\n`);
    assert.match(String(await new Promise((resolve) => socket.write(body, resolve))), /EPIPE|ECONNRESET/);
  }
});

test("pipelined requests give their places back when their client is gone", async (t) => {
  const log = started();
  const [record = assert.fail("there is no history")] = log.state.history;
  log.state = { ...log.state, history: Array.from({ length: 1000 }, () => record) };
  const { port, ask } = await start(t, log);
  const request = (path: string): string => `GET /api/${path} HTTP/1.1\r\nhost: localhost\r\n\r\n`;
  const socket = connect(port, HOST);
  socket.write(request("events"));
  await once(socket, "data");
  socket.write(request("history?limit=1000").repeat(DASHBOARD_REQUESTS_MAX));
  await once(socket, "data");
  await until("it is busy", async () => (await ask("state")).resume().statusCode === 503);
  socket.destroy();
  await until("it answers again", async () => (await ask("state")).resume().statusCode === 200);
});

/** A dashboard with TLS, and an operator's token. */
async function startWithToken(t: TestContext, mode: TlsEndpoint["mode"] = "require") {
  const [ca, token] = [await TestAuthority.create(), "pm_secret"];
  const granted = {
    name: "anna",
    role: "operator",
    sha256: hashToken(token),
    expiresWallMs: 2 ** 45,
  } as const;
  ca.access = { tokens: [granted], revocations: [] };
  const { port } = await start(t, started(), await ca.endpoint("witness/w1", { mode }));
  const send = async (route: string, more: object, body = ""): Promise<IncomingMessage> => {
    const [method, path] = route.split(" ");
    const headers = {
      "content-type": "application/json",
      "content-length": body.length,
      "sec-fetch-site": "same-origin",
      ...more,
    };
    const sent = requestTls(`https://${HOST}:${port}/api/${path}`, {
      method,
      headers,
      agent: false,
      rejectUnauthorized: false,
    });
    return (await once(sent.end(body), "response"))[0].resume();
  };
  const logIn = async (more = {}) => {
    const { headers } = await send("POST session", more, JSON.stringify({ token }));
    return { ...more, cookie: headers["set-cookie"]?.[0]?.split(";")[0] ?? assert.fail("no cookie") };
  };
  const read = async (headers: object) => (await send("GET state", headers)).statusCode;
  return { ca, token, granted, send, logIn, read };
}

test("a session ends with its logout, and with its token", async (t) => {
  const { ca, granted, send, logIn, read } = await startWithToken(t);
  const [one, other] = [await logIn(), await logIn()];
  assert.equal(await read(one), 200);
  await send("DELETE session", one, "{}");
  assert.deepEqual([await read(one), await read(other)], [401, 200]);
  for (const tokens of [
    [{ ...granted, expiresWallMs: 1 }],
    [],
    [{ ...granted, sha256: hashToken("pm_new") }],
  ]) {
    ca.access = { tokens, revocations: [] };
    assert.equal(await read(other), 401);
  }
});

test("the cookie is of no use to another service that receives it", async (t) => {
  const { token, logIn, read } = await startWithToken(t);
  const page = await logIn({ "pointsman-key": "of-the-page" });
  const { cookie } = page;
  assert.ok(!cookie.includes(token));
  assert.deepEqual(
    [await read(page), await read({ cookie }), await read({ cookie, "pointsman-key": "x" })],
    [200, 401, 401],
  );
});

test("without a login, only known host names are answered", async (t) => {
  const { port, source } = await start(t);
  const witnesses = source.config.witnesses.map((one) => ({ ...one, dashboard: "Dash.test:7403" }));
  source.config = { ...source.config, witnesses };
  const visit = async (host: string, path = "/api/history"): Promise<string> => {
    const [answer] = await once(get({ host: HOST, port, path, headers: { host }, agent: false }), "response");
    return `${answer.statusCode} ${await text(answer)}`;
  };
  for (const host of ["10.1.0.5:7403", "[::1]:80", "LOCALHOST", hostname(), "dash.test.:8080"])
    assert.match(await visit(host), /^200/, host);
  for (const host of ["other.test", "127.0.0.1.other.test", "localhost.other.test", "dash.test.other.test"])
    for (const path of ["/", "/api/history"])
      assert.match(await visit(host, path), new RegExp(`^403 .*${host}.*proxy`));
  const { logIn, read } = await startWithToken(t, "prefer");
  const named = { host: "other.test" };
  assert.deepEqual([await read({}), await read(named), await read(await logIn(named))], [200, 403, 200]);
});
