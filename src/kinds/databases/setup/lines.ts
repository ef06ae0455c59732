/** Shell commands that the guided setup prints for root. Each can be repeated. */
import { stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { shellWord } from "../../../io/exec/shell-word.js";
import { exists } from "../../../io/files.js";
import type { Instance } from "./product.js";
import { SetupError } from "./product.js";

/** Feeds `text` to the command as a quoted here-document, so that the shell expands nothing in it. */
export function withInput(command: string, text: readonly string[]): string[] {
  return text.length === 0 ? [] : [`${command} <<'END'`, ...text, "END"];
}

/** Appends `text` to the file, after a blank line in case the file does not end with a newline. */
export function appendTo(file: string, text: readonly string[]): string[] {
  return text.length === 0 ? [] : withInput(`cat >> ${shellWord(file)}`, ["", ...text]);
}

/** A name beside `path` that is not in use, for what it was before the setup. */
export async function nameForOld(path: string): Promise<string> {
  let name = `${path}.before-pointsman`;
  for (let number = 2; await exists(name); number++) name = `${path}.before-pointsman-${number}`;
  return name;
}

/** Copies the file, with its owner and mode. Running the line again overwrites no earlier copy. */
export async function keepCopy(file: string): Promise<string> {
  return `cp -p --backup=numbered ${shellWord(file)} ${shellWord(await nameForOld(file))}`;
}

/**
 * Keeps the unit from starting while the data directory lacks `entry`. At a reboot, it would otherwise create half a
 * database there, or a new one.
 */
export async function stayDownLines({ unit, data }: Instance, entry: string): Promise<string[]> {
  const file = `/etc/systemd/system/${unit}.service.d/zz-pointsman-empty.conf`;
  if (unit === null || (await exists(file))) return [];
  const text = ["[Unit]", `ConditionPathExists=${join(data, entry).replaceAll("%", "%%")}`];
  return [`mkdir -p ${shellWord(dirname(file))}`, ...appendTo(file, text), "systemctl daemon-reload"];
}

export function restartLine({ unit, name }: Instance, after: readonly string[]): string {
  if (unit !== null) return `systemctl restart ${shellWord(unit)}`;
  throw new SetupError(`${name} has no unit of its own. Run this as root, and restart it:`, ...after);
}

export function restartHarm({ name }: Instance): string {
  return `They RESTART ${name}, which disconnects its clients.`;
}

/**
 * Stops the server, and moves its files into a new directory beside `data`, which may be a mount point.
 * `spared`: patterns of the files that stay. `what`: the database, for people.
 */
export async function setAside(
  { unit, pid, name, data }: Instance,
  what: string,
  spared: readonly string[] = [],
): Promise<{ readonly lines: string[]; readonly harm: string }> {
  const aside = await nameForOld(data);
  const [from, to] = [data, aside].map(shellWord);
  const { uid, gid } = await stat(data);
  const except = ["lost+found", ...spared].map((pattern) => `! -name ${shellWord(pattern)}`).join(" ");
  const kill = pid === null ? [] : [`kill ${pid}; while [ -e /proc/${pid}/cwd ]; do sleep 1; done`];
  return {
    lines: [
      ...(unit === null ? kill : [`systemctl stop ${shellWord(unit)}`]),
      `mkdir -m 700 ${to}; chown ${uid}:${gid} ${to}`,
      `find ${from}/ -mindepth 1 -maxdepth 1 ${except} -exec mv -t ${to} {} +`,
    ],
    harm: `The standby must begin empty, but this host has ${what}. They STOP ${name} here, and MOVE that to ${aside}. Nothing is deleted.`,
  };
}
