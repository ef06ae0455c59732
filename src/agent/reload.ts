/**
 * Both ends of `pointsman agent reload`: the command starts a successor and waits for its exit code on a pipe.
 *
 * The successor does all that is slow or may fail while the running agent still serves, and only then asks it to hand
 * over (main.ts). It is an orphan from its first moment: systemd waits for a main process to stop only if that process
 * was its own child when it read the pid file.
 */
import { spawn } from "node:child_process";
import { closeSync, writeSync } from "node:fs";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";

/** Marks a successor. A variable, so that its command line is that of any other agent. */
const MARK = "POINTSMAN_RELOADING";
const PIPE = 3;

/** Runs Node with these arguments. Resolves with 0 once the successor has taken over; null: it ended without a word. */
export async function startSuccessor(args: readonly string[]): Promise<number | null> {
  const shell = spawn("/bin/sh", ["-c", '"$@" &', "sh", process.execPath, ...args], {
    env: { ...process.env, [MARK]: "1" },
    stdio: ["ignore", "inherit", "inherit", "pipe"],
    detached: true,
  });
  shell.on("error", () => undefined);
  const said = (await text(shell.stdio[PIPE] as Readable).catch(() => "")).trim();
  return said === "" ? null : Number(said);
}

/** The command that started this process. */
export interface ReloadCommand {
  /** False if it was interrupted, or has timed out. */
  isWaiting(): boolean;
  /** Lets it exit with this code. Only the first call counts. */
  finish(code: number): void;
}

/** Null if this process was started in any other way. */
export function reloadCommand(): ReloadCommand | null {
  if (process.env[MARK] === undefined) return null;
  delete process.env[MARK];
  let isOpen = true;
  const say = (words: string): boolean => {
    try {
      return isOpen && writeSync(PIPE, words) > 0;
    } catch {
      return false;
    }
  };
  return {
    isWaiting: () => say(" "),
    finish(code) {
      if (say(String(code))) closeSync(PIPE);
      isOpen = false;
    },
  };
}
