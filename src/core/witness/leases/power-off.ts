/**
 * Runs a group's `powerOff` hook when a failover waits for silent hosts that may be serving on the failsafe.
 *
 * The failsafe membership is withdrawn before the hook starts, so a host that comes back needs a grant and a newer
 * membership (docs/internals/protocol.md, F8). The ticket is left alone: if the hook fails because the link is cut, the
 * primary loses nothing.
 */

import { failsafeOf, type MembershipVersion, PRIMARY_SILENT } from "../../model/agents/failsafe.js";
import { findGroup, type GroupConfig } from "../../model/config.js";
import { currentStep, lookup, runningPlan } from "../../model/group.js";
import type { GroupState, StepOutcome } from "../../model/state.js";
import { setOf } from "../../model/together.js";
import type { WitnessContext } from "../witness-context.js";
import type { FailsafeMembers } from "./failsafe-members.js";

type Context = Pick<WitnessContext, "state" | "monoMs" | "isReady" | "emit" | "warn" | "propose">;

/** Delay between two runs for one group. Unit: ms. */
const RETRY_MS = 10_000;

export class PowerOff {
  readonly #context: Context;
  readonly #failsafeMembers: Pick<FailsafeMembers, "isSilent" | "propose">;
  /** By group: the failsafe memberships that had been withdrawn when its running hook started. */
  readonly #running = new Map<string, readonly MembershipVersion[]>();
  readonly #endedAtMonoMs = new Map<string, number>();

  constructor(context: Context, failsafeMembers: Pick<FailsafeMembers, "isSilent" | "propose">) {
    this.#context = context;
    this.#failsafeMembers = failsafeMembers;
  }

  /** Called on the leader with the groups that it has just evaluated. */
  update(groups: readonly GroupConfig[]): void {
    for (const group of groups) {
      const state = group.powerOff === undefined ? undefined : lookup(this.#context.state.groups, group.id);
      if (state !== undefined && this.#isDue(state)) this.#start(group, state);
    }
  }

  #isDue(state: GroupState): boolean {
    const { state: cluster, monoMs } = this.#context;
    if (state.notedCode !== PRIMARY_SILENT || cluster.config === null || this.#running.has(state.id))
      return false;
    if (monoMs - (this.#endedAtMonoMs.get(state.id) ?? Number.NEGATIVE_INFINITY) < RETRY_MS) return false;
    if (state.ticket.lease?.agents.some(this.#failsafeMembers.isSilent) !== true) return false;
    const plan = runningPlan(state);
    if (plan !== null) return currentStep(plan)?.step === "fence";
    const ids = [state.id, ...setOf(cluster.config, state.id).map(({ id }) => id)];
    return ids.every((id) => lookup(cluster.groups, id)?.mode === "automatic");
  }

  #start(group: GroupConfig, state: GroupState): void {
    const { panel, former } = failsafeOf(state);
    if (panel !== undefined) return this.#failsafeMembers.propose(state, null);
    // Unknown failsafe memberships may be in use at any site, and the hook powers off only one.
    const numbers = former.flatMap(({ number, members }) => (members === null ? [] : [number]));
    const { site, epoch } = state.ticket;
    if (numbers.length === 0 || site === null) return;
    this.#running.set(group.id, numbers);
    this.#context.emit({ kind: "power_off", group, site, epoch });
  }

  onOutcome(id: string, outcome: StepOutcome): void {
    const { state, monoMs, isReady } = this.#context;
    const numbers = this.#running.get(id);
    this.#running.delete(id);
    this.#endedAtMonoMs.set(id, monoMs);
    if (numbers === undefined || state.config === null || findGroup(state.config, id) === undefined) return;
    if (outcome.kind !== "done") {
      const message = `the powerOff hook of ${id} did not succeed, and is run again in ${RETRY_MS / 1000} s: ${outcome.message}`;
      return this.#context.warn("power_off_failed", message);
    }
    if (isReady)
      this.#context.propose(`power_off ${id}`, { kind: "panel_end", group: id, numbers, isPoweredOff: true });
  }
}
