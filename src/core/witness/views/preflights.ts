/**
 * When this witness runs the preflight check of each group, and what it reports about it in its view.
 *
 * Every witness checks, because any of them may become leader. A result counts only for the state for which it was
 * made: during a switch the names differ from what was last written.
 */

import { type Epoch, epoch, type SiteId } from "../../base/ids.js";
import type { Detector } from "../../health/health.js";
import { agentsAt, stopMsOf } from "../../model/agents/lease.js";
import {
  answerLimitMs,
  type ClusterConfig,
  findGroup,
  type GroupConfig,
  isRequiredOfPrimary,
  type TargetKey,
  targetKey,
} from "../../model/config.js";
import { lookup, rollbackOwed, runningPlan } from "../../model/group.js";
import type { ProbeResult } from "../../model/observation.js";
import type { GroupState } from "../../model/state.js";
import { clientKey } from "../../model/status/clients.js";
import {
  cutFaultText,
  DISK_FAULT,
  type Fault,
  type HostFault,
  noVerdictFault,
  type Preflight,
  type PreflightResult,
  SERVICE_CERTIFICATE,
  slowFault,
  worstFaults,
} from "../../model/status/readiness.js";
import { lacksMeans, mayPass } from "../../model/step.js";
import type { WitnessContext } from "../witness-context.js";

/** Times as fractions of `preflightMs`, which is 30 s. */
const SHARES = {
  /** Delay before rechecking a group with a fault, and before confirming a new fault. */
  faulty: 1 / 3,
  unconfirmed: 1 / 15,
  /** The checks of all groups are spread over at least this time. */
  spread: 2 / 3,
  /** Every group is scanned for a due check within this time. */
  scan: 1 / 30,
  /** Minimum interval between reports that only reword the same faults, since each one is a log write. */
  reword: 2,
};

interface Schedule {
  readonly group: GroupConfig;
  dueMs: number;
  /** The last check found a fault that one lost packet can cause. */
  isUnconfirmed: boolean;
  /** Null before the first result. */
  found: { readonly faults: readonly Fault[]; readonly epoch: Epoch; readonly atMonoMs: number } | null;
}

type Health = Pick<Detector, "faultsOfAgent" | "hasServices" | "whyNoVerdict" | "isSlow" | "touch">;

type Context = Pick<WitnessContext, "state" | "monoMs" | "timings" | "preflightMs" | "emit">;

export class PreflightSchedule {
  readonly #context: Context;
  readonly #detector: Health;
  #config: ClusterConfig | null = null;
  #schedules = new Map<string, Schedule>();
  #turn = 0;
  #diskFaults: readonly Fault[] = [];
  readonly #expiring = new Map<TargetKey, { readonly text: string; readonly seenMs: number }>();

  constructor(context: Context, detector: Health) {
    this.#context = context;
    this.#detector = detector;
  }

  onTick(): void {
    const config = this.#follow();
    if (config === null) return;
    const { state, monoMs, timings, preflightMs } = this.#context;
    const { groups } = config;
    const perTick = (within: number): number =>
      Math.ceil((groups.length * timings.tickMs) / (within * preflightMs));
    for (
      let scans = perTick(SHARES.scan), starts = perTick(SHARES.spread);
      scans > 0 && starts > 0;
      scans--
    ) {
      this.#turn = (this.#turn + 1) % groups.length;
      const id = groups[this.#turn]?.id ?? "";
      const [schedule, current] = [this.#schedules.get(id), lookup(state.groups, id)];
      if (schedule === undefined || !isSettled(current) || monoMs < schedule.dueMs) continue;
      schedule.dueMs = monoMs + preflightMs;
      starts--;
      const { routed, lastEpoch } = current;
      const { group } = schedule;
      this.#context.emit({
        kind: "preflight",
        group,
        primary: current.ticket.site,
        routed,
        formerRecords: current.outdated?.former ?? [],
        epoch: lastEpoch,
        configVersion: config.version,
      });
    }
  }

