/**
 * Puts back what the next reload or start depends on, and what others may change at any time: standby.signal, the
 * agent's settings, and the guard of recovery.ts. A change that the server has already loaded shows in the readings
 * instead, and gets a `sync` or a `rejoin`.
 */
import type { DataFacts } from "../../../core/model/database/data.js";
import { guardArchive, isGuarded, plain, readConfiguration } from "./recovery.js";
import { type Server, SIGNAL } from "./server.js";
import type { Session } from "./session.js";
import { SETTINGS_FILE, type Settings, storeSettings } from "./settings.js";

const LOOK_EVERY_MS = 5000;
const LOADED = `name, setting FROM pg_settings WHERE sourcefile LIKE '%/${SETTINGS_FILE}' AND setting ~ '^$|pointsman_'
  AND name IN ('primary_conninfo', 'primary_slot_name', 'synchronous_standby_names')`;

export class GuardUpkeep {
  /** The agent has promoted the running server. Any other primary may be a restore in progress. */
  isPromoted = false;
  readonly #server: Server;
  readonly #readings: Session;
  #isDue = false;
  #lookAtMs = 0;

  constructor(server: Server, readings: Session) {
    this.#server = server;
    this.#readings = readings;
  }

  async onRead(facts: DataFacts, isJobRunning: boolean): Promise<DataFacts> {
    if (facts.following === undefined && !(facts.role === "primary" && this.isPromoted)) this.#isDue = false;
    else if (!isJobRunning && performance.now() >= this.#lookAtMs) {
      this.#lookAtMs = performance.now() + LOOK_EVERY_MS;
      // The job reports a configuration that cannot be read.
      this.#isDue = !(await this.#isIntact(facts.role === "primary").catch(() => false));
    }
    if (!isJobRunning && facts.role !== "primary" && facts.role !== "unknown") this.isPromoted = false;
    return this.#isDue ? { ...facts, needsUpkeep: true } : facts;
  }

  /** Resolves with a line for each thing that it has put back. */
  async run(signal: AbortSignal): Promise<string[]> {
    const server = this.#server;
    if (!this.#isDue) return [];
    const lost = await this.#lostSettings(server.sql, signal);
    const names = Object.keys(lost);
    if (names.length > 0) await storeSettings(server, lost);
    const mark = await server.text(SIGNAL);
    if (mark === null) names.push(SIGNAL);
    if (await server.sql.holds("NOT pg_is_in_recovery()", signal)) await server.seal(true);
    else if (!mark) {
      await server.write(SIGNAL, "");
      if (await guardArchive(server, "standby")) await server.sql.run("SELECT pg_reload_conf()", signal);
    }
    this.#isDue = false;
    return names.map((name) => `${name} was put back`);
  }

  async #isIntact(isPrimary: boolean): Promise<boolean> {
    const server = this.#server;
    return (
      (isPrimary ? await server.isSealed() : (await server.text(SIGNAL)) !== null) &&
      (await isGuarded(server, isPrimary ? "primary" : "standby")) &&
      Object.keys(await this.#lostSettings(this.#readings)).length === 0
    );
  }

  /** The agent's settings that the running server still has, but its file has lost. */
  async #lostSettings(sql: Session, signal?: AbortSignal): Promise<Settings> {
    const loaded = await sql.rows<Record<"name" | "setting", string>>(LOADED, signal);
    const { main, auto } = await readConfiguration(this.#server);
    const lost = loaded.filter(
      ({ name, setting }) => plain((auto.get(name) ?? main.get(name))?.value) !== plain(setting),
    );
    return Object.fromEntries(lost.map(({ name, setting }) => [name, setting]));
  }
}
