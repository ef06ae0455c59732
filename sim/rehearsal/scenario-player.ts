/**
 * What each verb of a scenario does to the simulated world. Links between places stay broken until `heal`; anything
 * killed, frozen or stalled stays so until `restore`.
 *
 * A place may be several points of the network: a site has its services and its witnesses, and isolating the site
 * leaves them connected to each other.
 */

import { assertNever } from "../../src/core/base/assert.js";
import { siteId } from "../../src/core/base/ids.js";
import type { AdminRequest } from "../../src/core/model/admin.js";
import { allTargets, type ClusterConfig, findGroup } from "../../src/core/model/config.js";
import { isZoneRoute } from "../../src/core/model/route.js";
import type { StepName } from "../../src/core/model/state.js";
import { isEmbedded } from "../../src/kinds/routes/embedded/spec.js";
import { WRONG_PORT } from "../document.js";
import type { Host } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import type { Condition } from "../world/network.js";
import { NAMES, type ServiceState } from "../world/outside.js";
import type { Process, World } from "../world.js";
import type { HookBehaviour, ScenarioEvent, Subject } from "./scenario.js";

type Played = Exclude<ScenarioEvent, { readonly verb: "expect" | "end" }>;

/** A refused write is repeated until it is accepted, as a person would do. */
const ASK_AGAIN_MS = 300;
const ASK_TIMEOUT_MS = 15_000;
/** Between the restarts of two witnesses for a new configuration; each is down for half of it. */
const ROLL_MS = 4000;

export class ScenarioPlayer {
  readonly #world: World;
  readonly #hosts: Hosts;
  readonly #config: ClusterConfig;
  #broken: (() => void)[] = [];
  /** Witnesses that stay down until `restore`. */
  readonly #killed = new Set<string>();
  readonly #mistyped = new Set<string>();
  /** Called when an operator's request is finally refused, or an event has no effect. */
  onRefused: (message: string) => void = () => undefined;

  constructor(world: World, hosts: Hosts, config: ClusterConfig) {
    this.#world = world;
    this.#hosts = hosts;
    this.#config = config;
  }

  play(happening: Played): void {
    if (["kill", "freeze", "stall"].includes(happening.verb) && "subject" in happening) {
      const { verb, subject } = happening;
      if (this.#killed.has(idOf(subject)) && subject.kind === "witness")
        this.onRefused(`${verb} ${subject.id}: it was killed before; \`restore\` starts it again`);
    }
    switch (happening.verb) {
      case "serving":
        return this.#serve(happening.group, happening.site);
      case "isolate": {
        const inside = this.#points(happening.place);
        return this.#breakLinks(inside, this.#others(inside), { cut: true }, true);
      }
      case "cut":
      case "oneway": {
        const isCut = happening.verb === "cut";
        return this.#breakLinks(
          this.#points(happening.from),
          this.#points(happening.to),
          { cut: true },
          isCut,
        );
      }
      case "loss":
        return this.#worsen(happening.between, { loss: happening.share });
      case "delay":
        return this.#worsen(happening.between, { lateMs: happening.ms });
      case "heal":
        if (this.#broken.length === 0)
          this.onRefused("heal: no link was broken; to bring back what was killed or frozen, use `restore`");
        for (const lift of this.#broken.splice(0)) lift();
        return;
      case "kill":
        return this.#kill(happening.subject);
      case "freeze":
        return this.#freeze(happening.subject);
      case "restore":
        return this.#restore(happening.subject);
      case "flap":
        return this.#services(happening.subject, "flapping");
      case "stall":
        for (const process of this.#witnesses(happening.subject)) this.#world.stallDisk(process);
        for (const host of this.#agents(happening.subject)) host.tools = "too slow";
        return;
      case "lack":
        this.#world.outside.take(idOf(happening.subject), happening.means);
        return;
      case "mistype":
        this.#mistyped.add(idOf(happening.subject));
        return this.#rollOut();
      case "hook":
        return this.#hook(happening.step, happening.behaviour);
      case "hold":
        return this.#ask({ kind: "hold", group: happening.group, by: "the scenario", reason: "rehearsal" });
      case "resume":
        return this.#ask({ kind: "resume", group: happening.group, by: "the scenario" });
      case "switchover": {
        const { group, to } = happening;
        return this.#ask({ kind: "switchover", group, to: siteId(to), by: "the scenario", reason: "" });
      }
      default:
        assertNever(happening, "verb");
    }
  }

  /** Real witnesses know only what the group's names and checks show, and so do these. */
  #serve(id: string, site: string): void {
    const group = findGroup(this.#config, id);
    const hasNames = group?.route.some((route) => isZoneRoute(route) && !isEmbedded(route));
    const checks = group?.sites.find((at) => at.site === site)?.targets;
    if (hasNames) this.#world.outside.serve(id, siteId(site));
    else if (!checks?.some(({ passesAt }) => passesAt === "primary"))
      this.onRefused(
        `serving ${site}: ${id} has no names at a name server of yours and no check with \`passesAt: primary\` there; only an agent could show that it serves, which is not rehearsed`,
      );
  }

  /** The points of the network at a place. */
  #points(place: Subject): string[] {
    if (place.kind !== "site") return this.#witnesses(place).map(({ id }) => id);
    return [`site ${place.id}`, ...this.#witnesses(place).map(({ id }) => id)];
  }

  #others(inside: readonly string[]): string[] {
    const { sites } = this.#config;
    const all = [
      ...this.#world.processes.map(({ id }) => id as string),
      ...sites.map(({ id }) => `site ${id}`),
      NAMES,
    ];
    return all.filter((point) => !inside.includes(point));
  }

  #breakLinks(from: readonly string[], to: readonly string[], condition: Condition, both: boolean): void {
    const { network } = this.#world;
    for (const one of from) {
      for (const other of to) {
        this.#broken.push(network.impose(one, other, condition));
        if (both) this.#broken.push(network.impose(other, one, condition));
      }
    }
  }

  #worsen(between: readonly [Subject, Subject] | null, condition: Condition): void {
    if (between === null) this.#broken.push(this.#world.network.impose("*", "*", condition));
    else this.#breakLinks(this.#points(between[0]), this.#points(between[1]), condition, true);
  }

  #witnesses(subject: Subject): readonly Process[] {
    const { processes } = this.#world;
    if (subject.kind === "witness") return processes.filter(({ id }) => id === subject.id);
    if (subject.kind !== "site") return [];
    const here = this.#config.witnesses.filter(({ site }) => site === subject.id).map(({ id }) => id);
    return processes.filter(({ id }) => here.includes(id));
  }

