/**
 * A witness's interface to the outside world: routes each effect that the core requests to the driver that performs it.
 */
import type { Effect } from "../core/witness/contract.js";
import type { Log } from "../io/log/log.js";
import type { Prober } from "../kinds/checks/prober.js";
import type { Transport } from "../protocol/transport/transport.js";
import { codeOf, stackOf } from "../runtime/failure.js";
import type { Tallies } from "./metrics/server.js";
import type { Notifications } from "./notifications.js";
import type { World } from "./runtime.js";
import type { Actuator } from "./steps/actuator.js";
import type { Storage } from "./storage/storage.js";

type Of<K extends Effect["kind"]> = Extract<Effect, { readonly kind: K }>;

export interface Drivers {
  readonly storage: Storage;
  readonly transport: Transport;
  readonly prober: Prober;
  readonly actuator: Actuator;
  readonly notifications: Notifications;
  readonly tallies: Tallies;
  readonly log: Log;
}

export class WitnessWorld implements World {
  readonly #drivers: Drivers;
  #end: (exit: number) => void = () => undefined;
  /** Resolves with the exit code when the witness has stopped or was stopped. */
  readonly ended = new Promise<number>((resolve) => {
    this.#end = resolve;
  });

  constructor(drivers: Drivers) {
    this.#drivers = drivers;
  }

  /** Exits without waiting for the witness to stop. */
  endAtOnce(exit: number): void {
    this.#end(exit);
  }

  persist(effect: Of<"persist">): ReturnType<World["persist"]> {
    return this.#drivers.storage.append(effect);
  }

  adopt({ adopted }: Of<"adopt">): ReturnType<World["adopt"]> {
    return this.#drivers.storage.adopt(adopted);
  }

  compact({ snapshot, keepFrom }: Of<"compact">): ReturnType<World["compact"]> {
    return this.#drivers.storage.compact(snapshot, keepFrom);
  }

  checkDisk(): ReturnType<World["checkDisk"]> {
    return this.#drivers.storage.check();
  }

  peers({ peers }: Of<"peers">): void {
    this.#drivers.transport.updatePeers(peers);
  }

  send({ to, message, urgent }: Of<"send">): void {
    this.#drivers.transport.send(to, message, { urgent });
  }

  promptAgent(agent: string): void {
    this.#drivers.transport.promptAgent(agent);
  }

  async probe(
    { target, spec, timeoutMs, keepOpenMs, wasDown }: Of<"probe">,
    onClosed: () => void,
  ): ReturnType<World["probe"]> {
    const keepOpen = keepOpenMs === undefined ? undefined : { forMs: keepOpenMs, onClosed };
    const result = await this.#drivers.prober.run(spec, timeoutMs, target, keepOpen, wasDown);
    this.#drivers.tallies.onProbed(target, result);
    return result;
  }

  look({ group }: Of<"look">): ReturnType<World["look"]> {
    return this.#drivers.actuator.look(group);
  }

  preflight(effect: Of<"preflight">): ReturnType<World["preflight"]> {
    return this.#drivers.actuator.preflight(effect);
  }

  async actuate(effect: Of<"actuate" | "update_records">): ReturnType<World["actuate"]> {
    const outcome = await this.#drivers.actuator.run(effect);
    this.#drivers.tallies.onOutcome(effect.key, outcome);
    return outcome;
  }

  cancel({ key }: Of<"cancel">): void {
    this.#drivers.actuator.cancel(key);
  }

  powerOff(effect: Of<"power_off">): ReturnType<World["powerOff"]> {
    return this.#drivers.actuator.powerOff(effect);
  }

  notify(effect: Of<"notify">): ReturnType<World["notify"]> {
    return this.#drivers.notifications.send(effect);
  }

  alarm(effect: Of<"alarm">): ReturnType<World["alarm"]> {
    return this.#drivers.notifications.alarm(effect);
  }

  halt(exit: number, reason: string, thrown: unknown): void {
    const { log } = this.#drivers;
    if (exit === 0) log.info({}, reason);
    else {
      const message = thrown instanceof Error ? `${reason}: ${thrown.message}` : reason;
      log.fatal({ code: codeOf(thrown) ?? "halt", exit, ...stackOf(thrown) }, message);
    }
    this.#end(exit);
  }
}
