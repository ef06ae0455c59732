/**
 * What clients see of a group, by its `client` check and its database's writes. It is reported to people, and no
 * decision depends on it.
 */
import type { SiteId, WitnessId } from "../base/ids.js";
import type { CombinedProbe, SingleProbe, TargetKey } from "./config.js";

/** A check of the name or address that clients use. */
export interface ClientCheck {
  readonly probe: SingleProbe | CombinedProbe;
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

/** It has two parts, where the key of a site's target has three. */
export function clientKey(group: string): TargetKey {
  return `${group}/client`;
}

export function isClientKey(key: TargetKey): boolean {
  return /^[^/]+\/client$/.test(key);
}

/** A majority has come to see the check fail, or the primary's database takes no writes; or that is over. */
export interface ClientsCommand extends Omit<NotServed, "sinceMs"> {
  readonly kind: "clients";
  readonly group: string;
  readonly isServed: boolean;
  /** How long ago the change began. Unit: ms. */
  readonly forMs: number;
}

export interface NotServed {
  /** Cluster time. */
  readonly sinceMs: number;
  readonly witnesses: readonly WitnessId[];
  /** The answer that one of them got. */
  readonly text: string;
  /** The site whose database takes no writes. Then `text` is its agent's reason, and there are no `witnesses`. */
  readonly database?: SiteId;
}

/** `ClientStatus.check` while the primary's database is the cause. */
export const WRITES_CHECK = "database writes";

/** Also stored in the history, so its wording is state. `site` is null if the group has no source. */
export function unwritableText(site: SiteId | null, why: string): string {
  if (site === null) return `there is no primary database (${why})`;
  return `the primary database at ${site} takes no writes (${why})`;
}

/** Also stored in the history, so its wording is state. */
export function failureText(witnesses: readonly WitnessId[], answer: string): string {
  return `the client check fails at ${witnesses.join(", ")} (${answer})`;
}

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
  /** Oldest first. */
  readonly outages: readonly ClientOutage[];
}

/** From a probe that failed to the next that passed. */
export interface ClientOutage {
  readonly fromMs: number;
  /** Null: none has passed yet. */
  readonly untilMs: number | null;
  /** The longer of the gaps between probes at its two ends; its true length may differ by this much. */
  readonly resolutionMs: number;
}
