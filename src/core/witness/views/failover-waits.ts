/**
 * Whether waiting may bring a failing primary back: its service is restarting, or it is silent and a move would lose
 * writes. Both waits count from the first failed check, so no report can renew them.
 */
import type { SiteId } from "../../base/ids.js";
import { evaluateSite } from "../../health/health.js";
import { agentsAt, agentTarget } from "../../model/agents/lease.js";
import { describeChange, RESTART_WAIT_MS, silenceWaitMs } from "../../model/agents/service-change.js";
import { type GroupConfig, targetKey } from "../../model/config.js";
import { lookup } from "../../model/group.js";
import type { SiteVerdict } from "../../model/observation.js";
import type { GroupState } from "../../model/state.js";
import type { WitnessContext } from "../witness-context.js";
import type { FailureAges } from "./failure-ages.js";
import { recoveryMs, ServiceChanges } from "./service-changes.js";

/** A site that fails again within this time has not recovered. Unit: ms. */
const RECOVERED_MS = 10_000;

/** In monotonic time. */
interface Failure {
  readonly site: SiteId;
  readonly sinceMs: number;
  readonly seenMs: number;
}

export class FailoverWaits {
  readonly changes: ServiceChanges;
  readonly #context: WitnessContext;
  readonly #ages: Pick<FailureAges, "of">;
  /** By group. */
  readonly #failures = new Map<string, Failure>();

  constructor(context: WitnessContext, ages: Pick<FailureAges, "of">) {
    this.#context = context;
    this.#ages = ages;
    this.changes = new ServiceChanges(context);
  }

  /** For `PolicyInput.waits`. */
  of(groups: readonly GroupConfig[]): Record<string, string> {
    return Object.fromEntries(
      groups.flatMap((group) => {
        const why = group.fence.kind === "agent" ? this.#whyWait(group) : undefined;
        return why === undefined ? [] : [[group.id, why]];
      }),
    );
  }

  /** Whether a restart explains why clients have not been served for that long. */
  isRestarting(group: GroupConfig, forMs: number): boolean {
    const site = servingSite(lookup(this.#context.state.groups, group.id));
    return site !== undefined && forMs < RESTART_WAIT_MS && this.changes.at(group, site) !== undefined;
  }

  #whyWait(group: GroupConfig): string | undefined {
    const { config, groups, witnesses } = this.#context.state;
    const state = lookup(groups, group.id);
    const site = servingSite(state);
    if (config === null || site === undefined || this.changes.isShuttingDown(group, site)) return undefined;
    const [change, silentMs] = [this.changes.at(group, site), silenceWaitMs(config, group.id)];
    if (change === undefined && silentMs === 0) return undefined;
    const verdict = evaluateSite(config, group, site, witnesses, state);
    if (verdict.verdict === "up") return undefined;
    const ageMs = this.#ageOf(group.id, verdict);
    const down = verdict.targets.filter((one) => one.required && one.verdict === "down");
    const isUnexplained = (agent: string): boolean =>
      down.some(({ target }) => target === targetKey(group.id, site, agentTarget(agent))) &&
      this.changes.of(group, site, agent) === undefined;
    if (change !== undefined && ageMs < RESTART_WAIT_MS && !agentsAt(group, site).some(isUnexplained))
      return `${describeChange(change)} at site ${site}; ${group.id} fails over unless it is back in time`;
    const graceMs = this.changes.isJustBack(group, site) ? recoveryMs(group, site) : 0;
    const isSilent = down.length > 0 && down.every(({ answer }) => answer === undefined);
    return silentMs > 0 && (isSilent || graceMs > 0) && ageMs < silentMs + graceMs
      ? `site ${site} is silent; a failover could lose writes, so it waits up to ${silentMs / 1000} s`
      : undefined;
  }

  /** The time since the site's first failed check. Unit: ms. */
  #ageOf(group: string, { site, sinceMs, targets }: SiteVerdict): number {
    const { nowMs, monoMs } = this.#context.moment;
    const failing = targets.filter(({ required, verdict }) => required && verdict !== "up");
    const last = this.#failures.get(group);
    const ageMs = Math.max(
      nowMs - (sinceMs ?? nowMs),
      ...failing.map(({ target }) => this.#ages.of(target) ?? 0),
      last?.site === site && monoMs - last.seenMs < RECOVERED_MS ? monoMs - last.sinceMs : 0,
    );
    this.#failures.set(group, { site, sinceMs: monoMs - ageMs, seenMs: monoMs });
    return ageMs;
  }
}

/** Undefined during a switch, and after one that has failed. */
function servingSite(state: GroupState | undefined): SiteId | undefined {
  if (state?.observed !== undefined) return state.observed.site ?? undefined;
  return state?.ticket.status === "held" && state.plan?.status === "done"
    ? (state.ticket.site ?? undefined)
    : undefined;
}
