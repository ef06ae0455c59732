/**
 * What is said about the `client` check is true, and is said (S7); served.ts covers the other causes of "NOT SERVED".
 * Compares it with the probe results that the witnesses were given:
 *
 * - The log says so only after lasting failures at a majority; a witness says so itself only after its own, and only
 *   without a leader.
 * - A lasting failure is reported with and without a leader, and so is its end.
 * - The results never reach the records from which verdicts are made, and their failure starts no failover.
 */

import { cacheSeconds, majority } from "../../src/core/model/config.js";
import type { GroupState } from "../../src/core/model/state.js";
import { blamedPart, clientKey, isClientKey } from "../../src/core/model/status/clients.js";
import type { Input } from "../../src/core/witness/contract.js";
import { demand } from "../demand.js";
import { Violation } from "../violation.js";
import type { AlarmEffect } from "../world/receivers.js";
import { leads, type Process, type World } from "../world.js";

const TRUE = "S7 NotServedIsTrue";
const TOLD = "S7 NotServedIsTold";
const INERT = "S7 ClientCheckDecidesNothing";
/** 10 s, less a probe's timeout and a late result. By the witness's own clock. Unit: ms. */
const LASTING_MS = 8000;
/** A planned move, a TTL and the failure itself, by clocks that may run at half speed. Unit: ms. */
const TOLD_WITHIN_MS = 200_000;
const GROUP = "shop";

/** A leader that is paused does not know that it was replaced. */
function newestLeader(processes: readonly Process[]): Process | undefined {
  const termOf = ({ witness }: Process): number => witness?.state.appliedTerm ?? 0;
  return processes.filter(leads).sort((one, other) => termOf(other) - termOf(one))[0];
}

export class ClientChecks {
  readonly #world: World;
  /** By witness and check: when its current failures began, and whether any have lasted. */
  readonly #failingSince = new Map<string, number>();
  readonly #lasted = new Set<string>();
  /** By witness: the last event about `GROUP` that it sent to `chat`. */
  readonly #said = new Map<string, string>();

  constructor(world: World) {
    this.#world = world;
    world.watch({
      onInput: (process, input) => this.#onInput(process, input),
      onState: (process) => this.#onState(process),
      onStart: ({ id, config }) => {
        this.#said.delete(id);
        for (const group of config.groups) this.#failingSince.delete(`${id} ${clientKey(group.id)}`);
      },
      onEffect: (process, effect) => {
        if (effect.kind === "alarm") this.#onAlarm(process, effect);
      },
    });
  }

  /** When a majority is healed: breaks the clients' path for one witness, for all, and for all without a leader. */
  finish(): void {
    const world = this.#world;
    const { outside, network, processes } = world;
    const key = clientKey(GROUP);
    const group = (): GroupState | undefined => newestLeader(processes)?.witness?.state.groups[GROUP];
    // Operators may have raised the TTL, and a failure is not reported before it has passed.
    const config = newestLeader(processes)?.witness?.state.config ?? world.options.config;
    const ttlMs = 1000 * Math.max(...config.groups.map((one) => cacheSeconds(config, one)));
    const eventually = (what: string, holds: () => boolean): void =>
      demand(world, TOLD, TOLD_WITHIN_MS + ttlMs, `${what} is reported`, holds);
    const isServed = (): boolean => group() !== undefined && group()?.notServed === undefined;
    const passes = (one: Process): boolean =>
      one.witness !== null && !this.#failingSince.has(`${one.id} ${key}`);
    // Some endings leave the group without a healthy primary.
    if (!world.runUntil(() => processes.filter(passes).length > processes.length / 2, 40_000)) return;
    eventually("a passing check", isServed);
    world.run(10_000);
    const leader = newestLeader(processes);
    if (leader === undefined || !passes(leader) || !isServed()) return;
    const before = group()?.lastEpoch;
    outside.set(key, "silent", leader.id);
    world.run(15_000);
    outside.set(key, "up", leader.id);
    outside.set(key, "wrong");
    eventually("a failure at all witnesses", () => group()?.notServed !== undefined);
    check(
      group()?.lastEpoch === before || group()?.plan?.kind !== "failover",
      INERT,
      () => "a failing client check starts a failover",
    );
    const lifts = processes.flatMap((one) =>
      processes.map((other) => network.impose(one.id, other.id, { cut: true })),
    );
    eventually("a failure without a leader", () => this.#said.get(leader.id) === "not_served");
    for (const lift of lifts) lift();
    outside.set(key, "up");
    eventually("the recovery", () => isServed() && this.#said.get(leader.id) === "served");
  }

  #onInput({ id, clock }: Process, input: Input): void {
    if (input.kind !== "probed" || !isClientKey(input.target)) return;
    const key = `${id} ${input.target}`;
    const nowMs = clock.uptimeMs(this.#world.agenda.nowMs);
    const sinceMs = this.#failingSince.get(key) ?? nowMs;
    if (nowMs - sinceMs >= LASTING_MS) this.#lasted.add(key);
    if (input.result.kind === "ok") this.#failingSince.delete(key);
    else this.#failingSince.set(key, sinceMs);
  }

  #onState({ witness, config }: Process): void {
    const state = witness?.state;
    if (state?.config == null) return;
    // Members may have been added since the entry was written.
    const needed = Math.min(2, majority(state.config), majority(config));
    for (const { id, notServed } of Object.values(state.groups)) {
      const key = clientKey(id);
      const isRecorded = Object.values(state.witnesses).some(({ observations }) => key in observations);
      check(!isRecorded, INERT, () => `${key} is among the observations in the log`);
      if (notServed === undefined || blamedPart(notServed) !== undefined) continue;
      const truthful = notServed.witnesses.filter((one) => this.#lasted.has(`${one} ${key}`));
      check(
        truthful.length >= Math.max(needed, notServed.witnesses.length),
        TRUE,
        () => `${id} is called not served, but its check has kept failing only at [${truthful}]`,
      );
    }
  }

  #onAlarm(process: Process, { alarm, receiver }: AlarmEffect): void {
    const { id, witness, clock } = process;
    for (const { group, text } of alarm.groups ?? []) {
      if (group === GROUP && receiver.id === "chat") this.#said.set(id, alarm.event);
      if (alarm.event === "served" || !text.includes("the client check fails")) continue;
      check(
        this.#lasted.has(`${id} ${clientKey(group)}`),
        TRUE,
        () => `${id} calls ${group} not served too soon`,
      );
      // A leader's message may have come in the same step.
      const ageMs = witness?.leaderContactAgeMs(clock.uptimeMs(this.#world.agenda.nowMs)) ?? Infinity;
      const isAlone = ageMs >= LASTING_MS || ageMs <= process.config.timings.tickMs;
      check(isAlone, TRUE, () => `${id} speaks for ${group} itself, although it has a leader`);
    }
  }
}

function check(holds: boolean, promise: string, what: () => string): void {
  if (!holds) throw new Violation(promise, what());
}
