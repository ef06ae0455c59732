/**
 * What monitoring reads of a witness, over real HTTP: a scrape that Prometheus takes, and readiness with its reasons.
 * The format's rules are those of prometheus.io, "Exposition formats"; promtool was run on the same text by hand.
 */
import assert from "node:assert/strict";
import { connect } from "node:net";
import { type TestContext, test } from "node:test";
import { Histogram } from "../../../src/core/base/histogram.js";
import { atOnce } from "../../../src/core/base/work.js";
import { type AdminResponse, refuse, type StatusReport } from "../../../src/core/model/admin.js";
import { metricsText } from "../../../src/io/metrics-text.js";
import { type MetricsServer, startMetricsServer, Tallies } from "../../../src/witness/metrics/server.js";
import { until } from "../../support/until.js";
import { STATUS } from "../admin/samples.js";

const READY: StatusReport = {
  ...STATUS,
  raft: { ...STATUS.raft, noVoice: null, recovering: false, disk: { stalledMs: null } },
};

async function start(t: TestContext, response: () => AdminResponse, port = 0): Promise<MetricsServer> {
  const tallies = new Tallies();
  tallies.onProbed("shop/paris/web", { kind: "ok", rttMs: 1, text: "" });
  tallies.onProbed("shop/paris/web", { kind: "ok", rttMs: 1, text: "" });
  tallies.onAnswer({ kind: "status", linearizable: false }, response());
  const writeSeconds = new Histogram([0.001, 0.01]);
  for (const seconds of [0.0005, 0.005, 0.5]) writeSeconds.observe(seconds);
  const server = await startMetricsServer({
    host: "127.0.0.1",
    port,
    version: "0.1.0",
    status: () => Promise.resolve(response()),
    peers: () => [
      {
        peer: "w2",
        connectionsUp: 2,
        rttMs: 12,
        lossEstimate: 0.25,
        lastHeardAgeMs: null,
        sent: 5,
        received: 6,
        dropped: { overflow: 1 },
      },
    ],
    disk: () => ({ writeSeconds, entries: 7, logEntries: 3 }),
    dns: () => ({
      udpQueries: 20,
      tcpQueries: 2,
      dropped: 5,
      overload: 4,
      limited: 3,
      tcpOpen: 0,
      tcpRefused: 6,
      byRcode: {},
    }),
    lateness: new Histogram([0.1]),
    tallies,
    beat: (name) => (name === "jobs" ? { witness: "w1" } : refuse("invalid", "no such heartbeat")),
  });
  t.after(() => server.close());
  return server;
}

