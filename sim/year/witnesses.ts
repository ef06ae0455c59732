/** The acts that lose the witnesses and get them back, as docs/incidents/no-leader.md and restore.md describe. */

import type { SiteId } from "../../src/core/base/ids.js";
import { votersOf } from "../../src/core/model/members.js";
import type { State } from "../../src/core/model/state.js";
import { SKIPPED_EPOCHS } from "../../src/core/state-machine/restore.js";
import { demand } from "../demand.js";
import type { Dice } from "../dice.js";
import type { Host } from "../hosts/host.js";
import { restoreOnto } from "../world/restore.js";
import { takeOver } from "../world/takeover-command.js";
import type { Process } from "../world.js";
import { GROUP, type Operator } from "./operator.js";

const ATTEMPTS = 4;
/** How long one takeover command is followed. Unit: ms. */
const COMMAND_MS = 12_000;
/** Longer than a lease, and than any packet takes. Unit: ms. */
const OFF_MS = 2600;
const WITHIN_MS = 60_000;
/** No multiple of another interval, so that backups fall into every step of a plan. Unit: ms. */
const BACKUP_EVERY_MS = 730;

/** One side of a cut. */
interface Side {
  readonly witnesses: readonly Process[];
  readonly sites: readonly SiteId[];
}

export class Witnesses {
  readonly #operator: Operator;
  readonly #onRestore: () => void;
  readonly #backups: State[] = [];
  /** A restore must leave out the epochs of every earlier cluster. */
  #highestEpoch = 0;
  /** The hosts that keep running although the operator says that they are off. */
  misreported: readonly Host[] = [];

  constructor(operator: Operator, onRestore: () => void) {
    this.#operator = operator;
    this.#onRestore = onRestore;
    operator.scene.world.watch({
      onState: ({ witness }) => {
        for (const { lastEpoch } of Object.values(witness?.state.groups ?? {}))
          this.#highestEpoch = Math.max(this.#highestEpoch, lastEpoch);
      },
    });
    this.#backUp();
  }

  #backUp(): void {
    const { state, scene } = this.#operator;
    if (state?.config != null && state !== this.#backups.at(-1)) this.#backups.push(state);
    scene.world.agenda.in(BACKUP_EVERY_MS, () => this.#backUp());
  }

  lose(dice: Dice): boolean {
    const operator = this.#operator;
    if (operator.absent !== null) return false;
    operator.absent = dice.pick(operator.scene.world.processes);
    this.#switchOff([operator.absent]);
    return true;
  }

  /** The absent witness comes back. */
  bringBack(): void {
    const { absent } = this.#operator;
    this.#operator.absent = null;
    this.#switchOn(absent === null ? [] : [absent]);
  }

  takeOver(dice: Dice): boolean {
    const operator = this.#operator;
    const { world } = operator.scene;
    const [near, far] = this.#sides(dice, dice.chance(0.5));
    const isTruthful = dice.chance(0.75);
    const heal = this.#cut(near, far);
    if (isTruthful) this.#switchOff(far.witnesses, this.#hostsOf(far));
    else this.misreported = this.#hostsOf(far);
    this.#switchOn(near.witnesses);
    const isDone = this.#command(dice, near);
    if (isDone) for (const process of far.witnesses) this.#maybeWipe(dice, process);
    const isEarly = dice.chance(0.3);
    if (isEarly) this.#switchOn(far.witnesses, this.#hostsOf(far));
    world.run(dice.spread(1, 3000));
    heal();
    this.#switchOn(far.witnesses, this.#hostsOf(far));
    this.#rejoin();
    return isDone;
  }

  /** Either side may be kept. The other's agents are stopped as the manual says, or only restarted, or forgotten. */
  takeOverTwice(dice: Dice): boolean {
    const operator = this.#operator;
    const { world } = operator.scene;
    const sides = this.#sides(dice, false);
    const heal = this.#cut(...sides);
    this.misreported = operator.scene.hosts.all;
    this.#switchOff(sides[1].witnesses.slice(1));
    this.#switchOn([...sides[0].witnesses, ...sides[1].witnesses.slice(0, 1)]);
    const founders = sides.filter((side) => this.#command(dice, side));
    const kept = founders.length === 0 ? null : dice.pick(founders);
    const left = kept === null ? { witnesses: [], sites: [] } : sides[kept === sides[0] ? 1 : 0];
    this.#switchOff(left.witnesses);
    for (const process of left.witnesses) world.wipe(process);
    if (kept?.witnesses[0] !== undefined) this.#keep(kept.witnesses[0]);
    const how = dice.pick(["stop", "stop", "handOver", null] as const);
    if (how !== null) for (const host of this.#hostsOf(left)) host[how]();
    world.run(OFF_MS);
    heal();
    this.#switchOn(world.processes, this.#hostsOf(left));
    this.#rejoin();
    return founders.length === 2;
  }

  restore(dice: Dice): boolean {
    if (this.#backups.length === 0) return false;
    // The first backups are from before the groups had a primary, and would seldom be drawn.
    this.#restoreFrom(dice, dice.pick(dice.chance(0.4) ? this.#backups.slice(0, 3) : this.#backups));
    return true;
  }

  #restoreFrom(dice: Dice, backup: State): void {
    const operator = this.#operator;
    const { world, hosts, play } = operator.scene;
    const served = new Map(Object.keys(backup.groups).map((id) => [id, hosts.open(id)[0]]));
    const endPause = play.pause();
    operator.calm();
    this.#switchOff(world.processes);
    world.run(OFF_MS);
    const { witnesses } = world.options.config;
    const config = { ...operator.fileFor(backup), witnesses };
    for (const process of world.processes) world.wipe(process);
    operator.conditions.onRestore(config);
    this.#onRestore();
    restoreOnto(world, backup, config, this.#highestEpoch + SKIPPED_EPOCHS);
    for (const process of world.processes) process.config = config;
    operator.absent = null;
    const heal = dice.chance(0.3)
      ? this.#cut(
          { witnesses: world.processes, sites: [] },
          { witnesses: [], sites: [dice.pick([...operator.layout.keys()])] },
        )
      : null;
    const agents = dice.pick(["renamed", "renamed", "restarted", "left alone"] as const);
    if (agents === "renamed") this.#rename(operator.machines);
    if (agents === "restarted") for (const host of operator.machines) this.#stopAndStart(host);
    this.#switchOn(world.processes);
    endPause();
    world.run(dice.between(1000, 4000));
    heal?.();
    // The manual has the site that really served named before the group is resumed.
    for (const [id, site] of served) {
      const isThere = (): boolean => site === undefined || operator.state?.groups[id]?.ticket.site === site;
      operator.persist(isThere, () => operator.switchover(id, site ?? "", { despiteChecks: true }));
    }
  }

  /** The agents of a renamed cluster start without their epochs, behind shut gates. */
  #rename(hosts: readonly Host[]): void {
    for (const host of hosts) host.stop();
    const { world } = this.#operator.scene;
    world.run(OFF_MS);
    // The manual waits for the managed units to stop.
    world.runUntil(
      () => hosts.every(({ services }) => [...services.values()].every(({ isUp }) => !isUp)),
      COMMAND_MS,
    );
    for (const host of hosts) {
      host.kill();
      host.memory = {};
      for (const gate of host.gates.values()) if (!gate.isFreed) gate.close();
      host.start();
    }
  }

  #stopAndStart(host: Host): void {
    host.stop();
    host.start();
  }

  #keep(founder: Process): void {
    const { world } = this.#operator.scene;
    this.#operator.calm();
    world.runUntil(() => founder.witness?.state.takeover !== undefined, OFF_MS);
    this.#operator.conditions.keep(founder);
  }

