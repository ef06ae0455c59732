/**
 * Decisions: each reason to move and each reason to stay, with the words that a person reads.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, logIndex, type SiteId, siteId, type WitnessId } from "../../../src/core/base/ids.js";
import { NO_VERSION } from "../../../src/core/model/agents/failsafe.js";
import type { GroupConfig, TargetConfig } from "../../../src/core/model/config.js";
import type { Discovery, Opinion, SiteVerdict } from "../../../src/core/model/observation.js";
import type { GroupState, Proposal } from "../../../src/core/model/state.js";
import { duration } from "../../../src/core/policy/evidence-text.js";
import {
  decide,
  explainMissing,
  POLICY_CODES,
  type PolicyInput,
  policyStatus,
  validateJointApproval,
  validateSwitchover,
} from "../../../src/core/policy/policy.js";
import {
  A,
  B,
  C,
  config,
  DONE,
  decideCommand,
  group,
  LEADER,
  type Log,
  runToEnd,
  started,
  target,
  W,
  withPrimary,
} from "../model/fixture.js";

/** What is seen of a site: the verdict, and for how many ms it has held. */
type Sight = readonly [Opinion, number] | Opinion;

function verdict(site: SiteId, sight: Sight, nowMs: number): SiteVerdict {
  const [opinion, forMs] = typeof sight === "string" ? [sight, 1e6] : sight;
  const sinceMs = opinion === "unknown" ? null : nowMs - forMs;
  const two = [W[0], W[1]];
  return {
    site,
    verdict: opinion,
    sinceMs,
    targets: [
      {
        target: `shop/${site}/web`,
        required: true,
        verdict: opinion,
        up: opinion === "up" ? two : opinion === "unknown" ? [W[0]] : [],
        down: opinion === "down" ? two : [],
        unknown: opinion === "unknown" ? [W[1], W[2]] : [W[2]],
        sinceMs,
        reasons: opinion === "down" ? two.map((witness) => ({ witness, text: "connection refused" })) : [],
      },
    ],
  };
}

const TWO_AN_HOUR = { switches: 2, withinMs: 3_600_000 };

interface Case {
  readonly name: string;
  readonly state: GroupState;
  readonly group?: Partial<GroupConfig>;
  /** In the order a, b, c. */
  readonly seen: readonly [Sight, Sight, Sight];
  /** What a majority sees of each site's check for promotion, in the order a, b, c; absent: they have none. */
  readonly checks?: readonly [Opinion, Opinion, Opinion];
  /** Who has not heard site b since site a began to fail; w-a and w-b see both, and w-c has no opinion. */
  readonly unheardB?: readonly WitnessId[];
  /** How old the view of w-c is, who sees only that site b is up; absent: it sees nothing. */
  readonly viewOfC?: number;
  /** Where the names pointed when w-a to w-c looked; null: none has looked; absent: nowhere. */
  readonly look?: Partial<Discovery> | null;
  /** Who has not looked yet. */
  readonly isLooking?: WitnessId;
  /** What a majority sees of the check that only a primary passes, in the order a, b, c; absent: there is none. */
  readonly writable?: readonly [Opinion, Opinion, Opinion];
  /** The same of a check with the weight 10. */
  readonly cache?: readonly [Sight, Sight, Sight];
  readonly nowMs?: number;
  /** The group `db`, which this one comes after. */
  readonly partner?: Pick<Case, "state" | "seen" | "checks">;
  readonly more?: Pick<PolicyInput, "maintenance" | "openWindows">;
  /** `plan from to`, or the code of a stay. */
  readonly expect: string;
  readonly says?: RegExp;
}

const NOW = 1e7;

function inputOf(of: Omit<Case, "name" | "expect">): PolicyInput {
  if (of.partner === undefined) return { ...inputAlone(of), ...of.more };
  const own = inputAlone({ ...of, group: { ...of.group, after: ["db"] } });
  const db = inputAlone({ ...of.partner, group: { id: "db" }, state: { ...of.partner.state, id: "db" } });
  const both = config([own.group, db.group]);
  return { ...own, config: both, partners: [{ ...db, config: both }] };
}

function inputAlone(of: Omit<Case, "name" | "expect">): PolicyInput {
  const plain = group(of.group ?? {});
  const writable: TargetConfig = { ...target("writable"), required: false, passesAt: "primary" };
  const sites = plain.sites.map((one) => ({ ...one, targets: [...one.targets, writable] }));
  const at = of.writable === undefined ? plain : { ...plain, sites };
  const nowMs = of.nowMs ?? NOW;
  return {
    config: config([at]),
    group: at,
    state: of.state,
    verdicts: [A, B, C].map((site, i) => {
      const seen = verdict(site, of.seen[i] ?? "unknown", nowMs);
      const isByC = site === B && of.viewOfC !== undefined;
      const whole = isByC ? { ...seen, targets: seen.targets.map((one) => ({ ...one, up: W })) } : seen;
      const check = of.checks?.[i];
      const named = at.data === undefined ? {} : { target: `shop/${site}/database state` };
      const lag = check === undefined ? [] : lagging(site, check, nowMs).map((one) => ({ ...one, ...named }));
      const opinion = of.writable?.[i];
      const more =
        opinion === undefined
          ? []
          : verdict(site, opinion, nowMs).targets.map((one) => {
              return { ...one, target: `shop/${site}/writable`, required: false };
            });
      const sight = of.cache?.[i];
      const cache = (sight === undefined ? [] : verdict(site, sight, nowMs).targets).map((one) => {
        return { ...one, target: `shop/${site}/cache`, required: false, weight: 10 };
      });
      return { ...whole, targets: [...whole.targets, ...lag, ...more, ...cache] };
    }),
    nowMs,
    heard: W.map((witness) => ({
      witness,
      ageMs: witness === W[2] ? (of.viewOfC ?? 0) : 0,
      unheard: of.unheardB?.includes(witness) === true ? [{ group: at.id, site: B, since: A }] : [],
      looks:
        of.look === null || of.isLooking === witness
          ? []
          : [{ group: at.id, signs: [], problem: "", ...of.look }],
    })),
  };
}

