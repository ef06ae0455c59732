/** What a standby of Redis or Valkey lacks of the serving site's users and settings. */
import type { SiteId } from "../../../../core/base/ids.js";
import { shellWord } from "../../../../io/exec/shell-word.js";
import { printableLine } from "../../../../io/log/printable.js";
import { keepCopy } from "../../setup/lines.js";
import { type Needs, SetupError } from "../../setup/product.js";
import { type Line, readSettings } from "../config-file.js";
import type { Server } from "../server.js";
import type { Session } from "../session.js";
import { settingDifferences } from "../unreplicated.js";
import { missingUsers, needsNoPassword, runningUsers, storedUsers } from "../users.js";
import { authLines, clientOf } from "./client.js";

type Differences = Required<Pick<Needs, "logins" | "notes">>;

/** `isRunning`: this server is a replica that admits the agent. */
export async function compareWith(server: Server, serving: SiteId, isRunning: boolean): Promise<Differences> {
  const sessions = new AbortController();
  try {
    const primary = await server.connect(sessions.signal, server.address(serving));
    const own = isRunning ? await server.connect(sessions.signal) : null;
    const { logins, notes } = await compareUsers(server, own, primary, serving);
    const settings = await settingDifferences(server, own, primary, serving);
    return { logins, notes: [...notes, ...settings.map((one) => `A setting differs: ${one}.`)] };
  } finally {
    sessions.abort();
  }
}

async function compareUsers(
  server: Server,
  own: Session | null,
  primary: Session,
  serving: SiteId,
): Promise<Differences> {
  const { users: stored, file } = await storedUsers(server.config.config);
  const theirs = await runningUsers(server, primary);
  const settings = await readSettings(server.config.config);
  const isWider = (name: string): boolean =>
    needsNoPassword(stored, name, settings) && !needsNoPassword(theirs, name, {});
  const open = own === null ? [...stored.keys()].filter(isWider) : [];
  if (open.length > 0)
    throw new SetupError(
      `this standby would admit ${open.join(" and ")} without a password, unlike site ${serving}: correct that in ${file}`,
    );
  const missing = [
    ...(await missingUsers(stored, theirs, primary)),
    ...(own === null ? [] : await missingUsers(await runningUsers(server, own), theirs, primary)),
  ];
  const [names, shown, notes]: [string[], string[], string[]] = [[], [], []];
  for (const [name, { written }] of theirs) {
    if (!missing.some((one) => one.name === name)) continue;
    const declaredIn = stored.get(name)?.line?.file ?? file;
    // An included file is somebody else's to write, and the server would misread a quotation mark.
    if (declaredIn !== file || /["']/.test(name + written)) {
      notes.push(
        `warning: only site ${serving} admits ${name}: copy its rules from ACL LIST there to ${declaredIn}`,
      );
      continue;
    }
    names.push(name);
    shown.push(printableLine(`# user ${name} ${written.replace(/(?<= )#\S+/g, "#(hidden)")}`));
  }
  if (names.length === 0) return { logins: [], notes };
  const replaced = names.flatMap((name) => stored.get(name)?.line ?? []);
  const pattern = `^user (${names.map(literally).join("|")}) `;
  // The hashes stay in a variable and in pipes: `printf` is built into the shell, so no command line shows them.
  const logins = [
    ...shown,
    ...authLines(server),
    `users=$(${await clientOf(server, serving)} ACL LIST | grep -E ${shellWord(pattern)})`,
    ...(own === null ? [] : [await applyLine(server)]),
    await keepCopy(file),
    ...replaced.map(deleteLine),
    `printf '\\n%s\\n' "$users" >> ${shellWord(file)}`,
  ];
  return { logins, notes };
}

/** Sets `$users` in the running server. The client does not fail for a command that it has read from its input. */
async function applyLine(server: Server): Promise<string> {
  const commands = `printf '%s\\n' "$users" | sed -E 's/^user ([^ ]+)/ACL SETUSER \\1 reset/'`;
  return `${commands} | ${await clientOf(server)} | awk '$0 != "OK" { print; bad = 1 } END { exit bad || !NR }'`;
}

/** A server does not start if a user is declared twice. */
function deleteLine({ file, name, words: [user = ""] }: Line): string {
  const script = `/^\\s*${name}\\s+["']?${literally(user).replaceAll("/", "\\/")}["']?(\\s|$)/d`;
  return `sed -i -E --follow-symlinks ${shellWord(script)} ${shellWord(file)}`;
}

/** An extended regular expression that matches the text. */
function literally(text: string): string {
  return text.replace(/[.*+?^$(){|[\\]/g, "\\$&");
}
