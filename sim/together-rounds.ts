/**
 * What must happen to groups that move together once the storm is over. An operator brings them to one site. Then the
 * service of one group fails, and all of them leave; a switchover of one brings all of them back.
 */
import type { GroupState, State } from "../src/core/model/state.js";
import { isResumable } from "../src/core/state-machine/apply-group.js";
import { AS_ONE } from "./checks/together.js";
import { demand, type Scene } from "./demand.js";
import { Dice } from "./dice.js";
import { leads, type Process } from "./world.js";

/** Hold-down, stability, retries and deadlines of every step of every group. Unit: ms. */
const WITHIN_MS = 90_000;
/** How often the operator checks. Unit: ms. */
const LOOK_MS = 3000;

export function playTogether(
  { world, clients }: Scene,
  core: readonly Process[],
  fails: "refused" | "silent",
): void {
  const dice = new Dice(world.options.seed, "together");
  const at = core[0]?.id ?? "";
  const newest = (): State | undefined =>
    core.flatMap(({ witness }) => witness?.state ?? []).sort((a, b) => b.appliedIndex - a.appliedIndex)[0];
  const groups = (): GroupState[] => Object.values(newest()?.groups ?? {});
  const isSettled = ({ id, ticket, plan }: GroupState): boolean =>
    ticket.status === "held" && plan?.status === "done" && world.outside.name(id)?.site === ticket.site;
  /** Null: they are not all settled at one site. */
  const home = (): string | null => {
    const [site = null, ...others] = new Set(groups().map(({ ticket }) => ticket.site));
    return groups().every(isSettled) && others.length === 0 ? site : null;
  };
  const needsResume = (group: GroupState): boolean =>
    isResumable(group, world.options.config.groups.find(({ id }) => id === group.id) ?? {});
  const isTold = (): boolean =>
    clients.asked.every(({ wish, answeredAtMs }) => !wish.patient || answeredAtMs !== null);
  let lookedAtMs = Number.NEGATIVE_INFINITY;
  const now = (work: () => void): void => {
    if (world.agenda.nowMs - lookedAtMs < LOOK_MS || !isTold()) return;
    lookedAtMs = world.agenda.nowMs;
    work();
  };
  const switchOver = (to: string): void => {
    const [away] = dice.shuffled(groups().filter(({ ticket }) => ticket.site !== to));
    if (away !== undefined && groups().every(isSettled))
      clients.ask({ wish: "switchover", group: away.id, to, at, patient: true });
  };
  const tidyUp = (): void => {
    for (const { site } of newest()?.maintenance ?? [])
      clients.ask({ wish: "end maintenance", group: "", to: site, at, patient: true });
    for (const { id } of groups().filter(needsResume))
      clients.ask({ wish: "resume", group: id, at, patient: true });
    switchOver(groups()[0]?.ticket.site ?? "");
  };
  demand(world, "S6 EveryPlanEnds", WITHIN_MS, "the groups are settled at one site", () => {
    now(tidyUp);
    const isTidy =
      newest()?.maintenance === undefined &&
      groups().every(
        (one) => !needsResume(one) && one.newChecks?.some((key) => key.endsWith("/web")) !== true,
      );
    return home() !== null && isTidy && isTold();
  });

  const failed = home() ?? "";
  const target = `${dice.pick(groups()).id}/${failed}/web`;
  world.outside.set(target, fails);
  if (dice.chance(0.5))
    world.agenda.in(dice.between(300, 2500), () => {
      const leader = world.processes.find((process) => leads(process) && core.includes(process));
      if (leader === undefined || home() !== null) return;
      world.crash(leader);
      world.agenda.in(50, () => world.start(leader));
    });
  // A new leader may bring a configuration in which the failed check has a different probe and has never passed.
  const isNew = (): boolean => groups().some(({ newChecks }) => newChecks?.includes(target));
  demand(world, AS_ONE, WITHIN_MS, `all leave ${failed}, where ${target} is down`, () => {
    return home() !== null && (home() !== failed || isNew());
  });
  world.outside.set(target, "up");
  demand(world, AS_ONE, WITHIN_MS, `a switchover brings all back to ${failed}`, () => {
    now(() => switchOver(failed));
    return home() === failed;
  });
}
