/**
 * Readiness: if a group's primary failed now, would it move, where to, how soon, and what would stop it?
 *
 * It rests on preflight checks, in which witnesses and agents do the harmless part of a switch and report what fails.
 * A fault is never "down": it starts no failover.
 */
import type { Epoch, SiteId, WitnessId } from "../../base/ids.js";
import type { GroupConfig, TargetKey } from "../config.js";
import { isSkippable, type StepName } from "../step.js";

/**
 * Which witnesses a fault stops. `this_witness`: another witness may succeed (a key, a program, a link). `any_witness`:
 * the fault is the same for all (a record that was edited, an agent's interface). `nobody`: the switch works around it.
 */
export const FAULT_SCOPES = ["this_witness", "any_witness", "nobody"] as const;

/** A problem that a preflight check found. */
export interface Fault {
  /** The step that would hit the fault. */
  readonly step: StepName;
  /** The fault concerns only a switch to this site; null: any switch. */
  readonly site: SiteId | null;
  readonly stops: (typeof FAULT_SCOPES)[number];
  /** A failover skips the server, but a planned move needs every one. */
  readonly stopsPlannedMove?: true;
  /** A managed name has records that Pointsman did not write, so clients may not reach the primary. */
  readonly isMisdirected?: true;
  /** The check that it is about. Read it with `targetOf`. */
  readonly target?: string;
  /** The code with which the step would fail. */
  readonly code: string;
  /** Names what is broken, and the remedy; no full stop. The same text for as long as the fault lasts. */
  readonly message: string;
}

/** The code of the fault that a witness cannot write to its own disk. */
export const DISK_FAULT = "disk_fault";

export function isDiskFault({ code }: Fault): boolean {
  return code === DISK_FAULT;
}

/** The code of the caution that a server may not listen at the address that moves, or is not meant to. */
export const LISTEN_CAUTION = "listen_caution";

/** The code of the caution that a move would empty tables. Only a primary that is going down anyway is left then. */
export const MOVE_EMPTIES = "move_empties";

/** The code of the caution that a host sends from the virtual address, which ends once its agent takes that over. */
export const ADDRESS_IS_SOURCE = "address_is_source";

/** Whether an agent's finding may be intended. It then counts as a caution, and gives way to real faults. */
export function isCaution({ code }: Pick<Fault, "code">): boolean {
  return (
    code === "database_caution" ||
    code === LISTEN_CAUTION ||
    code === ADDRESS_IS_SOURCE ||
    code === MOVE_EMPTIES
  );
}

/** The code of the fault that a standby's database would refuse a login that the primary admits. */
export const LOGIN_MISSING = "login_missing";
/** The code of the fault that a standby's server would not listen at the address that moves. */
export const NOT_LISTENING = "not_listening";

/** Whether an agent found that its host would refuse clients. That stops no switch, but makes the group not ready. */
export function refusesClients({ code }: Pick<Fault, "code">): boolean {
  return code === LOGIN_MISSING || code === NOT_LISTENING;
}

/** The code of the fault that a service listens on a port that its agent does not fence. */
export const PORT_UNFENCED = "port_unfenced";

/** Whether two sites could serve at some port. That stops no switch, but makes the group not ready. */
export function isUnfenced({ code }: Pick<Fault, "code">): boolean {
  return code === PORT_UNFENCED;
}

/** Orders faults that stop a switch equally: those that make it not ready or stop moves first, cautions last. */
function byConcern(one: Pick<Fault, "code">, other: Pick<Fault, "code">): number {
  const rank = (fault: Pick<Fault, "code">): number =>
    refusesClients(fault) || isUnfenced(fault) || fault.code === MOVE_EMPTIES ? 0 : isCaution(fault) ? 2 : 1;
  return rank(one) - rank(other);
}

const ROUTE_FINDINGS = ["route_mismatch", "route_unreadable", "route_repeated", "route_contested"] as const;
export type RouteFinding = (typeof ROUTE_FINDINGS)[number];

/** Whether the leader found the fault by reading a route back. It stops no switch, but makes the group not ready. */
export function isRouteFinding({ code }: Pick<Fault, "code">): boolean {
  return ROUTE_FINDINGS.some((one) => one === code);
}

/** The code of the warning about a service's certificate. */
export const SERVICE_CERTIFICATE = "service_certificate";

/** The fault for a check that gives this witness no verdict, or would give none if its target failed. */
export function noVerdictFault(target: TargetKey, site: SiteId, why: string): Fault {
  return { step: "precheck", site, stops: "nobody", target, code: "no_verdict", message: `${target} ${why}` };
}

/** The warning about a check that passes, but slowly. It keeps its wording while that lasts. */
export function slowFault(target: TargetKey, site: SiteId, limitMs: number): Fault {
  const message = `${target} answers slowly, and would count as down beyond ${limitMs / 1000} s: look at the load on site ${site}`;
  return { step: "precheck", site, stops: "nobody", target, code: "slow_check", message };
}

