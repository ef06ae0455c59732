/** Runs a database's programs, and finds and ends its processes. Each script is one line, to fit into a unit. */
import { getPriority } from "node:os";
import { baseEnvironment, type CommandOptions, runCommand } from "../../io/exec/run-command.js";
import { exists } from "../../io/files.js";
import { oneLine } from "../../io/log/printable.js";
import { DatabaseError } from "./error.js";

export type RunOptions = Partial<
  Pick<CommandOptions, "env" | "leftovers" | "outputLimit" | "signal" | "stdinText" | "timeoutMs">
>;

/** The longest time that a timer can wait. */
export const NO_LIMIT_MS = 2 ** 31 - 1;
export const OUTPUT_LIMIT = 65_536;

/** The last lines of `output` say why. */
export function programFailed(what: string, output: string): DatabaseError {
  return new DatabaseError(`${what} failed: ${oneLine(output.trim().split("\n").slice(-3).join(" "), 300)}`);
}

/** Resolves with the standard output. There is no time limit by default: recovery and copies can take days. */
export async function run(
  what: string,
  command: readonly string[],
  options: RunOptions = {},
): Promise<string> {
  const { exitCode, stdout, output, spawnError, timedOut } = await runCommand({
    command,
    configured: null,
    env: baseEnvironment({ LC_ALL: "C" }),
    timeoutMs: NO_LIMIT_MS,
    outputLimit: OUTPUT_LIMIT,
    ...options,
  });
  if (exitCode === 0) return stdout.trim();
  throw programFailed(what, timedOut ? "timed out" : (spawnError?.message ?? output));
}

/**
 * Defines `scan`, which sets `found` to the processes with these names (`a|b`) that work in the current directory.
 * `orElse`: a shell condition on `$p`, such as /proc/12, that also makes a process with such a name count.
 */
export function finder(names: string, orElse?: string): string {
  const here = "[ $p/cwd -ef . ]";
  const [before, after] = orElse === undefined ? [here, ":"] : [":", `${here} || ${orElse}`];
  return `scan() { found=; for p in /proc/[0-9]*; do if ${before} && read -r name < $p/comm; then case $name in ${names}) ${after} && found="$found \${p#/proc/}";; esac; fi; done 2>/dev/null; [ -n "$found" ]; }`;
}

/** A script that ends the processes that `finder` finds. SIGKILL follows `signal` for any that are frozen. */
export function killScript(names: string, signal: "QUIT" | "KILL", orElse?: string): string {
  return `${finder(names, orElse)}; n=0; signal=${signal}; while scan; do kill -$signal $found 2>/dev/null || :; n=$((n+1)); [ $n -lt 5 ] || signal=KILL; [ $n -lt 300 ] || { echo "processes$found do not end"; exit 1; }; sleep 0.01; done`;
}

/** A command that runs the script in `directory`, as its owner. It does nothing if the directory is missing. */
export function ownersCommand(directory: string, script: string): string[] {
  const asOwner = `[ -d "$0" ] || exit 0; u=$(stat -Lc %u "$0"); [ $u = $(id -u) ] || set -- setpriv --reuid=$u --regid=$(id -g $u) --init-groups "$@"; exec "$@" "$0"`;
  return ["/bin/sh", "-c", asOwner, directory, "/bin/sh", "-c", `cd "$0" || exit; ${script}`];
}

async function isInUnit(): Promise<boolean> {
  return process.env["INVOCATION_ID"] !== undefined && (await exists("/run/systemd/system"));
}

/** Wraps a brief command that writes where the agent's unit may not, such as in /etc. Its output may be lost. */
export async function outsideSandbox(command: readonly string[]): Promise<readonly string[]> {
  if (!(await isInUnit())) return command;
  // systemd would expand variables itself.
  const words = command.map((word) => word.replaceAll("$", () => "$$"));
  return ["systemd-run", "--quiet", "--collect", "-p", "Type=oneshot", ...words];
}

/** The end of what a unit has logged since that wall-clock time; empty without a unit or a journal. */
export async function journalOf(unit: string | null, sinceMs: number): Promise<string> {
  if (unit === null) return "";
  const since = `--since=@${Math.floor(sinceMs / 1000)}`;
  const command = ["journalctl", "--quiet", "--output=cat", "--lines=50", since, `--unit=${unit}`];
  return run("journalctl", command, { timeoutMs: 3000 }).catch(() => "");
}

/** Wraps a command that forks a server, so that the server has neither the agent's priority nor its lifetime. */
export async function detached(start: readonly string[], killSignal: NodeJS.Signals): Promise<string[]> {
  if (!(await isInUnit())) {
    const script = 'echo 0 2>/dev/null >/proc/self/oom_score_adj; exec nice -n "$0" "$@"';
    return ["sh", "-c", script, `${Math.max(0, -getPriority())}`, ...start];
  }
  const properties = [
    "Type=forking",
    "KillMode=mixed",
    `KillSignal=${killSignal}`,
    "OOMPolicy=continue",
    "TimeoutSec=infinity",
    // Like an enabled unit, it then runs until the groups have moved away before a shutdown.
    "Before=multi-user.target",
  ];
  return ["systemd-run", "--quiet", "--collect", ...properties.flatMap((one) => ["-p", one]), ...start];
}

/** After a kill: keeps `Restart=` from starting the server, and its unit from counting as failed. Never rejects. */
export async function stopUnit(unit: string): Promise<void> {
  const script = 'systemctl stop "$0"; systemctl reset-failed "$0"';
  await run("systemctl", ["sh", "-c", script, unit], { timeoutMs: 5000 }).catch(() => {});
}
