/**
 * Takes removed agents out of the tickets that still wait for them (docs/internals/protocol.md, M3).
 *
 * A removed agent gets no further lease and hears of no further failsafe membership. So it can open no gate once
 * its last lease has expired, and every membership from before its removal has ended. A new leader counts both from
 * when it first sees the removal. A gate that is still bypassed (H6) stays so, as if its host had never had an agent.
 */
import { removedHolders } from "../../model/agents/agent-faults.js";
import { compareVersions, failsafeOf, type MembershipVersion } from "../../model/agents/failsafe.js";
import { findGroup, type GroupConfig } from "../../model/config.js";
import type { GroupState } from "../../model/state.js";
import type { WitnessContext } from "../witness-context.js";
import type { FailsafeMembers } from "./failsafe-members.js";
import type { LeaseGrantor } from "./lease-grantor.js";

type Context = Pick<WitnessContext, "state" | "awakeMs" | "timings" | "propose" | "isProposed">;

interface Removal {
  readonly agents: readonly string[];
  readonly configVersion: number;
  readonly sinceMonoMs: number;
  /** The highest failsafe membership version that the removed agents can know. */
  readonly floor: MembershipVersion;
}

type Grantor = Pick<LeaseGrantor, "terms" | "waitMs" | "unstopped">;

export class Retirement {
  readonly #context: Context;
  readonly #grantor: Grantor;
  readonly #failsafeMembers: Pick<FailsafeMembers, "renumber">;
  #removals = new Map<string, Removal>();
  #updatedAtMonoMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context, grantor: Grantor, failsafeMembers: Pick<FailsafeMembers, "renumber">) {
    this.#context = context;
    this.#grantor = grantor;
    this.#failsafeMembers = failsafeMembers;
  }

  /** Called on losing leadership. */
  end(): void {
    this.#removals.clear();
  }

  /** Proposes what is due, once for each round of reports. */
  update(): void {
    const { state, awakeMs, timings } = this.#context;
    if (state.config === null) return;
    if (awakeMs - this.#updatedAtMonoMs < this.#grantor.terms.renewEveryMs) return;
    this.#updatedAtMonoMs = awakeMs;
    const before = this.#removals;
    this.#removals = new Map();
    for (const current of Object.values(state.groups)) {
      const group = current.ticket.lease === undefined ? undefined : findGroup(state.config, current.id);
      const agents = group === undefined ? [] : removedHolders(group, current);
      if (group === undefined || agents.length === 0) continue;
      const configVersion = state.config.version;
      const known = before.get(group.id);
      // Under another version they may have been listed again meanwhile.
      const removal =
        known?.configVersion === configVersion
          ? { ...known, agents }
          : {
              agents,
              configVersion,
              sinceMonoMs: awakeMs + timings.tickMs,
              floor: failsafeOf(current).floor,
            };
      this.#removals.set(group.id, removal);
      this.#advance(group, current, removal);
    }
  }

  #advance(group: GroupConfig, state: GroupState, removal: Removal): void {
    const { lease, epoch } = state.ticket;
    const { floor, panel, former } = failsafeOf(state);
    const mayKnow = (number: MembershipVersion): boolean => compareVersions(number, removal.floor) <= 0;
    if (lease === undefined || former.some(({ number }) => mayKnow(number))) return;
    if (panel !== undefined && mayKnow(floor)) return this.#failsafeMembers.renumber(group, state);
    if (this.#context.awakeMs < removal.sinceMonoMs + this.#grantor.waitMs(lease)) return;
    const unstopped = this.#grantor.unstopped(group.id, lease).map(({ agent }) => agent);
    const agents = removal.agents.filter((agent) => !unstopped.includes(agent));
    const key = `retire ${group.id}`;
    if (agents.length === 0 || this.#context.isProposed(key)) return;
    const { configVersion } = removal;
    this.#context.propose(key, { kind: "retire", group: group.id, epoch, configVersion, agents });
  }
}