  #agents(subject: Subject): readonly Host[] {
    const { all } = this.#hosts;
    if (subject.kind === "agent") return all.filter(({ agent }) => agent === subject.id);
    return subject.kind === "site" ? all.filter(({ site }) => site === subject.id) : [];
  }

  #services(subject: Subject, state: ServiceState): void {
    if (subject.kind === "service") this.#world.outside.set(subject.target, state);
    if (subject.kind !== "site") return;
    for (const { key, site } of allTargets(this.#config))
      if (site === subject.id) this.#world.outside.set(key, state);
  }

  /** A killed service refuses connections; a site without power is silent. */
  #kill(subject: Subject): void {
    this.#services(subject, subject.kind === "site" ? "silent" : "refused");
    for (const process of this.#witnesses(subject)) {
      this.#killed.add(process.id);
      this.#world.crash(process);
    }
    for (const host of this.#agents(subject)) host.kill();
  }

  #freeze(subject: Subject): void {
    this.#services(subject, "silent");
    for (const process of this.#witnesses(subject)) this.#world.pause(process);
    for (const host of this.#agents(subject)) host.freeze();
  }

  #restore(subject: Subject): void {
    if (this.#mistyped.delete(idOf(subject))) this.#rollOut();
    else if (this.#isWell(subject))
      this.onRefused(`restore ${idOf(subject)}: nothing was wrong with it; to repair links, use \`heal\``);
    this.#services(subject, "up");
    for (const process of this.#witnesses(subject)) {
      if (process.stuck !== null) this.#world.unstallDisk(process);
      this.#killed.delete(process.id);
      this.#world.outside.lacks.delete(process.id);
      this.#world.resume(process);
      this.#world.start(process);
    }
    for (const host of this.#agents(subject)) {
      host.tools = "work";
      host.thaw();
      host.start();
    }
  }

  #isWell(subject: Subject): boolean {
    const { outside } = this.#world;
    const services = allTargets(this.#config).filter(({ key, site }) =>
      subject.kind === "service" ? key === subject.target : subject.kind === "site" && site === subject.id,
    );
    return (
      services.every(({ key }) => outside.isUp(key, "")) &&
      this.#witnesses(subject).every(
        ({ id, witness, paused, stuck }) =>
          !outside.lacks.has(id) && witness !== null && !paused && stuck === null,
      ) &&
      this.#agents(subject).every(({ isSound }) => isSound)
    );
  }

  /** Gives every witness the next version of the configuration, and restarts those that run, one after the other. */
  #rollOut(): void {
    const world = this.#world;
    const groups = this.#config.groups.map((group) => ({
      ...group,
      sites: group.sites.map((at) => ({
        ...at,
        targets: at.targets.map((target) =>
          this.#mistyped.has(`${group.id}/${at.site}/${target.id}`)
            ? { ...target, probe: WRONG_PORT }
            : target,
        ),
      })),
    }));
    world.outside.isWrongPortOpen = false;
    for (const [place, process] of world.processes.entries()) {
      process.config = { ...process.config, version: process.config.version + 1, groups };
      world.agenda.in(place * ROLL_MS, () => {
        if (process.witness === null || process.paused) return;
        world.stop(process);
        world.agenda.in(ROLL_MS / 2, () => {
          if (!this.#killed.has(process.id)) world.start(process);
        });
      });
    }
  }

  #hook(step: StepName, behaviour: HookBehaviour): void {
    const { outside } = this.#world;
    outside.hooks.set(step, behaviour.kind === "takes" ? "works" : behaviour.kind);
    if (behaviour.kind === "takes") outside.hookMs.set(step, behaviour.ms);
    else outside.hookMs.delete(step);
  }

  /** Sends the request to any running witness, and retries while the refusal is temporary. */
  #ask(request: AdminRequest, sinceMs = this.#world.agenda.nowMs): void {
    const { agenda, processes } = this.#world;
    const again = (): void => {
      if (agenda.nowMs - sinceMs < ASK_TIMEOUT_MS) agenda.in(ASK_AGAIN_MS, () => this.#ask(request, sinceMs));
      else this.onRefused(`${request.kind}: no witness accepted it within ${ASK_TIMEOUT_MS / 1000} s`);
    };
    const leads = processes.find(({ witness, paused }) => !paused && witness?.leaderContactAgeMs(0) === 0);
    const target = leads ?? processes.find(({ witness, paused }) => !paused && witness !== null);
    if (target === undefined) return again();
    this.#world.request(target, request, (answer) => {
      if (answer.kind !== "refused") return;
      if (["no_leader", "not_leader", "not_ready", "busy"].includes(answer.code)) again();
      else this.onRefused(`${request.kind}: ${answer.message}`);
    });
  }
}

function idOf(subject: Subject): string {
  return subject.kind === "service" ? subject.target : subject.id;
}
