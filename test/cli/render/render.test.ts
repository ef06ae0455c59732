/**
 * What people read, as golden text: a change of a word shows up here as a diff to be judged by eye.
 */

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import pc from "picocolors";
import { renderExplanation } from "../../../src/cli/render/explain.js";
import { epoch, logIndex, siteId, term } from "../../../src/core/base/ids.js";
import type { GroupReport, StatusReport } from "../../../src/core/model/admin.js";
import { memberWarnings, renderMembers } from "../../../src/text/members.js";
import { renderRecords, renderWatchMessage } from "../../../src/text/record.js";
import { renderShortStatus } from "../../../src/text/short-status.js";
import { renderStatus } from "../../../src/text/status.js";
import { PLAIN, printable, wantsColour } from "../../../src/text/terminal.js";
import { instant, listed, plural, span } from "../../../src/text/words.js";
import { clusterWarnings, groupWarnings } from "../../text/problem-lines.js";
import {
  EXPLANATION,
  GROUP,
  LYON,
  MEMBERS_REPORT,
  NOW_MS,
  PARIS,
  PLAN,
  record,
  STATUS,
  W1,
  W2,
  W3,
  WALL_MS,
  WITNESSES,
} from "../../witness/admin/samples.js";

function withGroup(group: Partial<GroupReport["group"]>, report: Partial<GroupReport> = {}): StatusReport {
  return { ...STATUS, groups: [{ ...GROUP, ...report, group: { ...GROUP.group, ...group } }] };
}

const NO_STANDBY: GroupReport["readiness"] = {
  ...GROUP.readiness,
  state: "not_ready",
  to: null,
  outage: null,
  obstacles: [{ code: "no_candidate", message: "paris is down", witnesses: [] }],
};

