/** Each kind of check, written as in a configuration, against the real service and its ways to fail. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { after, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Server as GrpcServer, ServerCredentials } from "@grpc/grpc-js";
import { HealthImplementation } from "grpc-health-check";
import type { ProbeResult } from "../../../src/core/model/observation.js";
import { createProber } from "../../../src/drivers/probe/probe.js";
import { TestAuthority } from "../../support/certificates.js";
import { Daemon, scratchDirectory } from "../../support/daemon.js";
import { startMailServer } from "../../support/mail-server.js";
import { skipNameServer, startNameServer } from "../../support/name-servers.js";
import { NetLab, skipWithoutNetns } from "../../support/netns.js";
import { freePort } from "../../support/ports.js";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";
import { targetOf } from "../config/fixture.js";

/** An answer may take long on a busy machine; silence is waited for briefly. Unit: ms. */
const ANSWER_MS = 20_000;
const SILENCE_MS = 500;

const prober = createProber();
after(() => prober.close());

function run(check: string, timeoutMs = ANSWER_MS): Promise<ProbeResult> {
  return prober.run(targetOf(check).probe, timeoutMs);
}

async function expectEnd(check: string, kind: ProbeResult["kind"], text: RegExp): Promise<void> {
  const result = await run(check);
  assert.equal(result.kind, kind, result.text);
  assert.match(result.text, text);
}

/** Asks until it ends so: a service may be starting, or this process may stand still during a short timeout. */
async function awaitEnd(check: string, kind: ProbeResult["kind"], text: RegExp): Promise<void> {
  await until(`${check} is ${kind}`, async () => {
    const result = await run(check, kind === "ok" ? ANSWER_MS : SILENCE_MS);
    assert.deepEqual([result.kind, text.test(result.text)], [kind, true], result.text);
    return true;
  });
}

/** Gives its address. */
async function listen(t: TestContext, server: Server): Promise<string> {
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket.on("error", () => {})));
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Writes `ca.crt`, `server.crt` and `server.key` for 127.0.0.1 into the directory. */
async function certify(directory: string): Promise<{ caFile: string; key: Buffer; cert: Buffer }> {
  const authority = await TestAuthority.create();
  const { key, cert } = await authority.issue("witness/service", undefined, { hosts: ["127.0.0.1"] });
  const files = { "ca.crt": authority.authority.cert, "server.crt": cert, "server.key": key };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  return { caFile: join(directory, "ca.crt"), key: Buffer.from(key), cert: Buffer.from(cert) };
}

test("tcp: Redis", { skip: skipWithout("redis-server") }, async (t) => {
  const redis = new Daemon(t, "redis-server");
  const [port, tlsPort, { caFile }] = [await freePort(), await freePort(), await certify(redis.directory)];
  const words = `--bind 127.0.0.1 --port ${port} --tls-port ${tlsPort} --tls-auth-clients no --tls-cert-file server.crt --tls-key-file server.key`;
  const ping = (more = "", at = port, send = "PING"): string =>
    `tcp: { address: 127.0.0.1:${at}, send: ${send}, expect: PONG, ${more} }`;
  redis.start(words.split(" "));
  await awaitEnd(ping(), "ok", /said "PONG"/);
  await expectEnd(ping(`tls: { caFile: ${caFile} }`, tlsPort), "ok", /PONG/);
  await expectEnd(ping("tls: true", tlsPort), "definite", /certificate/);
  await expectEnd(ping(`tls: { caFile: ${caFile}, serverName: other }`, tlsPort), "definite", /other/);
  await expectEnd(ping("tls: { caFile: /no/such.crt }", tlsPort), "failed", /such\.crt/);
  const noAuthority = join(redis.directory, "server.key");
  await expectEnd(ping(`tls: { caFile: ${noAuthority} }`, tlsPort), "failed", /holds no certificate/);
  await redis.frozen(async () => {
    await awaitEnd(ping(), "ambiguous", /connected to .*, but no answer/);
    await awaitEnd(ping("tls: true", tlsPort), "ambiguous", /no TLS connection/);
  });
  await redis.kill();
  await expectEnd(ping(), "definite", /connection refused/);
  await expectEnd(ping("tls: true", tlsPort), "definite", /connection refused/);
  redis.start([...words.split(" "), "--requirepass", "secret"]);
  await awaitEnd(ping(), "ambiguous", /said "-NOAUTH.*", but not "PONG"/);
  await expectEnd(ping("", port, String.raw`"PING\r\nQUIT"`), "definite", /NOAUTH.*before it hung up/);
  await expectEnd(ping().replace("PONG", "NOAUTH"), "ok", /NOAUTH/);
});

