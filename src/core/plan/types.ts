/** The input of `nextAction`, and the actions that it returns to the leader. */
import type { Epoch, SiteId, WitnessId } from "../base/ids.js";
import type { ClusterConfig, GroupConfig, TargetKey } from "../model/config.js";
import type { DataLoss } from "../model/database/data.js";
import type { SiteVerdict } from "../model/observation.js";
import type { GroupState, StepKey, StepOutcome } from "../model/state.js";
import type { Partner } from "../model/together.js";

export type PlanAction =
  /** Propose `begin`. */
  | { readonly kind: "begin"; readonly key: StepKey }
  /** Pass to the actuator, once per key; it may take `deadlineMs` in total. Repeated until the step is finished. */
  | { readonly kind: "run"; readonly key: StepKey; readonly deadlineMs: number }
  /** Stop the attempt with that key and wait for its outcome. Repeated like `run`. */
  | { readonly kind: "stop"; readonly key: StepKey }
  | { readonly kind: "grant"; readonly epoch: Epoch; readonly site: SiteId; readonly loss?: DataLoss }
  /** Propose `finish`: the core itself knows the outcome. */
  | { readonly kind: "finish"; readonly key: StepKey; readonly outcome: StepOutcome; readonly next: boolean }
  | {
      readonly kind: "close";
      readonly status: "done" | "failed" | "rolled_back";
      readonly reason: string;
      readonly hold: string | null;
      /** As in the command. */
      readonly because?: string;
    }
  /** `untilMs`: cluster time at which to ask again at the latest; null: when the state changes. */
  | { readonly kind: "wait"; readonly untilMs: number | null; readonly why: string };

export interface Mover extends Partner {
  readonly verdicts: readonly SiteVerdict[];
}

/** Times are cluster time. */
export interface PlanInput {
  readonly config: ClusterConfig;
  readonly group: GroupConfig;
  readonly state: GroupState;
  /** The other groups that move together with it. Absent: none. */
  readonly partners?: readonly Mover[];
  /** A command for one of them is proposed, and not yet applied. */
  readonly isPartnerPending?: boolean;
  /** As in `PolicyInput`. */
  readonly isOverdue?: (agent: string) => boolean;
  readonly verdicts: readonly SiteVerdict[];
  /** This leader has heard from every witness that is not silent, so waiting will not resolve unknown verdicts. */
  readonly isComplete: boolean;
  readonly nowMs: number;
  readonly me: WitnessId;
  /** Whether this leader began the attempt in its current term, and so can learn its outcome. */
  readonly mine: (key: StepKey) => boolean;
  /** The cluster time at which this leader applied the `begin` of that attempt; absent: when it was proposed. */
  readonly committedAtMs?: number | undefined;
  /** This leader has checked that it could carry out every step, and found no fault. */
  readonly hasDiscovered?: boolean;
  readonly takeoverMs: number;
  /** `turnsOf` the present step; absent: one for each witness. */
  readonly turns?: number;
  readonly leaderSinceMs: number;
  /** What the leader itself sees of the group's agents. */
  readonly agents: AgentProgress;
  /** Absent: the verdicts are all that is known. */
  readonly newSite?: NewSiteCheck;
  /** What a grant would lose now, and why that is more than allowed. Null or absent: no data moves. */
  readonly evaluateLoss?: () => { readonly loss: DataLoss; readonly excess: string | null } | null;
}

/** What the leader knows about the plan's new site and the alternatives to it, beyond their verdicts. */
export interface NewSiteCheck {
  /** Asks for a fresh, healthy answer from its required checks and agents, and names those that have given none. */
  ask(): { readonly missing: readonly string[]; readonly isOverdue: boolean };
  /** A majority sees the target down because it does not answer at all. */
  isSilent(target: TargetKey): boolean;
  /** Policy would at once choose another site if the plan failed. */
  hasOtherCandidate(): boolean;
  /** The old site passes the checks for promotion of every group that has left it. */
  isOldSiteFit(): boolean;
  /** Why a fence of the move is known to be unable to finish; null: none is. */
  whyFenceWaits(): string | null;
}

/**
 * The outcome of a step that agents carry out, as the leader sees it; null while it is unfinished. Any leader can
 * report it without a takeover, because agents send the same reports to all witnesses.
 */
export interface AgentProgress {
  /** No agent can let traffic in under the revoked ticket any more. */
  fenced(): StepOutcome | null;
  /** The agents' part of a step: their own hook for `drain` or `promote`; for `route`, letting traffic in. */
  done(key: StepKey): StepOutcome | null;
}
