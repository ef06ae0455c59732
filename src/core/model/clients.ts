/** What clients see of a group, by its `client` check. It is reported to people, and no decision depends on it. */
import type { WitnessId } from "../base/ids.js";

/**
 * Why a failure raises no alarm yet. `move`: a planned move is running. `ttl`: a move has just ended, and caches may
 * still hold the old address. `start`: the group is waiting for its first primary.
 */
export type ExpectedFailure = "move" | "ttl" | "start";

export interface ClientStatus {
  /** `unknown`: there is no result yet, the witnesses disagree, or the failure is expected or only seconds old. */
  readonly state: "served" | "not_served" | "unknown";
  /** For how long, at least; null if that is not known. Unit: ms. */
  readonly forMs: number | null;
  /** What is probed, such as `http https://www.example.com/`. */
  readonly check: string;
  /** Who got which answer, with any caveat. It can follow "shop is NOT SERVED: ", and has no full stop. */
  readonly message: string;
  /** The witnesses whose check is known to pass, and to fail. A follower does not hear the leader's result. */
  readonly passing: readonly WitnessId[];
  readonly failing: readonly WitnessId[];
  /** There is no leader, so this is only what those witnesses see; clients elsewhere may see something else. */
  readonly isLocal: boolean;
  /** Only with `unknown`. */
  readonly expected?: ExpectedFailure;
  /** Absent in a brief report, and before the first result. */
  readonly measured?: ClientMeasurement;
}

/** The answering witness's own recent probes. Times are cluster time. */
export interface ClientMeasurement {
  readonly intervalMs: number;
  /** It has every result of the probes sent in this period. */
  readonly fromMs: number;
  readonly untilMs: number;
  /** Oldest first: from a probe that failed to the next that passed; null: none has passed yet. */
  readonly outages: readonly { readonly fromMs: number; readonly untilMs: number | null }[];
}
