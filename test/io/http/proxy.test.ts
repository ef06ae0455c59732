/** What uses the environment's proxy and what never does, and what is reported when the proxy fails. */
import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { createServer } from "node:http";
import { syncBuiltinESMExports } from "node:module";
import { connect, createServer as createTcpServer, type Socket } from "node:net";
import { beforeEach, mock, type TestContext, test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import type { StepOutcome } from "../../../src/core/model/state.js";
import { connectHttp } from "../../../src/io/http/exchange.js";
import { postWebhook } from "../../../src/io/http/webhook.js";
import { trustOf } from "../../../src/io/net/trust.js";
import { route53Zone } from "../../../src/kinds/routes/route53/api.js";
import { expectEnd, listen } from "../../kinds/checks/kinds.fixture.js";
import { selfSigned, startHttpsServer } from "../../support/https-server.js";
import { freePort } from "../../support/ports.js";
import { clearProxyVariables } from "../../support/proxy-variables.js";
import { startRoute53 } from "../../support/route53.js";
import { until } from "../../support/until.js";

// Every name that `dial` looks up is 127.0.0.1. Node's own sockets keep the original.
const lookup = mock.method(dns, "lookup", (_: string, __: object, done: (...args: unknown[]) => void) =>
  process.nextTick(done, null, [{ address: "127.0.0.1", family: 4 }]),
);
syncBuiltinESMExports();
lookup.mock.restore();
beforeEach(clearProxyVariables);

const budget = { timeoutMs: 60_000, signal: new AbortController().signal };
const named = (url: string): string => url.replace("127.0.0.1", "api.test");

function post(url: string, caFile: string | null = null, signal = budget.signal): Promise<StepOutcome> {
  return postWebhook({ ...budget, url, caFile, body: {}, idempotencyKey: "k", signal });
}

function useProxy(value: string): void {
  Object.assign(process.env, { HTTPS_PROXY: value, http_proxy: value });
}

/** Sets a proxy with a login that gives each connection, after its first bytes, to `serve`. Returns those bytes. */
async function proxy(t: TestContext, serve: (socket: Socket, head: string) => void): Promise<string[]> {
  const heads: string[] = [];
  const server = createTcpServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", (head) => {
      heads.push(String(head));
      serve(socket, String(head));
    });
  });
  useProxy(`ann:open%20sesame@${await listen(t, server)}`);
  return heads;
}

function tunnel(near: Socket, head: string): Socket {
  near.write("HTTP/1.1 200 OK\r\n\r\n");
  const far = connect(Number(/:(\d+) /.exec(head)?.[1]), "127.0.0.1").on("error", () => {});
  near.on("close", () => far.destroy());
  near.pipe(far).pipe(near);
  return far;
}

test("the proxy gets its login and no path, the server gets no login, and its certificate is verified", async (t) => {
  const heads = await proxy(t, tunnel);
  const { url, caFile } = await startHttpsServer(t, (q, s) => s.end(q.rawHeaders.join()), ["api.test"]);
  const { kind, detail } = await post(`${named(url)}/hook`, caFile);
  assert.equal(kind, "done");
  assert.doesNotMatch(detail, /proxy/i);
  assert.match(heads.join(), /^CONNECT api\.test:\d+ .*Basic YW5uOm9wZW4gc2VzYW1l\r/s);
  for (const refused of [
    await post(named(url)),
    await post(url.replace("127.0.0.1", "other.test"), caFile),
  ]) {
    assert.deepEqual([refused.kind, refused.code], ["failed", "webhook_tls"]);
    assert.match(refused.message, /through proxy 127\.0\.0\.1:\d+/);
  }
});

test("a proxy that opens no tunnel is named, and the request counts as not sent", async (t) => {
  const url = named((await startHttpsServer(t, () => {})).url);
  const fails = async (why: RegExp): Promise<void> => {
    const { kind, code, message } = await post(url);
    assert.deepEqual([kind, code], ["failed", "webhook_unreachable"]);
    assert.match(message, why);
    assert.doesNotMatch(message, /sesame/);
    await assert.rejects(connectHttp({ product: "it", url }, budget), why);
  };
  for (const [answer, why] of [
    ["HTTP/1.1 407 open sesame\r\n\r\n", /proxy 127.*407.*password in HTTPS_PROXY/],
    ["HTTP/1.1 403 No\r\n\r\n", /proxy 127.*403.*NO_PROXY/],
    ["SSH-2.0\r\n", /proxy 127.*HPE_/],
    [`HTTP/1.1 200 OK\r\nx: ${"x".repeat(200_000)}`, /proxy 127.*HPE_HEADER_OVERFLOW/],
    ["", /proxy 127.*ECONNRESET/],
  ] as const) {
    await proxy(t, (socket) => socket.end(answer));
    await fails(why);
  }
  useProxy(`127.0.0.1:${await freePort()}`);
  await fails(/proxy 127.*ECONNREFUSED/);
  useProxy(url);
  await fails(/proxy api\.test.*SELF_SIGNED/);
  for (const bad of ["socks5://ann:sesame@proxy.test", "http://ann:sesame", "http://", "a b"]) {
    useProxy(bad);
    await fails(/HTTPS_PROXY .*write http:\/\/HOST:PORT/);
  }
});

