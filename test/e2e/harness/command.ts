/** The `pointsman` command as a process of its own, to its end. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { COMMAND } from "./cluster.js";

/** How a command ended, and what it said. */
export interface Ended {
  readonly exit: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface CommandOptions {
  /** The script that is run; default: the command of this checkout. */
  readonly script?: string;
  /** Presses Ctrl-C as soon as this holds of what was printed. */
  readonly enough?: (stdout: string) => boolean;
}

/** Runs `pointsman` with these words. */
export async function command(words: readonly string[], options: CommandOptions = {}): Promise<Ended> {
  const { script = COMMAND, enough } = options;
  const child = spawn(process.execPath, [script, ...words], { stdio: ["ignore", "pipe", "pipe"] });
  const output = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const) {
    child[name].setEncoding("utf8").on("data", (text: string) => {
      output[name] += text;
      // Only once: a second signal kills a process that is already exiting, and its exit code is lost.
      if (!child.killed && enough?.(output.stdout)) child.kill("SIGINT");
    });
  }
  const [exit] = (await once(child, "close")) as [number | null];
  return { exit, ...output };
}
