/**
 * Mode `approve`: what policy wants becomes a proposal, and an operator's approval turns it into a plan.
 *
 * A proposal is as old as its evidence, so it is never carried out as written: on approval, policy is evaluated again,
 * and the switch starts only if policy still wants exactly that one. A proposal is withdrawn when its cause is gone,
 * but not when the majority briefly has no verdict, or it could vanish while someone reads it. An expired proposal is
 * made again with fresh evidence, so that watchers are notified again. A rejected one is not repeated while policy
 * wants the same switch; a different target, or a cause that went away and returned, makes a new proposal.
 */

import type { SiteId } from "../base/ids.js";
import type { PolicyStatus } from "../model/admin.js";
import type { RefusalCode } from "../model/code.js";
import { isExpired, isSameSwitch, keepsServingSite, type Switch } from "../model/group.js";
import { planName } from "../model/plan-text.js";
import type { PlanCause, Proposal } from "../model/state.js";
import type { PolicyInput } from "./candidates.js";
import { duration } from "./evidence-text.js";

/** A switch and its reason. `from`: the site that gives up the ticket, or null. */
export interface Move extends Switch {
  readonly reason: string;
  readonly evidence: readonly string[];
  /** As in the plan. */
  readonly acceptsLoss?: boolean;
  readonly isForShutdown?: boolean;
  readonly cause?: PlanCause;
  /** The moves of the other groups that are decided with it. Absent: none. */
  readonly others?: readonly (Move & { readonly group: string })[];
}

/** What policy wants, before any approval. */
export type Wanted =
  ({ readonly kind: "switch" } & Move) | { readonly kind: "stay"; readonly standing: PolicyStatus };

/** What should be done with a group now. */
export type Decision =
  /** `withheld`: the failover that mode `observe` leaves undone. */
  | (Wanted & { readonly withheld?: { readonly from: SiteId; readonly to: SiteId } })
  /** Propose the switch to an operator, replacing any older proposal. */
  | ({ readonly kind: "propose"; readonly standing: PolicyStatus } & Move)
  /** The cause of the current proposal is gone. */
  | {
      readonly kind: "withdraw";
      readonly proposal: Proposal;
      readonly reason: string;
      readonly standing: PolicyStatus;
    };

/** Codes under which the cause is not known to be gone, only not visible at the moment. */
const SILENCE: ReadonlySet<string> = new Set(["primary_unknown", "initial_unknown", "failover_waits"]);

/** Applies mode `approve` to what policy wants. */
export function requireApproval(input: PolicyInput, wanted: Wanted): Decision {
  const { proposal } = input.state;
  const isOver = proposal !== null && isExpired(proposal, input.nowMs);
  if (wanted.kind === "stay") {
    const { standing } = wanted;
    if (proposal === null || (SILENCE.has(standing.code) && !isOver)) return wanted;
    return { kind: "withdraw", proposal, reason: standing.message, standing };
  }
  if (keepsServingSite(input.state, wanted)) return wanted;
  const what = `${planName(wanted.plan)} to ${wanted.to}`;
  const say = (code: string, message: string): PolicyStatus => {
    return { action: "stay", code, message, evidence: wanted.evidence, noteworthy: true };
  };
  if (proposal === null || isOver || !isSameSwitch(proposal, wanted)) {
    const standing = say("awaits_approval", `${what} is about to be proposed: ${wanted.reason}`);
    return { ...wanted, kind: "propose", standing };
  }
  const { rejected } = proposal;
  if (rejected !== null) {
    const message = `${what} was rejected by ${rejected.by} (${rejected.reason}) ${duration(input.nowMs - rejected.atMs)} ago, and its cause is still there: ${wanted.reason}`;
    return { kind: "stay", standing: say("rejected", message) };
  }
  const left = duration(proposal.expiresAtMs - input.nowMs);
  const message = `${what} waits for approval, and is proposed again if nobody answers within ${left}: ${wanted.reason}`;
  return { kind: "stay", standing: say("awaits_approval", message) };
}

/** Whether an approval starts a switch now. `to`: the site that the operator saw; null accepts any proposed site. */
export function validateApproval(
  input: PolicyInput,
  to: SiteId | null,
  wanted: Wanted,
):
  | ({ readonly kind: "ok"; readonly proposal: Proposal } & Move)
  | { readonly kind: "refused"; readonly code: RefusalCode; readonly message: string } {
  const { group, state, nowMs } = input;
  const { proposal } = state;
  const refuse = (code: RefusalCode, message: string) => ({ kind: "refused", code, message }) as const;
  if (proposal === null) {
    const why = wanted.kind === "stay" ? wanted.standing.message : `it is in mode ${state.mode}`;
    return refuse("not_proposed", `nothing of ${group.id} waits for approval: ${why}`);
  }
  if (to !== null && to !== proposal.to)
    return refuse(
      "outdated",
      `what is proposed is a ${planName(proposal.plan)} to ${proposal.to}, not to ${to}`,
    );
  const what = `the ${planName(proposal.plan)} of ${group.id} to ${proposal.to}`;
  if (isExpired(proposal, nowMs))
    return refuse("outdated", `nobody answered ${what} in time; it is proposed again if it is still needed`);
  if (wanted.kind === "stay")
    return refuse("outdated", `${what} is no longer needed: ${wanted.standing.message}`);
  if (!isSameSwitch(proposal, wanted)) {
    const now = `a ${planName(wanted.plan)} to ${wanted.to} is: ${wanted.reason}`;
    return refuse("outdated", `${what} is no longer needed, and ${now}`);
  }
  const unasked = wanted.others?.find((move) => {
    const other = input.partners?.find((one) => one.group.id === move.group)?.state;
    const asked = other?.proposal ?? null;
    return (
      other?.mode === "approve" && (asked === null || isExpired(asked, nowMs) || !isSameSwitch(asked, move))
    );
  });
  if (unasked !== undefined)
    return refuse(
      "not_ready",
      `${unasked.group} moves with ${group.id}, and its switch is not proposed yet; try again`,
    );
  const vetoed = input.partners?.find(({ state: other }) => other.proposal?.rejected != null);
  if (vetoed !== undefined && proposal.rejected === null)
    return refuse(
      "outdated",
      `${group.id} moves with ${vetoed.group.id}, whose switch was rejected by ${vetoed.state.proposal?.rejected?.by}: approve that group, if all are to move anyway`,
    );
  return { ...wanted, kind: "ok", proposal };
}

/** The approval that the group needs in order to move, as lines of an explanation. */
export function missingApproval(proposal: (Switch & Pick<Proposal, "rejected">) | null): readonly string[] {
  if (proposal === null) return [];
  const what = `the proposed ${planName(proposal.plan)} to ${proposal.to}`;
  return proposal.rejected === null
    ? [`a person has to approve ${what} (pointsman approve)`]
    : [`a person has to approve ${what} after all, or resume the group to have it proposed again`];
}