test("an attempt that is given up leaves no connection to a silent proxy", async (t) => {
  const stop = new AbortController();
  let isClosed = false;
  await proxy(t, (socket) => {
    void once(socket, "end").then(() => {
      isClosed = true;
    });
    stop.abort();
  });
  const { kind, code } = await post(`https://api.test:${await freePort()}`, null, stop.signal);
  assert.deepEqual([kind, code], ["failed", "cancelled"]);
  await until("the connection is closed", () => isClosed);
});

test("a request that has entered the tunnel, or reached a forwarding proxy, may have been carried out", async (t) => {
  await proxy(t, tunnel);
  const { url, caFile } = await startHttpsServer(t, ({ socket }) => socket.destroy(), ["api.test"]);
  assert.equal((await post(named(url), caFile)).kind, "unknown");
  const heads = await proxy(t, (socket) => socket.destroy());
  assert.equal((await post(`${named(url).replace("https", "http")}/a?b#c`)).kind, "unknown");
  assert.match(heads.join(), /^POST http:\/\/api\.test:\d+\/a\?b HTTP.*Host: api\.test:/s);
});

test("a proxy's error page names the proxy without its password, and a ban on tunnels is no fault for http", async (t) => {
  await proxy(t, (socket, head) => socket.end(`HTTP/1.1 403 No\r\n\r\nopen sesame ${head}`));
  const url = `http://api.test:${await freePort()}`;
  const { message, detail } = await post(url);
  assert.match(message, /through proxy 127\S+ answered 403/);
  assert.doesNotMatch(detail, /sesame|YW5u/);
  await connectHttp({ product: "it", url }, budget);
});

test("Route 53 uses the proxy, and a change whose tunnel breaks may have been made", async (t) => {
  const server = await startRoute53();
  t.after(() => server.close());
  const credentials = { accessKeyId: server.id, secretAccessKey: server.secret };
  const zone = route53Zone({
    zone: "example.com",
    hostedZoneId: server.zoneId,
    url: named(server.url),
    credentials,
  });
  t.after(() => zone.close());
  await proxy(t, (near, head) =>
    tunnel(
      near.on("data", (data) => String(data).startsWith("POST") && near.destroy()),
      head,
    ),
  );
  const reading = await zone.read(["www.example.com"], budget);
  await assert.rejects(reading.replace([], 5, budget), { maybeDone: true, message: /through proxy/ });
  await proxy(t, (socket) => socket.end("HTTP/1.1 403 No\r\n\r\n"));
  await assert.rejects(reading.replace([], 5, budget), { maybeDone: false, message: /through proxy.*403/ });
});

test("checks, and hosts in NO_PROXY, are reached directly", async (t) => {
  const heads = await proxy(t, (socket) => socket.destroy());
  const url = named(
    `http://${await listen(
      t,
      createServer((_, response) => response.end()),
    )}/`,
  );
  await expectEnd(`http: "${url}"`, "ok", /200/);
  process.env["NO_PROXY"] = ".test";
  assert.equal((await post(url)).kind, "done");
  assert.deepEqual(heads, []);
});

test("an https server that hangs up without an answer does not crash later requests", async (t) => {
  const { url, caFile } = await startHttpsServer(t, ({ socket }) => socket.destroy());
  assert.equal((await post(url, caFile)).kind, "unknown");
  const server = createServer((_, response) => response.end());
  assert.equal((await post(`http://${await listen(t, server)}`)).kind, "done");
});

test("the connection to the proxy may itself use TLS", async (t) => {
  const identity = await selfSigned(["127.0.0.1"]);
  // As if it were one of the system's authorities.
  (await trustOf(null)).context.addCACert(identity.cert);
  const server = createTlsServer(identity, (near) =>
    near.on("error", () => {}).once("data", (head) => tunnel(near, String(head))),
  );
  useProxy(`https://${await listen(t, server)}`);
  const { url, caFile } = await startHttpsServer(t, (q, s) => (q.url === "/" ? s.end() : s.destroy()), [
    "api.test",
  ]);
  assert.equal((await post(`${named(url)}/broken`, caFile)).kind, "unknown");
  assert.match((await post(named(url), caFile)).message, /through proxy \S+ answered 200/);
  const stop = new AbortController();
  const silent = await startHttpsServer(t, () => stop.abort(), ["api.test"]);
  assert.equal((await post(named(silent.url), silent.caFile, stop.signal)).kind, "unknown");
});