/** A problem that an agent found on its host; it concerns a switch to the agent's site. */
export interface HostFault extends Pick<Fault, "code" | "message"> {
  /** False: the host could still serve. */
  readonly blocks: boolean;
}

/** Maximum number of faults that a witness or an agent reports per group, worst first. */
export const FAULTS_MAX = 4;
/** Longer messages are truncated. Unit: UTF-16 units. */
const FAULT_TEXT_MAX = 400;

/** The faults to report: the worst ones, with their messages truncated. */
export function worstFaults(faults: readonly Fault[]): readonly Fault[] {
  const rank = ({ stops, step }: Fault): number =>
    stops === "nobody" || step === "drain" || step === "announce" ? 2 : stops === "this_witness" ? 0 : 1;
  return faults
    .toSorted((one, other) => rank(one) - rank(other) || byConcern(one, other))
    .slice(0, FAULTS_MAX)
    .map((fault) => ({ ...fault, message: cutFaultText(fault.message) }));
}

/** The faults that an agent reports for a group, worst first. */
export function worstHostFaults(faults: readonly HostFault[]): readonly HostFault[] {
  return faults
    .toSorted((one, other) => Number(other.blocks) - Number(one.blocks) || byConcern(one, other))
    .slice(0, FAULTS_MAX);
}

/** Truncates the text to `FAULT_TEXT_MAX`. */
export function cutFaultText(text: string): string {
  if (text.length <= FAULT_TEXT_MAX) return text;
  return `${text.slice(0, FAULT_TEXT_MAX - 3).replace(/[\ud800-\udbff]$/, "")}...`;
}

/** Whether the fault would stop a failover, which has no drain and goes on without a step that may be skipped. */
export function stopsFailover(group: GroupConfig, { step, stops }: Fault): boolean {
  if (stops === "nobody" || step === "drain") return false;
  const onFailure = group.steps?.[step]?.onFailure;
  return step === "announce" ? onFailure === "wait" : !(step === "verify" && onFailure === "skip");
}

/** Whether the fault would stop a switchover or failback that includes the fault's step. */
export function stopsPlanned(group: GroupConfig, { step, stops, stopsPlannedMove }: Fault): boolean {
  const onFailure = group.steps?.[step]?.onFailure;
  if (step === "announce" ? onFailure !== "wait" : onFailure === "skip" && isSkippable(step)) return false;
  return stops !== "nobody" || stopsPlannedMove === true;
}

/** The result of one preflight check of a witness, and the state for which it was made. */
export interface PreflightResult {
  readonly group: string;
  /** The group's `lastEpoch` when the check began. */
  readonly epoch: Epoch;
  readonly configVersion: number;
  readonly faults: readonly Fault[];
}

/** One witness's report on one group: its own preflight check, and the checks of the agents that it hears. */
export interface Preflight {
  readonly group: string;
  /** False: the witness's own check has not ended yet. */
  readonly checked: boolean;
  /** The group's `lastEpoch` when the witness found its own faults; 0 if none, so that a switch changes no report. */
  readonly epoch: Epoch;
  readonly faults: readonly Fault[];
}

/** A report as the replicated state keeps it. */
export type RecordedPreflight = Omit<Preflight, "group">;

/** Substitute for a missing report. */
export const UNCHECKED: RecordedPreflight = { checked: false, epoch: 0 as Epoch, faults: [] };

export function isSamePreflight(one = UNCHECKED, other = UNCHECKED): boolean {
  return (
    one.checked === other.checked &&
    one.epoch === other.epoch &&
    one.faults.length === other.faults.length &&
    one.faults.every(({ step, site, stops, stopsPlannedMove, isMisdirected, code, message }, at) => {
      const twin = other.faults[at];
      return (
        twin?.step === step &&
        twin.site === site &&
        twin.stops === stops &&
        twin.stopsPlannedMove === stopsPlannedMove &&
        twin.isMisdirected === isMisdirected &&
        twin.code === code &&
        twin.message === message
      );
    })
  );
}

/** Whether the witness has checked the group, and either found no fault or checked again since the last switch. */
export function isChecked(
  report: RecordedPreflight | undefined,
  group: { readonly lastEpoch: Epoch },
): boolean {
  return report?.checked === true && (report.epoch === 0 || report.epoch === group.lastEpoch);
}

/**
 * The faults that still hold. A witness that has not heard of the last switch yet sees its records as foreign,
 * so the faults that it reports about DNS names count only for the epoch of its check.
 */
export function currentFaults(
  report: RecordedPreflight | undefined,
  group: { readonly lastEpoch: Epoch },
): readonly Fault[] {
  const { faults } = report ?? UNCHECKED;
  return isChecked(report, group)
    ? faults
    : faults.filter(({ stops, site }) => stops === "this_witness" || site !== null);
}

/** `pending`: the group is not ready now, but every obstacle clears by itself, as a hold-down does. */
export const READINESS_STATES = ["ready", "pending", "not_ready"] as const;

