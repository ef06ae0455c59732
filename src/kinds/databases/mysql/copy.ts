/** Replaces this server's data with the source's. The directory is marked first, so half a copy is never promoted. */
import { randomUUID } from "node:crypto";
import type { SiteId } from "../../../core/base/ids.js";
import type { Report } from "../driver.js";
import { hasRoom, sizeText } from "../kept.js";
import { run } from "../programs.js";
import { copyAside, hasOld, moveAside, removeOld } from "./old-data.js";
import { ownBytes, requireCopyable, requireSpace } from "./proof.js";
import type { Server } from "./server.js";
import { PREAMBLE, quote, type Session } from "./session.js";

const WATCH_MS = 2000;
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
  await prepare(server, order, signal);

  // A copy would wait for hours for a source that has vanished.
  const lost = new AbortController();
  let size = "";
  const watch = setInterval(() => {
    report(`copying${size}`);
    source.run("DO 0", signal, 30_000).catch((error: Error) => lost.abort(error));
    ownBytes(server, signal).then(
      (bytes) => (size = `: ${sizeText(bytes)} so far`),
      () => {},
    );
  }, WATCH_MS);
  try {
    await server.dialect.copy(server, from, AbortSignal.any([signal, lost.signal]));
  } catch (error) {
    // The server might go on by itself.
    await server.halt(0, signal);
    throw lost.signal.reason ?? error;
  } finally {
    clearInterval(watch);
  }
  await server.setMark({ role: "replica" });
}

/** Leaves a running server that may be overwritten. */
async function prepare(
  server: Server,
  { from, source, report, keep }: Order,
  signal: AbortSignal,
): Promise<void> {
  const { dialect } = server;
  await server.requireReadOnlyStart();
  const bytes = await requireCopyable(server, from, source, signal);
  await dialect.requireExactCopy?.(server, from, source, signal);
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

  const isKept =
    (await hasOld(server)) ||
    (await hasRoom(server.path(), MARGIN * Math.max(bytes, await ownBytes(server, signal))));
  if (!isKept) {
    await requireSpace(server, bytes, signal);
    await dialect.readAll?.(server, from, signal);
  }
  if (!dialect.copiesInPlace) await startEmpty(server, isKept ? () => moveAside(server) : undefined, signal);
  else if (isKept) await copyAside(server, signal);
}

async function erase(server: Server, signal: AbortSignal): Promise<void> {
  await server.setMark({ role: "rebuilding" });
  await server.shell("emptying the data directory", 'rm -rf -- "$@"', await server.dataFiles(), { signal });
}

/** Starts a new database that has only the agent's account. */
async function startEmpty(server: Server, keep: Order["keep"], signal: AbortSignal): Promise<void> {
  // It is created in a directory of its own, because the host's files would be in the way.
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
