/** Generates the metrics reference by scraping a sample witness in which every metric has a value. */
import assert from "node:assert/strict";
import { Histogram } from "../../src/core/base/histogram.js";
import type { GroupReport, StatusReport } from "../../src/core/model/admin.js";
import type { Family } from "../../src/io/metrics-text.js";
import { Tallies } from "../../src/witness/metrics/server.js";
import { type Figures, witnessFamilies } from "../../src/witness/metrics/witness.js";
import { GROUP, LYON, PLAN, STATUS, W2 } from "../witness/admin/samples.js";
import { code, page, prose, table } from "./markdown.js";

export function metricsPage(): string {
  return page("Metrics", "the help texts in src/witness/metrics", [
    [
      "A witness serves these at `/metrics`; [Monitoring](../operate/monitoring.md#with-prometheus) has the setup and the alerts.",
      "Durations are in seconds.",
      "A metric with nothing to report is omitted, such as those of the name server on a witness that runs none.",
    ].join("\n"),
    table(["metric", "type", "labels", "description"], witnessFamilies(sampleFigures()).map(row)),
  ]);
}

function row(family: Family): string[] {
  const { name, type, help } = family;
  const samples = type === "histogram" ? [{ labels: {} }] : [...family.samples];
  assert.ok(samples.length > 0, `the labels of ${name} are unknown: give it a value in sampleFigures()`);
  const labels = new Set(samples.flatMap((sample) => Object.keys(sample.labels ?? {})));
  return [code(name), type, [...labels].map(code).join(", "), prose(help)];
}

function sampleFigures(): Figures {
  return {
    version: "",
    status: sampleStatus(),
    peers: [
      {
        peer: W2,
        connectionsUp: 1,
        rttMs: 1,
        lossEstimate: 0,
        lastHeardAgeMs: 1,
        sent: 1,
        received: 1,
        dropped: { overflow: 1 },
      },
    ],
    disk: { writeSeconds: new Histogram([1]), entries: 0, logEntries: 0 },
    dns: {
      udpQueries: 0,
      tcpQueries: 0,
      dropped: 0,
      overload: 0,
      limited: 0,
      tcpOpen: 0,
      tcpRefused: 0,
      byRcode: {},
    },
    lateness: new Histogram([1]),
    tallies: sampleTallies(),
    refusedLogins: [{ labels: { port: "admin", code: "not_allowed" }, value: 1 }],
    process: { cpuSeconds: 0, residentBytes: 0, heapBytes: 0, startSeconds: 0 },
  };
}

function sampleStatus(): StatusReport {
  const group: GroupReport = {
    ...GROUP,
    clients: { state: "served", forMs: 0, check: "", message: "", passing: [], failing: [], isLocal: false },
    data: {
      lossBytes: null,
      applyMs: 1,
      source: null,
      staleAfterMs: 1,
      lastLoss: { epoch: PLAN.epoch, behindBytes: 1, unseenMs: 1 },
      sites: [
        {
          site: LYON,
          facts: { role: "standby", timeline: "1", position: 1, applyMs: 1, retainedBytes: 1 },
          ageMs: 0,
          behindBytes: 0,
          isSynced: true,
          unfit: null,
        },
      ],
    },
    failsafe: { state: "available", promises: [], message: "" },
    group: { ...GROUP.group, plan: { ...PLAN, status: "running", cursor: 0 } },
    readiness: {
      state: "not_ready",
      to: LYON,
      needsApproval: false,
      outage: { serviceMs: 0, siteMs: 0, switchMs: 0, measuredMoves: 0, cacheMs: 0 },
      obstacles: [],
      warnings: [],
    },
  };
  const peer = { witness: W2, match: STATUS.raft.commit, active: true, state: "StateReplicate" };
  return {
    ...STATUS,
    raft: { ...STATUS.raft, peers: [{ ...peer, slowMs: null, silentMs: null }] },
    groups: [group],
    tls: { mode: "require", certificates: [{ name: W2, expiresWallMs: 0 }], unproven: [], warnings: [] },
    receivers: [{ receiver: "chat", owed: 0, failing: null }],
  };
}

function sampleTallies(): Tallies {
  const tallies = new Tallies();
  tallies.onProbed("shop/paris/web", { kind: "ok", rttMs: 1, text: "" });
  tallies.onOutcome(
    { group: PLAN.group, epoch: PLAN.epoch, step: "route", attempt: 1 },
    { kind: "done", code: "ok", message: "", retriable: false, detail: "" },
  );
  tallies.onAnswer({ kind: "status", linearizable: false }, { kind: "status", status: STATUS });
  tallies.onEvent({ kind: "role", term: STATUS.raft.term, role: "follower", leader: W2 });
  tallies.onEvent({ kind: "warning", code: "disk_stalled", message: "" });
  tallies.dashboardSlices.observe(0);
  tallies.dashboardSliceCpu.observe(0);
  return tallies;
}
