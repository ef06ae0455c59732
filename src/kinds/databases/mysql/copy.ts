/** Replaces this server's data with the source's. The directory is marked first, so half a copy is never promoted. */
import { randomUUID } from "node:crypto";
import type { SiteId } from "../../../core/base/ids.js";
import type { Report } from "../driver.js";
import { hasRoom } from "../kept.js";
import { run } from "../programs.js";
import { countShared } from "./binary-log.js";
import { copyAside, hasOld, moveAside, removeOld } from "./old-data.js";
import { watcher } from "./progress.js";
import { ownBytes, requireCopyable, requireSpace } from "./proof.js";
import type { Server } from "./server.js";
import { PREAMBLE, quote, type Session } from "./session.js";

/** The size of a copy is only an estimate. */
const MARGIN = 1.2;

interface Order {
  readonly from: SiteId;
  readonly source: Session;
  readonly report: Report;
  /** Saves the stopped server's files. */
  readonly keep: (() => Promise<void>) | undefined;
}

export async function copy(server: Server, order: Order, signal: AbortSignal): Promise<void> {
  const { from, source, report } = order;
  await server.requireReadOnlyStart();
  const bytes = await requireCopyable(server, from, source, signal);
  await prepare(server, order, bytes, signal);
  const watch = watcher(server, source, bytes, (sizes) => report(`copying: ${sizes}`), signal);
  try {
    await server.dialect.copy(server, from, watch, signal);
  } catch (error) {
    // The server might go on by itself.
    await server.halt(0, signal);
    throw error;
  }
  await markRebuilt(server);
}

/** Ends a copy or a flashback, after which all of the server's transactions are the source's. */
export async function markRebuilt(server: Server): Promise<void> {
  const state = await server.state();
  await server.setMark({ role: "replica", trusted: countShared(state, state.logged) });
}

/** Leaves a running server that may be overwritten. */
async function prepare(
  server: Server,
  { from, source, report, keep }: Order,
  bytes: number,
  signal: AbortSignal,
): Promise<void> {
  const { dialect } = server;
  report("copying");
  const isWhole = (await server.contents()) === "database";
  if (isWhole) await removeOld(server);
  const hasData = isWhole || (await server.mark()).hasOldFiles === true;
  if (!hasData && (await server.contents()) !== "empty") {
    // Half a copy may have filled the disk.
    await server.halt(0, signal);
    await erase(server, signal);
  }
  if (!hasData || keep !== undefined) return startEmpty(server, keep, signal);

  const isSetAside =
    (await hasOld(server)) ||
    (await hasRoom(server.path(), MARGIN * Math.max(bytes, await ownBytes(server, signal))));
  if (!isSetAside) {
    await requireSpace(server, bytes, signal);
    const watch = watcher(server, source, bytes, (sizes) => report(`trying the copy: ${sizes}`), signal);
    await dialect.readAll?.(server, from, watch);
  }
  if (!dialect.copiesInPlace)
    await startEmpty(server, isSetAside ? () => moveAside(server) : undefined, signal);
  else if (isSetAside) await copyAside(server, signal);
}

async function erase(server: Server, signal: AbortSignal): Promise<void> {
  await server.setMark({ role: "rebuilding" });
  await server.shell("emptying the data directory", 'rm -rf -- "$@"', await server.dataFiles(), { signal });
}

/** Starts a new database that has only the agent's account. */
async function startEmpty(server: Server, keep: Order["keep"], signal: AbortSignal): Promise<void> {
  // The database is created in a directory of its own, because the host's files would be in the way.
  const draft = server.path(`.new-${randomUUID().slice(0, 8)}`);
  const command = [
    ...(await server.dialect.initialize(server, `${draft}.sql`)),
    ...[`--datadir=${draft}`, "--skip-log-bin"],
    // The agent's sandbox can write nowhere else.
    ...[`--tmpdir=${server.path()}`, `--pid-file=${draft}.pid`, `--log-error=${server.path("server.log")}`],
  ];
  const account = `${quote(server.config.user)}@localhost`;
  const stdinText = `${PREAMBLE};\nFLUSH PRIVILEGES;\nCREATE USER ${account} IDENTIFIED BY ${quote(await server.password())};\nGRANT ALL ON *.* TO ${account};\n`;
  await run("creating the data directory", [
    ...(await server.owner()).prefix,
    "mkdir",
    "-p",
    "-m",
    "700",
    server.path(),
  ]);
  await server.halt(0, signal);
  const create = `rm -rf .new-*; umask 077; sql=$1; shift; trap 'rm -f "$sql"' EXIT; cat >"$sql"; "$@" >>server.log 2>&1 || { rm -rf .new-*; echo "see $PWD/server.log"; exit 1; }`;
  await server.shell("creating a database", create, [`${draft}.sql`, ...command], { signal, stdinText });
  await keep?.();
  await erase(server, signal);
  await server.shell(
    "moving the new database",
    'for f in "$1"/*; do [ -e "$(basename "$f")" ] || mv "$f" .; done; rm -rf .new-*',
    [draft],
  );
  await server.boot(signal);
}
