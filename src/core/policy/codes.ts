/** The codes that say why a group moves or stays, and which of them need attention. */

/** Every policy status code and its meaning. The codes are stable: programs branch on them. */
export const POLICY_CODES = {
  initial: "the group gets its first primary",
  failover: "the primary is down and a candidate takes over",
  failback: "a site of higher priority takes over again, as configured",
  switchover: "the primary is shutting down, or it is degraded and a healthier site takes over",
  rollback: "a failed switchover or failback is undone",
  plan_running: "a plan is under way",
  primary_up: "the primary is up; nothing to do",
  primary_degraded: "the primary is up but degraded, and no healthier site can take over now",
  failover_waits:
    "the primary fails, but is restarting, has only just fallen silent or been promoted, or is still shutting down; or the new site has to answer once more first",
  failback_waits: "the primary is up; the site to fail back to is not ready yet",
  primary_unknown: "no majority agrees on whether the primary is up or down",
  agents_missing:
    "an agent of the primary site has never run, or one of an observed group does not run: nothing moves until all do",
  primary_silent:
    "the primary is down, but its agents are silent, and it may still be serving on the failsafe",
  all_down:
    "a majority sees every site down: each lacks a service, or the witnesses' own network is at fault",
  hold_down: "the primary is down, but the last switch was too recent",
  budget_spent: "the primary is down, but the group has used up its automatic switches",
  no_candidate: "a new primary is needed, and no site can take over",
  initial_waits: "there is no primary yet; the preferred site is up, but not for long enough",
  initial_unfit: "there is no primary yet; the preferred site is up, but fails a check for promotion",
  initial_unclear:
    "there is no primary yet; two sites seem to serve, or nobody can find out whether one does",
  initial_unknown:
    "there is no primary yet; no majority agrees on whether a preferred site is up, or on whether one serves already",
  data_unclear: "there is no primary yet; no database is writable, or more than one may be",
  partner_moves: "a group that it moves together with is being switched",
  partner_blocks: "groups that move together should move, and one of them cannot",
  apart: "groups that move together have different primaries",
  awaits_approval: "a switch is proposed and waits for a person to approve it",
  rejected: "a person rejected the proposed switch, and its cause is still there",
  observing: "the group is in mode `observe`: nothing is changed until `pointsman enable`",
  would_fail_over: "the serving site is down and another could take over, but the group only observes",
  leaving: "`pointsman leave` has begun, so nothing moves the group any more",
  hold: "on hold; no action is needed anyway",
  hold_blocks:
    "the group is on hold and needs attention: something is wrong, or the hold is preventing a switch",
} as const satisfies Record<string, string>;

export type PolicyCode = keyof typeof POLICY_CODES;

/** The reasons to stay that deserve a note: something is wrong, and policy does nothing about it. */
export const NOTEWORTHY: ReadonlySet<PolicyCode> = new Set<PolicyCode>([
  "primary_unknown",
  "primary_degraded",
  "agents_missing",
  "primary_silent",
  "all_down",
  "hold_down",
  "budget_spent",
  "no_candidate",
  "initial_unclear",
  "initial_unfit",
  "data_unclear",
  "initial_unknown",
  "hold_blocks",
  "would_fail_over",
  "partner_blocks",
  "apart",
]);
