/** Whether a group's names may lead to another site, and another gate, than the one that the log has for them. */
import type { Epoch, SiteId } from "../../base/ids.js";
import { lookup } from "../../model/group.js";
import type { GroupState } from "../../model/state.js";
import { isMisdirected } from "../../model/status/readiness.js";
import type { PrimaryDiscovery } from "../views/discovery.js";
import type { PreflightSchedule } from "../views/preflights.js";
import type { WitnessContext } from "../witness-context.js";

export class Misdirection {
  readonly #context: WitnessContext;
  readonly #preflights: Pick<PreflightSchedule, "lastResultOf">;
  readonly #discovery: Pick<PrimaryDiscovery, "namedSites">;
  /** By group: the epoch of a ticket that is or was unconfirmed, until its names have been checked or written. */
  readonly #unchecked = new Map<string, Epoch>();

  constructor(
    context: WitnessContext,
    preflights: Pick<PreflightSchedule, "lastResultOf">,
    discovery: Pick<PrimaryDiscovery, "namedSites">,
  ) {
    this.#discovery = discovery;
    this.#context = context;
    this.#preflights = preflights;
  }

  /** A switch that a restore or a takeover has lost may have moved the names. A resume leaves no trace of that. */
  follow(state: GroupState): void {
    const { id, ticket, lastEpoch } = state;
    const doubted = ticket.unconfirmed === true ? lastEpoch : this.#unchecked.get(id);
    if (doubted === undefined) return;
    const known = Math.max(writtenEpoch(state), this.#preflights.lastResultOf(id)?.epoch ?? 0);
    if (known < doubted) this.#unchecked.set(id, doubted);
    else this.#unchecked.delete(id);
  }

  /** A clause that says why clients may not go to `site`; undefined: nothing suggests that. */
  why(state: GroupState, site: SiteId): string | undefined {
    const { id, observed, routed, plan } = state;
    if (observed !== undefined) {
      const [other, ...more] = this.#discovery.namedSites(id);
      const isElsewhere = other !== undefined && ![other, ...more].includes(site);
      return isElsewhere ? `a name of ${id} points to site ${other}, not to ${site}` : undefined;
    }
    const route = plan?.steps.find(({ step }) => step === "route");
    if (routed === null && route !== undefined && route.status !== "done")
      return `the traffic of ${id} has not been moved to its primary yet`;
    const logged = Object.values(this.#context.state.witnesses).map(({ stale, preflights = {} }) =>
      stale ? undefined : lookup(preflights, id),
    );
    // Without a leader, no finding reaches the log.
    const results = [...logged, this.#preflights.lastResultOf(id)];
    // A new epoch corrects no name, so a finding holds until the names are written or checked again.
    const isFound = results.some(
      (one) => one !== undefined && one.epoch >= writtenEpoch(state) && one.faults.some(isMisdirected),
    );
    if (isFound) return `a name of ${id} does not point to its primary`;
    return this.#unchecked.has(id)
      ? `the names of ${id} may have been moved by a switch that the log lacks, and have not been checked yet`
      : undefined;
  }
}

function writtenEpoch({ routed }: GroupState): number {
  return routed?.recordsEpoch ?? routed?.epoch ?? 0;
}