  /** The absent witness is the likeliest survivor. `isWitnessesOnly`: every site stays on its side. */
  #sides(dice: Dice, isWitnessesOnly: boolean): [Side, Side] {
    const operator = this.#operator;
    const { processes } = operator.scene.world;
    const survivor = operator.absent !== null && dice.chance(0.85) ? operator.absent : dice.pick(processes);
    const others = dice.shuffled(processes.filter((one) => one !== survivor));
    const sites = dice.shuffled([...operator.layout.keys()]);
    const near = isWitnessesOnly ? operator.allSites : sites.slice(0, 1);
    operator.absent = null;
    return [
      { witnesses: [survivor], sites: near },
      { witnesses: others, sites: operator.allSites.filter((site) => !near.includes(site)) },
    ];
  }

  /** Repeats the command, with each site of the side. Returns whether the witness has taken over. */
  #command(dice: Dice, { witnesses: [at], sites }: Side): boolean {
    const operator = this.#operator;
    const { world, hosts } = operator.scene;
    if (at === undefined) return false;
    const { founders } = operator.conditions;
    const before = founders.length;
    const inService = sites.filter((site) => operator.layout.has(site));
    const isStarted = (): boolean => founders.slice(before).includes(at);
    for (let attempt = 0; attempt < ATTEMPTS && inService.length > 0; attempt++) {
      const to =
        inService.find((site) => attempt === 0 && hosts.open(GROUP).includes(site)) ?? dice.pick(inService);
      takeOver(world, at, { to, despiteChecks: attempt > 0, timeoutMs: COMMAND_MS });
      const groups = Object.values(at.witness?.state.groups ?? {});
      if (isStarted() && groups.every(({ takeover }) => takeover === undefined)) break;
      operator.calm();
      world.run(500);
    }
    return isStarted();
  }

  #rejoin(): void {
    const operator = this.#operator;
    const { world } = operator.scene;
    const isWhole = (): boolean => {
      const { state, leader } = operator;
      const era = leader && operator.conditions.eraOf(leader);
      return (
        state !== undefined &&
        votersOf(state).length === world.processes.length &&
        world.processes.every((one) => one.witness === null || operator.conditions.eraOf(one) === era)
      );
    };
    demand(world, "S4 WitnessesRejoin", WITHIN_MS, "all witnesses vote again", () => {
      if (world.agenda.nowMs % 5000 < 50) operator.calm();
      return isWhole();
    });
    this.misreported = [];
  }

  #maybeWipe(dice: Dice, process: Process): void {
    if (process.witness === null && dice.chance(0.4)) this.#operator.scene.world.wipe(process);
  }

  #hostsOf({ sites }: Side): readonly Host[] {
    return this.#operator.scene.hosts.all.filter(
      ({ site, isScrapped }) => sites.includes(site) && !isScrapped,
    );
  }

  #cut(near: Side, far: Side): () => void {
    const places = ({ witnesses, sites }: Side): string[] => [
      ...witnesses.map(({ id }) => id),
      ...sites.map((site) => `site ${site}`),
    ];
    return this.#operator.cut(places(near), places(far));
  }

  #switchOff(witnesses: readonly Process[], hosts: readonly Host[] = []): void {
    for (const process of witnesses) {
      this.#operator.scene.world.crash(process);
      process.isKeptOff = true;
    }
    for (const host of hosts) {
      host.powerOff();
      host.isKeptOff = true;
    }
  }

  #switchOn(witnesses: readonly Process[], hosts: readonly Host[] = []): void {
    for (const process of witnesses) {
      process.isKeptOff = false;
      this.#operator.scene.world.start(process);
    }
    for (const host of hosts) {
      host.isKeptOff = false;
      host.start();
    }
  }
}
