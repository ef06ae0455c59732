/**
 * Carries out what the agent's core (core/agent) asks of its host, with the tools of Linux.
 */

import { databasePorts, type HostConfig, ownAddresses } from "../../config/host-config.js";
import type { HookOrder } from "../../core/agent/contract.js";
import type { StepOutcome } from "../../core/model/state.js";
import type { HostFault } from "../../core/model/status/readiness.js";
import { done } from "../../io/outcome.js";
import { removeLeftovers } from "./addresses/addresses.js";
import { readInterfaces } from "./addresses/interface.js";
import { BirdRoute } from "./bgp/bird.js";
import type { Host, HostHandover, HostStart, OnProblem } from "./contract.js";
import { runAgentHook } from "./hooks.js";
import { HostError } from "./host-error.js";
import { HostedGroup } from "./hosted-group.js";
import { prepareLauncher } from "./launcher.js";
import { Gate } from "./nftables/gate.js";
import { WITHOUT_FIB } from "./nftables/gate-features.js";
import { type HostedServices, servicesOf } from "./systemd/services.js";
import { Watchdog } from "./watchdog.js";

/** Far below any watchdog's timeout. */
const FEED_MS = 1000;

export class LinuxHost implements Host {
  /** By group, for those that have any. */
  readonly services: Map<string, HostedServices>;
  /** Somebody else has replaced the rules, as a reload of the firewall does. */
  onGateLost: () => void = () => undefined;
  /** An address that somebody else had added belongs to its group's lease now. */
  onAddressTaken: () => void = () => undefined;
  /** The witnesses' IP addresses, whose connections are never held back. */
  witnesses: readonly string[] = [];
  readonly #config: HostConfig;
  readonly #onProblem: OnProblem;
  readonly #gate: Gate;
  readonly #groups: Map<string, HostedGroup>;
  /** The groups that are leaving. They are in neither map above, so nothing else touches them. */
  readonly #leaving = new Map<string, { work: HostedGroup; services: HostedServices | undefined }>();
  readonly #watchdog: Watchdog | null;
  #feeding: NodeJS.Timeout | null = null;

