/** Each kind of check that needs a real server or a namespace, and its ways to fail. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Daemon } from "../../support/daemon.js";
import { skipNameServer, startNameServer } from "../../support/name-servers.js";
import { NetLab, skipWithoutNetns } from "../../support/netns.js";
import { freePort } from "../../support/ports.js";
import { skipWithout } from "../../support/programs.js";
import { ANSWER_MS, awaitEnd, certify, expectEnd } from "./kinds.fixture.js";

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
  const program = `const { createProber } = await import("${new URL("../../../src/kinds/checks/prober.js", import.meta.url)}");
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
  await expectEnd(ask("(vector(0/0) >= 0) or on() vector(0)"), "ok", /is 0$/);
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
  await awaitEnd(ask(odd), "ok", /is not firing/);
  // More of them than the probe reads.
  await post(
    "alerts",
    Array.from({ length: 300 }, (_, at) => ({
      labels: { alertname: "DiskFailing", site: odd, disk: `${at}` },
    })),
  );
  await expectEnd(ask(odd), "definite", /alert "DiskFailing" is firing/);
  await expectEnd(ask("b"), "ok", /is not firing/);
  await expectEnd(`prometheus: { url: "http://${address}", query: up, below: 1 }`, "failed", /./);
  const [startsAt, endsAt] = [new Date(0), new Date(Date.now() + 3_600_000)];
  const matchers = [{ name: "alertname", value: "DiskFailing", isRegex: false }];
  await post("silences", { matchers, startsAt, endsAt, createdBy: "test", comment: "maintenance" });
  await awaitEnd(ask(odd), "ok", /is not firing/);
  await alertmanager.frozen(() => awaitEnd(ask(odd), "failed", /gave no answer/));
  await alertmanager.kill();
  await expectEnd(ask(odd), "failed", /gave no answer: connection refused/);
});