export interface Readiness {
  readonly state: (typeof READINESS_STATES)[number];
  /** The site that would take over; null: none would. */
  readonly to: SiteId | null;
  /** The switch would wait for a person's approval. */
  readonly needsApproval: boolean;
  /** The expected outage; null if `to` is null. */
  readonly outage: Outage | null;
  /** The problems that would stop the failover, worst first; empty when the group is ready. */
  readonly obstacles: readonly Obstacle[];
  /** Faults that would not stop the failover. */
  readonly warnings: readonly Obstacle[];
  /** Limits of the chosen setup. They are not faults, so monitoring ignores them. Absent: none. */
  readonly cautions?: readonly Obstacle[];
}

export interface Obstacle {
  /** The code of a fault, of the policy, or one of `READINESS_CODES`. */
  readonly code: string;
  /** One sentence without a full stop. */
  readonly message: string;
  /** The witnesses that found the obstacle; empty: it follows from the replicated state. */
  readonly witnesses: readonly WitnessId[];
  /** See `Fault`. */
  readonly isMisdirected?: boolean;
  /**
   * With `initial_unclear`: the site that is assumed to serve. With `observing`: a standby that `enable` will build.
   * With `login_missing` and `not_listening`: the site that would refuse clients.
   */
  readonly site?: string;
}

/** Whether a managed name lacks the primary's records. Other foreign changes only block the next switch. */
export function isMisdirected(found: Fault | Obstacle): boolean {
  return found.isMisdirected === true || found.code === "names_differ";
}

/** How long clients would typically be without service. Unit: ms. */
export interface Outage {
  /** The time from the failure of a service until the traffic is moved. */
  readonly serviceMs: number;
  /** The time until the traffic is moved when the whole site falls silent. */
  readonly siteMs: number;
  /** The part of `serviceMs` and `siteMs` that the steps of the switch take. */
  readonly switchMs: number;
  /** How many of the group's last moves `switchMs` is based on; if none, it counts as 0. */
  readonly measuredMoves: number;
  /** DNS caches may keep the old answer for this much longer. */
  readonly cacheMs: number;
  /**
   * The worst case: the leader is lost too, and everything takes its whole timeout, but no step is retried. Absent with
   * `failsafe: always`, where a lost site waits for a person.
   */
  readonly worstMs?: number;
}

/** The codes that only readiness has. Stable: programs branch on them. */
export const READINESS_CODES = {
  no_primary: "the group has no settled primary, so there is nothing to fail over from",
  primary_down: "the primary is down already, and the group has not moved",
  no_majority: "without the primary's site, too few witnesses would be left to decide",
  primary_unseen: "too few witnesses would see the primary down if its service or its whole site failed",
  no_verdict: "a warning: a check tells a witness neither up nor down, or would not if its target failed",
  slow_check: "a warning: a check without a `timeout` passes, but keeps taking more than a second",
  service_certificate: "a warning: a certificate that a check was shown is about to expire",
  disk_fault:
    "a witness's disk is full, stalled or read-only, so that witness does not count towards the majority for a failover",
  standby_unseen: "without the primary's site, too few witnesses would see the standby up",
  standby_changes: "a preferred standby is about to become stable, so either of two sites might take over",
  login_missing: "the standby's database would refuse a login that the primary's admits",
  not_listening: "a server that runs at the standby would not listen at the address that moves",
  port_unfenced:
    "a service listens on a port that its agent does not fence, so a standby would serve there too",
  move_empties: "a caution: a move would empty unlogged tables, so planned moves are refused",
  listen_caution:
    "a caution: a server may not listen at the address that moves, but the agent cannot be sure, or its file says that this is intended",
  cold_standby:
    "a caution: the service runs only at the primary, so no check can show that it would start at the standby",
  promise_unheard:
    "the primary may serve with the consent of agents that are all silent, so a failover could not rule that out",
  agent_removed:
    "an agent was removed from the primary's site, and may still be serving; the message says whether that ends by itself",
  agent_stray:
    "critical: an agent was heard serving without a lease from this cluster, as after a takeover by a witness that did not know it",
  agent_twice: "critical: two machines run one agent, as when a host was cloned",
  agent_ahead:
    "an agent has followed a cluster that was replaced by a takeover or a restore, and would refuse this one's ticket",
  agent_refused:
    "an agent runs, but the configuration does not list it, a witness refuses its file or certificate, or its new machine has yet to be accepted",
  failsafe_unavailable:
    "a warning: without a leader the primary would stop serving; the message says what is missing",
  failsafe_always:
    "a caution: with `failsafe: always`, a silent primary is replaced only after its hosts are powered off",
  agent_in_witness:
    "a caution: an agent that runs inside a witness stops serving and promising when that witness stops",
  unchecked: "no witness that would carry out the switch has finished its preflight check",
} as const satisfies Record<string, string>;

/** The code that policy and readiness give when no majority sees the primary as either up or down. */
export const PRIMARY_UNKNOWN = "primary_unknown";
