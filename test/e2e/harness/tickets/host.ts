/**
 * A site of the lab as a machine of its own, on which Pointsman is installed. It has its own /etc/pointsman, /var/lib
 * and /run, so that the files from `pointsman init` and the supplied units work unchanged.
 *
 * Those are mounts in a namespace that one idle process keeps; nothing of them shows on the real machine.
 */
import { type ChildProcess, execFileSync, type SpawnOptions, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdirSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import type { NetLab } from "../../../support/netns.js";

/** The overlay only adds the mount point to /etc. */
const KEEPER = `set -e
mount -t overlay overlay -o "lowerdir=$0/above-etc:/etc" /etc
mount --bind "$0/etc/pointsman" /etc/pointsman
mount --bind "$1" /var/lib
mount --bind "$0/run" /run
echo ready
read -r _`;

export class Host {
  /** Holds the host's own folders, and the logs of its processes. */
  readonly directory: string;
  /** The built checkout or package that is installed now. */
  root = "";
  /** Stands for the user and the group `pointsman`. */
  witnessUid = 0;
  /** Further mount points, which only this host has. */
  readonly mounts: string[] = [];
  readonly #state: string;
  readonly #keeper: ChildProcess;

  private constructor(directory: string, state: string, keeper: ChildProcess) {
    this.directory = directory;
    this.#state = state;
    this.#keeper = keeper;
  }

  /** `state`: the folder that becomes its /var/lib. */
  static async boot(
    lab: NetLab,
    site: number,
    directory: string,
    state = join(directory, "var/lib"),
  ): Promise<Host> {
    for (const folder of ["above-etc/pointsman", "etc/pointsman", "run", "bin", "node_modules/pointsman"])
      mkdirSync(join(directory, folder), { recursive: true });
    mkdirSync(state, { recursive: true });
    const main = join(directory, "node_modules/pointsman/dist/src/cli/main.js");
    writeFileSync(
      join(directory, "bin/pointsman"),
      `#!/bin/sh\nexec '${process.execPath}' '${main}' "$@"\n`,
      {
        mode: 0o755,
      },
    );
    const keeper = lab.spawn(site, "sh", ["-c", KEEPER, directory, state], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    await Promise.race([
      once(keeper.stdout ?? keeper, "data"),
      once(keeper, "exit").then(() =>
        Promise.reject(new Error(`site ${site} cannot have folders of its own`)),
      ),
    ]);
    return new Host(directory, state, keeper);
  }

  /** Where this process finds what the host sees below /etc/pointsman, /run or /var/lib. */
  outside(path: string): string {
    if (this.mounts.some((top) => `${path}/`.startsWith(`${top}/`)))
      return `/proc/${this.#keeper.pid}/root${path}`;
    return path.startsWith("/var/lib/")
      ? join(this.#state, path.slice("/var/lib/".length))
      : join(this.directory, path);
  }

  /** Replaces the installed files under the running processes, as a package manager does. */
  install(root: string): void {
    const modules = join(this.directory, "node_modules");
    // A package has its dependencies beside it, a checkout inside.
    const isPackage = basename(dirname(root)) === "node_modules";
    const places = isPackage ? [dirname(root), modules] : [root, join(modules, "pointsman")];
    execFileSync("nsenter", this.#entering(["mount", "--bind", ...places]));
    this.root = root;
  }

  /** The text of a unit file as it is installed now. */
  unitFile(name: string): string {
    return readFileSync(join(this.root, "examples/systemd", name), "utf8");
  }

  /** Starts a program with `pointsman` in its path; the child's pid is the program's own. */
  spawn(words: readonly string[], options: SpawnOptions): ChildProcess {
    const PATH = `${join(this.directory, "bin")}:${process.env["PATH"]}`;
    return spawn("nsenter", this.#entering(words), { ...options, env: { PATH, ...options.env } });
  }

  /** Runs a program to its end, and throws with its output if it fails. */
  async run(words: readonly string[]): Promise<void> {
    const child = this.spawn(words, { stdio: ["ignore", "pipe", "pipe"] });
    let printed = "";
    for (const stream of [child.stdout, child.stderr]) stream?.on("data", (text) => (printed += text));
    const [exit] = await once(child, "close");
    if (exit !== 0) throw new Error(`${words.join(" ")} ended with ${exit}: ${printed}`);
  }

  /** The pids of what was started on this host and still runs; with `program`, only those of that name. */
  processes(program?: string): number[] {
    const mounts = readlinkSync(`/proc/${this.#keeper.pid}/ns/mnt`);
    const isWanted = (pid: number): boolean => {
      try {
        if (readlinkSync(`/proc/${pid}/ns/mnt`) !== mounts) return false;
        return program === undefined || readFileSync(`/proc/${pid}/comm`, "utf8").trim() === program;
      } catch {
        return false;
      }
    };
    return readdirSync("/proc")
      .map(Number)
      .filter((pid) => pid > 0 && pid !== this.#keeper.pid && isWanted(pid));
  }

  /** Signals each of `processes`, and returns how many there were. */
  kill(program?: string, signal: NodeJS.Signals = "SIGKILL"): number {
    const pids = this.processes(program);
    for (const pid of pids) {
      try {
        process.kill(pid, signal);
      } catch {
        // It ended with its parent.
      }
    }
    return pids.length;
  }

  /** The file of its network namespace. */
  get network(): string {
    return `/proc/${this.#keeper.pid}/ns/net`;
  }

  /** What was typed at this host, and what it printed. */
  get transcript(): string {
    return join(this.directory, "terminal.log");
  }

  /** Runs a command line as root at a terminal, and answers "y" if it asks. */
  async type(line: string): Promise<{ readonly exit: number | null; readonly output: string }> {
    const child = this.spawn(["script", "-qec", `stty cols 200 rows 50; ${line}`, "/dev/null"], {
      env: { HOME: this.directory, NO_COLOR: "1" },
    });
    let printed = "";
    child.stdout?.setEncoding("utf8").on("data", (text: string) => {
      printed += text;
      if (text.includes("[y/N]")) child.stdin?.write("y\n");
    });
    const [exit] = (await once(child, "close")) as [number | null];
    const output = stripVTControlCharacters(printed).replaceAll("\r", "");
    appendFileSync(this.transcript, `# ${line}\n${output}(exit ${exit} at ${new Date().toISOString()})\n`);
    return { exit, output };
  }

  #entering(words: readonly string[]): string[] {
    return ["--target", String(this.#keeper.pid), "--mount", "--net", "--", ...words];
  }
}
