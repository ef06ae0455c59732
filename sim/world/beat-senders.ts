/** The jobs that send heartbeats: while its target is up, each sends a beat from its site to every witness. */
import { allTargets, type TargetKey } from "../../src/core/model/config.js";
import { Dice } from "../dice.js";
import type { World } from "../world.js";

/** The first beat of each job comes within this time, whatever its interval. Unit: ms. */
const FIRST_MS = 500;

export class BeatSenders {
  /** Whether that beat of a job at that site is sent to that witness at all. */
  sends: (witness: string, site: string, beat: number) => boolean = () => true;
  /** Beats arrive at once, whatever the state of the links. */
  isPunctual = false;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
    const dice = new Dice(world.options.seed, "beats");
    const jobs = new Map<string, TargetKey[]>();
    for (const { key, site, target } of allTargets(world.options.config)) {
      if (target.probe.kind !== "heartbeat") continue;
      const { name } = target.probe;
      const targets = jobs.get(name) ?? [];
      jobs.set(name, targets);
      // Several groups may watch one job.
      if (targets.push(key) > 1) continue;
      const beat = (number: number): void => {
        if (targets.every((one) => world.outside.isUp(one, ""))) this.#send(name, site, number);
        world.agenda.in(target.intervalMs, () => beat(number + 1));
      };
      world.agenda.in(dice.between(1, FIRST_MS), () => beat(0));
    }
  }

  #send(name: string, site: string, number: number): void {
    const world = this.#world;
    for (const process of world.processes) {
      if (!this.sends(process.id, site, number)) continue;
      const arrive = (): void => world.input(process, process.incarnation, { kind: "beat", name });
      if (this.isPunctual) arrive();
      else world.network.send(`site ${site}`, process.id, arrive);
    }
  }
}