test("tcp: the greeting of a mail server", async (t) => {
  const mail = await startMailServer(scratchDirectory(t), { secure: true });
  t.after(() => mail.close());
  const check = `tcp: { address: 127.0.0.1:${mail.port}, tls: { caFile: ${mail.caFile} }, expect: "220 " }`;
  await expectEnd(check, "ok", /said "220/);
});

test("tcp: an answer that is slow, binary, endless or missing", async (t) => {
  const check = async (serve: (socket: Socket) => unknown): Promise<string> =>
    `tcp: { address: ${await listen(t, createServer(serve))}, expect: ready }`;
  const slowly = async (socket: Socket): Promise<void> => {
    for (const byte of Buffer.from("\0\xff\nready", "latin1")) {
      socket.write(Buffer.of(byte));
      await sleep(10);
    }
  };
  await expectEnd(await check(slowly), "ok", /ready/);
  await expectEnd(
    await check((socket) => socket.write("\x1b".repeat(9000))),
    "definite",
    /^\P{Cc}* 8192 bytes$/u,
  );
  await expectEnd(await check((socket) => socket.end()), "definite", /no answer before it hung up/);
  await expectEnd(await check((socket) => socket.resetAndDestroy()), "definite", /connection reset/);
});

async function startGrpc(t: TestContext, credentials: ServerCredentials, health?: HealthImplementation) {
  const server = new GrpcServer();
  health?.addToServer(server);
  t.after(() => server.forceShutdown());
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync("127.0.0.1:0", credentials, (error, bound) => (error ? reject(error) : resolve(bound))),
  );
  return { server, address: `127.0.0.1:${port}` };
}

test("grpc: a server with the health service", async (t) => {
  const health = new HealthImplementation({ "": "SERVING", orders: "NOT_SERVING" });
  const { server, address } = await startGrpc(t, ServerCredentials.createInsecure(), health);
  const ask = (service: string): string => `grpc: { address: ${address}, service: ${service} }`;
  await expectEnd(`grpc: ${address}`, "ok", /is SERVING/);
  await expectEnd(ask("orders"), "definite", /orders at .* is NOT_SERVING/);
  await expectEnd(ask("other"), "definite", /NOT_FOUND/);
  health.setStatus("orders", "UNKNOWN");
  await expectEnd(ask("orders"), "failed", /says UNKNOWN/);
  health.setStatus("orders", "SERVING");
  await expectEnd(ask("orders"), "ok", /is SERVING/);
  await expectEnd(`grpc: { address: ${address}, tls: true }`, "definite", /./);
  server.forceShutdown();
  await awaitEnd(`grpc: ${address}`, "definite", /connection refused/);
});

test("grpc: with TLS, without the health service, hung, and no gRPC at all", async (t) => {
  const { caFile, key, cert } = await certify(scratchDirectory(t));
  const credentials = ServerCredentials.createSsl(null, [{ private_key: key, cert_chain: cert }]);
  const { address } = await startGrpc(t, credentials, new HealthImplementation({ "": "SERVING" }));
  await expectEnd(`grpc: { address: ${address}, tls: { caFile: ${caFile} } }`, "ok", /is SERVING/);
  await expectEnd(`grpc: { address: ${address}, tls: true }`, "definite", /certificate/);
  await expectEnd(`grpc: ${address}`, "definite", /./);
  const bare = await startGrpc(t, ServerCredentials.createInsecure());
  await expectEnd(`grpc: ${bare.address}`, "definite", /UNIMPLEMENTED/);
  await awaitEnd(`grpc: ${await listen(t, createServer())}`, "ambiguous", /but no gRPC answer/);
  await expectEnd(`grpc: ${await listen(t, createHttpServer())}`, "definite", /./);
});

