/** The operator's part in `leave` and `add`. What holds up a leave is repaired only as the cluster's messages say. */
import type { AdminResponse } from "../../src/core/model/admin.js";
import { anyGroup, awaitedAgents } from "../../src/core/model/agents/leave.js";
import type { Dice } from "../dice.js";
import type { Host } from "../hosts/host.js";
import type { Absence, Operator } from "./operator.js";
import { follow, followRemedies, statusOf, wordsOf } from "./remedies.js";

/** Longer than it takes for a host to count as silent, or for its agent to leave. Unit: ms. */
const SETTLE_MS = 3000;

export class Leaves {
  /** What the cluster last said about an unfinished leave. */
  lastWords = "";
  readonly #operator: Operator;
  /** The standbys that were powered off for the leave. */
  #off: readonly Host[] = [];

  constructor(operator: Operator) {
    this.#operator = operator;
  }

  /** Returns whether the leave may have begun. The operator then sees it through. */
  begin(dice: Dice, ids: readonly string[]): boolean {
    const operator = this.#operator;
    const { state, layout, machines } = operator;
    if (state === undefined || ids.some((id) => state.groups[id] === undefined)) return false;
    const standbys = [...layout.keys()].filter((site) =>
      Object.values(state.groups).every(({ ticket }) => ticket.site !== site),
    );
    const site = standbys.length > 0 && dice.chance(0.25) ? dice.pick(standbys) : null;
    this.#off = machines.filter((host) => host.site === site);
    for (const host of this.#off) {
      host.powerOff();
      host.isKeptOff = true;
    }
    if (site !== null) operator.scene.world.run(SETTLE_MS);
    let hasBegun = false;
    operator.persist(
      () => hasBegun,
      () => {
        const answer = this.#ask(ids);
        hasBegun = answer?.kind !== "refused" || !isRefusedForCertain(answer.code);
      },
    );
    if (hasBegun) this.#mark(ids, "leaving");
    else this.#bootStandbys();
    return hasBegun;
  }

  /** A restore or a takeover may bring back a leave that was over. */
  noteRestored(): void {
    const { state, absences, allGroups } = this.#operator;
    for (const { id } of allGroups) {
      if (state === undefined || anyGroup(state, id)?.leave === undefined || absences.get(id) === "left")
        continue;
      absences.set(id, state.groups[id] === undefined ? "left" : "leaving");
    }
  }

  /** Repeats the command until the groups have left, and removes them. Returns whether that is done. */
  finish(): boolean {
    const operator = this.#operator;
    const isOver = (): boolean => this.#groupsThatAre("leaving").every((id) => this.#hasLeft(id));
    if (!operator.persist(isOver, () => this.#repeat())) return false;
    this.#mark(this.#groupsThatAre("leaving"), "left");
    return this.#groupsThatAre("left").length === 0 || operator.apply();
  }

  /** Adds the groups that have left as observed ones. Returns whether that is done. */
  add(dice: Dice): boolean {
    const operator = this.#operator;
    const { world } = operator.scene;
    if (this.#off.length > 0) {
      this.#bootStandbys();
      world.run(dice.between(0, 2 * SETTLE_MS));
    }
    this.#mark(this.#groupsThatAre("left"), "observed");
    const ids = this.#groupsThatAre("observed");
    if (ids.length === 0) return true;
    // Where the cluster has missed the leave, it would bring the group back with its ticket, so the hosts come first.
    const isMissed = ids.some(
      (id) =>
        operator.state === undefined ||
        (anyGroup(operator.state, id)?.ticket.site != null &&
          anyGroup(operator.state, id)?.leave === undefined),
    );
    if (isMissed) this.#join(ids);
    if (!operator.apply()) return false;
    this.#join(ids);
    world.run(dice.spread(500, SETTLE_MS));
    return true;
  }

  #join(ids: readonly string[]): void {
    for (const host of this.#operator.scene.hosts.all) if (!host.isScrapped) host.departures.forget(ids);
  }

  #groupsThatAre(absence: Absence): readonly string[] {
    return [...this.#operator.absences].flatMap(([id, own]) => (own === absence ? id : []));
  }

  #mark(ids: readonly string[], absence: Absence): void {
    for (const id of ids) this.#operator.absences.set(id, absence);
  }

  /** The hosts show it, too, to an operator whose cluster has been replaced since. */
  #hasLeft(id: string): boolean {
    const { state, machines } = this.#operator;
    if (state === undefined) return false;
    const group = state.groups[id];
    if (group === undefined || (group.leave !== undefined && awaitedAgents(group.leave).length === 0))
      return true;
    return machines.every((host) => host.departures.finished.has(id) || this.#off.includes(host));
  }

  #ask(ids: readonly string[]): AdminResponse | null {
    const operator = this.#operator;
    const groups = ids.flatMap((group) => {
      const epoch = operator.state?.groups[group]?.lastEpoch;
      return epoch === undefined ? [] : { group, epoch };
    });
    const off = this.#off.filter(({ isPowered }) => !isPowered).map(({ agent }) => agent);
    return operator.ask({ kind: "leave", groups, off, by: "ben" });
  }

  #repeat(): void {
    const operator = this.#operator;
    const ids = this.#groupsThatAre("leaving");
    const answer = this.#ask(ids);
    const refusal = answer?.kind === "refused" ? answer.message : "";
    if (refusal.includes("with `pointsman config apply`")) return this.#mark(ids, "left");
    if (refusal !== "") this.#bootStandbys();
    const [, silent] = /agent (\S+) does not report: start it/.exec(refusal) ?? [];
    // It has disabled itself after a leave that this cluster has missed.
    const disabled = operator.machineOf(silent ?? "");
    if (disabled?.departures.finished.size) disabled.isKeptOff = false;
    disabled?.start();
    follow(operator, ids[0] ?? "", refusal);
    const reports = statusOf(operator)?.groups.filter(({ group }) => ids.includes(group.id)) ?? [];
    this.lastWords = [...new Set([refusal, ...reports.flatMap(wordsOf)])].join(" | ");
    for (const report of reports) followRemedies(operator, report);
    const gated = operator.machineOf(/the gate of agent (\S+) is in effect/.exec(this.lastWords)?.[1] ?? "");
    if (gated === undefined) return;
    gated.powerOff();
    gated.isKeptOff = true;
    this.#off = [...this.#off, gated];
    operator.scene.world.run(SETTLE_MS);
  }

  #bootStandbys(): void {
    for (const host of this.#off) {
      host.isKeptOff = false;
      host.start();
    }
    this.#off = [];
  }
}

function isRefusedForCertain(code: string): boolean {
  return ["not_eligible", "not_ready", "plan_running", "outdated", "unknown_group"].includes(code);
}
