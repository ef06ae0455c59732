/**
 * The loop between the agent's core (core/agent) and its host: inputs one at a time, effects in order. No policy.
 *
 * Invariants: the holder is never re-entered; a due tick is delivered before any other input, so that a process notices
 * that it was paused; at most one write of the highest epochs is in flight, and the newest waits.
 */

import type { Agent } from "../core/agent/agent.js";
import type { AgentEffect, AgentEvent, AgentInput, Memory } from "../core/agent/contract.js";
import type { DataJob } from "../core/agent/database/job.js";
import type { HandoverState } from "../core/agent/handover-state.js";
import { assert } from "../core/base/assert.js";
import type { AgentReport } from "../core/model/agents/agent.js";
import type { FailsafeMessage } from "../core/model/agents/failsafe.js";
import { EXIT_SOFTWARE } from "../runtime/failure.js";
import { watchCpu } from "../runtime/scheduler.js";
import type { HostedDatabase } from "./databases.js";
import type { Host } from "./host/contract.js";
import type { Departures } from "./leave/departures.js";

/** What the effects need from the environment. */
export interface AgentWorld {
  readonly host: Pick<
    Host,
    "arm" | "open" | "close" | "bypass" | "holdBack" | "awaitRequests" | "runServices" | "hook"
  >;
  readonly databases?: ReadonlyMap<string, Pick<HostedDatabase, "run" | "setDeadline">>;
  readonly departures?: Pick<Departures, "release" | "finish">;
  /** Rejects when the disk fails: then it is tried again. */
  persist(memory: Memory): Promise<void>;
  /** A write failed, and is tried again. */
  onDiskFailed(thrown: unknown): void;
  report(report: AgentReport): void;
  send(message: FailsafeMessage, address: string | null): void;
  publish(event: AgentEvent): void;
  letShutDown?(): void;
  /** Called once. `thrown`: the error, if one caused the halt. `note`: the handover state, after a handover. */
  halt(code: number, reason: string, thrown: unknown, note?: HandoverState): void;
}

/** Two clocks of the host (core/agent/contract.ts, `tick`). Unit: ms. */
export interface AgentClocks {
  readonly monoMs: () => number;
  readonly asleepMs: () => number;
}

/** Delay before a failed disk write is retried. Whatever is held stays held meanwhile. */
const DISK_RETRY_MS = 1_000;
/** A handover lets a rejoin run this long, and then cancels it, because a copy may take hours. Unit: ms. */
const REJOIN_GRACE_MS = 5_000;

type RunKind = "hook" | "requests" | DataJob["kind"];

export class AgentRuntime {
  readonly #holder: Agent;
  readonly #world: AgentWorld;
  readonly #waiting: AgentInput[] = [];
  /** Hooks and database jobs, by run. */
  readonly #runs = new Map<number, { readonly kind: RunKind; readonly controller: AbortController }>();
  readonly #writes: Extract<AgentEffect, { kind: "persist" }>[] = [];
  readonly #isShortOfCpu = watchCpu();
  #isWriting = false;
  #clock: { readonly tickMs: number; readonly clocks: AgentClocks; tickedAtMonoMs: number } | null = null;
  #isRunning = false;
  #isHalted = false;
  /** A handover waits for the runs. */
  #isHandoverDue = false;

  constructor(holder: Agent, world: AgentWorld) {
    this.#holder = holder;
    this.#world = world;
  }

  /** Starts ticking, after `restored` was posted; the returned function ends it. */
  startClock(tickMs: number, clocks: AgentClocks): () => void {
    this.#clock = { tickMs, clocks, tickedAtMonoMs: Number.NEGATIVE_INFINITY };
    const tick = (): void => this.post();
    tick();
    const timer = setInterval(tick, tickMs);
    return () => {
      clearInterval(timer);
      this.#clock = null;
    };
  }

  /** Takes inputs; they are handled at once unless the holder is busy with another one. */
  post(...inputs: readonly AgentInput[]): void {
    this.#waiting.push(...inputs);
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      for (let input = this.#next(); input !== undefined && !this.#isHalted; input = this.#next())
        for (const effect of this.#holder.step(input)) this.#perform(effect);
    } catch (thrown) {
      this.#halt(
        EXIT_SOFTWARE,
        "this agent found a bug in itself and stopped, and its leases run out: restart it, and report this",
        thrown,
      );
    } finally {
      this.#isRunning = false;
    }
  }