test("dns: BIND", { skip: skipNameServer("bind") }, async (t) => {
  const records = ["www A 192.0.2.1", "www A 192.0.2.2", "www AAAA 2001:db8::1", "alias CNAME www"];
  const bind = await startNameServer("bind", { records });
  t.after(() => bind.close());
  const ask = (name: string, more = ""): string => `dns: { server: ${bind.address}, name: ${name}, ${more} }`;
  await expectEnd(ask("alias.example.test", "expect: 192.0.2.2"), "ok", /192\.0\.2\.1/);
  await expectEnd(ask("www.example.test", 'type: AAAA, expect: "2001:DB8:0::1"'), "ok", /2001:db8::1/);
  await expectEnd(ask("example.test", "type: NS, expect: NS1.example.test."), "ok", /ns1/);
  await expectEnd(
    ask("www.example.test", "expect: [192.0.2.1, 192.0.2.3]"),
    "definite",
    /expected 192\.0\.2\.3/,
  );
  await expectEnd(ask(".", "type: NS"), "definite", /^\. NS at .*: REFUSED/);
  await expectEnd(ask("www.example.test", "type: TXT"), "definite", /no such record/);
  await expectEnd(ask("none.example.test"), "definite", /NXDOMAIN/);
  await expectEnd(ask("other.test"), "definite", /REFUSED/);
  await bind.stop("SIGKILL");
  await expectEnd(ask("www.example.test"), "definite", /connection refused/);
  await bind.start();
  await expectEnd(ask("example.test", "type: SOA"), "ok", /SOA/);
});

test("icmp and dns: a host that stops answering", {
  skip: skipWithoutNetns() || skipWithout("ping", "iptables"),
}, async (t) => {
  const lab = NetLab.create({ sites: 1, management: true });
  t.after(() => lab.destroy());
  const host = lab.managementAddress(1);
  await expectEnd(`icmp: ${host}`, "ok", /echo reply/);
  lab.run(1, "iptables", ["-I", "INPUT", "-j", "DROP"]);
  await awaitEnd(`icmp: ${host}`, "ambiguous", /no echo reply/);
  await awaitEnd(`dns: { server: ${host}, name: example.test }`, "ambiguous", /no DNS answer/);
  lab.run(1, "iptables", ["-D", "INPUT", "-j", "DROP"]);
  await expectEnd(`icmp: ${host}`, "ok", /echo reply/);
});

test("icmp: a witness that may not ping has no opinion", {
  skip: skipWithoutNetns() || skipWithout("ping", "setpriv"),
}, (t) => {
  // A new namespace allows no ICMP sockets without the capability.
  const lab = NetLab.create({ sites: 1 });
  t.after(() => lab.destroy());
  const program = `const { createProber } = await import("${new URL("../../../src/drivers/probe/probe.js", import.meta.url)}");
    const { kind, text } = await createProber().run({ kind: "icmp", host: "127.0.0.1" }, ${ANSWER_MS});
    console.log(kind, text);`;
  const ping = (...before: string[]): string =>
    execFileSync(
      "ip",
      ["netns", "exec", lab.namespace(1), ...before, process.execPath, "--input-type=module"],
      {
        input: program,
        encoding: "utf8",
      },
    );
  assert.match(
    ping("setpriv", "--bounding-set=-net_raw", "--inh-caps=-all", "--no-new-privs"),
    /^failed .*CAP_NET_RAW/,
  );
  assert.match(ping("env", "PATH=/nowhere"), /^failed ping is not installed/);
});