/** A check for promotion, as a majority sees it. */
function lagging(site: SiteId, opinion: Opinion, nowMs: number): SiteVerdict["targets"] {
  const { targets } = verdict(site, opinion, nowMs);
  return targets.map((target) => ({
    ...target,
    target: `shop/${site}/lag`,
    required: false,
    forPromotion: true,
  }));
}

const rejected: Proposal = {
  index: logIndex(40),
  plan: "failover",
  from: A,
  to: B,
  reason: "r",
  evidence: [],
  proposedAtMs: NOW - 9_000,
  expiresAtMs: NOW - 1,
  rejected: { by: "bob", reason: "no", atMs: NOW - 8_000 },
};
const fresh = started().group;
const held = withPrimary().group;
const switched: GroupState = { ...held, lastSwitchAtMs: NOW - 12_000 };
const onHold: GroupState = { ...held, mode: "hold", holdReason: "ann: works" };
const onB: GroupState = {
  ...held,
  ticket: { ...held.ticket, site: B },
  routed: { site: B, epoch: epoch(1) },
};

/** A failover from a to b that failed: before its grant, or after it. */
function failed(granted: boolean): GroupState {
  const log = deciding("failover");
  if (granted) passPrecheck(log);
  log.must({
    kind: "close",
    group: "shop",
    epoch: epoch(2),
    status: "failed",
    reason: "promote broke",
    hold: null,
  });
  return log.group;
}

/** The first switch got site a, and failed there. */
function firstFailed(): GroupState {
  const log = started();
  log.must(decideCommand({ steps: ["promote"] }));
  log.must({ kind: "grant", group: "shop", epoch: epoch(1), site: A });
  log.must({ kind: "close", group: "shop", epoch: epoch(1), status: "failed", reason: "r", hold: null });
  return log.group;
}

function deciding(plan: "failover" | "switchover"): Log {
  const log = withPrimary();
  log.must(
    decideCommand({ epoch: epoch(2), plan, from: A, to: B, steps: ["precheck", "promote"], reason: "r" }),
  );
  return log;
}

function passPrecheck(log: Log): void {
  const key = { group: "shop", epoch: epoch(2), step: "precheck", attempt: 1 } as const;
  log.must({ kind: "begin", key, leader: LEADER });
  log.must({ kind: "finish", key, outcome: DONE, next: true });
  log.must({ kind: "grant", group: "shop", epoch: epoch(2), site: B });
}

function owing(granted: boolean): GroupState {
  const log = deciding("switchover");
  if (granted) passPrecheck(log);
  log.must({
    kind: "close",
    group: "shop",
    epoch: epoch(2),
    status: "rolled_back",
    reason: "drain broke",
    hold: null,
  });
  return log.group;
}

/** Site b was primary, and a switchover to c failed before anything was routed; a person has resumed the group. */
function resumedOnB(): GroupState {
  const log = withPrimary();
  const steps = ["precheck", "drain", "fence", "promote", "route"] as const;
  log.must(decideCommand({ epoch: epoch(2), plan: "switchover", from: A, to: B, steps }));
  runToEnd(log);
  log.must(decideCommand({ epoch: epoch(3), plan: "switchover", from: B, to: C, steps }));
  const hold = "drain failed [foreign_change]";
  log.must({ kind: "close", group: "shop", epoch: epoch(3), status: "failed", reason: "r", hold });
  log.must({ kind: "resume", group: "shop", by: "ann" });
  return log.group;
}

const automatic = { failback: { kind: "automatic", afterMs: 30_000 } } as const;

const ON_B = { site: B, text: "www points there" };

const ALL_UP = ["up", "up", "up"] as const;
const A_DOWN = ["down", "up", "up"] as const;
const SATURDAY = "Sat 02:00-05:00 UTC";
const inWindow = { failback: { ...automatic.failback, within: [SATURDAY] } };
const closed = (site: SiteId) => ({
  maintenance: [{ site, by: "ann", reason: "", sinceWallMs: 0, groups: [] }],
});

