/**
 * The steps of a plan by name, and what a configuration may set for each: how long it may take, how often it is tried,
 * and what follows when it has failed for good.
 */
export type StepName = "precheck" | "drain" | "fence" | "promote" | "route" | "verify" | "announce";

/**
 * Every step in the order in which a plan runs them; a plan is a subset of this list. Why drain goes before fence:
 * docs/internals/decisions.md, "Drain before fence".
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

/** Null fields fall back to the group's settings. */
export interface StepConfig {
  /** Time limit for one attempt; what the step runs has its own limits, and the shorter one applies. */
  readonly deadlineMs: number | null;
  readonly retry: RetryConfig | null;
  readonly onFailure: StepFailure | null;
}

export type StepsConfig = Readonly<Partial<Record<StepName, StepConfig>>>;

/** Without these a move is less graceful or less certain, but still complete. */
const SKIPPABLE: ReadonlySet<StepName> = new Set<StepName>(["drain", "verify", "announce"]);

/** Whether a plan may go on without the step. */
export function isSkippable(step: StepName): boolean {
  return SKIPPABLE.has(step);
}

/**
 * Outcomes specific to the witness that ran the step: its key, programs, clock or permissions, or which server answers
 * on its link. Another witness may have what this one lacks.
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

/** Outcomes of a name server, provider or balancer that is unreachable, busy or failing. */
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

/** The server gave no answer, which may be a fault of this witness's link alone. */
export function isOutOfReach({ code }: { readonly code: string }): boolean {
  return /^(dns|api|haproxy|balancer)_(unreachable|timeout)$/.test(code);
}

/** The traffic was not moved, but a later attempt may succeed: the failure says nothing about the new site. */
export function mayPass(outcome: { readonly code: string }): boolean {
  return AWAY.has(outcome.code) || lacksMeans(outcome);
}

/** Outcomes that any client of the server would get. */
const UNREADABLE: ReadonlySet<string> = new Set(["dns_malformed"]);

/** The server's answer is malformed: another leader would get the same one. */
export function isUnreadable({ code }: { readonly code: string }): boolean {
  return UNREADABLE.has(code);
}

/** The code of the note that a step has had its usual attempts, and is still being retried. */
export const STEP_RETRIED = "step_retried";

const NO_ROUTE_CHECKED = "none of the group's routes can be checked";
export const NOTHING_TO_VERIFY = `nothing to verify: ${NO_ROUTE_CHECKED}`;

/** An outcome's message for use beside the result of another part of the step, which did have something to verify. */
export function asClause({ message }: { readonly message: string }): string {
  return message === NOTHING_TO_VERIFY ? NO_ROUTE_CHECKED : message;
}
