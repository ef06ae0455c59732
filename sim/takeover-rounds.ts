/**
 * The ending `takeover`: a majority of the witnesses is lost, an operator takes over, and the lost machines return.
 *
 * They may be off or only cut off, decide more before they go, come back first among themselves or with empty disks,
 * and take over on their own side. In the end there must be one cluster with all its voters, which can fail over.
 */
import type { SiteId } from "../src/core/base/ids.js";
import { leaseTerms } from "../src/core/model/agents/lease.js";
import { votersOf } from "../src/core/model/members.js";
import { EMPTY_STATE, type State } from "../src/core/model/state.js";
import type { TakeoverCheck } from "./checks/takeover.js";
import { demand, type Scene } from "./demand.js";
import { Dice } from "./dice.js";
import { LONG_OUTAGE_MS } from "./outage-rounds.js";
import { Violation } from "./violation.js";
import { takeOver } from "./world/takeover-command.js";
import { leads, type Process } from "./world.js";

/** For elections, switches and rejoining. Unit: ms. */
const WITHIN_MS = 60_000;
/** Longer than a heartbeat or a report, its answer and a write take. Unit: ms. */
const CONTACT_MS = 1000;
/** A command may find the old site not yet down, the wrong survivor, or a witness that crashes. */
const ATTEMPTS = 30;

/** A cut link between a survivor and a lost place. */
interface Cut {
  readonly near: string;
  readonly far: string;
  readonly lift: () => void;
}

export class TakeoverRounds {
  readonly #scene: Scene;
  readonly #check: TakeoverCheck;
  readonly #dice: Dice;
  readonly #survivors: readonly Process[];
  readonly #lost: readonly Process[];
  readonly #to: SiteId;
  readonly #lostSites: readonly SiteId[];

  constructor(scene: Scene, check: TakeoverCheck) {
    const { processes, options } = scene.world;
    const dice = new Dice(options.seed, "takeover rounds");
    const order = dice.shuffled(processes);
    const sites = options.config.sites.map(({ id }) => id);
    this.#scene = scene;
    this.#check = check;
    this.#dice = dice;
    this.#survivors = order.slice(0, dice.chance(0.3) ? 1 : Math.floor(order.length / 2));
    this.#lost = order.slice(this.#survivors.length);
    this.#to = dice.pick([...sites, ...sites.slice(1)]);
    this.#lostSites = sites.filter((site) => site !== this.#to);
  }

  /** `isLate`: the operator takes over only after a long time. */
  play(isLate = false): void {
    const { world } = this.#scene;
    const dice = this.#dice;
    this.#heal();
    if (dice.chance(0.3)) this.#tryBesideLeader();
    this.#askForSwitch(dice.pick(world.processes));
    const cuts = this.#cutOff();
    if (dice.chance(0.5)) this.#askForSwitch(dice.pick(this.#lost));
    const isOff = dice.chance(0.7);
    if (isOff) this.#powerOff();
    if (isLate) world.run(LONG_OUTAGE_MS);
    const founder = this.#takeOver();
    world.network.loss = 0;
    this.#demandServed(founder, this.#to);
    if (isOff && dice.chance(0.2)) this.#returnAsRival(cuts);
    else this.#return(founder, cuts);
    this.#demandWhole();
    this.#failOver(founder);
  }

  #heal(): void {
    const { world, hosts, play } = this.#scene;
    play.heal(new Set(world.processes.map(({ id }) => id)));
    world.network.loss = Math.min(world.network.loss, 0.02);
    // What was asked to stop does so now.
    world.run(CONTACT_MS);
    for (const process of world.processes) world.start(process);
    for (const host of hosts.all) host.start();
    demand(world, "I17 Convergence", WITHIN_MS, "every witness has the configuration", () =>
      world.processes.every((process) => stateOf(process).config !== null),
    );
    world.run(this.#dice.between(1000, 5000));
  }

