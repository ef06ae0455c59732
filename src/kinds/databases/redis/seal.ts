/**
 * Makes every start that of a replica of nowhere, which takes no writes and lets nobody copy it. The setting is in an
 * included file, because CONFIG REWRITE on a primary would remove it from the server's own file.
 */
import { readFile } from "node:fs/promises";
import { dirname } from "node:path";
import { exists } from "../../../io/files.js";
import { killScript, ownersCommand, run } from "../programs.js";

export const PROCESSES = "redis-server|valkey-server";
/** Nothing can listen on port 0. */
export const NOWHERE = ["127.0.0.1", 0] as const;
export const STANDBY = `replicaof ${NOWHERE.join(" ")}\nreplica-read-only yes`;
export const PROMOTED = `${STANDBY}\n# promoted`;

const quote = (...words: string[]): string =>
  words.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(" ");

/** Shell lines that set `c` to the server's file, `f` to the included one, and `line` to the include. */
function prelude(config: string): string {
  return `set -e; umask 022; c=${quote(config)}; f=$c.pointsman; line="include \\"$f\\""`;
}

/** The include must come after every `replicaof`, also one in another included file. */
const APPEND_INCLUDE = `[ "$(grep -iE '^\\s*(include|replicaof|slaveof)\\s' "$c" | tail -n 1)" = "$line" ] || { printf '\\n%s\\n' "$line" >> "$c"; sync -d "$c"; }`;

function writeCommand(config: string, text: string): string[] {
  const script = `${prelude(config)}; ls "$c"
    echo ${quote(text)} > "$f.$$" || { rm -f "$f.$$"; exit 1; }; sync -d "$f.$$"; mv "$f.$$" "$f"; sync -d .
    ${APPEND_INCLUDE}`;
  return ownersCommand(dirname(config), script);
}

/** Puts the include back into a replaced file. Does nothing before the first seal, or after a release. */
export function resealCommand(config: string): string[] {
  const script = `${prelude(config)}
    case $(cat "$f" 2>/dev/null) in ${quote(STANDBY)}*) ${APPEND_INCLUDE};; esac`;
  return ownersCommand(dirname(config), script);
}

export async function writeSeal(config: string, text: string): Promise<void> {
  await run(`writing ${config}.pointsman`, writeCommand(config, text));
}

interface Seal {
  /** The agent's setting is included. */
  readonly isSealed: boolean;
  /** The server is sealed, and no later line could override the setting. */
  readonly isIntact: boolean;
  /** The server is sealed, and the agent has not promoted the running process. */
  readonly isStandby: boolean;
  readonly startsWritable: boolean;
}

export async function readSeal(config: string): Promise<Seal> {
  const own = await readFile(config, "utf8");
  const file = `${config}.pointsman`;
  const included = (await exists(file)) ? (await readFile(file, "utf8")).trim() : "";
  const whole = own.replaceAll(`\ninclude "${config}.pointsman"`, `\n${included}`);
  const isSealed = whole.includes(STANDBY);
  const last = whole.match(/^[ \t]*(replicaof|slaveof) .*/gim)?.at(-1) ?? "no one";
  const isLast = own.match(/^[ \t]*(include|replicaof|slaveof)\s.*/gim)?.at(-1) === `include "${file}"`;
  return {
    isSealed,
    isIntact: isSealed && isLast,
    isStandby: isSealed && included === STANDBY,
    startsWritable: /no one/i.test(last),
  };
}

/**
 * Runs a script in `data` as this user, and then as the owner. With `PrivateUsers`, as in Debian's unit, only root
 * sees the server's working directory; without it, root in the agent's sandbox does not.
 */
export function asBoth(data: string, script: string): string {
  return `(cd ${quote(data)} 2>/dev/null || exit 0; ${script}) && ${quote(...ownersCommand(data, script))}`;
}

/** The second kill is for a server that systemd restarted before it was sealed. */
export function stopCommand(data: string, config: string): string[] {
  const script = `end() { ${asBoth(data, killScript(PROCESSES, "KILL"))}; }
    text=$(grep -qxF "include \\"$0.pointsman\\"" "$0" && cat "$0.pointsman")
    [ "$text" != ${quote(STANDBY)} ] || exit 0
    [ "$text" = ${quote(PROMOTED)} ] || { end; ${quote(...writeCommand(config, PROMOTED))}; }
    end`;
  return ["/bin/sh", "-c", script, config];
}
