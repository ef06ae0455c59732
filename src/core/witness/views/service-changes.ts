/** What the agents report as happening to their services, for as long as that gives reason to wait. */
import type { SiteId } from "../../base/ids.js";
import type { AgentReport } from "../../model/agents/agent.js";
import { listedAgents } from "../../model/agents/known-agents.js";
import { agentsAt, grantorWaitMs, leaseTerms } from "../../model/agents/lease.js";
import { type ServiceChange, STOP_WAIT_MS } from "../../model/agents/service-change.js";
import { type GroupConfig, isRequiredOfPrimary, riseMsOf } from "../../model/config.js";
import type { WitnessContext } from "../witness-context.js";

/** For the witnesses' new opinions to reach the log. Unit: ms. */
const AGREE_MS = 1500;

/** Times are monotonic. */
interface Reported extends ServiceChange {
  /** The first and the last report of this state. */
  readonly sinceMs: number;
  readonly lastMs: number;
}

interface Heard {
  readonly report: AgentReport;
  readonly atMs: number;
  /** When its reports last resumed after a silence. */
  readonly backAtMs: number;
  /** By group. One stays after the agent has dropped it, until the checks have had time to pass. */
  readonly changes: Map<string, Reported>;
}

export class ServiceChanges {
  readonly #context: Pick<WitnessContext, "state" | "monoMs" | "timings">;
  readonly #heard = new Map<string, Heard>();

  constructor(context: Pick<WitnessContext, "state" | "monoMs" | "timings">) {
    this.#context = context;
  }

  /** Direct or relayed. */
  onReport(report: AgentReport): void {
    const { state, monoMs } = this.#context;
    const last = this.#heard.get(report.agent);
    if (last?.report.incarnation === report.incarnation && report.seq <= last.report.seq) return;
    if (state.config === null || !listedAgents(state.config).has(report.agent)) return;
    const changes = last?.changes ?? new Map<string, Reported>();
    for (const { group, service, trouble, data } of report.groups) {
      const known = changes.get(group);
      const sinceMs =
        known?.state === service?.state && known?.lastMs === last?.atMs ? known?.sinceMs : undefined;
      // No restart repairs a disk.
      if (data?.unwritable?.isStorage) changes.delete(group);
      else if (service !== undefined)
        changes.set(group, { ...service, sinceMs: sinceMs ?? monoMs, lastMs: monoMs });
      else if (trouble !== null) changes.delete(group);
    }
    const isBack = last !== undefined && !this.#isCurrent(last);
    const backAtMs = isBack ? monoMs : (last?.backAtMs ?? Number.NEGATIVE_INFINITY);
    this.#heard.set(report.agent, { report, atMs: monoMs, backAtMs, changes });
  }

  /** The restart or the stop that the agent reports, unless it is silent or its host shuts down. */
  of(group: GroupConfig, site: SiteId, agent: string): Reported | undefined {
    const { monoMs } = this.#context;
    const heard = this.#heard.get(agent);
    const change = heard?.changes.get(group.id);
    if (heard === undefined || change === undefined || change.state === "crashed") return undefined;
    if (!this.#isCurrent(heard) || heard.report.shutdown !== undefined) return undefined;
    // A stop that has just ended may have been followed by a start that was too quick to be seen.
    if (change.state === "stopped" && change.lastMs - change.sinceMs >= STOP_WAIT_MS) return undefined;
    const isOver = change.lastMs < heard.atMs && monoMs - change.lastMs > recoveryMs(group, site);
    return isOver ? undefined : change;
  }

  at(group: GroupConfig, site: SiteId): Reported | undefined {
    return agentsAt(group, site).flatMap((agent) => this.of(group, site, agent) ?? [])[0];
  }

  hasCrashed(group: GroupConfig, site: SiteId): boolean {
    return agentsAt(group, site).some((agent) => {
      const heard = this.#heard.get(agent);
      const change = heard?.changes.get(group.id);
      return change?.state === "crashed" && change.lastMs === heard?.atMs;
    });
  }

  /** Whether an agent of the site is heard again after a silence, so recently that its checks cannot show it yet. */
  isJustBack(group: GroupConfig, site: SiteId): boolean {
    return agentsAt(group, site).some((agent) => {
      const heard = this.#heard.get(agent);
      const backMs = this.#context.monoMs - (heard?.backAtMs ?? Number.NEGATIVE_INFINITY);
      return heard !== undefined && this.#isCurrent(heard) && backMs < recoveryMs(group, site);
    });
  }

  isShuttingDown(group: GroupConfig, site: SiteId): boolean {
    return agentsAt(group, site).some((agent) => this.#heard.get(agent)?.report.shutdown !== undefined);
  }

  #isCurrent({ atMs }: Heard): boolean {
    const { state, monoMs, timings } = this.#context;
    return monoMs - atMs <= grantorWaitMs(leaseTerms(state.config?.timings ?? timings));
  }
}

/** How long a site that has recovered may still be down in the log. Unit: ms. */
export function recoveryMs(group: GroupConfig, site: SiteId): number {
  const checks = group.sites.find((at) => at.site === site)?.targets.filter(isRequiredOfPrimary) ?? [];
  const probed = checks.filter(({ probe }) => probe.kind !== "heartbeat");
  return AGREE_MS + Math.max(0, ...probed.map(riseMsOf));
}