  constructor(config: HostConfig, onProblem: OnProblem) {
    this.#config = config;
    this.services = new Map(servicesOf(config));
    this.#onProblem = onProblem;
    const { cluster, agent, groups } = config;
    this.#gate = new Gate({
      cluster,
      agent,
      groups,
      onLost: (error) => {
        onProblem(null, error);
        this.onGateLost();
      },
      onWeak: (error) => onProblem(null, error),
      clear: (addresses) =>
        removeLeftovers(addresses).catch((error: HostError) => {
          // Without `ip` no agent has added an address.
          if (error.code !== "hands_no_tool") throw error;
        }),
    });
    const virtual = groups.flatMap(({ addresses }) => addresses);
    this.#groups = new Map(
      groups.map((group) => [
        group.group,
        new HostedGroup(group, {
          gate: this.#gate,
          virtual,
          spared: () => ({ peers: this.witnesses, ports: [...new Set(groups.flatMap(databasePorts))] }),
          onProblem: (error) => onProblem(group.group, error),
          onTakenOver: () => this.onAddressTaken(),
        }),
      ]),
    );
    this.#watchdog = config.watchdog === null ? null : new Watchdog(config.watchdog);
  }

  async rehearse(): Promise<void> {
    if (this.#groups.size === 0) return;
    await this.#gate.rehearse();
    this.#watchdog?.rehearse();
    for (const services of this.services.values())
      for (const { message } of await services.faults()) throw new HostError("hands_unit_unfit", message);
  }

  async start(fresh: readonly string[] = []): Promise<HostStart> {
    // An agent that only changes balancers needs no nftables.
    if (this.#groups.size === 0) return { turn: await this.#gate.dismantle(), openGates: new Map() };
    // The gate comes first: once it is ours, the rest may take its time.
    const { features, turn, openGates } = await this.#gate.start(fresh);
    const bypassed = fresh.filter((name) => this.isBypassed(name));
    const { egress, time, lacksFib } = features;
    if (!egress)
      this.#weak(
        "announcements of an address may be sent for a moment after its lease has ended: preventing that needs Linux 5.16, an nft newer than 1.0.0, and every interface of the agent's file",
      );
    if (!time)
      this.#weak("a host that wakes up from sleep may serve for a moment: preventing that needs Linux 5.4");
    if (lacksFib) this.#weak(WITHOUT_FIB);
    for (const [name, group] of this.#groups) {
      const opening = openGates.get(name);
      if (opening !== undefined) group.adopt(opening.untilMs);
      else if (!this.isBypassed(name)) group.start();
    }
    if (this.#config.groups.flatMap(ownAddresses).length > 0) prepareLauncher();
    if (this.#watchdog === null) return { turn, openGates, bypassed };
    await this.#watchdog.start();
    this.#feeding = setInterval(() => {
      // If a lease has expired and its gate is not confirmed shut, only a reset is certain to stop traffic.
      if (![...this.#groups.values(), ...this.services.values()].some((one) => one.isOverdue))
        this.#watchdog?.feed();
    }, FEED_MS);
    return { turn, openGates, bypassed };
  }

  inherit({ watchdog, bird }: HostHandover): void {
    const report = (error: HostError): void => this.#onProblem(null, error);
    if (watchdog !== null && watchdog !== this.#config.watchdog) {
      const former = new Watchdog(watchdog);
      former.start().then(() => former.stop(), report);
    }
    const own = this.#bird();
    for (const { socket, protocol } of bird)
      if (!own.some((one) => one.socket === socket && one.protocol === protocol))
        new BirdRoute(socket, protocol).withdraw().catch(report);
  }

  arm({ group, slot, forMs }: Parameters<Host["arm"]>[0]): Promise<string | null> {
    return this.#carryOut(group, (work) => work.arm(slot, forMs));
  }

  open({ group, slot, epoch, fresh }: Parameters<Host["open"]>[0]): Promise<string | null> {
    return this.#carryOut(group, (work) => work.open(slot, epoch, fresh));
  }

  close({ group, isFinal }: Parameters<Host["close"]>[0]): Promise<string | null> {
    return this.#carryOut(group, (work) => work.close(isFinal));
  }

  holdBack({ group, forMs }: Parameters<Host["holdBack"]>[0]): void {
    void this.#groups.get(group)?.holdBack(forMs);
  }

  async awaitRequests(
    { group, limitMs }: Parameters<Host["awaitRequests"]>[0],
    signal: AbortSignal,
  ): Promise<StepOutcome> {
    return done((await this.#groups.get(group)?.awaitRequests(limitMs, signal)) ?? "");
  }

  bypass({ group }: Parameters<Host["bypass"]>[0]): Promise<string | null> {
    return this.#carryOut(group, (work) => work.bypass());
  }

  /** `groups`: the same as at the start, except for the sources that their ports allow. */
  updateAllowed(groups: HostConfig["groups"]): Promise<void> {
    return this.#gate.updateAllowed(groups);
  }

  /** The first step of `pointsman leave`: from now on, the core's effects for the group are ignored. */
  letGo(group: string): void {
    const work = this.#groups.get(group);
    if (work === undefined) return;
    this.#leaving.set(group, { work, services: this.services.get(group) });
    this.#groups.delete(group);
    this.services.delete(group);
  }

  /** After `letGo`: a primary serves without a time limit, and a standby's gate is shut. Rejects with the reason. */
  async release(group: string, role: "primary" | "standby" | "observed"): Promise<void> {
    const { work, services } = this.#leaving.get(group) ?? {};
    if (role === "primary") {
      services?.deadline.write(Number.POSITIVE_INFINITY);
      await work?.keep();
    } else if (role === "standby") {
      await Promise.all([work?.close(), services?.stop()]);
      await work?.idle();
    }
  }

  /** The last step: all traffic of the group passes, until the next process leaves its rules out. */
  async removeGate(group: string): Promise<void> {
    await this.#leaving.get(group)?.work.bypass();
  }

  isBypassed(group: string): boolean {
    return this.#gate.isBypassed(group);
  }

  runServices(effect: Parameters<Host["runServices"]>[0]): Promise<string | null> {
    const services = this.services.get(effect.group);
    return this.#carryOut(effect.group, async () => {
      if (effect.kind === "deadline") services?.setDeadline(effect.untilMonoMs);
      else await (effect.kind === "start" ? services?.start(effect.refusal) : services?.stop());
    });
  }

  hook(order: HookOrder, signal: AbortSignal): Promise<StepOutcome> {
    return runAgentHook(this.#config, order, signal);
  }

  troubles(): ReadonlyMap<string, string> {
    const isThere = readInterfaces();
    const troubles = new Map<string, string>();
    for (const [name, group] of this.#groups) {
      const trouble = group.trouble(isThere);
      if (trouble !== null) troubles.set(name, trouble);
    }
    return troubles;
  }

  /** What fails in the gate and the watchdog, both of which are used every second, even at a standby. */
  faults(): HostFault[] {
    const gate = this.#gate.failure;
    return [gate, this.#gate.backstop.failure, this.#watchdog?.failure].flatMap((error) =>
      error ? [{ code: error.code, message: error.message, blocks: error === gate }] : [],
    );
  }

  announce(): void {
    for (const group of this.#groups.values()) group.announce();
  }

  async stop(): Promise<void> {
    if (this.#config.groups.length === 0) return;
    for (const { work } of this.#leaving.values()) work.leave();
    const groups = [...this.#groups.values()];
    const gated = [...this.#groups].filter(([name]) => !this.isBypassed(name));
    await Promise.all(gated.map(([, group]) => group.close().catch(() => {})));
    const isTidy = (await Promise.all(groups.map((group) => group.end()))).every((one) => one);
    // A standby whose departure is incomplete may still have an address to guard.
    await this.#gate.stop(isTidy && [...this.#leaving.keys()].every((name) => this.isBypassed(name)));
    // Without a watchdog they are left to their deadline, so that an agent that is back in time has restarted nothing.
    const leased = [...this.services.values()].filter(({ isOpenEnded }) => !isOpenEnded);
    if (this.#feeding !== null) await Promise.allSettled(leased.map((one) => one.stop()));
    if (this.#feeding !== null) clearInterval(this.#feeding);
    if (!groups.some((group) => group.isOverdue) && !this.#mayServicesRun) this.#watchdog?.stop();
  }

  async idle(): Promise<void> {
    await Promise.all([...this.#groups.values()].map((group) => group.idle()));
    await this.#gate.backstop.idle();
  }

  async leave(): Promise<HostHandover | null> {
    if (this.#config.groups.length === 0) return null;
    const groups = [...this.#groups.values()];
    for (const { work } of this.#leaving.values()) work.leave();
    const turn = await this.#gate.leave();
    for (const group of groups) group.leave();
    if (this.#feeding !== null) clearInterval(this.#feeding);
    // While a gate is open, the watchdog also guards against a successor that never comes.
    const isOpen = groups.some((group) => group.isOpen) || this.#mayServicesRun;
    if (isOpen) this.#watchdog?.leave();
    else this.#watchdog?.stop();
    return { turn, watchdog: isOpen ? this.#config.watchdog : null, bird: this.#bird() };
  }

  get #mayServicesRun(): boolean {
    return [...this.services.values()].some(({ mayRun }) => mayRun);
  }

  #bird(): HostHandover["bird"] {
    return this.#config.groups
      .filter(({ group }) => !this.#leaving.has(group))
      .flatMap(({ routes }) => routes)
      .flatMap((route) =>
        route.kind === "bird" ? [{ socket: route.socket, protocol: route.protocol }] : [],
      );
  }

  #weak(what: string): void {
    this.#onProblem(null, new HostError("hands_gate_weak", `the gate works, but ${what}`));
  }

  async #carryOut(name: string, work: (group: HostedGroup) => Promise<void>): Promise<string | null> {
    const group = this.#groups.get(name);
    if (this.#leaving.has(name)) return null;
    if (group === undefined) return `the agent's file has no group ${name}`;
    try {
      await work(group);
      return null;
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    }
  }
}
