/**
 * Whether waiting may bring a failing primary back: its service is restarting, or it is silent and a move would lose
 * writes. The waits count from the first failed check of any group that moves with it, so no report can renew them.
 */
import type { SiteId } from "../../base/ids.js";
import { evaluateSite } from "../../health/health.js";
import { agentsAt, agentTarget } from "../../model/agents/lease.js";
import {
  describeChange,
  movingWith,
  RESTART_WAIT_MS,
  silenceWaitMs,
} from "../../model/agents/service-change.js";
import {
  type ClusterConfig,
  findGroup,
  type GroupConfig,
  groupOfTarget,
  type TargetKey,
  targetKey,
} from "../../model/config.js";
import { lookup } from "../../model/group.js";
import type { SiteVerdict } from "../../model/observation.js";
import type { GroupState } from "../../model/state.js";
import type { WitnessContext } from "../witness-context.js";
import type { FailureAges } from "./failure-ages.js";
import { recoveryMs, ServiceChanges } from "./service-changes.js";

/** A site that fails again within this time has not recovered. Unit: ms. */
const RECOVERED_MS = 10_000;
const NOTE_EVERY_MS = 1000;

/** In monotonic time. */
interface Failure {
  readonly site: SiteId;
  readonly sinceMs: number;
  /** When it is forgotten, unless it is seen again. */
  readonly untilMs: number;
}

export class FailoverWaits {
  readonly changes: ServiceChanges;
  readonly #context: WitnessContext;
  readonly #ages: Pick<FailureAges, "of" | "all">;
  /** By group. */
  readonly #failures = new Map<string, Failure>();
  #notedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: WitnessContext, ages: Pick<FailureAges, "of" | "all">) {
    this.#context = context;
    this.#ages = ages;
    this.changes = new ServiceChanges(context);
  }

  /** Followers note failures too, or a new leader would begin the wait again. */
  onTick(): void {
    const { state, monoMs } = this.#context;
    if (state.config === null || monoMs - this.#notedAtMs < NOTE_EVERY_MS) return;
    this.#notedAtMs = monoMs;
    for (const id of new Set((Object.keys(this.#ages.all()) as TargetKey[]).map(groupOfTarget))) {
      const group = findGroup(state.config, id);
      if (group?.fence.kind === "agent") this.#note(state.config, group);
    }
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
    const { config, groups } = this.#context.state;
    const site = servingSite(lookup(groups, group.id));
    if (config === null || site === undefined || this.changes.isShuttingDown(group, site)) return undefined;
    const [change, silentMs] = [this.changes.at(group, site), silenceWaitMs(config, group.id)];
    const failing = change === undefined && silentMs === 0 ? undefined : this.#note(config, group);
    if (failing === undefined) return undefined;
    const members = movingWith(config, group.id);
    if (members.some(({ id }) => this.#rememberedMs(id, site) >= RESTART_WAIT_MS)) return undefined;
    const down = failing.targets.filter((one) => one.required && one.verdict === "down");
    const downAgents = agentsAt(group, site).flatMap((agent) =>
      down.flatMap(({ target, answer }) =>
        target === targetKey(group.id, site, agentTarget(agent)) ? { agent, answer } : [],
      ),
    );
    const isHopeless =
      downAgents.some(({ agent }) => this.changes.of(group, site, agent) === undefined) ||
      members.some((one) => this.changes.hasCrashed(one, site));
    if (change !== undefined && !isHopeless)
      return `${describeChange(change)} at site ${site}; ${group.id} fails over unless it is back in time`;
    const graceMs = this.changes.isJustBack(group, site) ? recoveryMs(group, site) : 0;
    // The end of a silent agent's lease stops the database, which then refuses its checks.
    const isSilent =
      downAgents.some(({ answer }) => answer === undefined) ||
      (down.length > 0 && down.every(({ answer }) => answer === undefined));
    return silentMs > 0 && (isSilent || graceMs > 0) && failing.forMs < silentMs + graceMs
      ? `site ${site} is silent; a failover could lose writes, so it waits up to ${silentMs / 1000} s`
      : undefined;
  }

  /** Remembers and returns the primary's failure, if it has one. `forMs`: the time since it was last up. */
  #note(config: ClusterConfig, group: GroupConfig): (SiteVerdict & { readonly forMs: number }) | undefined {
    const { groups, witnesses } = this.#context.state;
    const state = lookup(groups, group.id);
    const site = servingSite(state);
    const verdict = site === undefined ? undefined : evaluateSite(config, group, site, witnesses, state);
    if (verdict === undefined || verdict.verdict === "up") return undefined;
    const { nowMs, monoMs } = this.#context.moment;
    const failing = verdict.targets.filter((one) => one.required && one.verdict !== "up");
    const forMs = Math.max(
      nowMs - (verdict.sinceMs ?? nowMs),
      ...failing.map(({ target }) => this.#ages.of(target) ?? 0),
    );
    const ageMs = Math.max(forMs, this.#rememberedMs(group.id, verdict.site));
    // Work under a hold is not held against a restart after it.
    const untilMs = monoMs + (state?.mode === "hold" ? NOTE_EVERY_MS : RECOVERED_MS);
    this.#failures.set(group.id, { site: verdict.site, sinceMs: monoMs - ageMs, untilMs });
    return { ...verdict, forMs };
  }

  /** The time since the first failed check after the site last recovered; 0: it has recovered. Unit: ms. */
  #rememberedMs(group: string, site: SiteId): number {
    const { monoMs } = this.#context;
    const last = this.#failures.get(group);
    return last?.site === site && monoMs < last.untilMs ? monoMs - last.sinceMs : 0;
  }
}

/** Undefined during a switch, and after one that has failed. */
function servingSite(state: GroupState | undefined): SiteId | undefined {
  if (state?.observed !== undefined) return state.observed.site ?? undefined;
  return state?.ticket.status === "held" && state.plan?.status === "done"
    ? (state.ticket.site ?? undefined)
    : undefined;
}
