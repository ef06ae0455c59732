/** Shared by the endings of a run: the scene, and an assertion that something happens in time. */
import type { Clients } from "./clients.js";
import type { FaultPlayer } from "./fault-player.js";
import type { Hosts } from "./hosts/hosts.js";
import { Violation } from "./violation.js";
import type { World } from "./world.js";

export interface Scene {
  readonly world: World;
  readonly clients: Clients;
  readonly play: FaultPlayer;
  readonly hosts: Hosts;
}

export function demand(
  world: World,
  promise: string,
  withinMs: number,
  what: string,
  holds: () => boolean,
): void {
  const fromMs = world.agenda.nowMs;
  while (!holds()) {
    if (world.agenda.nowMs - fromMs > withinMs) {
      const groups = world.processes.map(
        ({ id, witness }) => `${id} ${JSON.stringify(witness?.state.groups)}`,
      );
      throw new Violation(promise, `not within ${withinMs} ms: ${what}; ${groups.join("; ")}`);
    }
    world.run(50);
  }
}
