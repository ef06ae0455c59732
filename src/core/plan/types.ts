/**
 * What a leader asks of a plan and what it is told to do next.
 */
import type { Epoch, SiteId, WitnessId } from "../base/ids.js";
import type { ClusterConfig, GroupConfig } from "../model/config.js";
import type { SiteVerdict } from "../model/observation.js";
import type { GroupState, StepKey, StepOutcome } from "../model/state.js";
import type { Partner } from "../model/together.js";

export type PlanAction =
  /** Propose `begin`. */
  | { readonly kind: "begin"; readonly key: StepKey }
  /**
   * Hand to the actuator, once a key; it may take `deadlineMs` in all. Given again and again until the step
   * is finished.
   */
  | { readonly kind: "run"; readonly key: StepKey; readonly deadlineMs: number }
  /** End what runs for that key, and wait for its outcome. Given again and again, as `run` is. */
  | { readonly kind: "stop"; readonly key: StepKey }
  | { readonly kind: "grant"; readonly epoch: Epoch; readonly site: SiteId }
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

/** Times are cluster time. */
export interface PlanInput {
  readonly config: ClusterConfig;
  readonly group: GroupConfig;
  readonly state: GroupState;
  /** The other groups that move together with it. Absent: none. */
  readonly partners?: readonly Partner[];
  readonly verdicts: readonly SiteVerdict[];
  /** Every witness that is not silent was heard in this leadership: what is unknown now is not about to be known. */
  readonly isComplete: boolean;
  readonly nowMs: number;
  readonly me: WitnessId;
  /** This leader, in this leadership, began that attempt and can know its outcome. */
  readonly mine: (key: StepKey) => boolean;
  /** This leader has looked whether it could carry out every step, and found nothing against it. */
  readonly hasLooked?: boolean;
  readonly takeoverMs: number;
  /** `turnsOf` the present step; absent: one for each witness. */
  readonly turns?: number;
  readonly leaderSinceMs: number;
  /** What the leader itself sees of the group's agents. */
  readonly agents: AgentsJudge;
}

/**
 * The end of a step that agents carry out, as the leader sees it; null while it is open. Any leader may say it and
 * needs no takeover: agents tell all of them the same.
 */
export interface AgentsJudge {
  /** Nobody can let traffic in any more under the ticket that was taken away. */
  fenced(): StepOutcome | null;
  /** Their part of `drain` or `promote`, which is a hook of their own, or of `route`: the new site lets traffic in. */
  done(key: StepKey): StepOutcome | null;
}
