/**
 * What clients see of a group, by its parts and its `client` check. It is reported to people, and no decision depends
 * on it.
 */
import type { SiteId, WitnessId } from "../../base/ids.js";
import type { CombinedProbe, SingleProbe, TargetKey } from "../config.js";
import type { StepName } from "../step.js";

/** What must work for a group to serve: its agents' gate, its database, and the service at its site. */
export const SERVICE_PARTS = ["gate", "database", "site"] as const;
export type ServicePart = (typeof SERVICE_PARTS)[number];

/** The steps that stop a site from serving. */
export const INTERRUPTING: ReadonlySet<StepName> = new Set<StepName>(["drain", "fence", "promote"]);

/** For how long a planned move, or the first start, explains a failure. Unit: ms. */
export const PLANNED_MS = 30_000;

/** A check of the name or address that clients use. */
export interface ClientCheck {
  readonly probe: SingleProbe | CombinedProbe;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** No `timeout` is stated, and this replaces `timeoutMs`, which is the default of 0.5.0. */
  readonly lateMs?: number;
}

/** It has two parts, where the key of a site's target has three. */
export function clientKey(group: string): TargetKey {
  return `${group}/client`;
}

export function isClientKey(key: TargetKey): boolean {
  return /^[^/]+\/client$/.test(key);
}

/** A majority has come to see the check fail, or a part has kept failing; or that is over. */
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
  /** Any other part that has failed. Then `text` is the whole reason, and there are no `witnesses`. */
  readonly part?: ServicePart;
}

/** `ClientStatus.check` for each part. */
export const PART_CHECKS: Readonly<Record<ServicePart, string>> = {
  gate: "gate",
  database: "database writes",
  site: "site checks",
};

/** Undefined: the `client` check has failed. */
export function blamedPart({ part, database }: NotServed): ServicePart | undefined {
  return database === undefined ? part : "database";
}

/** Says which part fails. */
export function outageText(
  { text, database }: Pick<NotServed, "text" | "database">,
  isSourceless: boolean,
): string {
  if (database === undefined) return text;
  if (isSourceless) return `there is no primary database (${text})`;
  return `the primary database at ${database} takes no writes (${text})`;
}

export function failureText(witnesses: readonly WitnessId[], answer: string): string {
  return `the client check fails at ${witnesses.join(", ")} (${answer})`;
}

/** Why a failure raises no alarm yet. */
export const EXPECTED_FAILURES = {
  move: "a planned move is running",
  ttl: "caches may still hold the old address",
  start: "the group is starting",
  restart: "its service is being restarted",
} as const;
export type ExpectedFailure = keyof typeof EXPECTED_FAILURES;

export interface ClientStatus {
  /** `unknown`: evidence is missing, the witnesses disagree, or the failure is expected or only seconds old. */
  readonly state: "served" | "not_served" | "unknown";
  /** For how long, at least; null if that is not known. Unit: ms. */
  readonly forMs: number | null;
  /** What shows it: the probe, such as `http https://www.example.com/`, or else parts (`PART_CHECKS`). */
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
  /** Only with `unknown`: a part fails right now, but that is expected or only seconds old. */
  readonly isInterrupted?: boolean;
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
