/**
 * A witness's interface to the outside world: routes each effect that the core requests to the driver that performs it.
 */
import type { Log } from "../io/log/log.js";
import type { Prober } from "../kinds/checks/prober.js";
import type { Transport } from "../protocol/transport/transport.js";
import { codeOf, stackOf } from "../runtime/failure.js";
import type { Tallies } from "./metrics/server.js";
import type { Notifications } from "./notifications.js";
import type { World } from "./runtime.js";
import type { Actuator } from "./steps/actuator.js";
import type { Storage } from "./storage/storage.js";

export interface Drivers {
  readonly storage: Storage;
  readonly transport: Transport;
  readonly prober: Prober;
  readonly actuator: Actuator;
  readonly notifications: Notifications;
  readonly tallies: Tallies;
  readonly log: Log;
}

export interface WitnessWorld extends World {
  /** Resolves with the exit code when the witness has stopped or was stopped. */
  readonly ended: Promise<number>;
  /** Exits without waiting for the witness to stop. */
  endAtOnce(exit: number): void;
}

export function witnessWorld(drivers: Drivers): WitnessWorld {
  const { storage, transport, prober, actuator, notifications, tallies, log } = drivers;
  let end: (exit: number) => void = () => undefined;
  const ended = new Promise<number>((resolve) => {
    end = resolve;
  });
  return {
    ended,
    endAtOnce: end,
    persist: (effect) => storage.append(effect),
    adopt: ({ adopted }) => storage.adopt(adopted),
    compact: ({ snapshot, keepFrom }) => storage.compact(snapshot, keepFrom),
    checkDisk: () => storage.check(),
    peers: ({ peers }) => transport.updatePeers(peers),
    send: ({ to, message, urgent }) => transport.send(to, message, { urgent }),
    promptAgent: (agent) => transport.promptAgent(agent),
    look: ({ group }) => actuator.look(group),
    preflight: (effect) => actuator.preflight(effect),
    cancel: ({ key }) => actuator.cancel(key),
    powerOff: (effect) => actuator.powerOff(effect),
    notify: (effect, statusOf) => notifications.send(effect, statusOf),
    alarm: (effect) => notifications.alarm(effect),

    async probe({ target, spec, timeoutMs, keepOpenMs, wasDown }, onClosed) {
      const keepOpen = keepOpenMs === undefined ? undefined : { forMs: keepOpenMs, onClosed };
      const result = await prober.run(spec, timeoutMs, target, keepOpen, wasDown);
      tallies.onProbed(target, result);
      return result;
    },

    async actuate(effect) {
      const outcome = await actuator.run(effect);
      tallies.onOutcome(effect.key, outcome);
      return outcome;
    },

    halt(exit, reason, thrown) {
      if (exit === 0) log.info({}, reason);
      else {
        const message = thrown instanceof Error ? `${reason}: ${thrown.message}` : reason;
        log.fatal({ code: codeOf(thrown) ?? "halt", exit, ...stackOf(thrown) }, message);
      }
      end(exit);
    },
  };
}
