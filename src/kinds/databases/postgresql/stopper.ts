/**
 * Stops the server once in a planned move. The drain seals it while clients still write, then shuts it down, and the
 * fence asks for a stop again. Those two stops only check that nothing has changed; any doubt leads to a whole one.
 */
import { isRunning } from "./processes.js";
import { RECOVERY_SIGNAL } from "./recovery.js";
import type { Server } from "./server.js";
import { SETTINGS_FILE } from "./settings.js";

export class Stopper implements Pick<Server, "seal" | "stop"> {
  readonly #server: Server;
  /** The settings as the drain has sealed them, and whether its stop has followed. */
  #sealed: { readonly settings: string | null; readonly isHalted: boolean } | null = null;

  constructor(server: Server) {
    this.#server = server;
  }

  async seal(isPrimary?: boolean): Promise<void> {
    this.#sealed = null;
    await this.#server.seal(isPrimary);
    this.#sealed = { settings: await this.#server.text(SETTINGS_FILE), isHalted: false };
  }

  /** Another job may start the server. */
  forget(): void {
    this.#sealed = null;
  }

  async stop(graceMs: number, signal: AbortSignal): Promise<string> {
    const server = this.#server;
    const sealed = this.#sealed;
    this.#sealed = null;
    if (sealed === null || !(await this.#isShutDownWith(sealed.settings).catch(() => false)))
      return server.stop(graceMs, signal);
    if (sealed.isHalted)
      return (await isRunning(server).catch(() => true))
        ? server.stop(graceMs, signal)
        : "PostgreSQL is stopped already";
    await server.halt(graceMs, signal);
    this.#sealed = { ...sealed, isHalted: true };
    return "PostgreSQL is stopped";
  }

  async #isShutDownWith(settings: string | null): Promise<boolean> {
    const server = this.#server;
    const [now, { isShutDown, isInRecovery }, isSealed, restore] = await Promise.all([
      server.text(SETTINGS_FILE),
      server.control(),
      server.isSealed(),
      server.text(RECOVERY_SIGNAL),
    ]);
    return isShutDown && !isInRecovery && isSealed && restore === null && now === settings;
  }
}
