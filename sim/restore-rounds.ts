/**
 * The ending `restore`: all witnesses are lost, and replaced from a backup that may name the wrong primary, perhaps
 * while a site is cut off. In the end every group must be served.
 */
import { demand, type Scene } from "./demand.js";
import { Dice } from "./dice.js";
import { LONG_OUTAGE_MS } from "./outage-rounds.js";
import { restoreOnto } from "./world/restore.js";
import { leads } from "./world.js";

/** Longer than a lease, as S1 requires, and than a stray packet takes. Unit: ms. */
const OFF_MS = 2100;
const WITHIN_MS = 60_000;
const OPERATOR_MS = 1000;

/** `isLate`: the operator resumes the groups only after a long time. */
export function playRestore({ world, hosts, clients, play }: Scene, isLate = false): void {
  const { processes, network, options } = world;
  const dice = new Dice(options.seed, "restore rounds");
  const anySite = (): string => dice.pick(options.config.sites).id;
  const ask = (wish: "resume" | "switchover", group: string): void =>
    void clients.ask({ wish, group, to: anySite(), at: dice.pick(processes).id, patient: false });
  play.heal(new Set(processes.map(({ id }) => id)));
  network.loss = 0;
  world.run(OFF_MS);
  for (const process of processes) world.start(process);
  for (const host of hosts.all) host.start();
  world.run(dice.between(3000, 8000));
  const stateNow = () => processes.find(leads)?.witness?.state;
  demand(
    world,
    "I17 Convergence",
    WITHIN_MS,
    "a leader has the configuration",
    () => stateNow()?.config != null,
  );
  const backup = stateNow();
  if (backup === undefined) return;
  ask("switchover", "shop");
  world.run(dice.between(1, 5000));

  for (const process of processes) world.crash(process);
  const lost = `site ${anySite()}`;
  const others = [...processes.map(({ id }) => id), ...hosts.all.map(({ site }) => `site ${site}`)];
  const lifts = dice
    .pick([[], others, others.slice(0, processes.length)])
    .flatMap((other) => [
      network.impose(lost, other, { cut: true }),
      network.impose(other, lost, { cut: true }),
    ]);
  world.run(OFF_MS);
  const config = { ...options.config, version: options.config.version + 1 };
  for (const process of processes) world.wipe(process);
  restoreOnto(world, backup, config);
  for (const process of processes) world.start(process, config);
  if (isLate) world.run(LONG_OUTAGE_MS);

  const operate = (): void => {
    for (const { id, mode, proposal } of Object.values(stateNow()?.groups ?? {})) {
      if (proposal !== null || dice.chance(mode === "hold" ? 0.3 : 0)) ask("switchover", id);
      else if (hosts.running(id).length === 0 || mode === "hold") ask("resume", id);
    }
    world.agenda.in(OPERATOR_MS, operate);
  };
  operate();
  world.run(dice.between(1000, 10_000));
  for (const lift of lifts) lift();
  world.run(OFF_MS);
  demand(world, "S4 PrimaryServes", WITHIN_MS, "every restored group is served", () =>
    config.groups.every(({ id }) => hosts.open(id).length > 0),
  );
}
