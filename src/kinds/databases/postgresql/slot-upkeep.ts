/**
 * What slots need between switches. Readings only look for that work, and the `upkeep` job does it.
 *
 * A user's slot is dropped only on a standby, and only if the primary has it too.
 */
import type { SiteId } from "../../../core/base/ids.js";
import type { DataFacts } from "../../../core/model/database/data.js";
import { poll } from "../poll.js";
import { logDisk, logRoom } from "./log-room.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";
import { slotOf } from "./settings.js";
import { failoverSlotsAt, lostFailoverSlots, readSlots, type Slot } from "./slots.js";

const LOOK_EVERY_MS = { primary: 1000, standby: 3000 };
/** A standby that has not streamed for this long no longer takes over, so consumers need not wait for it. */
const AWAY_MS = 15_000;

/** Resolves with a line for people. */
type Task = (signal: AbortSignal) => Promise<string>;

export class SlotUpkeep {
  readonly #server: Server;
  readonly #readings: Session;
  readonly #seenAtMs = new Map<SiteId, number>();
  #facts: DataFacts | null = null;
  /** Each job replaces this object, so that a look from before its end cannot ask for another. */
  #look = { isDue: false, nextAtMs: 0 };

  constructor(server: Server, readings: Session) {
    this.#server = server;
    this.#readings = readings;
  }

  /** Adds what the last look has found. A reading never waits for a look, which may ask another site. */
  onRead(facts: DataFacts): DataFacts {
    const { role } = facts;
    if (role !== "primary" && role !== "standby") return facts;
    for (const site of this.#facts?.role === "primary" ? presentSites(facts) : this.#server.others)
      this.#seenAtMs.set(site, performance.now());
    // A standby may take over as soon as it streams.
    if (presentSites(facts).length > presentSites(this.#facts).length)
      this.#look = { isDue: false, nextAtMs: 0 };
    this.#facts = facts;
    const look = this.#look;
    if (performance.now() >= look.nextAtMs) {
      look.nextAtMs = Infinity;
      // The check reports a server whose slots cannot be read.
      void this.#tasks(this.#readings)
        .catch(() => [])
        .then((tasks) => {
          look.isDue = tasks.length > 0;
          look.nextAtMs = performance.now() + LOOK_EVERY_MS[role];
        });
    }
    return look.isDue ? { ...facts, needsUpkeep: true } : facts;
  }

  async run(signal: AbortSignal): Promise<string[]> {
    const lines: string[] = [];
    for (const task of await this.#tasks(this.#server.sql, signal)) lines.push(await task(signal));
    this.#look = { isDue: false, nextAtMs: 0 };
    return lines;
  }

  /** Without an agent, consumers would wait for a lost standby for ever. */
  async release(signal: AbortSignal): Promise<void> {
    if ((await this.#server.role(signal)) === null) return;
    for (const task of await this.#holdConsumers([], this.#server.sql, signal)) await task(signal);
  }

  async #tasks(sql: Session, signal?: AbortSignal): Promise<Task[]> {
    const { role, following } = this.#facts ?? {};
    const slots = await readSlots(sql, signal);
    const tasks = await this.#giveUpLog(slots, sql, signal);
    // Patroni has its own rules for logical slots. A read-only server that follows nobody may resume as the primary.
    if (this.#server.isUnderPatroni || (role !== "primary" && following === undefined)) return tasks;
    const isNeeded = role === "primary" && slots.some((slot) => slot.hasFailover);
    tasks.push(...(await this.#holdConsumers(isNeeded ? this.#server.others : [], sql, signal)));
    if (following !== undefined) tasks.push(...(await this.#dropMoved(slots, following, sql, signal)));
    return tasks;
  }

  /**
   * Empties the slots that would fill the disk: a new copy costs less than a stopped primary. Each slot remains, or
   * Patroni would reserve log again.
   */
  async #giveUpLog(slots: readonly Slot[], sql: Session, signal?: AbortSignal): Promise<Task[]> {
    const disk = await logDisk(this.#server);
    if (disk.free >= disk.reserve) return [];
    const { free, reserve, kept } = await logRoom(this.#server, sql, signal);
    // The data itself may be filling the disk, and then this standby has to take over.
    const { followers = [], waitsFor = [] } = this.#facts ?? {};
    const needed = followers.filter(({ site }) => waitsFor.includes(site)).map(({ site }) => slotOf(site));
    return slots
      .filter(({ name }) => !needed.includes(name))
      .filter(({ isOurs, heldBytes }) => isOurs && free < reserve && heldBytes > Math.max(free, kept))
      .map(({ name }) => async (signal) => {
        const end = `SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_name = '${name}' AND active`;
        await poll(async () => (await sql.run(end, signal)) === "", signal, 3000);
        // As one request, which the server finishes even if the job is cancelled.
        const replace = `SELECT pg_drop_replication_slot('${name}'), pg_create_physical_replication_slot('${name}') \\; CHECKPOINT`;
        await sql.runSlow(replace, signal);
        return `slot ${name} has given up its log, because the disk was nearly full`;
      });
  }

  /** A consumer that got ahead of a standby would skip changes after a failover. The user's own entries stay. */
  async #holdConsumers(sites: readonly SiteId[], sql: Session, signal?: AbortSignal): Promise<Task[]> {
    const setting = await sql.run("SELECT current_setting('synchronized_standby_slots', true)", signal);
    const listed: string[] = setting.match(/\w+/g) ?? [];
    const isRecent = (site: SiteId): boolean => performance.now() - (this.#seenAtMs.get(site) ?? 0) < AWAY_MS;
    const awaited = sites.filter((site) =>
      listed.includes(slotOf(site)) ? isRecent(site) : presentSites(this.#facts).includes(site),
    );
    const wanted = [...listed.filter((name) => !name.startsWith("pointsman_")), ...awaited.map(slotOf)];
    if (wanted.join() === listed.join()) return [];
    const task: Task = async (signal) => {
      await this.#server.apply({ synchronized_standby_slots: wanted.join() }, signal);
      return `logical consumers wait for ${awaited.join(" and ") || "no other site"}`;
    };
    return [task];
  }

  /**
   * PostgreSQL synchronises no slot while a former primary has its own of the same name. But a new copy becomes usable
   * only once its consumer reads, so until one does, the old slots are kept for a rollback, unless replay has
   * invalidated them.
   */
  async #dropMoved(
    slots: readonly Slot[],
    source: SiteId,
    sql: Session,
    signal?: AbortSignal,
  ): Promise<Task[]> {
    const old = slots.filter((slot) => slot.hasFailover && !slot.isSynced && !slot.isActive);
    const lost = await lostFailoverSlots(sql, signal);
    if (old.length === 0 && lost.length === 0) return [];
    const theirs = await failoverSlotsAt(this.#server, source, signal).catch(() => []);
    const hasRead = theirs.some(({ confirmed }) => old.every((slot) => confirmed > slot.confirmed));
    return [...lost, ...(hasRead ? old.map(({ name }) => name) : [])]
      .filter((name) => theirs.some((slot) => slot.name === name))
      .map((name) => async (signal) => {
        await this.#server.sql.run(
          `SELECT pg_drop_replication_slot('${name}') WHERE pg_is_in_recovery()`,
          signal,
        );
        return `slot ${name} was dropped here, because it has moved to site ${source}`;
      });
  }
}

/** The sites that may take over. */
function presentSites(facts: DataFacts | null): SiteId[] {
  return [...(facts?.followers ?? []).map(({ site }) => site), ...(facts?.waitsFor ?? [])];
}
