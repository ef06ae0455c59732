/** A data directory. Its owner could plant links in it, so only programs that run as that owner write there. */
import { constants } from "node:fs";
import { open, readdir, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { shellWord } from "../../io/exec/shell-word.js";
import { DatabaseError } from "./error.js";
import { KeptShells } from "./kept-shells.js";
import { finder, type RunOptions, run } from "./programs.js";

const READ = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
const END_OF_INPUT = "pointsman-end-of-input";
/** A job may run a script beside those of two readings: the periodic one, and the one after the last job. */
const KEPT_SHELLS = 3;

interface Owner {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
  readonly home: string;
  /** The words that run the command after them as the owner. */
  readonly prefix: readonly string[];
}

/** For `catch`. Any other error must not pass for a missing file. */
export function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === "ENOENT") return null;
  throw error;
}

export async function list(directory: string): Promise<string[]> {
  return ((await readdir(directory).catch(nullIfMissing)) ?? []).sort();
}

/** A part of a file, padded with zeros. Null: there is no such file. */
export async function readPart(path: string, offset: number, length: number): Promise<Buffer | null> {
  const file = await open(path, READ).catch(nullIfMissing);
  if (file === null) return null;
  return (await file.read(Buffer.alloc(length), 0, length, offset).finally(() => file.close())).buffer;
}

/**
 * Runs the script only once `END_OF_INPUT` has arrived. A script outlives an agent that is killed, and would otherwise
 * take the closed pipe for the end of its text, and replace a file with an empty one.
 */
function afterWholeInput(script: string): string {
  const read = `sent=$(cat); case $sent in *${END_OF_INPUT}) ;; *) exit 1;; esac`;
  return `${read}; printf %s "\${sent%${END_OF_INPUT}}" | { ${script}\n}`;
}

export class DataDirectory {
  readonly #data: string;
  readonly #usualOwner: string;
  #owner: Owner | null = null;
  #kept: { readonly uid: number; readonly shells: KeptShells } | null = null;
  #isClosed = false;

  constructor(data: string, usualOwner: string) {
    this.#data = data;
    this.#usualOwner = usualOwner;
  }

  path(...names: string[]): string {
    return join(this.#data, ...names);
  }

  async owner(): Promise<Owner> {
    const [data, user] = [this.#data, this.#usualOwner];
    const { uid = 0 } = (await stat(data).catch(() => stat(dirname(data)).catch(nullIfMissing))) ?? {};
    if (uid === 0)
      throw new DatabaseError(
        `\`data\` is ${data}, which is missing or belongs to root: correct it, or run \`install -d -o ${user} -g ${user} -m 700 ${data}\``,
        "database_setup",
      );
    if (this.#owner?.uid === uid) return this.#owner;
    const entry = await run(`looking up user ${uid}`, ["getent", "passwd", `${uid}`], { timeoutMs: 5000 });
    const [name = "", , , gid, , home = "/"] = entry.split(":");
    // Debian's server reads its TLS key through a supplementary group.
    const become =
      uid === process.getuid?.() ? [] : ["setpriv", `--reuid=${uid}`, `--regid=${gid}`, "--init-groups"];
    this.#owner = {
      name,
      uid,
      gid: Number(gid),
      home,
      prefix: [...become, "env", "-C", "/", `HOME=${home}`],
    };
    return this.#owner;
  }

  /** Runs a script as the owner, in the data directory. */
  async shell(
    what: string,
    script: string,
    args: readonly string[] = [],
    options: RunOptions = {},
  ): Promise<string> {
    const { prefix } = await this.owner();
    const { stdinText } = options;
    const body = stdinText ? afterWholeInput(script) : script;
    return run(what, [...prefix, "sh", "-ec", `umask 027; cd "$0"; ${body}`, this.#data, ...args], {
      ...options,
      ...(stdinText && { stdinText: stdinText + END_OF_INPUT }),
    });
  }

  /** Like `shell`, but in a kept one if possible. Errors may be among its output, and it has no `$0` or `$$`. */
  async briefShell(
    what: string,
    script: string,
    args: readonly string[] = [],
    stdinText = "",
  ): Promise<string> {
    const { uid } = await this.owner();
    const body = stdinText ? `printf %s ${shellWord(stdinText)} | { ${script}\n}` : script;
    const whole = `umask 027; cd ${shellWord(this.#data)}; set -- ${args.map(shellWord).join(" ")}; ${body}`;
    const output = this.#kept?.uid === uid ? await this.#kept.shells.run(what, whole) : null;
    return output ?? this.shell(what, script, args, { stdinText });
  }

  /** Has shells wait for `briefShell`, until `close`. They work in /, so the directory can be replaced or unmounted. */
  keepShells(): void {
    if (this.#owner === null || this.#isClosed) return;
    const { uid, prefix } = this.#owner;
    if (this.#kept?.uid !== uid) {
      this.#kept?.shells.close();
      this.#kept = { uid, shells: new KeptShells(prefix, KEPT_SHELLS) };
    }
    this.#kept.shells.prepare();
  }

  close(): void {
    this.#isClosed = true;
    this.#kept?.shells.close();
  }

  async bytes(name: string): Promise<Buffer | null> {
    const file = await open(this.path(name), READ).catch(nullIfMissing);
    return file === null ? null : file.readFile().finally(() => file.close());
  }

  async text(name: string): Promise<string | null> {
    return (await this.bytes(name))?.toString() ?? null;
  }

  /** The pids of the programs with these names (`a|b`) that work in the directory. A pid file may be stale. */
  async processes(names: string, orElse?: string): Promise<number[]> {
    const found = await this.briefShell(
      "listing processes",
      `${finder(names, orElse)}; scan || :; echo $found`,
    );
    return (found.match(/\d+/g) ?? []).map(Number);
  }
}