  /**
   * Hands over as soon as no hook or job runs, and returns whether that is now. A promotion that was cut short would
   * have to start again, and could meet its own remains. A wait for requests is left to the successor, because the
   * fence that follows it needs a running agent.
   */
  handOver(): boolean {
    const isNow = [...this.#runs.values()].every(({ kind }) => kind === "requests");
    this.#isHandoverDue = !isNow;
    if (isNow) this.post({ kind: "hand_over" });
    for (const { kind, controller } of this.#runs.values())
      if (kind === "rejoin") setTimeout(() => controller.abort(), REJOIN_GRACE_MS).unref();
    return isNow;
  }

  /** No write of the epochs is under way. */
  get isDurable(): boolean {
    return !this.#isWriting;
  }

  #next(): AgentInput | undefined {
    const clock = this.#clock;
    const monoMs = clock?.clocks.monoMs() ?? 0;
    if (clock === null || monoMs - clock.tickedAtMonoMs < clock.tickMs / 2) return this.#waiting.shift();
    clock.tickedAtMonoMs = monoMs;
    const wallOffsetMs = Date.now() - monoMs;
    // A pause between the two readings would look like a jump of the wall clock.
    const wall = clock.clocks.monoMs() - monoMs < clock.tickMs && { wallOffsetMs };
    const isShortOfCpu = this.#isShortOfCpu(monoMs);
    return { kind: "tick", monoMs, asleepMs: clock.clocks.asleepMs(), isShortOfCpu, ...wall };
  }

  #perform(effect: AgentEffect): void {
    const world = this.#world;
    switch (effect.kind) {
      case "arm":
        return this.#carryOut(effect.op, world.host.arm(effect));
      case "open":
        return this.#carryOut(effect.op, world.host.open(effect));
      case "close":
        return this.#carryOut(effect.op, world.host.close(effect));
      case "bypass":
        return this.#carryOut(effect.op, world.host.bypass(effect));
      case "hold_back":
        return world.host.holdBack(effect);
      case "await_requests":
        return this.#track(effect.run, "requests", async (signal) => ({
          kind: "hooked",
          run: effect.run,
          outcome: await world.host.awaitRequests(effect, signal),
        }));
      case "deadline":
        return void world.host.runServices(effect);
      case "start":
      case "stop":
        return this.#carryOut(effect.op, world.host.runServices(effect));
      case "leave":
        assert(world.departures !== undefined, "an order to leave on a host that cannot");
        return this.#carryOut(effect.op, world.departures.release(effect));
      case "finish_leave":
        return this.#carryOut(effect.op, world.departures?.finish() ?? Promise.resolve(null));
      case "persist":
        this.#writes.push(effect);
        void this.#write();
        return;
      case "report":
        return world.report(effect.report);
      case "send":
        return world.send(effect.message, effect.address);
      case "hook": {
        const { run, hook } = effect;
        return this.#track(run, "hook", async (signal) => ({
          kind: "hooked",
          run,
          outcome: await world.host.hook(hook, signal),
        }));
      }
      case "data_deadline":
        return world.databases?.get(effect.group)?.setDeadline(effect.untilMonoMs);
      case "data_job": {
        const { run, group, job } = effect;
        const database = world.databases?.get(group);
        assert(database !== undefined, "a job for a group without a database");
        return this.#track(run, job.kind, async (signal) => ({
          kind: "data_done",
          run,
          ...(await database.run(job, signal)),
        }));
      }
      case "cancel":
        return this.#runs.get(effect.run)?.controller.abort();
      case "publish":
        return world.publish(effect.event);
      case "let_shut_down":
        return world.letShutDown?.();
      case "halt":
        return this.#halt(0, effect.reason, null, effect.note);
    }
  }

  #track(run: number, kind: RunKind, work: (signal: AbortSignal) => Promise<AgentInput>): void {
    const controller = new AbortController();
    this.#runs.set(run, { kind, controller });
    void work(controller.signal).then((input) => {
      this.#runs.delete(run);
      this.post(input);
      if (this.#isHandoverDue) this.handOver();
    });
  }

  #carryOut(op: number, work: Promise<string | null>): void {
    void work.then((failure) => this.post({ kind: "performed", op, failure }));
  }

  /** Writes only the newest state, which includes all earlier ones. */
  async #write(): Promise<void> {
    if (this.#isWriting) return;
    this.#isWriting = true;
    for (let newest = this.#writes.at(-1); newest !== undefined; newest = this.#writes.at(-1)) {
      const count = this.#writes.length;
      try {
        await this.#world.persist(newest.memory);
      } catch (thrown) {
        this.#world.onDiskFailed(thrown);
        await new Promise((resolve) => setTimeout(resolve, DISK_RETRY_MS).unref());
        continue;
      }
      for (const { write } of this.#writes.splice(0, count)) this.post({ kind: "persisted", write });
    }
    this.#isWriting = false;
  }

  #halt(code: number, reason: string, thrown: unknown, note?: HandoverState): void {
    if (this.#isHalted) return;
    this.#isHalted = true;
    for (const { kind, controller } of this.#runs.values()) if (kind !== "stop") controller.abort();
    this.#world.halt(code, reason, thrown, note);
  }
}