test("prometheus: values, no data, and a server that is gone", {
  skip: skipWithout("prometheus"),
}, async (t) => {
  const prometheus = new Daemon(t, "prometheus");
  const address = `127.0.0.1:${await freePort()}`;
  writeFileSync(join(prometheus.directory, "empty.yaml"), "");
  const words = ["--config.file=empty.yaml", "--storage.tsdb.path=data", `--web.listen-address=${address}`];
  const ask = (query: string, limit = "above: 0.05"): string =>
    `prometheus: { url: "http://${address}/", query: '${query}', ${limit} }`;
  const series = (values: readonly number[]): string =>
    values.map((value, at) => `label_replace(vector(${value}), "n", "${at}", "", "")`).join(" or ");
  prometheus.start(words);
  await awaitEnd(ask("0.05"), "ok", /"0\.05" at .* is 0\.05$/);
  await expectEnd(ask("vector(0.01 + 0.05)"), "definite", /is 0\.06, above 0\.05/);
  await expectEnd(ask(series([0.01, 0.04])), "ok", /is 0\.01 to 0\.04/);
  await expectEnd(ask(series([0.01, 0.2, 0.04])), "definite", /is 0\.2, above/);
  await expectEnd(ask(series([3, 1]), "below: 2"), "definite", /is 1, below 2/);
  await expectEnd(ask("1/0"), "definite", /is Infinity/);
  // It jumped from 0 to 1 ten minutes ago; the second one had no data before.
  const since = Math.floor(Date.now() / 1000) - 600;
  for (const query of [`(time() > bool ${since})`, `sgn(vector(time()) > ${since})`]) {
    await expectEnd(ask(query, "above: 0.5, for: 1m"), "definite", /is 1, above 0\.5 for at least 60 s/);
    await expectEnd(ask(query, "above: 0.5, for: 1h"), "ok", /is 1, above 0\.5, but not yet for 3600 s/);
  }
  await expectEnd(ask("error_rate"), "failed", /has no data/);
  await expectEnd(ask("vector(0/0)"), "failed", /has no data/);
  await expectEnd(ask("(vector(0/0) >= 0) or vector(0)"), "ok", /is 0$/);
  await expectEnd(ask("rate("), "failed", /is refused: .*parse error/);
  await expectEnd(ask("error_rate[5m]"), "failed", /leave out the \[range\]/);
  await expectEnd(
    `alertmanager: { url: "http://${address}", alert: X }`,
    "failed",
    /not a valid Alertmanager answer/,
  );
  await prometheus.frozen(() => awaitEnd(ask("0"), "failed", /gave no answer: connected to/));
  await prometheus.kill();
  await expectEnd(ask("0"), "failed", /gave no answer: connection refused/);
  prometheus.start(words);
  await awaitEnd(ask("0"), "ok", /is 0$/);
});

test("prometheus: an answer with only a part of the data does not count", async (t) => {
  const data = { resultType: "scalar", result: [1, "0"] };
  const body = JSON.stringify({ status: "success", isPartial: true, data });
  const address = await listen(
    t,
    createHttpServer((_, response) => response.end(body)),
  );
  await expectEnd(
    `prometheus: { url: "http://${address}", query: up, below: 1 }`,
    "failed",
    /part of the data/,
  );
});

test("alertmanager: an alert fires and is silenced", {
  skip: skipWithout("prometheus-alertmanager"),
}, async (t) => {
  const alertmanager = new Daemon(t, "prometheus-alertmanager");
  const address = `127.0.0.1:${await freePort()}`;
  writeFileSync(
    join(alertmanager.directory, "a.yaml"),
    "route: { receiver: none }\nreceivers: [{ name: none }]",
  );
  const words = ["--config.file=a.yaml", "--storage.path=data", "--cluster.listen-address="];
  const post = async (path: string, body: object): Promise<void> => {
    const headers = { "content-type": "application/json" };
    const answer = await fetch(`http://${address}/api/v2/${path}`, {
      method: "POST",
      headers,
      body: JSON.stringify(body),
    });
    assert.equal(answer.status, 200, await answer.text());
  };
  const ask = (site: string): string =>
    `alertmanager: { url: "http://${address}", alert: DiskFailing, labels: { site: ${JSON.stringify(site)} } }`;
  const odd = 'a "b", \\ c';
  alertmanager.start([...words, `--web.listen-address=${address}`]);
  await awaitEnd(ask(odd), "ok", /does not fire/);
  // More of them than the probe reads.
  await post(
    "alerts",
    Array.from({ length: 300 }, (_, at) => ({
      labels: { alertname: "DiskFailing", site: odd, disk: `${at}` },
    })),
  );
  await expectEnd(ask(odd), "definite", /alert "DiskFailing" fires/);
  await expectEnd(ask("b"), "ok", /does not fire/);
  await expectEnd(`prometheus: { url: "http://${address}", query: up, below: 1 }`, "failed", /./);
  const [startsAt, endsAt] = [new Date(0), new Date(Date.now() + 3_600_000)];
  const matchers = [{ name: "alertname", value: "DiskFailing", isRegex: false }];
  await post("silences", { matchers, startsAt, endsAt, createdBy: "test", comment: "maintenance" });
  await awaitEnd(ask(odd), "ok", /does not fire/);
  await alertmanager.frozen(() => awaitEnd(ask(odd), "failed", /gave no answer/));
  await alertmanager.kill();
  await expectEnd(ask(odd), "failed", /gave no answer: connection refused/);
});
