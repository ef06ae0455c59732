/**
 * The steps of a plan by name, and what a configuration may say of each: how long it may take, how often it is tried,
 * and what follows when it has failed for good.
 */
export type StepName = "precheck" | "drain" | "fence" | "promote" | "route" | "verify" | "announce";

/**
 * Every step in the order in which a plan runs them; a plan is a part of this list. Why drain goes before
 * fence: docs/decisions.md, "Drain before fence".
 */
export const STEP_ORDER: readonly StepName[] = [
  "precheck",
  "drain",
  "fence",
  "promote",
  "route",
  "verify",
  "announce",
];

/** True for the steps that act on behalf of the new primary: they run only while the plan's epoch holds the ticket. */
export function needsTicket(step: StepName): boolean {
  return STEP_ORDER.indexOf(step) >= STEP_ORDER.indexOf("promote");
}

/**
 * What follows a step that failed for good. `retry`: it is tried until it succeeds or a person stops the plan. `skip`:
 * the plan goes on without it. `rollback`: back to where it was, for planned moves. `next`: the next candidate, for
 * unplanned ones. `wait`: the group is put on hold for a person.
 */
export type StepFailure = "retry" | "skip" | "rollback" | "next" | "wait";

/** Attempts of one step: `limit` in all, `backoffMs` doubled each time up to `backoffMaxMs`. */
export interface RetryConfig {
  readonly limit: number;
  readonly backoffMs: number;
  readonly backoffMaxMs: number;
}

/** What is null stays as it is for the whole group. */
export interface StepConfig {
  /** The longest that one attempt may take; what the step runs has limits of its own, and the shorter one counts. */
  readonly deadlineMs: number | null;
  readonly retry: RetryConfig | null;
  readonly onFailure: StepFailure | null;
}

export type StepsConfig = Readonly<Partial<Record<StepName, StepConfig>>>;

/** Without these a move is less gentle or less certain, and still whole. */
const SKIPPABLE: ReadonlySet<StepName> = new Set<StepName>(["drain", "verify", "announce"]);

/** Whether a plan may go on without the step. */
export function isSkippable(step: StepName): boolean {
  return SKIPPABLE.has(step);
}

/**
 * Outcomes that are about the witness that asked: its key, its programs, its clock, its rights, or who answers at its
 * end of the line. Another witness may have what this one lacks.
 */
const LACKS_MEANS: ReadonlySet<string> = new Set([
  "secret_missing",
  "secret_unreadable",
  "secret_malformed",
  "hook_missing",
  "hook_not_started",
  "dns_badkey",
  "dns_badsig",
  "dns_badtime",
  "dns_badmode",
  "dns_badtrunc",
  "dns_badvers",
  "dns_refused",
  "dns_notauth",
  "dns_not_authoritative",
  "dns_notimp",
  "dns_formerr",
  "dns_rcode",
  "dns_unsigned_answer",
  "api_denied",
  "api_not_found",
  "api_rejected",
  "api_tls",
  "api_client_missing",
  "haproxy_refused",
  "webhook_401",
  "webhook_403",
]);

/** The step failed, and another witness may be able to do it at this moment. */
export function lacksMeans({ code }: { readonly code: string }): boolean {
  return LACKS_MEANS.has(code);
}

/** Outcomes of a name server, provider or balancer that is away, busy or in trouble. */
const AWAY: ReadonlySet<string> = new Set([
  "dns_unreachable",
  "dns_timeout",
  "dns_closed",
  "dns_malformed",
  "dns_answer_not_authentic",
  "dns_servfail",
  "api_unreachable",
  "api_timeout",
  "api_broken",
  "api_busy",
  "api_pending",
  "balancer_unreachable",
  "haproxy_unreachable",
  "haproxy_timeout",
  "haproxy_no_answer",
  "webhook_408",
  "webhook_429",
  "webhook_500",
  "webhook_502",
  "webhook_503",
  "webhook_504",
]);

/** The server gave no answer, which may be a fault of this witness's line alone. */
export function isOutOfReach({ code }: { readonly code: string }): boolean {
  return /^(dns|api|haproxy|balancer)_(unreachable|timeout)$/.test(code);
}

/** Whoever has to move the traffic did not do it, and may do it later: it says nothing of the new site. */
export function mayPass(outcome: { readonly code: string }): boolean {
  return AWAY.has(outcome.code) || lacksMeans(outcome);
}

/** Outcomes that tell what a server answers to anybody. */
const UNREADABLE: ReadonlySet<string> = new Set(["dns_malformed"]);

/** The server answered what nobody can read: another leader would hear the same. */
export function isUnreadable({ code }: { readonly code: string }): boolean {
  return UNREADABLE.has(code);
}

/** The code of the note that a step has had its usual attempts, and is still tried again. */
export const STEP_RETRIED = "step_retried";