  /** A witness that has only lost its link to the leader must refuse. */
  #tryBesideLeader(): void {
    const { world } = this.#scene;
    const leader = world.processes.find(leads);
    const other = this.#dice.pick(world.processes.filter((process) => process !== leader));
    const { lift } = this.#cut(other.id, leader?.id ?? "nobody");
    world.run(CONTACT_MS);
    takeOver(world, other, { to: stateOf(other).groups["shop"]?.ticket.site ?? this.#to });
    if (stateOf(other).takeover !== undefined)
      throw new Violation("S1 NoNeedlessTakeover", `${other.id} has taken over while it reaches a majority`);
    lift();
  }

  /** Leaves a switch at any of its steps. */
  #askForSwitch(at: Process): void {
    const { world } = this.#scene;
    const to = this.#dice.pick([this.#to, ...this.#lostSites]);
    world.request(at, { kind: "switchover", group: "shop", to, by: "ben", reason: "" }, () => undefined);
    world.run(this.#dice.spread(1, 4000));
  }

  #cutOff(): readonly Cut[] {
    const near = [...this.#survivors.map(({ id }) => id), `site ${this.#to}`];
    const far = [...this.#lost.map(({ id }) => id), ...this.#lostSites.map((site) => `site ${site}`)];
    return near.flatMap((one) => far.map((other) => this.#cut(one, other)));
  }

  #cut(near: string, far: string): Cut {
    const { network } = this.#scene.world;
    const [there, back] = [
      network.impose(near, far, { cut: true }),
      network.impose(far, near, { cut: true }),
    ];
    const lift = (): void => {
      there();
      back();
    };
    return { near, far, lift };
  }

  #powerOff(): void {
    const { world, hosts } = this.#scene;
    for (const process of this.#lost) world.crash(process);
    for (const host of hosts.all) if (host.site !== this.#to) host.powerOff();
  }

  /** Repeats the command until every group is done. Returns the witness that has taken over. */
  #takeOver(): Process {
    const { world } = this.#scene;
    const dice = this.#dice;
    if (dice.chance(0.5)) world.outside.hooks.set("fence", "fails");
    let last: unknown = null;
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const at = dice.pick(this.#survivors);
      const onAsked = (): void => {
        if (dice.chance(0.3)) at.effectsLeft = dice.spread(1, 600);
      };
      const result = takeOver(world, at, { to: this.#to, onAsked });
      at.effectsLeft = null;
      world.start(at);
      const groups = Object.values(stateOf(at).groups);
      if (
        leads(at) &&
        stateOf(at).takeover !== undefined &&
        groups.every((one) => one.takeover === undefined)
      ) {
        world.outside.hooks.delete("fence");
        return at;
      }
      last = result;
      world.run(CONTACT_MS);
    }
    throw new Violation("S4 TakeoverEnds", `the last of ${ATTEMPTS} commands: ${JSON.stringify(last)}`);
  }

  /** `site` null: any one site. */
  #demandServed(at: Process, site: SiteId | null): void {
    const { world, hosts } = this.#scene;
    demand(world, "S4 TakeoverEnds", WITHIN_MS, `every group is served at ${site ?? "its primary"}`, () =>
      Object.values(stateOf(at).groups).every(({ id, ticket, plan }) => {
        const primary = site ?? ticket.site;
        const isOpen = !hosts.guards(id) || hosts.open(id).some((open) => open === primary);
        return (
          isOpen &&
          plan?.status === "done" &&
          ticket.site === primary &&
          world.outside.name(id)?.site === primary
        );
      }),
    );
  }

  /** The lost machines start behind the cut, and its links heal one by one. */
  #return(founder: Process, cuts: readonly Cut[]): void {
    const { world, hosts } = this.#scene;
    const [dice, check] = [this.#dice, this.#check];
    const { config } = world.options;
    for (const { id } of config.groups)
      if (hosts.guards(id) && hasSlack(this.#scene)) check.serving.set(id, this.#to);
    for (const process of this.#lost) {
      if (process.witness === null && dice.chance(0.2)) world.wipe(process);
      world.start(process);
    }
    for (const host of hosts.all) host.start();
    world.run(dice.spread(1, 5000));
    // Witnesses that vote again must also reach the new primary, or they would rightly leave it.
    const endMs = world.agenda.nowMs + 8000;
    for (const { near, far, lift } of dice.shuffled(cuts)) {
      lift();
      if (world.agenda.nowMs > endMs) continue;
      const witness = this.#lost.find(({ id }) => id === far);
      const isSurvivor = this.#survivors.some(
        (one) => one.id === near && stateOf(one).takeover !== undefined,
      );
      if (near !== founder.id && !(isSurvivor && witness !== undefined)) continue;
      world.run(Math.max(CONTACT_MS, leaseTerms(config.timings).leaseMs));
      const agents = hosts.all.filter(({ site }) => `site ${site}` === far);
      for (const name of [far, ...agents.map(({ agent }) => agent)]) check.told.add(name);
      check.checkGates();
      if (dice.chance(0.5)) this.#restartBehindCut(near, far);
    }
  }

  /** What a machine has learnt must outlast its process. */
  #restartBehindCut(near: string, far: string): void {
    const { world, hosts } = this.#scene;
    const { lift } = this.#cut(near, far);
    for (const process of this.#lost.filter(({ id }) => id === far)) {
      world.crash(process);
      world.start(process);
    }
    for (const host of hosts.all.filter(({ site }) => `site ${site}` === far)) {
      host.powerOff();
      host.start();
    }
    world.run(CONTACT_MS);
    lift();
  }

  /** Another operator takes over on the other side before the cut heals. */
  #returnAsRival(cuts: readonly Cut[]): void {
    const { world, hosts } = this.#scene;
    const rival = this.#dice.pick(this.#lost);
    world.start(rival);
    for (const host of hosts.all) host.start();
    // Only one site is up on that side, so the command leaves no group to a person.
    const site = this.#dice.pick(this.#lostSites);
    const hidden = this.#lostSites.flatMap((one) =>
      one === site ? [] : [this.#cut(rival.id, `site ${one}`)],
    );
    takeOver(world, rival, { to: site });
    for (const { lift } of this.#dice.shuffled([...cuts, ...hidden])) {
      lift();
      world.run(this.#dice.between(0, 100));
    }
    for (const process of this.#lost) world.start(process);
  }

  #demandWhole(): void {
    const { world } = this.#scene;
    const listed = JSON.stringify(world.options.config.witnesses);
    demand(
      world,
      "S4 WitnessesRejoin",
      WITHIN_MS,
      "all witnesses vote again, under their old configuration",
      () =>
        world.processes.map(stateOf).every((state) => {
          const isListed = JSON.stringify(state.config?.witnesses) === listed && state.configHash === "hash";
          return (
            isListed && state.takeover !== undefined && votersOf(state).length === world.processes.length
          );
        }),
    );
    world.run(CONTACT_MS);
    this.#check.serving.clear();
    this.#check.checkGates();
  }

  /** The cluster needs its founder no more than any other witness. */
  #failOver(founder: Process): void {
    const { world } = this.#scene;
    this.#demandServed(founder, null);
    const { ticket, mode } = stateOf(founder).groups["shop"] ?? {};
    const other = this.#dice.pick(this.#lost);
    world.crash(founder);
    demand(world, "I17 Convergence", WITHIN_MS, "the others elect a leader", () =>
      world.processes.some(leads),
    );
    if (
      mode !== "automatic" ||
      Object.values(stateOf(other).groups).some((one) => one.mode === "hold" || one.failedSites.length > 0)
    )
      return;
    world.outside.set(`shop/${ticket?.site}/web`, "refused");
    demand(
      world,
      "S4 FaultIsActedUpon",
      WITHIN_MS,
      `shop leaves ${ticket?.site}`,
      () => stateOf(other).groups["shop"]?.ticket.site !== ticket?.site,
    );
    this.#demandServed(other, null);
  }
}

function stateOf({ witness }: Process): State {
  return witness?.state ?? EMPTY_STATE;
}

/** On slow links and disks, a simulated lease is so short that any change of leader can cost it. */
function hasSlack({ world }: Scene): boolean {
  return world.network.delayMs[1] <= 15 && world.diskMs[1] <= 5;
}
