/** Keeps the guard of recovery.ts before a standby's restore_command, which may be set or changed at any time. */
import type { DataFacts } from "../../../core/model/data.js";
import { guardArchive, isStandbyGuarded } from "./recovery.js";
import { type Server, SIGNAL } from "./server.js";

const LOOK_EVERY_MS = 5000;

export class GuardUpkeep {
  readonly #server: Server;
  #isDue = false;
  #lookAtMs = 0;

  constructor(server: Server) {
    this.#server = server;
  }

  async onRead(facts: DataFacts): Promise<DataFacts> {
    if (facts.following === undefined) this.#isDue = false;
    else if (performance.now() >= this.#lookAtMs) {
      this.#lookAtMs = performance.now() + LOOK_EVERY_MS;
      // The job reports a configuration that cannot be read.
      this.#isDue = !(await isStandbyGuarded(this.#server).catch(() => false));
    }
    return this.#isDue ? { ...facts, needsUpkeep: true } : facts;
  }

  async run(signal: AbortSignal): Promise<void> {
    const server = this.#server;
    if (this.#isDue && (await server.text(SIGNAL)) === "" && (await guardArchive(server, "standby")))
      await server.sql.run("SELECT pg_reload_conf()", signal);
    this.#isDue = false;
  }
}
