/**
 * Services run where they should (S11). Until the grace period after a lease has passed, only word that its epoch is
 * over may stop them: not a lapse, an agent's restart or a higher membership version. And a host that serves starts
 * them. one-primary.ts checks that they run nowhere else.
 */
import type { AgentEffect, AgentInput, Slot } from "../../src/core/agent/contract.js";
import type { AgentGroupReply } from "../../src/core/model/agents/agent.js";
import type { Host } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import type { ServiceManager } from "../hosts/service-manager.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

/** Time for a stop, the pause after a failed start, and another start. Unit: ms. */
const STARTED_WITHIN_MS = 5000;
const POLL_MS = 50;

/** Returns a function that runs on until every serving host has started its services. */
export function watchServices(world: World, hosts: Hosts): () => void {
  const watches: ServicesWatch[] = [];
  hosts.forEach((host) => {
    for (const [group, manager] of host.services) watches.push(new ServicesWatch(host, group, manager));
  });
  if (watches.length === 0) return () => undefined;
  const { onStep } = hosts;
  hosts.onStep = (host, input, effects) => {
    onStep(host, input, effects);
    for (const watch of watches) if (watch.host === host) watch.onStep(input, effects);
  };
  const poll = (): void => {
    for (const watch of watches) watch.check(world.agenda.nowMs);
    world.agenda.in(POLL_MS, poll);
  };
  poll();
  return () =>
    void world.runUntil(() => watches.every(({ dueSinceMs }) => dueSinceMs === null), 2 * STARTED_WITHIN_MS);
}

class ServicesWatch {
  readonly host: Host;
  /** Since when they should have been started; null: they run, or need not. */
  dueSinceMs: number | null = null;
  readonly #group: string;
  readonly #manager: ServiceManager;
  #unboundSinceMs: number | null = null;
  #monoMs = 0;
  #incarnation: number | null = null;
  #index = 0;
  /** The host's shutdown no longer waits, so it may stop them. */
  #isShuttingDown = false;
  #reply: AgentGroupReply | undefined;
  /** The highest epoch that the host was told to give up. */
  #over = 0;
  /** By slot: when the grace period after its lease ends. */
  readonly #ends = new Map<Slot, number>();
  #opening: Extract<AgentEffect, { kind: "open" }> | null = null;
  /** What the last lease that opened the gate entitles the running services to. */
  #owed: { untilMonoMs: number; readonly epoch: number; readonly boots: number } | null = null;

  constructor(host: Host, group: string, manager: ServiceManager) {
    this.host = host;
    this.#group = group;
    this.#manager = manager;
  }

  get #graceMs(): number {
    return (this.#reply?.stopMs ?? 0) - this.#manager.needMs;
  }

  onStep(input: AgentInput, effects: readonly AgentEffect[]): void {
    // By its next step, a process has performed the effects of the last one.
    if (this.#opening !== null && input.kind !== "restored" && this.#manager.isUp) {
      const { slot, epoch } = this.#opening;
      this.#owed = { untilMonoMs: this.#ends.get(slot) ?? 0, epoch, boots: this.#manager.boots };
    }
    this.#opening = null;
    this.#onInput(input);
    for (const effect of effects) {
      if (effect.kind === "report") {
        this.#incarnation = effect.report.incarnation;
        this.#isShuttingDown = effect.report.shutdown === "proceeding";
      } else if ("group" in effect && effect.group === this.#group) this.#onOrder(effect);
    }
  }

  #onInput(input: AgentInput): void {
    if (input.kind === "tick" || input.kind === "restored") this.#monoMs = input.monoMs;
    if (input.kind === "restored") this.#index = input.note?.heardIndex ?? 0;
    if (input.kind !== "reply") return;
    const { incarnation, index, groups } = input.reply;
    if (incarnation !== this.#incarnation || index < this.#index) return;
    this.#index = index;
    this.#reply = groups.find(({ group }) => group === this.#group);
    if (this.#reply?.held === null) this.#over = Math.max(this.#over, this.#reply.over);
  }

  #onOrder(effect: AgentEffect): void {
    if (effect.kind === "open" && effect.epoch === this.#reply?.held) this.#opening = effect;
    if (effect.kind !== "arm") return;
    const endMonoMs = this.#monoMs + effect.forMs + this.#graceMs;
    this.#ends.set(effect.slot, endMonoMs);
    // The lease may have been shortened.
    if (this.#owed !== null) this.#owed.untilMonoMs = Math.min(this.#owed.untilMonoMs, endMonoMs);
  }

  check(nowMs: number): void {
    const { host } = this;
    const { isUp, hasSlept, boots, failing } = this.#manager;
    const what = `the services of ${this.#group} at ${host.agent}`;
    if (this.#isShuttingDown) this.#owed = null;
    const owed = this.#owed;
    if (!isUp || hasSlept || host.gates.get(this.#group)?.isFreed) this.#owed = null;
    if (!isUp && !hasSlept && owed?.boots === boots && owed.epoch > this.#over) {
      // Clocks are read in whole milliseconds.
      const earlyMs = owed.untilMonoMs - host.clock.monoMs(nowMs);
      if (earlyMs > 2) throw new Violation("S11 NoNeedlessStop", `${what} are stopped ${earlyMs} ms early`);
    }
    const isUnbound = host.isResponsive && this.#manager.runsWithoutLease && isUp;
    const isBypassOver = this.#manager.isEnabled && host.memory[this.#group]?.ungated !== true;
    this.#unboundSinceMs = isUnbound && isBypassOver ? (this.#unboundSinceMs ?? nowMs) : null;
    if (nowMs - (this.#unboundSinceMs ?? nowMs) > STARTED_WITHIN_MS)
      throw new Violation("S1 BypassEnds", `${what} run without a lease after the end of the bypass`);
    const canStart =
      host.isResponsive &&
      !this.#isShuttingDown &&
      !host.gates.get(this.#group)?.isFreed &&
      !failing.has("start") &&
      this.#graceMs >= 0;
    const isDue = !isUp && canStart && host.passes(this.#group) && this.#reply?.serve === true;
    this.dueSinceMs = isDue ? (this.dueSinceMs ?? nowMs) : null;
    if (nowMs - (this.dueSinceMs ?? nowMs) > STARTED_WITHIN_MS)
      throw new Violation("S11 ServicesRun", `${what} do not run, although it serves`);
  }
}
