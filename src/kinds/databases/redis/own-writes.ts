/** Whether a server has been writable behind its agent's back. Only its log shows that after a restart. */
import type { Marker } from "./marker.js";
import type { Server } from "./server.js";
import type { Session } from "./session.js";

const PROMOTED = "MODE enabled|:M .*Ready to accept";
const SYNCED = "sync: Finished with success|Successful partial resync";
const TIME = "[0-9]+ [A-Za-z]{3} [0-9]{4} [0-9:.]+";

/** Whether the server has been promoted by hand since another site's marker. */
export async function hasOwnWrites(
  server: Server,
  session: Session,
  last: Marker,
): Promise<boolean | "unknown"> {
  if (last.site === server.place.site || last.timeline === (await session.info()).timeline) return false;
  const line = await lastChangeOfRole(server, session, last);
  return line === null ? "unknown" : new RegExp(PROMOTED).test(line);
}

/** Whether a restored primary has been promoted by hand since its own marker. */
export async function wasPromotedAgain(
  server: Server,
  session: Session,
  last: Marker,
): Promise<boolean | "unknown"> {
  if (last.site !== server.place.site) return false;
  const line = await lastChangeOfRole(server, session, last);
  if (line === "") return false;
  const changedMs = Date.parse(line?.match(TIME)?.[0] ?? "");
  return Number.isNaN(changedMs) || last.wallMs === undefined ? "unknown" : changedMs > last.wallMs;
}

/** The log's last line about a promotion or a sync. Empty: there is none since the marker. Null: unknown. */
async function lastChangeOfRole(server: Server, session: Session, last: Marker): Promise<string | null> {
  const { logfile, loglevel = "" } = await session.settings("log*");
  if (!logfile || !/debug|verbose|notice/.test(loglevel)) return null;
  // A log without such a line proves something only if it goes back to the marker.
  const script = `test -f "$1"; test -r "$1"; tac "$1" "$1.1" 2>/dev/null | grep -aEm 1 "$2" ||
    [ "$(cat "$1.1" "$1" 2>/dev/null | grep -aEom 1 '${TIME}' | date -f - +%s%3N)" -lt "$3" ]`;
  return server
    .shell("reading the log", script, [logfile, `${PROMOTED}|${SYNCED}`, `${last.wallMs ?? 0}`])
    .catch(() => null);
}