  onResult(result: PreflightResult): void {
    const config = this.#follow();
    const { state, monoMs, preflightMs } = this.#context;
    const [schedule, current] = [this.#schedules.get(result.group), lookup(state.groups, result.group)];
    if (schedule === undefined) return;
    if (
      !isSettled(current) ||
      current.lastEpoch !== result.epoch ||
      config?.version !== result.configVersion
    ) {
      schedule.dueMs = monoMs;
      return;
    }
    const faults = worstFaults(result.faults);
    const { found } = schedule;
    const isNew = (fault: Fault): boolean => !found?.faults.some((known) => isSameKind(known, fault));
    schedule.isUnconfirmed =
      !schedule.isUnconfirmed && faults.some((one) => isNew(one) && mayBeTransient(one));
    if (schedule.isUnconfirmed) {
      schedule.dueMs = monoMs + SHARES.unconfirmed * preflightMs;
      return;
    }
    if (faults.length > 0) schedule.dueMs = monoMs + SHARES.faulty * preflightMs;
    const isSame =
      found?.epoch === result.epoch && found.faults.length === faults.length && !faults.some(isNew);
    if (isSame && monoMs - found.atMonoMs < SHARES.reword * preflightMs) return;
    schedule.found = { faults, epoch: result.epoch, atMonoMs: monoMs };
    this.#detector.touch(result.group);
  }

  /** A certificate's warning stays for a while: servers of a pool may differ, and each change is a log write. */
  onProbed(target: TargetKey, { expiring: text }: ProbeResult): void {
    const { monoMs, preflightMs } = this.#context;
    const known = this.#expiring.get(target);
    if (known !== undefined && known.text !== text && monoMs - known.seenMs < preflightMs) return;
    if (text === undefined) this.#expiring.delete(target);
    else this.#expiring.set(target, { text, seenMs: monoMs });
  }

  /** This witness's disk has a new fault, or (null) none any more. It concerns every group. */
  onDiskFault(text: string | null): void {
    const fault = { step: "precheck", site: null, stops: "this_witness", code: DISK_FAULT } as const;
    this.#diskFaults = text === null ? [] : [{ ...fault, message: cutFaultText(text) }];
    for (const id of this.#schedules.keys()) this.#detector.touch(id);
  }

  /** What this witness's last check of the group found, and under which epoch. */
  lastResultOf(id: string): Pick<Preflight, "faults" | "epoch"> | undefined {
    return this.#schedules.get(id)?.found ?? undefined;
  }

  /** The group's entry in the view: one report, or none if there is nothing to report. */
  reportsOf(id: string): readonly Preflight[] {
    this.#follow();
    const schedule = this.#schedules.get(id);
    if (schedule === undefined) return [];
    const { group, found } = schedule;
    const own = found?.faults ?? [];
    const faults = [
      ...this.#diskFaults,
      ...own,
      ...this.#atHosts(group),
      ...this.#ofMissingServices(group),
      ...this.#ofChecks(group),
      ...this.#ofCertificates(group),
    ];
    if (found === null && faults.length === 0) return [];
    const since = found !== null && own.length > 0 ? found.epoch : epoch(0);
    return [{ group: id, checked: found !== null, epoch: since, faults }];
  }

  /** The checks that give this witness no verdict, the required ones first, and then the slow ones. */
  #ofChecks({ id, sites }: GroupConfig): readonly Fault[] {
    return sites.flatMap(({ site, targets }) => {
      const faults: Fault[] = [];
      for (const target of targets) {
        const key = targetKey(id, site, target.id);
        const why = this.#detector.whyNoVerdict(key);
        if (why !== null)
          faults[isRequiredOfPrimary(target) ? "unshift" : "push"](noVerdictFault(key, site, why));
      }
      for (const target of targets.filter((one) => this.#detector.isSlow(targetKey(id, site, one.id))))
        faults.push(slowFault(targetKey(id, site, target.id), site, answerLimitMs(target)));
      return worstFaults(faults);
    });
  }

  #ofCertificates({ id, sites, client }: GroupConfig): readonly Fault[] {
    if (this.#expiring.size === 0) return [];
    const faultOf = (key: TargetKey, site: SiteId | null): Fault[] => {
      const text = this.#expiring.get(key)?.text;
      if (text === undefined) return [];
      const message = `${key}: ${text}`;
      return [{ step: "precheck", site, stops: "nobody", target: key, code: SERVICE_CERTIFICATE, message }];
    };
    const bySite = sites.map(({ site, targets }) =>
      targets.flatMap((one) =>
        one.probe.kind === "heartbeat" ? [] : faultOf(targetKey(id, site, one.id), site),
      ),
    );
    return [...bySite, client === undefined ? [] : faultOf(clientKey(id), null)].flatMap(worstFaults);
  }

  #atHosts(group: GroupConfig): readonly Fault[] {
    if (group.fence.kind !== "agent") return [];
    const faultsOf = (agent: string, site: SiteId): readonly HostFault[] => [
      ...this.#detector.faultsOfAgent(agent, group.id, site),
    ];
    const hasCapableAgent = (site: SiteId): boolean =>
      agentsAt(group, site).some((agent) => !faultsOf(agent, site).some(({ blocks }) => blocks));
    return group.sites.flatMap(({ site, anyAgent }) =>
      worstFaults(
        agentsAt(group, site).flatMap((agent) =>
          faultsOf(agent, site).map(
            ({ code, message, blocks }): Fault => ({
              step: "route",
              site,
              stops: blocks && !(anyAgent === true && hasCapableAgent(site)) ? "any_witness" : "nobody",
              code,
              message: `agent ${agent}: ${message}`,
            }),
          ),
        ),
      ),
    );
  }

  /** Services that were added at one site and forgotten at another. */
  #ofMissingServices(group: GroupConfig): readonly Fault[] {
    if (stopMsOf(group) === 0) return [];
    const listsAt = (site: SiteId) =>
      agentsAt(group, site).map((agent) => this.#detector.hasServices(agent, group.id));
    if (!group.sites.some(({ site }) => listsAt(site).includes(true))) return [];
    return group.sites
      .filter(({ site }) => listsAt(site).every((has) => has === false))
      .map(({ site }) => {
        const message = `no agent of site ${site} lists \`services\`, so none would be started or stopped there: add them to its file, as at the other site`;
        return { step: "promote", site, stops: "nobody", code: "services_missing", message };
      });
  }

  /** Picks up a new configuration and rechecks the groups that it changes. Returns the configuration. */
  #follow(): ClusterConfig | null {
    const { config } = this.#context.state;
    if (config === null || config === this.#config) return config;
    const before = this.#config;
    this.#config = config;
    this.#schedules = new Map(
      config.groups.map((group): [string, Schedule] => {
        const kept = this.#schedules.get(group.id);
        const old = before === null ? undefined : findGroup(before, group.id);
        if (kept !== undefined && (old === group || JSON.stringify(old) === JSON.stringify(group)))
          return [group.id, { ...kept, group }];
        return [group.id, { group, dueMs: Number.NEGATIVE_INFINITY, isUnconfirmed: false, found: null }];
      }),
    );
    return config;
  }
}

/** The group has a primary and no move is in progress. */
export function isSettled(group: GroupState | undefined): group is GroupState {
  return group?.ticket.status === "held" && runningPlan(group) === null && rollbackOwed(group) === null;
}

function isSameKind(one: Fault, other: Fault): boolean {
  return (
    one.step === other.step && one.site === other.site && one.stops === other.stops && one.code === other.code
  );
}

/** Whether a lost packet or a briefly slow server could also cause this fault. */
function mayBeTransient(fault: Fault): boolean {
  return fault.step === "verify" || (mayPass(fault) && !lacksMeans(fault));
}
