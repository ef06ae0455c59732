/**
 * The groups whose primary database takes no writes. Only its agent can know that, so it needs no majority.
 *
 * An outage ends only when a primary is known to take writes: an agent that restarts or falls silent repairs nothing.
 */
import type { SiteId } from "../../base/ids.js";
import type { DataWatch } from "../../health/health.js";
import type { GroupConfig } from "../../model/config.js";
import type { DataClaim } from "../../model/data.js";
import { lookup, runningPlan } from "../../model/group.js";
import type { GroupState } from "../../model/state.js";
import type { WitnessContext } from "../witness-context.js";

/** How long writes must have failed. A storage error is reported before its failover begins. Unit: ms. */
const LASTING_MS = { storage: 3000, other: 10_000 };

export interface WriteOutage {
  readonly database: SiteId;
  readonly text: string;
  readonly sinceMonoMs: number;
}

export class WriteOutages {
  /** By group. */
  all: ReadonlyMap<string, WriteOutage> = new Map();
  readonly #context: WitnessContext;
  readonly #data: DataWatch;
  /** By group: since when it has had no source, and a read-only database. */
  readonly #unpromotedSinceMonoMs = new Map<string, number>();

  constructor(context: WitnessContext, data: DataWatch) {
    this.#context = context;
    this.#data = data;
  }

  update(hasLeader: boolean): void {
    const all = new Map<string, WriteOutage>();
    for (const group of this.#data.groups) {
      const outage = this.#outageOf(group, hasLeader);
      if (outage !== undefined) all.set(group.id, outage);
    }
    this.all = all;
  }

  #outageOf(group: GroupConfig, hasLeader: boolean): WriteOutage | undefined {
    const { state, moment } = this.#context;
    const current = lookup(state.groups, group.id);
    if (current === undefined) return undefined;
    const { source, notServed } = current;
    const unpromoted = this.#unpromoted(group, current);
    if (unpromoted !== undefined || group.mode === "observe") return unpromoted;
    const claim = source && this.#data.currentClaimAt(group, source.site);
    if (claim !== undefined && takesWrites(claim, current)) return undefined;
    const logged = notServed?.database && {
      database: notServed.database,
      text: notServed.text,
      sinceMonoMs: moment.monoMs - Math.max(0, moment.nowMs - notServed.sinceMs),
    };
    // A leader may have heard of the end, although this witness has not.
    const known = hasLeader ? logged : (this.all.get(group.id) ?? logged);
    if (source === undefined || claim?.unwritable === undefined) return known;
    const { why, isStorage, forMs } = claim.unwritable;
    if (forMs < LASTING_MS[isStorage ? "storage" : "other"]) return known;
    return { database: source.site, text: why, sinceMonoMs: known?.sinceMonoMs ?? moment.monoMs - forMs };
  }

  /** Without a source, no agent watches the writes. */
  #unpromoted(group: GroupConfig, current: GroupState): WriteOutage | undefined {
    const { monoMs } = this.#context.moment;
    const mayBe = current.source === undefined && runningPlan(current) === null;
    const found = mayBe ? this.#data.unpromotedOf(group) : undefined;
    if (found === undefined) return void this.#unpromotedSinceMonoMs.delete(group.id);
    const sinceMonoMs = this.#unpromotedSinceMonoMs.get(group.id) ?? monoMs;
    this.#unpromotedSinceMonoMs.set(group.id, sinceMonoMs);
    const isLasting = monoMs - sinceMonoMs >= LASTING_MS.other;
    return isLasting ? { database: found.site, text: found.why, sinceMonoMs } : undefined;
  }
}

/** Each process of an agent makes a test write under each epoch. */
function takesWrites({ facts, unwritable, verified }: DataClaim, { ticket }: GroupState): boolean {
  const isVerified = verified?.epoch === ticket.epoch && verified.outcome.kind === "done";
  return unwritable === undefined && facts.role === "primary" && ticket.status === "held" && isVerified;
}