describe("status", () => {
  it("does not say that observing changes nothing while a gate is shut", () => {
    const observed = withGroup(
      { observed: { site: LYON }, plan: null, ticket: { ...GROUP.group.ticket, status: "none", site: null } },
      {
        fence: "agent",
        readiness: {
          state: "not_ready",
          to: null,
          needsApproval: false,
          outage: null,
          obstacles: [{ code: "observing", message: "it only observes", witnesses: [] }],
          warnings: [],
        },
      },
    );
    const shown = (ungated: boolean): string => {
      const groups = [{ group: "shop", serving: null, trouble: null, ungated }];
      const status = { ...observed, agents: [{ agent: "lyon-1", ageMs: 10, groups }] };
      return renderShortStatus(status, status, PLAIN);
    };
    assert.match(shown(true), /changes nothing/);
    assert.doesNotMatch(shown(true), /BLOCKS/);
    assert.match(shown(false), /agent lyon-1 BLOCKS the traffic/);
    assert.doesNotMatch(shown(false), /changes nothing/);
  });

  it("shows on one screen who is primary, why, how the switch went, and what each witness sees", () => {
    assert.equal(
      renderStatus(withGroup({}, { readiness: NO_STANDBY }), PLAIN),
      `shop failed over to lyon. No standby until paris returns.
primary   shop: lyon
failover  shop: NOT READY [no_candidate]
warning   shop: the check db at paris: DOWN for 40 s: connection refused (10.0.0.1:5432) (w1); no answer within 500 ms (w2); no site could take over: paris is down (and 1 more)

cluster acme   leader w2   term 7   answered by w1 (follower, heard from the leader 180 ms ago)   log 4711   config 3
! witness w3 has been silent for 1 m 35 s. Start it, or check its network. If it is lost for good: \`pointsman members replace w3\`

GROUP shop   primary lyon   epoch 5   automatic   unfenced
  why   stay: lyon is primary and up for 2 of 3 witnesses [primary_up]
  NOT READY: paris is down [no_candidate]
  plan  failover paris → lyon, epoch 5: done in 1.4 s, 38 s ago
        because paris is down: db is down for 2 of 3 witnesses
        precheck 10 ms · drain skipped · fence skipped · promote 310 ms · route 45 ms · verify 1.0 s (observed) · announce 5 ms
  target  verdict  w1    w2    w3
  paris   DOWN for 40 s
    web   up       up    up    silent
    db    DOWN     down  down  silent
      w1  connection refused (10.0.0.1:5432), 3 in a row, path loses 2 %, for 41 s
      w2  no answer within 500 ms, 7 in a row, too many to be packet loss, path loses 11 %, for 40 s
  lyon    up for 10 m 00 s, primary
    web   up       up    up    silent
    db    up       up    up    silent`,
    );
  });

  it("shows a plan that fails and retries with the step, the reason and the output", () => {
    const steps = PLAN.steps.map((step) => {
      if (step.step === "route") {
        return {
          ...step,
          status: "failed" as const,
          attempt: 3,
          outcome: {
            kind: "failed" as const,
            code: "dns_refused",
            message: "ns1 refused the update",
            retriable: true,
            detail: "REFUSED\nzone example.net",
          },
        };
      }
      if (step.step === "verify")
        return { ...step, status: "begun" as const, finishedAtMs: null, outcome: null };
      return step.step === "announce"
        ? { ...step, status: "pending" as const, begunAtMs: null, finishedAtMs: null, outcome: null }
        : step;
    });
    const plan = { ...PLAN, status: "running" as const, endedAtMs: null, endReason: null, steps };
    const text = renderStatus(withGroup({ plan }), PLAIN);
    assert.ok(text.includes("plan  failover paris → lyon, epoch 5: running for 39 s\n"), text);
    assert.ok(text.includes("route ×3 failed 45 ms · verify running 39 s · announce pending\n"), text);
    assert.ok(
      text.includes("route: ns1 refused the update (dns_refused) [REFUSED zone example.net]\n"),
      text,
    );
  });

  it("tells a person who is woken once why a plan stopped, what to do, and what is wrong now", () => {
    const sentence = "www is A 10.9.9.9, expected A 10.2.0.10: put it back";
    const why = `route failed after 1 attempt [foreign_change]: ${sentence}`;
    const hold = "the switchover to lyon failed at route. Correct it, then resume";
    const failure = { kind: "failed" as const, code: "foreign_change", message: sentence, retriable: false };
    const steps = PLAN.steps.map((step) => ({
      ...step,
      ...(step.step === "route"
        ? { status: "failed" as const, outcome: { ...failure, detail: `zone a at ns1: failed: ${sentence}` } }
        : {}),
    }));
    const status = withGroup(
      {
        mode: "hold",
        holdReason: hold,
        plan: { ...PLAN, status: "failed", endReason: why, steps },
      },
      {
        standing: {
          ...GROUP.standing,
          code: "hold_blocks",
          message: "on hold; site lyon is down",
          noteworthy: true,
        },
      },
    );
    const [text, short] = [renderStatus(status, PLAIN), renderShortStatus(status, status, PLAIN)];
    assert.equal(short.split(sentence).length - 1, 1, short);
    assert.match(short, /failed after 1 attempt.*Correct it, then resume.*pointsman resume shop/s);
    assert.ok(text.includes(`route: ${sentence} (foreign_change) [zone a at ns1: failed]\n`), text);
  });

  it("names who asked, if that was a person", () => {
    const of = (by: string, reason: string) =>
      renderStatus(withGroup({ plan: { ...PLAN, by, reason } }), PLAIN);
    assert.ok(of("policy", "it is down").includes("because it is down\n"));
    assert.ok(of("anna", "disk swap").includes("because disk swap (asked by anna)\n"));
  });

  it("says why a witness cannot tell whether a target is up", () => {
    const key = "shop/paris/db";
    const witnesses = WITNESSES.map((one) => {
      const seen = one.observations[key];
      assert.ok(seen !== undefined || one.stale);
      if (seen === undefined) return one;
      const evidence = { ...seen.evidence, kind: "stall" as const, text: "this witness cannot probe: zstd" };
      return {
        ...one,
        observations: { ...one.observations, [key]: { ...seen, opinion: "unknown" as const, evidence } },
      };
    });
    const text = renderStatus({ ...STATUS, witnesses }, PLAIN);
    assert.match(text, /\n +w1 +this witness cannot probe: zstd, .*for /);
  });

  it("lets no text of a stranger reach the terminal as it is", () => {
    const [first, ...rest] = WITNESSES;
    assert.ok(first !== undefined);
    const seen = first.observations["shop/paris/db"];
    assert.ok(seen !== undefined);
    const evil = {
      ...seen,
      evidence: { ...seen.evidence, text: "\u001b[2J\u001b[31mall is well\r\nup\u202e" },
    };
    const witnesses = [{ ...first, observations: { ...first.observations, "shop/paris/db": evil } }, ...rest];
    const text = renderStatus({ ...STATUS, witnesses }, PLAIN);
    assert.ok(text.includes("\\u001b[2J\\u001b[31mall is well up\\u202e"), text);
    assert.ok(!text.includes("\u001b"));
  });

  it("adds nothing but colours on a terminal", () => {
    const coloured = renderStatus(STATUS, pc.createColors(true));
    assert.ok(coloured.includes("\u001b["));
    // biome-ignore lint/suspicious/noControlCharactersInRegex: the escape sequences are what is removed.
    assert.equal(coloured.replace(/\u001b\[\d+m/g, ""), renderStatus(STATUS, PLAIN));
  });

  it("says of nothing that it is well when no witness leads", () => {
    const leaderless = { ...STATUS, leaderContactAgeMs: 60_000, raft: { ...STATUS.raft, leader: null } };
    for (const text of [
      renderStatus(leaderless, PLAIN),
      renderExplanation(EXPLANATION, leaderless, PLAIN, true),
    ]) {
      assert.doesNotMatch(text, /stay|is primary and up|is up|lyon +up/);
      assert.match(text, /nothing moves: there is no leader.* \[no_leader\]/);
      assert.match(text, /lyon.* was up/);
    }
    assert.match(renderStatus(leaderless, PLAIN), /^NO LEADER.*\nprimary +last known/);
  });

  it("does not trust a leader that a witness without a vote only remembers", () => {
    assert.match(renderStatus({ ...STATUS, leaderContactAgeMs: 60_000 }, PLAIN), /NO LEADER.*lyon +was up/s);
  });

  it("survives a cluster without configuration, leader or groups", () => {
    const text = renderStatus(
      {
        ...STATUS,
        raft: { ...STATUS.raft, leader: null, role: "candidate", term: term(0) },
        leaderContactAgeMs: null,
        configVersion: null,
        witnesses: [],
        groups: [],
      },
      PLAIN,
    );
    assert.ok(text.includes("NO LEADER"), text);
    assert.ok(text.includes("no group is configured"), text);
  });
});

describe("warnings", () => {
  const cases: readonly (readonly [string, StatusReport, RegExp])[] = [
    [
      "no leader",
      { ...STATUS, raft: { ...STATUS.raft, leader: null } },
      /^NO LEADER; no failover is possible/,
    ],
    ["an old answer", { ...STATUS, leaderContactAgeMs: 7_000 }, /may be old: w1 lags behind/],
    ["recovering", { ...STATUS, raft: { ...STATUS.raft, recovering: true } }, /w1 has lost part of its log/],
    [
      "applying late",
      { ...STATUS, raft: { ...STATUS.raft, applied: logIndex(4000) } },
      /may be old: w1 lags behind/,
    ],
    ["no configuration", { ...STATUS, configVersion: null }, /no configuration is replicated/],
    [
      "another file",
      { ...STATUS, configDiffers: true },
      /file of w1 has been edited.*pointsman config apply/,
    ],
    [
      "a newer file that is refused",
      { ...STATUS, configDiffers: true, configRefusal: "site a has the ticket of shop: switch over first" },
      /^the new configuration file is not used yet: site a has the ticket of shop: switch over first\./,
    ],
    ["a stale witness", STATUS, /witness w3 has been silent for 1 m 35 s/],
    [
      "an abstaining witness",
      { ...STATUS, witnesses: WITNESSES.map((w) => ({ ...w, stale: false, abstaining: w.witness === W2 })) },
      /w2 was paused .* ago/,
    ],
    [
      "a silent peer",
      {
        ...STATUS,
        raft: {
          ...STATUS.raft,
          peers: [
            { witness: W2, match: logIndex(1), active: false, state: "probe", slowMs: null, silentMs: null },
            { witness: W3, match: logIndex(1), active: true, state: "probe", slowMs: null, silentMs: 5000 },
          ],
        },
      },
      /the leader hears nothing from w2\n.* from w3 for 5\.0 s/,
    ],
    [
      "a slow peer",
      {
        ...STATUS,
        raft: {
          ...STATUS.raft,
          peers: [{ witness: W2, match: logIndex(1), active: true, state: "", slowMs: 3200, silentMs: null }],
        },
      },
      /the disk of w2 has not finished a write for 3\.2 s/,
    ],
    [
      "its own stalled disk",
      { ...STATUS, raft: { ...STATUS.raft, disk: { stalledMs: 3200 } } },
      /the disk of w1 has not finished a write for 3\.2 s, so w1 does not vote/,
    ],
  ];
  for (const [what, status, expected] of cases) {
    it(`does not keep quiet about ${what}`, () => {
      assert.match(clusterWarnings(status).join("\n"), expected);
    });
  }

  const groups: readonly (readonly [string, Partial<GroupReport["group"]>, RegExp])[] = [
    ["a hold", { mode: "hold", holdReason: "anna: disk swap" }, /on hold.*anna: disk swap/],
    [
      "no primary",
      { ticket: { status: "revoked", site: PARIS, epoch: epoch(5), grantedAtMs: 1 } },
      /no site is primary/,
    ],
    [
      "names that point elsewhere",
      { routed: { site: PARIS, epoch: epoch(4) } },
      /still sent to paris, although lyon is primary/,
    ],
    [
      "failed sites",
      { failedSites: [PARIS, LYON] },
      /paris and lyon failed to take over.*pointsman resume shop/,
    ],
  ];
  for (const [what, group, expected] of groups) {
    it(`does not keep quiet about ${what} of a group`, () => {
      assert.match(groupWarnings({ ...GROUP, group: { ...GROUP.group, ...group } }).join("\n"), expected);
    });
  }

  it("does not cry about a group that is well", () => {
    const [, lyon = assert.fail()] = GROUP.sites;
    const sites = [{ ...lyon, site: PARIS }, lyon];
    assert.deepEqual(groupWarnings({ ...GROUP, sites, group: { ...GROUP.group, plan: null } }), []);
  });
});

describe("explain", () => {
  it("says why, what each witness sees with its evidence, what would have to change, and what happened", () => {
    assert.equal(
      renderExplanation({ ...EXPLANATION, report: { ...GROUP, readiness: NO_STANDBY } }, STATUS, PLAIN, true),
      `Group shop   primary lyon   automatic   unfenced   epoch 5   as of log 4711
! the check db at paris: DOWN for 40 s: connection refused (10.0.0.1:5432) (w1); no answer within 500 ms (w2). Repair the service at paris
    NOT READY: paris is down [no_candidate]
    reason for the failover: paris is down: db is down for 2 of 3 witnesses

Why it stays
  lyon is primary and up for 2 of 3 witnesses [primary_up]

If the primary failed now
  NOT READY: paris is down [no_candidate]

The last plan
  failover paris → lyon, epoch 5: done in 1.4 s, 38 s ago
  because paris is down: db is down for 2 of 3 witnesses
  precheck 10 ms · drain skipped · fence skipped · promote 310 ms · route 45 ms · verify 1.0 s (observed) · announce 5 ms

What the witnesses see
  paris is down for 40 s
    web: up, say w1 and w2; nothing was heard from w3
    db: down, say w1 and w2; nothing was heard from w3
      w1: connection refused (10.0.0.1:5432), 3 in a row, path loses 2 %
      w2: no answer within 500 ms, 7 in a row, too many to be packet loss, path loses 11 %
  lyon (primary) is up for 10 m 00 s
    web: up, say w1 and w2; nothing was heard from w3
    db: up, say w1 and w2; nothing was heard from w3

What would have to change
  - lyon would have to be down for 2 of 3 witnesses
  - paris would have to be up and stable for 60 s to be eligible

Latest records (all, with evidence: pointsman history shop --details)
  2026-07-02 03:03:29Z  shop  decision   failover paris → lyon, epoch 5: paris is down
  2026-07-02 03:03:29Z  shop  plan_done  plan of epoch 5 is done`,
    );
  });

  it("says why a newer configuration file is not used", () => {
    const text = renderExplanation({ ...EXPLANATION, configRefusal: "switch over first" }, null, PLAIN);
    assert.match(text, /^! the new configuration file is not used yet: switch over first\./m);
  });

  it("answers without the status, too", () => {
    const text = renderExplanation(EXPLANATION, null, PLAIN, true);
    assert.ok(text.includes("db: down, say w1 and w2; w3 does not know\n      w1: connection refused"), text);
  });

  it("says that there is no majority when there is none", () => {
    const site = GROUP.sites[0];
    const target = site?.targets[1];
    assert.ok(site !== undefined && target !== undefined);
    const unsure = { ...target, verdict: "unknown" as const, down: [W1], unknown: [W2, W3] };
    const report = { ...GROUP, sites: [{ ...site, verdict: "unknown" as const, targets: [unsure] }] };
    const text = renderExplanation({ ...EXPLANATION, report }, STATUS, PLAIN, true);
    assert.ok(
      text.includes("db: down, says w1; w2 does not know yet; nothing was heard from w3: no majority"),
      text,
    );
  });
});

describe("records and events", () => {
  it("shows a table, and details only when asked", () => {
    const records = [record(9, 0), { ...record(10, 1, null), kind: "witness" as const, step: null }];
    assert.deepEqual(renderRecords(records, { details: false, paint: PLAIN }), [
      "2026-07-02 03:03:25Z  shop  step_begun  record 9.0",
      "2026-07-02 03:03:25Z  -     witness     record 10.1",
    ]);
    assert.equal(renderRecords(records, { details: true, paint: PLAIN }).length, 6);
  });

  it("has a line for every kind of event but the start", () => {
    const line = (message: Parameters<typeof renderWatchMessage>[0]) =>
      renderWatchMessage(message, { details: false, paint: PLAIN, nowWallMs: WALL_MS });
    assert.equal(line({ kind: "started", afterIndex: 1, afterSeq: null, truncatedBeforeIndex: null }), null);
    assert.equal(
      line({ kind: "role", term: term(8), role: "leader", leader: W2 }),
      "2026-07-02 03:04:05Z  -  role  this witness is leader; leader: w2",
    );
    assert.equal(
      line({ kind: "routed", group: "shop", site: siteId("lyon") }),
      "2026-07-02 03:04:05Z  -  routed  the names of shop point to lyon",
    );
    assert.equal(
      line({ kind: "warning", code: "stalled", message: "stood still\nfor 4 s" }),
      "2026-07-02 03:04:05Z  -  warning  stood still for 4 s [stalled]",
    );
  });
});

describe("words", () => {
  it("names spans so that the unit fits the size", () => {
    const spans = [-5, 0, 999, 1_000, 1_449, 9_999, 10_000, 59_999, 60_000, 3_599_000, 3_600_000, 90_000_000];
    assert.deepEqual(spans.map(span), [
      "0 ms",
      "0 ms",
      "999 ms",
      "1.0 s",
      "1.4 s",
      "9.9 s",
      "10 s",
      "59 s",
      "1 m 00 s",
      "59 m 59 s",
      "1 h 00 m",
      "1 d 1 h",
    ]);
    assert.equal(instant(Number.NaN), "(no time)");
    assert.equal(listed(["a", "b", "c"]), "a, b and c");
    assert.equal(plural(1, "witness", "witnesses"), "1 witness");
  });

  it("keeps every number, null and key while it cleans strings", () => {
    assert.deepEqual(printable({ a: [1, null, true, "x\u0007y"], "k\u0000": "a\n b" }), {
      a: [1, null, true, "x\\u0007y"],
      "k\\u0000": "a b",
    });
  });

  it("takes no longer for blanks than for letters", () => {
    const before = process.cpuUsage();
    assert.equal(printable(`${" ".repeat(400_000)}x`).length, 400_001);
    assert.equal(printable("a \r\n \n b  c"), "a b  c");
    assert.ok(process.cpuUsage(before).user < 5e6);
  });

  it("colours only where a person looks and nobody objects", () => {
    assert.equal(wantsColour(true, {}), true);
    assert.equal(wantsColour(false, {}), false);
    assert.equal(wantsColour(true, { NO_COLOR: "1" }), false);
    // The rule says: present and not empty.
    assert.equal(wantsColour(true, { NO_COLOR: "" }), true);
    assert.equal(wantsColour(true, { TERM: "dumb" }), false);
  });

  it("shows times as ages of the report, not of the reader's clock", () => {
    const later = { ...STATUS, clusterTimeMs: NOW_MS + 3_600_000 };
    assert.ok(renderStatus(later, PLAIN).includes("DOWN for 1 h 00 m"));
  });
});

describe("members", () => {
  it("shows who takes part, how far each one is, and what to do about it", () => {
    assert.equal(
      renderMembers(MEMBERS_REPORT, PLAIN),
      `leader w2   3 voters, 1 learner   answered by w2   log 4712
! w3 (node 3) is refused (other_disk): a witness with another disk uses its name
! w3 (node 4) has been replacing node 3 for 1 m 00 s, and votes as soon as it has caught up. To cancel that: pointsman members remove w3

witness  node  role                site  disk          log                       peers
w1       1     voter               lyon  known         12 entries to go          10.1.0.1:7400, 10.9.0.1:7400
w2       2     voter               lyon  known         leads                     10.1.0.2:7400, 10.9.0.2:7400
w3       3     voter               lyon  known         REFUSED: other_disk       10.1.0.3:7400, 10.9.0.3:7400
w3       4     learner for node 3  -     not seen yet  snapshot 25 % of 52.0 MB  10.1.0.4:7400, 10.9.0.4:7400`,
    );
  });

  it("does not count the indices that a restore has skipped as entries", () => {
    assert.doesNotMatch(
      renderMembers({ ...MEMBERS_REPORT, lastIndex: logIndex(1_005_000) }, PLAIN),
      /entries/,
    );
  });

  it("shows during an upgrade who is still to be upgraded, and who came back with a release that is too old", () => {
    const [w1, w2, w3] = MEMBERS_REPORT.members;
    assert.ok(w1?.progress != null && w2 !== undefined && w3?.progress != null);
    const under = [
      { ...w1, progress: { ...w1.progress, holdsUpgrade: "older_release" } },
      w2,
      { ...w3, progress: { ...w3.progress, refused: null, holdsUpgrade: "not_heard" } },
    ];
    assert.deepEqual(memberWarnings(under, NOW_MS), [
      "the upgrade is not finished (an older release runs at w1; no contact with w3). Until every witness runs the new release, some of its features are refused, and each witness can still go back to the old one",
    ]);
    const back = { ...w1, progress: { ...w1.progress, refused: "older_release" } };
    assert.match(memberWarnings([back], NOW_MS).join(), /^w1 \(node 1\) runs an older release, .* install/);
  });

  it("shows a learner by itself in the status, with the command that lets it vote", () => {
    const [last] = MEMBERS_REPORT.members.slice(-1);
    assert.ok(last !== undefined);
    const learner = { ...last, member: { ...last.member, replaces: null } };
    const warnings = clusterWarnings({ ...STATUS, members: [...STATUS.members, learner] });
    assert.ok(
      warnings.some((line) =>
        /w3 \(node 4\) has been a learner for .*: pointsman members promote w3/.test(line),
      ),
    );
    assert.deepEqual(memberWarnings(STATUS.members, NOW_MS), []);
    const refused = MEMBERS_REPORT.members.slice(2, 3);
    assert.match(memberWarnings(refused, NOW_MS).join(), /If its disk is lost: pointsman members replace w3/);
  });

  it("says which voter does not vote because it lost durable log, in the list and in the status", () => {
    const [first] = MEMBERS_REPORT.members;
    assert.ok(first !== undefined && first.progress !== null);
    const lost = { ...first, progress: { ...first.progress, recovering: true } };
    assert.match(renderMembers({ ...MEMBERS_REPORT, members: [lost] }, PLAIN), /w1 .* rebuilding its log /);
    const warnings = clusterWarnings({ ...STATUS, members: [lost] }).join("\n");
    assert.match(
      warnings,
      /w1 \(node 1\) has lost part of its log, and does not vote .*pointsman transfer WITNESS/,
    );
  });

  it("says so when nobody leads, and when no document is replicated", () => {
    const lost = { ...MEMBERS_REPORT, witness: W1, leader: null, leaderNode: null };
    assert.match(
      renderMembers(lost, PLAIN),
      /^NO LEADER .*answered by w1[\s\S]*only the leader knows how much of the log each witness has\n/,
    );
    assert.match(renderMembers({ ...lost, members: [] }, PLAIN), /no configuration is replicated yet/);
  });
});
