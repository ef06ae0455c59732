/**
 * The ending `year`: in the midst of the storm, an operator adds, removes, replaces, restores and clones machines, and
 * takes over. Then everything is healed, and readiness is put to the test.
 */
import type { Conditions } from "../checks/conditions.js";
import { demand, type Scene } from "../demand.js";
import { Dice } from "../dice.js";
import type { Ending, Plan } from "../fault-plan.js";
import { keepOperatorsHonest } from "../hosts/power.js";
import { playLongOutage } from "../outage-rounds.js";
import type { Act, ActKind } from "./acts.js";
import { Groups } from "./groups.js";
import { Machines } from "./machines.js";
import { GROUP, Operator } from "./operator.js";
import { testReadiness } from "./ready.js";
import { Witnesses } from "./witnesses.js";

export type YearEnding = Extract<Ending, { kind: "year" }>;

/** The prefix of the coverage mark for an act that was carried out. */
export const DID = "the operator did: ";
const WITHIN_MS = 60_000;
/** Until clients of the storm have given up, and machines that were cut off are back. Unit: ms. */
const QUIET_MS = 3000;
/** Before any other act, the operator brings back the groups that were removed or have left. */
const AROUND_ABSENCES: readonly ActKind[] = [
  "lose witness",
  "restore witnesses",
  "takeover",
  "two takeovers",
  "switchover",
  "bring back",
];

/** What a year tells its checkers and its coverage. */
export interface YearWatch {
  readonly conditions: Conditions;
  readonly onRestore: () => void;
  readonly onDone: (kind: ActKind) => void;
}

export function playYear(scene: Scene, plan: Plan, { acts, isObserved }: YearEnding, watch: YearWatch): void {
  const { world, hosts, play } = scene;
  const operator = new Operator(scene, watch.conditions, plan.cluster);
  const machines = new Machines(operator);
  const witnesses = new Witnesses(operator, watch.onRestore);
  const groups = new Groups(operator);
  keepOperatorsHonest(world, hosts.all, (host) => !witnesses.misreported.includes(host));
  if (isObserved === true) enable(operator, machines);
  demand(world, "S4 PrimaryServes", WITHIN_MS, "the groups get their first primary", () => {
    for (const { id, proposal } of Object.values(operator.state?.groups ?? {}))
      if (proposal !== null) operator.ask({ kind: "approve", group: id, to: null, by: "ben", reason: "" });
    return hosts.open(GROUP).length > 0 && operator.state?.groups[GROUP]?.plan?.status === "done";
  });
  play.begin();
  const beforeOutage = plan.longOutage === true ? actBeforeOutage(acts, plan.seed) : undefined;
  for (const act of acts) {
    const dice = new Dice(act.choice, act.kind);
    machines.backUp();
    world.note(act.kind);
    const mayAct = AROUND_ABSENCES.includes(act.kind) || groups.tryBringingBack(dice);
    if (mayAct && carryOut(act, dice, operator, machines, witnesses, groups)) watch.onDone(act.kind);
    if (act === beforeOutage) playLongOutage(scene);
    world.run(dice.spread(100, 4000));
  }
  play.pause();
  witnesses.bringBack();
  heal(operator);
  groups.bringBack(new Dice(plan.seed, "groups return"));
  testReadiness(operator, new Dice(plan.seed, "end of the year"));
}

/** An unfinished leave is the rarest state for an outage, so it is preferred. */
function actBeforeOutage(acts: readonly Act[], seed: number): Act | undefined {
  const dice = new Dice(seed, "act before the outage");
  const leaves = acts.filter(({ kind }) => kind === "leave");
  return dice.shuffled(leaves.length > 0 && dice.chance(0.5) ? leaves : acts)[0];
}

function carryOut(
  { kind }: Act,
  dice: Dice,
  operator: Operator,
  machines: Machines,
  witnesses: Witnesses,
  groups: Groups,
): boolean {
  const acts: Record<ActKind, () => boolean> = {
    "add agent": () => machines.addAgent(dice),
    "remove agent": () => machines.removeAgent(dice),
    "replace agent": () => machines.replaceAgent(dice),
    "add site": () => machines.addSite(dice),
    "remove site": () => machines.removeSite(dice),
    "replace site": () => machines.replaceSite(dice),
    reinstall: () => machines.reinstall(dice),
    "restore agent": () => machines.restoreAgent(dice),
    clone: () => machines.clone(dice),
    "lose witness": () => witnesses.lose(dice),
    "restore witnesses": () => witnesses.restore(dice),
    takeover: () => witnesses.takeOver(dice),
    "two takeovers": () => witnesses.takeOverTwice(dice),
    "remove group": () => groups.remove(dice),
    leave: () => groups.leave(dice),
    "bring back": () => operator.absences.size > 0 && groups.tryBringingBack(dice),
    switchover: () =>
      dice
        .shuffled([...operator.layout.keys()])
        .some((to) => operator.switchover(GROUP, to)?.kind === "accepted"),
  };
  return acts[kind]();
}

/** The agents' first backups are from while the groups were only observed. */
function enable(operator: Operator, machines: Machines): void {
  const { world, hosts } = operator.scene;
  for (const host of hosts.all) {
    host.removeAgent();
    host.start();
  }
  world.run(QUIET_MS);
  machines.backUp();
  demand(world, "S4 PrimaryServes", WITHIN_MS, "the groups are enabled", () => operator.apply());
}

function heal(operator: Operator): void {
  const { world, hosts } = operator.scene;
  world.network.loss = 0;
  world.network.strayShare = 0;
  world.diskMs = [0, 5];
  for (let turn = 0; turn < 2; turn++) {
    operator.calm();
    for (const host of hosts.all) {
      host.cutFrom = null;
      host.start();
    }
    world.run(QUIET_MS / 2);
  }
}
