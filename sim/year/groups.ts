/**
 * The acts that take groups out of the cluster's hands, and bring them back: a removal and its rollback, or `leave`,
 * `add` and `enable` (docs/operate/changes.md and leave.md). A takeover or a restore may come in between.
 */
import { isSourceUnwatched } from "../../src/core/model/database/data.js";
import { setOf } from "../../src/core/model/together.js";
import type { Dice } from "../dice.js";
import { Violation } from "../violation.js";
import { Leaves } from "./leaves.js";
import { GROUP, type Operator } from "./operator.js";
import { followRemedies, statusOf } from "./remedies.js";

/** How often the operator persists, once all faults have ended. */
const ROUNDS = 10;
/** How long a database that is back may take to serve by itself. Unit: ms. */
const RESUMES_MS = 4000;

export class Groups {
  readonly #operator: Operator;
  readonly #leaves: Leaves;
  #hasRemoved = false;

  constructor(operator: Operator) {
    this.#operator = operator;
    this.#leaves = new Leaves(operator);
  }

  /** The whole group, or only its `data`. */
  remove(dice: Dice): boolean {
    const operator = this.#operator;
    const { world, hosts } = operator.scene;
    if (hosts.hasData && dice.chance(0.25)) {
      if (operator.ask({ kind: "hold", group: GROUP, by: "ben", reason: "" })?.kind !== "accepted")
        return false;
      operator.absences.set(GROUP, "without data");
    } else for (const id of this.#pick(dice)) operator.absences.set(id, "removed");
    this.#hasRemoved = true;
    const isRemoved = operator.apply();
    world.run(dice.spread(100, 6000));
    if (isRemoved && operator.absences.get(GROUP) === "removed" && dice.chance(0.4))
      this.#promoteByHand(dice);
    if (dice.chance(0.5)) this.tryBringingBack(dice);
    return isRemoved;
  }

  leave(dice: Dice): boolean {
    const hasBegun = this.#leaves.begin(dice, this.#pick(dice));
    if (hasBegun && dice.chance(0.6)) this.#leaves.finish();
    if (hasBegun && dice.chance(0.3)) this.tryBringingBack(dice, dice.chance(0.5));
    return hasBegun;
  }

  /** Returns whether every group is managed as usual. `mayEnable` false: one that has left is only observed. */
  tryBringingBack(dice: Dice, mayEnable = true): boolean {
    const operator = this.#operator;
    const { absences } = operator;
    this.#leaves.noteRestored();
    if (absences.size === 0) return this.#findNewest();
    if (!this.#leaves.finish() || !this.#leaves.add(dice) || !mayEnable) return false;
    const before = [...absences];
    absences.clear();
    if (operator.apply()) return this.#findNewest();
    // The file may yet be applied, so it stays as it is, unless the cluster has shown a leave meanwhile.
    for (const [id, absence] of before) if (absence === "observed") absences.set(id, absence);
    return false;
  }

  /** At the end of the year. */
  bringBack(dice: Dice): void {
    const operator = this.#operator;
    for (let round = 0; round < ROUNDS; round++) {
      this.tryBringingBack(dice);
      if (operator.absences.size === 0 && this.#isConfigured()) return;
    }
    const absences = [...operator.absences].map((one) => one.join(" is "));
    throw new Violation("S4 GroupsReturn", `${absences.join(", ")}: ${this.#leaves.lastWords}`);
  }

  /** Nobody scraps a machine while it is unclear which one has the newest data. */
  #findNewest(): boolean {
    const operator = this.#operator;
    const isClear = (): boolean => {
      const group = operator.state?.groups[GROUP];
      return (
        !this.#hasRemoved ||
        !operator.scene.hosts.hasData ||
        (group?.source !== undefined && !isSourceUnwatched(group))
      );
    };
    operator.scene.world.runUntil(isClear, RESUMES_MS);
    return operator.persist(isClear, () => {
      for (const report of statusOf(operator)?.groups ?? []) followRemedies(operator, report);
    });
  }

  /** A takeover may have brought back a configuration from while a group was away. */
  #isConfigured(): boolean {
    const operator = this.#operator;
    const isWhole = (): boolean =>
      operator.allGroups.every(({ id, data }) => {
        const found = operator.state?.config?.groups.find((one) => one.id === id);
        return (
          found !== undefined &&
          found.mode !== "observe" &&
          (found.data === undefined) === (data === undefined)
        );
      });
    return operator.persist(isWhole, () => operator.applyOnce());
  }

  /** Mostly the first group. Linked groups go together. */
  #pick(dice: Dice): readonly string[] {
    const { allGroups, state } = this.#operator;
    const { id } = dice.pick(allGroups.filter((one) => one.id === GROUP || dice.chance(0.5)));
    const isLinked = state?.config == null || setOf(state.config, id).length > 0;
    return isLinked || dice.chance(0.2) ? allGroups.map((one) => one.id) : [id];
  }

  /** Somebody makes a standby writable that has all the data, and writes to it. The old source must not serve again. */
  #promoteByHand(dice: Dice): void {
    const operator = this.#operator;
    const { conditions, leader, state } = operator;
    const { world, hosts } = operator.scene;
    const source = state?.retired?.[GROUP]?.source;
    const all = hosts.databases(GROUP);
    const standby = all.find(
      (one) =>
        one.site !== source?.site &&
        one.leftMs === Number.POSITIVE_INFINITY &&
        one.isWorking &&
        all.every(({ log }) => one.has(log.at(-1))),
    );
    if (leader === undefined || source === undefined || standby === undefined) return;
    if (all.some(({ state, promotesAtMs }) => state === "primary" || promotesAtMs !== null)) return;
    standby.promotesAtMs = world.agenda.nowMs;
    world.run(dice.between(200, 2000));
    const [era, written, { wipes }] = [conditions.eraOf(leader), standby.log.at(-1), standby];
    world.watch({
      onState: (process) => {
        const now = process.witness?.state.groups[GROUP]?.source;
        const isNewer = (process.witness?.state.appliedIndex ?? 0) > (state?.appliedIndex ?? 0);
        if (!isNewer || now?.epoch !== source.epoch || now.token === 0) return;
        if (
          conditions.eraOf(process) !== era ||
          standby.wipes !== wipes ||
          standby.peer(now.site)?.has(written)
        )
          return;
        throw new Violation(
          "S12 NewestServes",
          `${GROUP} resumes at ${now.site}, although ${standby.site} has later writes`,
        );
      },
    });
  }
}
