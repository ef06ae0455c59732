/**
 * Finds out why a program cannot be started here, without starting it: for hooks, checks and other user programs.
 *
 * The kernel says "No such file or directory" for an existing script whose interpreter is missing, so the first line is
 * read too. Looked up as `spawn` would, with the PATH that hooks and checks get.
 */
import { constants } from "node:fs";
import { access, open, stat } from "node:fs/promises";
import { basename } from "node:path";
import { commandAsList } from "./command-as-list.js";
import { isVisible, placesOf } from "./search-path.js";

/** What is wrong with a program, and what to do. */
export interface StartFault {
  /** Names the program: "/usr/local/bin/hook does not exist". */
  readonly message: string;
  /** In the imperative, without a capital and a full stop: "install it". */
  readonly remedy: string;
}

/** How much of a script the kernel reads to find its interpreter (BINPRM_BUF_SIZE). Unit: bytes. */
const FIRST_LINE_BYTES = 256;
/** An interpreter may be a script itself; this is how many levels the kernel follows. */
const INTERPRETERS_MAX = 4;
/** Interpreters that treat a carriage return after their options as another option. Perl and Ruby do not. */
const REFUSES_CR = /(?:^|\/)(?:(?:ba|da|k|z)?sh|python[\d.]*)$/;

/** Null: nothing is known that would keep the program from starting. Never rejects. */
export async function startFault(program: string): Promise<StartFault | null> {
  return faultOf(program, INTERPRETERS_MAX);
}

async function faultOf(program: string, interpretersLeft: number): Promise<StartFault | null> {
  let fault: StartFault | null = null;
  for (const place of placesOf(program)) {
    const found = await faultOfFile(place, interpretersLeft);
    // One further down the PATH is started instead.
    if (found === null) return null;
    // A folder of PATH that cannot be searched is no sign that the program is in it.
    if (found !== "absent" && (place === program || isVisible(place))) fault ??= found;
  }
  return fault ?? absent(program);
}

function absent(program: string): StartFault {
  const list = commandAsList(program);
  if (list !== null) {
    const message = `${program.trim().split(/\s/)[0]} is written in one word with its arguments`;
    return { message, remedy: `write ${list}` };
  }
  return program.includes("/")
    ? { message: `${program} does not exist`, remedy: "install it, or correct its path" }
    : { message: `${program} was not found in PATH`, remedy: "install it, or write its full path" };
}

async function faultOfFile(file: string, interpretersLeft: number): Promise<"absent" | StartFault | null> {
  try {
    const found = await stat(file);
    if (!found.isFile()) {
      const what = found.isDirectory() ? "a directory" : "not a regular file";
      return { message: `${file} is ${what}`, remedy: "name the program itself" };
    }
    await access(file, constants.X_OK);
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ENOTDIR") return "absent";
    if (code === "EACCES" && syscall === "stat") {
      const message = `the path ${file} leads through a folder that this user may not enter`;
      return {
        message,
        remedy: `install the program elsewhere, or open that folder (namei -l ${file} shows it)`,
      };
    }
    const message = `${file} may not be run by this user (${code})`;
    return { message, remedy: `allow it, for example with chmod 755 ${file}` };
  }
  return faultOfFirstLine(file, interpretersLeft);
}

/** For a script: whether its interpreter can be started. */
async function faultOfFirstLine(file: string, interpretersLeft: number): Promise<StartFault | null> {
  const line = /^#![ \t]*([^ \t]+)[ \t]*(.*)$/s.exec(await firstLine(file));
  if (line === null || interpretersLeft === 0) return null;
  const [, interpreter = "", argument = ""] = line;
  const isEnv = basename(interpreter) === "env";
  const wanted = isEnv ? programOfEnv(argument) : null;
  // The kernel does not search PATH.
  const fault =
    (await faultOf(interpreter.includes("/") ? interpreter : `./${interpreter}`, interpretersLeft - 1)) ??
    (wanted === null ? null : await faultOf(wanted, interpretersLeft - 1));
  const isWindows =
    fault === null
      ? !isEnv && argument.endsWith("\r") && REFUSES_CR.test(interpreter)
      : (wanted ?? interpreter).endsWith("\r");
  if (isWindows) {
    const message = `${file} was saved with Windows line ends, so its first line does not name its interpreter`;
    return { message, remedy: `save it with Unix line ends, for example with sed -i 's/\\r$//' ${file}` };
  }
  if (fault === null) return null;
  if (wanted !== null && /\s/.test(wanted)) {
    const message = `the first line of ${file} gives env a program and its arguments as one word`;
    return { message, remedy: `write #!${interpreter} -S ${wanted}` };
  }
  const message = `${file} needs an interpreter that cannot be started: ${fault.message}`;
  return { message, remedy: "install it, or correct the first line of the script" };
}

/** The program that `env` will start; null: unknown. `env` receives the rest of the line as one argument. */
function programOfEnv(argument: string): string | null {
  const [, split] = /^(?:-S|--split-string=?)\s*(.*)$/s.exec(argument) ?? [];
  if (split === undefined) return argument === "" || /^-|=/.test(argument) ? null : argument;
  const program = split.split(/\s+/).find((word) => !/^\w+=/.test(word));
  return program === undefined || !/^[\w./+]/.test(program) ? null : program;
}

/** Without its line ending; empty for a file that is executable but not readable. */
async function firstLine(file: string): Promise<string> {
  try {
    const handle = await open(file, constants.O_RDONLY | constants.O_NONBLOCK);
    try {
      const { buffer, bytesRead } = await handle.read(Buffer.alloc(FIRST_LINE_BYTES), 0, FIRST_LINE_BYTES, 0);
      return buffer.toString("latin1", 0, bytesRead).split("\n", 1)[0] ?? "";
    } finally {
      await handle.close();
    }
  } catch {
    return "";
  }
}
