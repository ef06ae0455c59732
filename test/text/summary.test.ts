/**
 * The state in a few words: what a pager says, and what stands first in `pointsman status`.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { epoch, witnessId } from "../../src/core/base/ids.js";
import type { GroupReport, StatusReport } from "../../src/core/model/admin.js";
import type { Obstacle } from "../../src/core/model/status/readiness.js";
import { checkStatus, renderSummary } from "../../src/text/summary.js";
import { PLAIN } from "../../src/text/terminal.js";
import { GROUP, LYON, NOW_MS, PARIS, PLAN, STATUS, WITNESSES } from "../witness/admin/samples.js";

type Verdict = GroupReport["sites"][number]["verdict"];

/** Two healthy sites, of which lyon is primary, with a change. */
function groupWith(
  group: Partial<GroupReport["group"]> = {},
  verdicts: { readonly paris?: Verdict; readonly lyon?: Verdict } = {},
  standing: Partial<GroupReport["standing"]> = {},
): GroupReport {
  const { paris = "up", lyon = "up" } = verdicts;
  return {
    ...GROUP,
    group: { ...GROUP.group, plan: null, lastSwitchAtMs: NOW_MS - 3_600_000, ...group },
    sites: GROUP.sites.map((site) => ({
      ...site,
      sinceMs: NOW_MS - 600_000,
      verdict: site.site === PARIS ? paris : lyon,
    })),
    standing: { ...GROUP.standing, ...standing },
  };
}

const fault = (code: string, message: string): Obstacle => ({ code, message, witnesses: [] });

function withFaults(obstacles: readonly Obstacle[], warnings: readonly Obstacle[]): GroupReport {
  const readiness = { state: "not_ready", to: null, needsApproval: false, outage: null } as const;
  return { ...groupWith({}, { paris: "down" }), readiness: { ...readiness, obstacles, warnings } };
}

function statusOf(...groups: readonly GroupReport[]): StatusReport {
  return { ...STATUS, witnesses: WITNESSES.slice(0, 2), groups };
}

describe("status --check", () => {
  const stays = { code: "no_candidate", noteworthy: true };
  const failed = { ...PLAN, status: "failed" as const, endReason: "route failed [dns_badsig]: ns1 says so" };
  const running = { ...PLAN, status: "running" as const, endedAtMs: null };
  const revoked = { ...GROUP.group.ticket, status: "revoked" as const };
  const cases: readonly (readonly [string, GroupReport, number, RegExp])[] = [
    ["all is well", groupWith(), 0, /^primary shop: lyon$/],
    ["on hold", groupWith({ mode: "hold", holdReason: "disk swap" }), 1, /^shop: on hold, .*: "disk swap"$/],
    ["another site is down", groupWith({}, { paris: "down" }), 1, /no site could take over: paris is down/],
    [
      "a switch is running",
      groupWith({ plan: running }),
      1,
      /failover from paris to lyon has been running for 39 s/,
    ],
    ["nobody knows of the primary", groupWith({}, { lyon: "unknown" }), 1, /no majority knows whether lyon/],
    ["a site failed to take over", groupWith({ failedSites: [PARIS] }), 1, /paris failed to take over/],
    [
      "the primary is down and nothing moves",
      groupWith({}, { lyon: "down" }, stays),
      2,
      /^shop: the primary, lyon, is down, and no site takes over \[no_candidate\]/,
    ],
    [
      "all sites are down",
      groupWith({}, { paris: "down", lyon: "down" }, stays),
      2,
      /^shop: the check db at paris: DOWN.*; all sites are down/,
    ],
    [
      "no site is primary",
      groupWith({ ticket: revoked }, {}, { ...stays, message: "no site is fit" }),
      2,
      /^shop: no site is fit \[no_candidate\]; no site is primary$/,
    ],
    [
      "a switch failed and left a hold",
      groupWith({ plan: failed, mode: "hold", holdReason: "it stopped" }),
      2,
      /^shop: the failover from paris to lyon failed 38 s ago: route failed \[dns_badsig\]: ns1 says so \(and 1 more\)$/,
    ],
    [
      "the names point elsewhere",
      groupWith({ routed: { site: PARIS, epoch: epoch(4) } }),
      2,
      /^shop: clients are still sent to paris, although lyon is primary$/,
    ],
    [
      "somebody has pointed a name at the other site",
      withFaults([], [fault("dns_timeout", "ns2 is silent"), fault("names_differ", "www has A 10.1.0.10")]),
      2,
      /^shop: www has A 10.1.0.10 \[names_differ\]/,
    ],
    [
      "somebody has pointed a name at an unknown address",
      withFaults(
        [{ ...fault("foreign_change", "www has A 10.9.9.9, expected A 10.2.0.10"), isMisdirected: true }],
        [],
      ),
      2,
      /^shop: www has A 10.9.9.9/,
    ],
    [
      "a switch does not end",
      groupWith({ plan: { ...running, startedAtMs: NOW_MS - 400_000 } }),
      2,
      /running for 6 m 40 s/,
    ],
  ];
  for (const [what, group, exit, message] of cases) {
    it(`exits ${exit} when ${what}`, () => {
      const result = checkStatus(statusOf(group));
      assert.equal(result.exit, exit, result.message);
      assert.match(result.message, message);
    });
  }

  it("exits 2 without a leader, whatever the groups were, and 1 when a witness is missing", () => {
    const { raft } = STATUS;
    const leaderless = { ...statusOf(groupWith()), raft: { ...raft, leader: null } };
    assert.equal(checkStatus({ ...leaderless, leaderContactAgeMs: 60_000 }).exit, 2);
    assert.equal(checkStatus({ ...leaderless, leaderContactAgeMs: null }).exit, 2);
    assert.equal(checkStatus({ ...leaderless, leaderContactAgeMs: 900 }).exit, 1, "an election");
    const peer = { witness: witnessId("w3"), match: raft.commit, active: false, state: "" };
    const silent = { ...raft, peers: [{ ...peer, slowMs: null, silentMs: 9_000 }] };
    assert.equal(checkStatus({ ...statusOf(groupWith()), raft: silent }).exit, 1);
  });

  it("names the worst of all groups", () => {
    const other = groupWith({ id: "mail" }, { lyon: "down" }, stays);
    const { exit, message } = checkStatus(statusOf(groupWith({ mode: "hold" }), other));
    assert.equal(exit, 2);
    assert.match(message, /^mail: the primary, lyon, is down.*\(and 2 more\)$/);
  });
});

describe("the summary", () => {
  it("has two lines when nothing is wrong, with groups of which the same is true together", () => {
    const groups = ["shop", "files"].map((id) => groupWith({ id }));
    const moved = groupWith({ id: "mail", ticket: { ...GROUP.group.ticket, site: PARIS }, routed: null });
    assert.deepEqual(
      renderSummary(statusOf(...groups, { ...moved, readiness: { ...moved.readiness, to: LYON } }), PLAIN),
      [
        "primary   shop, files: lyon; mail: paris",
        "failover  shop, files: ready: paris in about 3 s; mail: ready: lyon in about 3 s",
      ],
    );
  });
});
