/** The jobs of a server that is the primary. Each resolves with a line for people. */

import type { Sync } from "../contract.js";
import { DatabaseError } from "../error.js";
import { poll } from "../poll.js";
import { guardArchive } from "./recovery.js";
import { type Server, SIGNAL } from "./server.js";
import { HOLD, IS_DURABLE, NO_STANDBY, slotOf, standbyNames, storeSettings } from "./settings.js";
import type { Streams } from "./streams.js";

/** A transaction that writes no log would not wait for standbys. */
export const WRITE = "SELECT pg_logical_emit_message(true, 'pointsman', '')";
/** A job that waited for a dead standby would hold up the `sync` that ends the wait. */
const LOCAL_WRITE = `BEGIN; SET LOCAL synchronous_commit = local; ${WRITE}; COMMIT`;
export const NAMES = "SHOW synchronous_standby_names";

/**
 * Commits wait only once the checkpointer has loaded the setting, which it does between checkpoints. The first
 * checkpoint may have overtaken the reload's signal.
 */
export async function proveWait(server: Server, signal: AbortSignal): Promise<void> {
  await server.sql.runSlow("CHECKPOINT; CHECKPOINT", signal);
}

/** The `sync` job. */
export class StandbySync {
  readonly #server: Server;
  readonly #streams: Streams;
  /** The checkpointer is known to have told the backends that commits wait. */
  #isWaitProven = false;

  constructor(server: Server, streams: Streams) {
    this.#server = server;
    this.#streams = streams;
  }

  async run({ sites, awaitsStandby }: Sync, signal: AbortSignal): Promise<string> {
    const server = this.#server;
    const { sql } = server;
    if ((await server.role(signal)) !== "primary")
      throw new DatabaseError("PostgreSQL does not answer as a primary");
    for (const site of sites) server.address(site);
    const { impostors } = sites.length === 0 ? {} : await this.#streams.read(signal);
    const impostor = impostors?.find(({ site }) => sites.includes(site));
    if (impostor !== undefined)
      throw new DatabaseError(
        `another server would confirm commits for site ${impostor.site}: give the one at ${impostor.address} its own application_name and primary_slot_name`,
      );
    const names = awaitsStandby ? NO_STANDBY : standbyNames(sites);
    if (names !== "" && !(await sql.holds(IS_DURABLE, signal)))
      throw new DatabaseError(
        "`loss: none` needs `synchronous_commit = on` and `fsync = on` in postgresql.conf",
        "database_setup",
      );
    const before = await sql.run(NAMES, signal);
    this.#isWaitProven = names !== "" && (before === HOLD || (before !== "" && this.#isWaitProven));
    // No commit can be released during the checkpoints below, so a long checkpoint comes before commits wait.
    if (names !== "" && before === "") await sql.runSlow("CHECKPOINT", signal);
    await server.apply({ synchronous_standby_names: names }, signal);
    if (names === "") {
      // This write returns once the checkpointer has released the commits.
      await sql.runSlow(WRITE, signal);
      return "commits wait for no other site";
    }
    if (!this.#isWaitProven) await proveWait(server, signal);
    this.#isWaitProven = true;
    // A sender that has not loaded the setting could still release commits for a site that is no longer listed.
    const isListed = `lower(application_name) = ANY ('{${sites.map(slotOf).join()}}')`;
    const isLoaded = `NOT EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming' AND replay_lsn <= sent_lsn AND (sync_priority > 0) <> (${isListed}))`;
    if (!(await poll(() => sql.holds(isLoaded, signal), signal, 3000)))
      throw new DatabaseError("a WAL sender has not loaded synchronous_standby_names yet");
    // Waiting commits are only looked at when a standby replies, so give it something to reply to.
    await sql.run(LOCAL_WRITE, signal);
    return `commits wait for ${sites.join(" and ") || "a standby"}`;
  }
}

export async function verify(server: Server, signal: AbortSignal): Promise<string> {
  if ((await server.role(signal)) !== "primary")
    throw new DatabaseError("PostgreSQL does not answer as a primary");
  if ((await server.sql.run(NAMES, signal)) === HOLD)
    throw new DatabaseError("PostgreSQL still holds its commits");
  const locally = (why: string): Promise<string> =>
    server.sql.run(LOCAL_WRITE, signal).then(() => `a test write was committed locally${why}`);
  const host = server.place.addresses[0]?.split("/")[0];
  if (host === undefined) return locally("");
  const started = "SELECT extract(epoch FROM pg_postmaster_start_time())";
  const address = { host, port: Number(await server.sql.run("SHOW port", signal)) };
  return server.remote(address, async (session) => {
    const answer = await session.run(started, signal).catch((error: Error) => error);
    if (answer instanceof Error) {
      if (!(await server.isListening(address, signal))) throw answer;
      return locally(
        `, because the server answers at ${host} but refuses the login of ${server.config.user} there`,
      );
    }
    if (answer !== (await server.sql.run(started, signal)))
      throw new DatabaseError(`another PostgreSQL server answers at ${host}`);
    await session.run(LOCAL_WRITE, signal);
    return `a test write through ${host} was committed`;
  });
}

/** Only a running primary loses standby.signal: any other server would become a second primary. */
export async function release(server: Server, signal: AbortSignal): Promise<string> {
  if ((await server.contents()) !== "database") return "there is no database";
  const role = await server.role(signal);
  // A primary that is only slow would be left to start read-only, with no agent to promote it.
  if (role === null && (await server.postmaster()) !== null && !(await server.staysReadOnly()))
    throw new DatabaseError("PostgreSQL does not answer, so its role is unknown");
  if ((await server.text(SIGNAL)) === "") await guardArchive(server, "none");
  const settings = { synchronous_standby_names: "" };
  await (role === null ? storeSettings(server, settings) : server.apply(settings, signal));
  if (role !== "primary") return "PostgreSQL stays read-only";
  if (await guardArchive(server, "none")) await server.sql.run("SELECT pg_reload_conf()", signal);
  await server.write(SIGNAL, null);
  return "commits wait for no other site, and PostgreSQL starts writable";
}