const CASES: readonly Case[] = [
  // Groups that move together.
  {
    name: "a healthy group fails over with its partner",
    state: held,
    seen: ALL_UP,
    partner: { state: held, seen: A_DOWN },
    expect: "failover a b",
    says: /no answer from web of db.*db, shop move together/,
  },
  {
    name: "a site that a partner cannot use is passed over",
    state: held,
    seen: A_DOWN,
    partner: { state: held, seen: ALL_UP, checks: ["up", "down", "up"] },
    expect: "failover a c",
  },
  {
    name: "no group moves while its partner is on hold",
    state: held,
    seen: A_DOWN,
    partner: { state: onHold, seen: ALL_UP },
    expect: "partner_blocks",
    says: /but db is on hold/,
  },
  {
    name: "nor before its partner's switch is approved",
    state: held,
    seen: A_DOWN,
    partner: { state: { ...held, mode: "approve" }, seen: ALL_UP },
    expect: "partner_blocks",
    says: /pointsman approve db/,
  },
  {
    name: "nor in its partner's hold-down",
    state: held,
    seen: A_DOWN,
    partner: { state: switched, seen: ALL_UP },
    expect: "hold_down",
  },
  {
    name: "nor while its partner is switched",
    state: held,
    seen: A_DOWN,
    partner: { state: deciding("switchover").group, seen: ALL_UP },
    expect: "partner_moves",
  },
  {
    name: "groups that are linked while they are apart stay where they are",
    state: onB,
    seen: A_DOWN,
    partner: { state: held, seen: ALL_UP },
    expect: "apart",
  },
  {
    name: "a new partner whose check fails moves nobody",
    state: held,
    seen: ALL_UP,
    partner: { state: fresh, seen: A_DOWN },
    expect: "primary_up",
  },
  {
    name: "a new group begins where its partner is",
    state: fresh,
    seen: ALL_UP,
    partner: { state: onB, seen: ALL_UP },
    expect: "initial - b",
  },
  {
    name: "a new group waits for the one that it comes after",
    state: fresh,
    seen: ALL_UP,
    partner: { state: fresh, seen: ALL_UP },
    expect: "initial_waits",
  },
  {
    name: "after a failed switch a group follows its partner, though its old site is back",
    state: failed(false),
    seen: ALL_UP,
    partner: { state: onB, seen: ALL_UP },
    expect: "failover a b",
  },
  {
    name: "a group that has arrived goes on with a partner that tries the next site",
    state: onB,
    seen: A_DOWN,
    partner: { state: failed(true), seen: ALL_UP },
    expect: "failover b c",
  },
  {
    name: "a new partner whose first switch has failed moves nobody",
    state: held,
    seen: ALL_UP,
    partner: { state: firstFailed(), seen: ALL_UP },
    expect: "primary_up",
  },
  {
    name: "nor does it leave by itself",
    state: firstFailed(),
    seen: ALL_UP,
    partner: { state: held, seen: ALL_UP },
    expect: "no_candidate",
  },
  {
    name: "a resumed group that has got the new site does not go back to its partner",
    state: { ...failed(true), failedSites: [] },
    seen: ALL_UP,
    partner: { state: held, seen: ALL_UP },
    expect: "failover - b",
  },
  {
    name: "a group that has to leave joins a partner that is elsewhere",
    state: held,
    seen: A_DOWN,
    partner: { state: { ...held, ticket: { ...held.ticket, site: C } }, seen: ALL_UP },
    expect: "failover a c",
  },
  // Windows and maintenance.
  {
    name: "a failback waits for its window",
    state: onB,
    group: inWindow,
    seen: ALL_UP,
    expect: "failback_waits",
    says: /only within Sat 02:00-05:00 UTC/,
  },
  {
    name: "a failback begins in its window",
    state: onB,
    group: inWindow,
    seen: ALL_UP,
    more: { openWindows: [SATURDAY] },
    expect: "failback b a",
  },
  {
    name: "a failover needs no window",
    state: onB,
    group: inWindow,
    seen: ["up", "down", "up"],
    expect: "failover b a",
  },
  {
    name: "a site under maintenance is passed over",
    state: held,
    seen: A_DOWN,
    more: closed(B),
    expect: "failover a c",
    says: /site b is under maintenance/,
  },
  {
    name: "the first primary does not wait for a site under maintenance",
    state: fresh,
    seen: ALL_UP,
    more: closed(A),
    expect: "initial - b",
  },
  // One cause that hits both sites.
  {
    name: "a site that a majority has not heard since the primary began to fail is waited for",
    state: held,
    seen: ["down", "up", "up"],
    unheardB: [W[0]],
    expect: "failover_waits",
    says: /site b has not answered a majority since that began; one cause may have hit both/,
  },
  ...[2000, 4000].map((viewOfC): Case => {
    const isNew = viewOfC < 3000;
    return {
      name: `who does not see the failure vouches for the new site by a view ${isNew ? "since" : "from before"} then`,
      state: held,
      seen: [["down", 3000], "up", "up"],
      unheardB: [W[0]],
      viewOfC,
      expect: isNew ? "failover a b" : "failover_waits",
    };
  }),
  {
    name: "who has no opinion of the new site does not delay a failover",
    state: held,
    seen: ["down", "up", "up"],
    unheardB: [W[2]],
    expect: "failover a b",
  },
  // The first grant.
  {
    name: "first grant goes to the site of highest priority",
    state: fresh,
    seen: ["up", "up", "up"],
    expect: "initial - a",
  },
  {
    name: "first grant goes to the site that serves already",
    state: fresh,
    seen: ["up", "up", "up"],
    look: { signs: [ON_B] },
    expect: "initial - b",
    says: /site b serves already: www points there; site b is up and stable/,
  },
  {
    name: "a site that serves already is waited for, whatever one of its checks says",
    state: fresh,
    seen: ["up", ["up", 9000], "up"],
    look: { signs: [ON_B] },
    expect: "initial_waits",
  },
  {
    name: "names that point to a dead site keep no other one from serving",
    state: fresh,
    seen: ["up", "down", "up"],
    look: { signs: [ON_B] },
    expect: "initial - a",
    says: /site b, where it served, is down/,
  },
  {
    name: "where two sites serve a person chooses",
    state: fresh,
    seen: ["up", "up", "up"],
    look: { signs: [{ site: A, text: "www points there" }, ON_B] },
    expect: "initial_unclear",
    says: /site a serves already: .*site b serves already: .*`pointsman switchover shop --to SITE`/,
  },
  {
    name: "nothing is promoted beside a site that may serve, as long as discovery fails everywhere",
    state: fresh,
    seen: ["up", "up", "up"],
    look: { problem: "no route to 192.0.2.53" },
    expect: "initial_unclear",
    says: /no route to 192.0.2.53/,
  },
  {
    name: "one witness whose discovery fails does not speak for those that have not run theirs yet",
    state: fresh,
    seen: ["up", "up", "up"],
    look: { problem: "no route to 192.0.2.53" },
    isLooking: W[1],
    expect: "initial_waits",
  },
  {
    name: "a witness that is gone is not waited for",
    state: fresh,
    seen: ["up", "up", "up"],
    look: { problem: "no route to 192.0.2.53" },
    isLooking: W[2],
    viewOfC: 60_000,
    expect: "initial_unclear",
  },
  {
    name: "with data, no site is first unless its database is the only writable one",
    state: fresh,
    group: { data: { lossBytes: null, applyMs: 1000 } },
    seen: ["up", "up", "up"],
    checks: ["down", "down", "down"],
    expect: "data_unclear",
    says: /exactly one database must be writable/,
  },
  {
    name: "discovery is waited for",
    state: fresh,
    seen: ["up", "up", "up"],
    look: null,
    expect: "initial_waits",
  },
  {
    name: "first grant goes to the site that takes writes",
    state: fresh,
    seen: ["up", "up", "up"],
    writable: ["down", "up", "down"],
    expect: "initial - b",
    says: /check writable passes there/,
  },
  {
    name: "a check that tells where the primary is has its say first, however seldom it runs",
    state: fresh,
    seen: ["up", "up", "up"],
    writable: ["down", "unknown", "down"],
    expect: "initial_unknown",
    says: /check writable does not yet show whether site b serves \(writable: .*`pointsman switchover shop --to SITE`/,
  },
  {
    name: "where the names point to one site another may still take the writes",
    state: fresh,
    seen: ["up", "up", "up"],
    look: { signs: [ON_B] },
    writable: ["unknown", "down", "down"],
    expect: "initial_unknown",
  },
  {
    name: "a dead site's check is not waited for",
    state: fresh,
    seen: ["up", "down", "up"],
    writable: ["down", "unknown", "down"],
    expect: "initial - a",
  },
  {
    name: "first grant passes over a site that is down",
    state: fresh,
    seen: ["down", "up", "up"],
    expect: "initial - b",
    says: /site a is down \(no answer from web\)/,
  },
  {
    name: "first grant waits for stability",
    state: fresh,
    seen: [["up", 9_999], "up", "up"],
    expect: "initial_waits",
    says: /site a, which has been up for 9.9 s, and counts as stable after 10 s/,
  },
  {
    name: "first grant comes with stability, to the millisecond",
    state: fresh,
    seen: [["up", 10_000], "up", "up"],
    expect: "initial - a",
  },
  {
    name: "first grant waits for an opinion of a preferred site",
    state: fresh,
    seen: ["unknown", "up", "up"],
    expect: "initial_unknown",
  },
  {
    name: "first grant does not ask about sites of lower priority",
    state: fresh,
    seen: ["up", "unknown", "down"],
    expect: "initial - a",
  },
  {
    name: "first grant to nobody when all look down",
    state: fresh,
    seen: ["down", "down", "down"],
    expect: "all_down",
  },
  {
    name: "first grant to nobody when the rest was left behind",
    state: { ...fresh, failedSites: [B, C] },
    seen: ["down", "up", "up"],
    expect: "no_candidate",
  },
  // Checks for promotion.
  {
    name: "first grant waits for a check for promotion of the preferred site",
    state: fresh,
    seen: ["up", "up", "up"],
    checks: ["down", "up", "up"],
    expect: "initial_unfit",
    says: /waiting for site a, which fails its checks for promotion \(lag is seen down by w-a, w-b\); .*--despite-checks/,
  },
  {
    name: "a failover passes over a site that fails its check for promotion",
    state: held,
    seen: ["down", "up", "up"],
    checks: ["up", "down", "up"],
    expect: "failover a c",
    says: /site b fails its checks for promotion \(lag is seen down by w-a, w-b\)$/,
  },
  {
    name: "no failover to a site whose check for promotion no majority has seen pass",
    state: held,
    seen: ["down", "up", "down"],
    checks: ["up", "unknown", "up"],
    expect: "no_candidate",
    says: /site b fails its checks for promotion \(lag: up for w-a, unknown to w-b, w-c/,
  },
  {
    name: "a primary that would fail the check for promotion stays",
    state: held,
    seen: ["up", "up", "up"],
    checks: ["down", "up", "up"],
    expect: "primary_up",
  },
  {
    name: "no failback to a site that fails its check for promotion",
    state: onB,
    group: automatic,
    seen: ["up", "up", "up"],
    checks: ["down", "up", "up"],
    expect: "failback_waits",
    says: /site a fails its checks for promotion/,
  },
  // The primary is up.
  {
    name: "nothing moves while the primary is up",
    state: held,
    seen: ["up", "up", "up"],
    expect: "primary_up",
  },
  {
    name: "nothing moves back by itself under manual failback",
    state: onB,
    seen: ["up", "up", "up"],
    expect: "primary_up",
  },
  {
    name: "automatic failback needs its own time of being up",
    state: onB,
    group: automatic,
    seen: [["up", 29_999], "up", "up"],
    expect: "failback_waits",
    says: /site a has been up for 29.9 s, and counts as stable after 30 s/,
  },
  {
    name: "automatic failback happens when it is due",
    state: onB,
    group: automatic,
    seen: [["up", 30_000], "up", "up"],
    expect: "failback b a",
  },
  {
    name: "automatic failback is never shorter than the stability",
    state: onB,
    group: { failback: { kind: "automatic", afterMs: 0 } },
    seen: [["up", 9_999], "up", "up"],
    expect: "failback_waits",
  },
  {
    name: "automatic failback waits for the hold-down",
    state: { ...onB, lastSwitchAtMs: NOW - 59_999 },
    group: automatic,
    seen: ["up", "up", "up"],
    expect: "failback_waits",
    says: /hold-down ends in 1 ms/,
  },
  {
    name: "automatic failback does not go to a site left behind",
    state: { ...onB, failedSites: [A] },
    group: automatic,
    seen: ["up", "up", "up"],
    expect: "failback_waits",
    says: /excluded since a switch to it failed/,
  },
  {
    name: "a site of lower priority is no reason for a failback",
    state: held,
    group: automatic,
    seen: ["up", "up", "up"],
    expect: "primary_up",
  },
  // The primary is not evaluated.
  {
    name: "silence moves nothing",
    state: held,
    seen: ["unknown", "up", "up"],
    expect: "primary_unknown",
    says: /unknown to w-b, w-c/,
  },
  {
    name: "a missing verdict is silence",
    state: { ...held, ticket: { ...held.ticket, site: siteId("gone") } },
    seen: ["up", "up", "up"],
    expect: "primary_unknown",
  },
  {
    name: "automatic failback waits for the budget",
    state: { ...onB, automaticAtMs: [NOW - 3_000_000, NOW - 2_000_000] },
    group: { ...automatic, budget: TWO_AN_HOUR },
    seen: ["up", "up", "up"],
    expect: "failback_waits",
    says: /limit of 2 automatic switches in 1 h 0 min is reached/,
  },
  // The primary is down.
  {
    name: "no failover past the budget",
    state: { ...held, automaticAtMs: [NOW - 3_000_000, NOW - 2_000_000] },
    group: { budget: TWO_AN_HOUR },
    seen: ["down", "up", "up"],
    expect: "budget_spent",
    says: /the next one is possible in 10 min 0 s, or after `pointsman resume/,
  },
  {
    name: "failover again once the oldest switch is out of the budget's span",
    state: { ...held, automaticAtMs: [NOW - 3_600_000, NOW - 2_000_000] },
    group: { budget: TWO_AN_HOUR },
    seen: ["down", "up", "up"],
    expect: "failover a b",
  },
  {
    name: "failover while there is budget left",
    state: { ...held, automaticAtMs: [NOW - 2_000_000] },
    group: { budget: TWO_AN_HOUR },
    seen: ["down", "up", "up"],
    expect: "failover a b",
  },
  {
    name: "failover to the next in priority",
    state: held,
    seen: ["down", "up", "up"],
    expect: "failover a b",
    says: /^failover to b: site a is down \(no answer from web\)$/,
  },
  {
    name: "failover passes over a site that is not stable",
    state: held,
    seen: ["down", ["up", 9_999], "up"],
    expect: "failover a c",
    says: /site b has been up for 9.9 s/,
  },
  {
    name: "failover never goes to the unknown",
    state: held,
    seen: ["down", "unknown", "up"],
    expect: "failover a c",
  },
  {
    name: "failover passes over a site left behind",
    state: { ...held, failedSites: [B] },
    seen: ["down", "up", "up"],
    expect: "failover a c",
  },
  {
    name: "no failover without a candidate",
    state: held,
    seen: ["down", "unknown", ["up", 1]],
    expect: "no_candidate",
    says: /site b is not known to be up or down.*site c has been up for 1 ms/,
  },
  {
    name: "no failover when all look down",
    state: held,
    seen: ["down", "down", "down"],
    expect: "all_down",
    says: /own network is the more likely cause/,
  },
  {
    name: "no failover in the hold-down",
    state: switched,
    seen: ["down", "up", "up"],
    expect: "hold_down",
    says: /last switch was 12 s ago, and the hold-down ends in 48 s/,
  },
  {
    name: "failover as soon as the hold-down has passed",
    state: switched,
    nowMs: NOW + 48_000,
    seen: ["down", "up", "up"],
    expect: "failover a b",
  },
  {
    name: "all looking down is reported before the hold-down",
    state: switched,
    seen: ["down", "down", "down"],
    expect: "all_down",
  },
  {
    name: "a group that is leaving stays, even if its primary is down",
    state: {
      ...held,
      leave: { site: held.ticket.site, standbys: ["b"], primaries: ["a"], done: [], off: [] },
    },
    seen: ["down", "up", "up"],
    expect: "leaving",
    says: /waits for agent b: repeat `pointsman leave/,
  },
  // A hold.
  {
    name: "a hold over a healthy group is quiet",
    state: onHold,
    seen: ["up", "up", "up"],
    expect: "hold",
    says: /^on hold; site a is primary and up$/,
  },
  {
    name: "a hold that holds a failover back says so",
    state: onHold,
    seen: ["down", "up", "up"],
    expect: "hold_blocks",
    says: /^the hold prevents a failover to b: site a is down/,
  },
  {
    name: "a hold over something wrong says so",
    state: onHold,
    seen: ["unknown", "up", "up"],
    expect: "hold_blocks",
  },
  {
    name: "a hold stops the first grant",
    state: { ...fresh, mode: "hold" },
    seen: ["up", "up", "up"],
    expect: "hold_blocks",
  },
  // Plans.
  {
    name: "no second decision while a plan runs",
    state: deciding("failover").group,
    seen: ["down", "down", "up"],
    expect: "plan_running",
    says: /to b is under way: step precheck is next/,
  },
  {
    name: "an owed rollback comes first, from nobody when the ticket was not granted",
    state: owing(false),
    seen: ["up", "up", "up"],
    expect: "rollback - a",
    says: /switchover to b failed: drain broke/,
  },
  {
    name: "an owed rollback takes the ticket back",
    state: owing(true),
    seen: ["down", "up", "up"],
    expect: "rollback b a",
  },
  {
    name: "an owed rollback waits until the partner's plan of the same move has ended",
    state: owing(true),
    seen: ALL_UP,
    partner: { state: deciding("switchover").group, seen: ALL_UP },
    expect: "partner_moves",
    says: /whose switch has to end first/,
  },
  {
    name: "a hold does not stop an owed rollback",
    state: { ...owing(true), mode: "hold" },
    seen: ["up", "up", "up"],
    expect: "rollback b a",
  },
  // A failed failover.
  {
    name: "after a failover that failed before its grant, the next attempt fences the old primary again",
    state: failed(false),
    seen: ["down", "up", "up"],
    expect: "failover a b",
  },
  {
    name: "after a failover that failed, the old primary may be the best again",
    state: failed(false),
    seen: ["up", "down", "up"],
    expect: "failover - a",
  },
  {
    name: "after a failed failover the site left behind is passed over",
    state: failed(true),
    seen: ["down", "up", "up"],
    expect: "failover b c",
    says: /the failover to b failed/,
  },
  {
    name: "after a failed failover the hold-down is not waited for",
    state: { ...failed(true), lastSwitchAtMs: NOW - 1 },
    seen: ["down", "up", "up"],
    expect: "failover b c",
  },
  {
    name: "after a failed failover with nobody left",
    state: failed(true),
    seen: ["down", "up", "down"],
    expect: "no_candidate",
    says: /site b is excluded/,
  },
  {
    name: "after a failed failover that a person forgave, the holder tries again",
    state: { ...failed(true), failedSites: [] },
    seen: ["up", "up", "up"],
    expect: "failover - b",
  },
  {
    name: "a resumed group stays where it serves, though its site was restarted a moment ago",
    state: { ...failed(true), failedSites: [] },
    seen: ["up", ["up", 5_000], "up"],
    expect: "failover - b",
  },
  {
    name: "a resumed group does not leave its site on silence",
    state: { ...failed(true), failedSites: [] },
    seen: ["up", "unknown", "up"],
    expect: "primary_unknown",
    says: /site b is still primary; no majority agrees/,
  },
  {
    name: "a resumed group stays where it serves, though the ticket was on its way from there",
    state: resumedOnB(),
    seen: ["up", "up", "up"],
    expect: "failover - b",
  },
  {
    name: "a resumed group whose site is down moves on",
    state: { ...failed(true), failedSites: [] },
    seen: ["up", "down", "up"],
    expect: "failover b a",
  },
  {
    name: "a budget of automatic switches keeps no proposal from a person",
    state: { ...held, mode: "approve", automaticAtMs: [NOW - 3_000_000, NOW - 2_000_000] },
    group: { mode: "approve", budget: TWO_AN_HOUR },
    seen: ["down", "up", "up"],
    expect: "awaits_approval",
  },
  {
    name: "after a failed failover with everything down",
    state: failed(true),
    seen: ["down", "down", "down"],
    expect: "all_down",
  },
  {
    name: "where a person has to approve, a failover is proposed",
    state: { ...held, mode: "approve" },
    seen: ["down", "up", "up"],
    expect: "awaits_approval",
    says: /failover to b is about to be proposed: site a is down/,
  },
  {
    name: "a site that served before its group had agents is not moved away from until they run",
    state: { ...held, ticket: { ...held.ticket, ungated: { agents: ["a"] } } },
    group: { fence: { kind: "agent", drainMs: null, promoteMs: null } },
    seen: ["down", "up", "up"],
    expect: "agents_missing",
    says: /start its agents \(a\), or take them out/,
  },
  {
    name: "a silent primary that needs nobody's answer is left only when a person says that it is off",
    state: {
      ...held,
      ticket: { ...held.ticket, lease: { agents: ["a"], leaseMs: 3000, waitMs: 3030 } },
      failsafe: { floor: NO_VERSION, panel: [], former: [] },
      notedCode: "primary_silent",
    },
    group: { fence: { kind: "agent", drainMs: null, promoteMs: null }, failsafe: "always" },
    seen: ["down", "up", "up"],
    expect: "primary_silent",
    says: /nothing is heard from a: .* --to b --primary-off/,
  },
  {
    name: "where a person said no, nothing is proposed again",
    state: { ...held, mode: "approve", proposal: rejected },
    seen: ["down", "up", "up"],
    expect: "rejected",
  },
  {
    name: "a degraded primary is left for the first site that is certainly healthier",
    state: held,
    seen: ["up", "up", "up"],
    cache: ["down", "unknown", "up"],
    expect: "switchover a c",
    says: /degraded: cache \(weight 10\) is down; site c is healthier/,
  },
  {
    name: "a degraded primary stays if no other site is healthier for long enough",
    state: held,
    seen: ["up", "up", "up"],
    cache: ["down", "down", ["up", 1]],
    expect: "primary_degraded",
    says: /site c is degraded: .*site b is degraded: cache \(weight 10\) must be up for/,
  },
  {
    name: "a degraded primary stays during the hold-down",
    state: switched,
    seen: ["up", "up", "up"],
    cache: ["down", "up", "up"],
    expect: "primary_degraded",
    says: /the hold-down ends in/,
  },
  ...(
    [
      ["names the site that serves", ["up", "up", "up"], "observing", /site b serves/],
      ["says where it would have gone", ["up", "down", "up"], "would_fail_over", /failed over from b to a/],
      ["says that it could not have moved", ["down", "down", "down"], "all_down", /^only observing; /],
    ] as const
  ).map(
    ([name, seen, expect, says]): Case => ({
      name: `an observed group ${name}`,
      state: { ...fresh, mode: "observe", observed: { site: B } },
      group: { mode: "observe" },
      seen,
      expect,
      says,
    }),
  ),
];

for (const each of CASES) {
  test(`policy: ${each.name}`, () => {
    const input = inputOf(each);
    const decision = decide(input);
    const { withheld, ...shown } = policyStatus(input);
    assert.equal(
      withheld !== undefined,
      shown.code === "would_fail_over" || shown.message.startsWith("the hold prevents a failover"),
    );
    const got =
      decision.kind === "switch"
        ? `${decision.plan} ${decision.from ?? "-"} ${decision.to}`
        : decision.standing.code;
    assert.equal(got, each.expect);
    if (each.says !== undefined) assert.match(shown.message, each.says);
    assert.ok(Object.hasOwn(POLICY_CODES, shown.code), `${shown.code} is not in the closed list`);
    if (decision.kind !== "switch")
      assert.deepEqual({ ...shown, withheld }, { ...decision.standing, withheld });
    else assert.deepEqual([shown.action, shown.code], ["switch", decision.plan]);
    const missing = explainMissing(input);
    assert.equal(missing.length === 0, decision.kind === "switch", missing.join("\n"));
  });
}

test("every code of the closed list is reached by the table", () => {
  const reached = new Set(CASES.map((each) => policyStatus(inputOf(each)).code));
  assert.deepEqual(
    Object.keys(POLICY_CODES).filter((code) => !reached.has(code)),
    [],
  );
});

test("only what is wrong is noteworthy", () => {
  const noteworthy = new Set(
    CASES.filter((each) => policyStatus(inputOf(each)).noteworthy).map(
      (each) => policyStatus(inputOf(each)).code,
    ),
  );
  assert.deepEqual([...noteworthy].sort(), [
    "agents_missing",
    "all_down",
    "apart",
    "awaits_approval",
    "budget_spent",
    "data_unclear",
    "failover",
    "hold_blocks",
    "hold_down",
    "initial_unclear",
    "initial_unfit",
    "initial_unknown",
    "no_candidate",
    "partner_blocks",
    "primary_degraded",
    "primary_silent",
    "primary_unknown",
    "rejected",
    "rollback",
    "would_fail_over",
  ]);
});

test("evidence names every target, since when, and each witness that sees it down with its words", () => {
  assert.deepEqual(
    policyStatus(inputOf({ state: held, seen: [["down", 3_200], ["up", 40_000], "unknown"] })).evidence,
    [
      "shop/a/web: down for 3.2 s; down: w-a, w-b; unknown or silent: w-c",
      "shop/a/web: w-a sees it down: connection refused",
      "shop/a/web: w-b sees it down: connection refused",
      "shop/b/web: up for 40 s; up: w-a, w-b; unknown or silent: w-c",
      "shop/c/web: not known to be up or down; up: w-a; unknown or silent: w-b, w-c",
    ],
  );
});

test("sites that each lack a service are told apart from a network that fails", () => {
  const input = inputOf({ state: held, seen: ["down", "down", "down"] });
  const verdicts = input.verdicts.map((one) => {
    const [web] = one.targets;
    assert.ok(web !== undefined);
    const api = {
      ...web,
      target: `shop/${one.site}/api`,
      verdict: "up" as const,
      down: [],
      up: [W[0], W[1]],
    };
    return { ...one, targets: [web, api] };
  });
  const { code, message } = policyStatus({ ...input, verdicts });
  assert.equal(code, "all_down");
  assert.match(
    message,
    /no site of shop has all that it needs.*a lacks web; b lacks web; c lacks web\. Restore/,
  );
});

test("explain says what would have to change", () => {
  const lines = (of: Omit<Case, "name" | "expect">) => explainMissing(inputOf(of)).join("\n");
  assert.match(
    lines({ state: held, seen: ["up", "up", "up"] }),
    /^2 of 3 witnesses have to see the same required check fail at site a; so far, no witness sees one fail$/,
  );
  const stuck = lines({
    state: { ...switched, mode: "hold", holdReason: "ann" },
    seen: ["down", "unknown", ["up", 1]],
  });
  assert.match(stuck, /a person has to end the hold: `pointsman resume shop`/);
  assert.match(stuck, /the hold-down has to end, in 48 s/);
  assert.match(stuck, /another site has to be ready: site b is not known to be up or down/);
  assert.match(stuck, /another site has to be ready: site c has been up for 1 ms/);
  assert.match(lines({ state: held, seen: ["down", "down", "down"] }), /a majority has to see some site up/);
  assert.match(
    lines({ state: onB, group: automatic, seen: [["up", 1], "up", "up"] }),
    /for a failback: site a has been up for 1 ms/,
  );
  assert.match(
    lines({ state: deciding("failover").group, seen: ["up", "up", "up"] }),
    /the running plan has to end/,
  );
});

test("a person's switchover is validated by plan, site and health, not by hold, hold-down or past failures", () => {
  const judge = (to: SiteId, of: Omit<Case, "name" | "expect">) => validateSwitchover(inputOf(of), to);
  const all = ["up", "up", "up"] as const;
  const code = (result: ReturnType<typeof judge>) =>
    result.kind === "ok" ? `ok ${result.from ?? "-"}` : `${result.code} ${result.remedy}`;
  assert.equal(code(judge(B, { state: held, seen: all })), "ok a");
  assert.equal(code(judge(siteId("x"), { state: held, seen: all })), "unknown_site repair");
  assert.equal(code(judge(A, { state: held, seen: all })), "already_primary repair");
  assert.equal(code(judge(B, { state: held, seen: ["up", "down", "up"] })), "not_eligible repair");
  assert.equal(code(judge(B, { state: held, seen: ["up", "unknown", "up"] })), "not_eligible repair");
  assert.equal(code(judge(B, { state: held, seen: ["up", ["up", 9_999], "up"] })), "not_eligible wait");
  assert.equal(code(judge(C, { state: deciding("failover").group, seen: all })), "plan_running wait");
  assert.equal(code(judge(C, { state: owing(true), seen: all })), "plan_running wait");
  const hard: GroupState = { ...switched, mode: "hold", failedSites: [B] };
  assert.equal(code(judge(B, { state: hard, seen: all })), "ok a");
  // A check for promotion stops a person once, and never in the way back to where the ticket is.
  const unfit = { state: held, seen: all, checks: ["down", "down", "up"] } as const;
  assert.equal(code(judge(B, unfit)), "not_eligible despite_checks");
  assert.equal(validateSwitchover(inputOf(unfit), B, true).kind, "ok");
  assert.equal(
    code(judge(A, { ...unfit, state: { ...held, routed: { site: B, epoch: epoch(1) } } })),
    "ok -",
  );
  // No primary yet: a person may choose.
  assert.equal(code(judge(C, { state: fresh, seen: ["unknown", "unknown", "up"] })), "ok -");
  // Repair: the ticket is there and the last switch failed, or the names point elsewhere.
  assert.equal(code(judge(B, { state: failed(true), seen: all })), "ok -");
  assert.equal(
    code(judge(A, { state: { ...held, routed: { site: B, epoch: epoch(1) } }, seen: all })),
    "ok -",
  );
});

test("durations read like a clock, not like a float", () => {
  const cases: [number, string][] = [
    [0, "0 ms"],
    [-3, "0 ms"],
    [999, "999 ms"],
    [1_000, "1 s"],
    [12_345, "12.3 s"],
    [59_999, "59.9 s"],
    [60_000, "1 min 0 s"],
    [250_000, "4 min 10 s"],
    [3_599_999, "59 min 59 s"],
    [11_520_000, "3 h 12 min"],
  ];
  for (const [ms, words] of cases) assert.equal(duration(ms), words);
});

test("each reason why witnesses cannot tell which site serves is reported once", () => {
  const input = inputOf({ state: fresh, seen: ["up", "up", "up"], look: { problem: "the key is wrong" } });
  const heard = (input.heard ?? []).map((view) => {
    const problem = "www has A 203.0.113.9";
    return view.witness === W[2]
      ? { ...view, looks: view.looks.map((look) => ({ ...look, problem })) }
      : view;
  });
  const { message } = policyStatus({ ...input, heard });
  assert.match(message, /which site serves: the key is wrong; www has A 203\.0\.113\.9; check which/);
});

test("approving one group does not overrule the rejection of its partner", () => {
  const proposal = { ...rejected, expiresAtMs: NOW + 1 };
  const stateOf = (isRejected: boolean): GroupState => ({
    ...held,
    mode: "approve",
    proposal: isRejected ? proposal : { ...proposal, rejected: null },
  });
  const answer = (own: boolean, other: boolean): string =>
    validateJointApproval(
      inputOf({ state: stateOf(own), seen: A_DOWN, partner: { state: stateOf(other), seen: ALL_UP } }),
      null,
    ).kind;
  assert.deepEqual([answer(false, false), answer(false, true), answer(true, false)], ["ok", "refused", "ok"]);
});