async function get({ port }: MetricsServer, path: string): Promise<{ code: number; text: string }> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`);
  return { code: response.status, text: await response.text() };
}

test("a scrape has each family once, with help and type before its samples, and no sample twice", async (t) => {
  const server = await start(t, () => ({ kind: "status", status: READY }));
  const { code, text } = await get(server, "/metrics");
  assert.equal(code, 200);
  const seen = new Set<string>();
  const types = new Map<string, string>();
  for (const line of text.trimEnd().split("\n")) {
    const [, name, type] = /^# TYPE (\S+) (counter|gauge|histogram)$/.exec(line) ?? [];
    if (name !== undefined && type !== undefined) {
      assert.ok(!types.has(name), `${name} twice`);
      assert.equal(type === "counter", name.endsWith("_total"), name);
      types.set(name, type);
    }
    if (line.startsWith("#")) continue;
    const [, sample = "", family = "", value = ""] = /^(([a-z_]+)(?:\{.*\})?) (\S+)$/.exec(line) ?? [];
    assert.ok(Number.isFinite(Number(value)) && value !== "", line);
    assert.ok(
      types.has(family) || types.get(family.replace(/_(bucket|sum|count)$/, "")) === "histogram",
      line,
    );
    assert.ok(!seen.has(sample), `${sample} twice`);
    seen.add(sample);
  }
  assert.ok(types.size >= 35, `${types.size} families`);
  for (const line of [
    'pointsman_probe_results_total{target="shop/paris/web",result="ok"} 2',
    'pointsman_peer_round_trip_seconds{peer="w2"} 0.012',
    'pointsman_disk_write_seconds_bucket{le="0.01"} 2',
    'pointsman_disk_write_seconds_bucket{le="+Inf"} 3',
    'pointsman_admin_requests_total{request="status",code="ok"} 1',
    'pointsman_name_server_questions_total{transport="udp"} 20',
    'pointsman_name_server_unanswered_total{reason="invalid"} 1',
    'pointsman_connections_refused_total{port="dns"} 6',
  ])
    assert.ok(text.includes(`${line}\n`), `${line} is missing in\n${text}`);
});

test("a name with quotes, backslashes or a line break cannot break the format", () => {
  const text = atOnce(
    metricsText([
      { name: "a", help: "one\ntwo \\", type: "gauge", samples: [{ labels: { x: 'q" \\ \n' }, value: 1 }] },
    ]),
  );
  assert.equal(text, '# HELP a one\\ntwo \\\\\n# TYPE a gauge\na{x="q\\" \\\\ \\n"} 1\n');
});

test("a peer that is slow is told apart from one that is silent", async (t) => {
  const peer = { witness: STATUS.witness, match: STATUS.raft.commit, active: true, state: "StateReplicate" };
  const peers = [{ ...peer, slowMs: 5000, silentMs: null }];
  const server = await start(t, () => ({
    kind: "status",
    status: { ...READY, raft: { ...READY.raft, peers } },
  }));
  const { text } = await get(server, "/metrics");
  assert.match(text, /condition="slow"\} 1\n/);
  assert.match(text, /condition="silent"\} 0\n/);
});

test("readyz gives every reason why a witness cannot do its part, and healthz none", async (t) => {
  let raft: StatusReport["raft"] = READY.raft;
  const server = await start(t, () => ({ kind: "status", status: { ...READY, raft } }));
  assert.deepEqual(await get(server, "/readyz"), { code: 200, text: "ok\n" });
  raft = { ...READY.raft, leader: null, disk: { stalledMs: 1400 }, noVoice: "w3 was never heard" };
  const { code, text } = await get(server, "/readyz");
  assert.equal(code, 503);
  assert.match(text, /^no_voice: w3 was never heard\ndisk_stalled: .*1400 ms\nno_leader: /);
  assert.deepEqual(await get(server, "/healthz"), { code: 200, text: "ok\n" });
  assert.equal((await get(server, "/")).code, 404);
});

test("a witness that still reads its disk is not ready, and a scrape of it fails instead of telling zeros", async (t) => {
  const refusal = {
    kind: "refused",
    code: "not_ready",
    message: "this witness reads its disk",
    leader: null,
  } as const;
  const server = await start(t, () => refusal);
  for (const path of ["/readyz", "/metrics"])
    assert.deepEqual(await get(server, path), {
      code: 503,
      text: "not_ready: this witness reads its disk\n",
    });
});

test("an address that is taken is named with its key in the document", async (t) => {
  const first = await start(t, () => ({ kind: "status", status: READY }));
  await assert.rejects(
    start(t, () => ({ kind: "status", status: READY }), first.port),
    (error: Error) => {
      assert.match(error.message, new RegExp(`127\\.0\\.0\\.1:${first.port}.*EADDRINUSE.*"metrics"`));
      return "code" in error && error.code === "metrics_listen";
    },
  );
});

test("a thousand questions at once, on one connection, are answered by a few looks at the witness", async (t) => {
  let looks = 0;
  const server = await start(t, () => {
    looks += 1;
    return { kind: "status", status: READY };
  });
  looks = 0;
  const socket = connect(server.port, "127.0.0.1");
  t.after(() => socket.destroy());
  let answers = 0;
  socket.setEncoding("latin1").on("data", (text: string) => {
    answers += text.split("HTTP/1.1 200 OK").length - 1;
  });
  socket.write("GET /metrics HTTP/1.1\r\nhost: x\r\n\r\n".repeat(500));
  socket.write("GET /readyz HTTP/1.1\r\nhost: x\r\n\r\n".repeat(500));
  await until("all are answered", () => answers >= 990);
  assert.ok(looks < 100, `${looks} looks`);
});

test("a group that is not ready shows its obstacle and its warnings", async (t) => {
  const found = (code: string) => [{ code, message: "", witnesses: [] }];
  const readiness = {
    state: "not_ready",
    to: null,
    outage: null,
    needsApproval: false,
    obstacles: found("foreign_change"),
    warnings: found("dns_badsig"),
  } as const;
  const groups = READY.groups.slice(0, 1).map((report) => ({ ...report, readiness }));
  const server = await start(t, () => ({ kind: "status", status: { ...READY, groups } }));
  const { text } = await get(server, "/metrics");
  for (const line of [
    'pointsman_group_readiness{group="shop",state="not_ready"} 1',
    'pointsman_group_readiness{group="shop",state="ready"} 0',
    'pointsman_group_not_ready_info{group="shop",code="foreign_change"} 1',
    'pointsman_group_preflight_warnings{group="shop"} 1',
  ])
    assert.ok(text.includes(`${line}\n`), `${line} is missing in\n${text}`);
});

test("a long body is read to its end only with a beat that is accepted", async (t) => {
  const { port } = await start(t, () => ({ kind: "status", status: READY }));
  const body = Buffer.alloc(2 ** 26);
  const chunked = `transfer-encoding: chunked\r\n\r\n${body.length.toString(16)}`;
  for (const length of [`content-length: ${body.length}\r\n`, chunked]) {
    for (const request of ["POST /beat/jobs", "POST /beat/other", "POST /metrics", "GET /readyz"]) {
      const socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true }).on("error", () => {});
      socket.write(`${request} HTTP/1.1\r\nhost: x\r\n${length}\r\n`);
      const error = await new Promise((resolve) => socket.write(body, resolve));
      if (request === "POST /beat/jobs") assert.ifError(error);
      else assert.match(String(error), /EPIPE|ECONNRESET/, request);
      socket.destroy();
    }
  }
});
