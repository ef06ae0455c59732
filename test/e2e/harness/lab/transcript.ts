/**
 * Plays a transcript in the lab. `MACHINE# COMMAND` is typed; a line with `>` answers the question above it;
 * other lines are expected output, where `…` stands for anything and durations may differ. `[y/N]` is answered with y.
 * A `join` line stands for the next one that the `invite` or `add` before it prints.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { THIS } from "../../../upgrade/packages.js";
import type { Lab } from "./lab.js";
import type { Terminal } from "./terminal.js";

export interface Command {
  readonly machine: string;
  readonly line: string;
  /** Output and answers. */
  readonly shown: readonly string[];
}

export function commandsOf(transcript: string): readonly Command[] {
  return transcript
    .trim()
    .split(/^ *(?=[\w-]+# )/m)
    .map((part) => {
      const [first = "", ...shown] = part.split("\n").flatMap((line) => line.trim() || []);
      const [machine = "", line = ""] = first.split("# ");
      return { machine, line, shown };
    });
}

/** The `console` blocks of a page of the manual. */
export function transcriptsOf(page: string): readonly (readonly Command[])[] {
  const text = readFileSync(join(THIS, "docs", `${page}.md`), "utf8");
  return [...text.matchAll(/^```console\n(.*?)^```/gms)].map(([, block = ""]) => commandsOf(block));
}

export function matches(printed: string, shown: string): boolean {
  const plain = (text: string): string => text.replace(/[\d.]+ m?s\b/g, "0 s").replace(/\s+/g, " ");
  return new RegExp(
    plain(shown)
      .replace(/[^\w …]/g, "\\$&")
      .replaceAll("…", ".*"),
  ).test(plain(printed));
}

function start(
  lab: Lab,
  { machine, line, shown }: Command,
  secret: () => string,
  unshown: (question: string) => string,
): Terminal {
  const answers = shown.filter((one) => one.startsWith(">")).map((one) => one.slice(1).trim());
  const terminal: Terminal = lab.machine(machine).type(line, (prompt) => {
    if (prompt !== "> ") return prompt.includes("[y/N]") ? "y" : undefined;
    const answer = answers.shift() ?? unshown(terminal.output.split("\n").at(-2) ?? "");
    return answer === "…" ? secret() : answer;
  });
  return terminal;
}

/** Waits for the line that a running `invite` prints; `add` prints several. */
export async function invitationOf(invite: Terminal, at = 0): Promise<string> {
  for (;;) {
    const line = [...invite.output.matchAll(/^(sudo pointsman join .*)\n/gm)][at]?.[1];
    if (line !== undefined) return line;
    if ((await Promise.race([invite.ended, sleep(100)])) !== undefined) assert.fail(invite.output);
  }
}

/**
 * Every command must succeed. Resolves with the lines that the transcript shows but nothing printed. `secret` is typed
 * for the answer `…`. `unshown` answers the questions that the transcript leaves out; by default, Ctrl-D fails them,
 * except that the ports of a host's other services stay open.
 */
export async function play(
  lab: Lab,
  commands: readonly Command[],
  secret = (): string => "",
  unshown = (question: string): string => (question.startsWith("Which of these ports") ? "" : "\x04"),
): Promise<readonly string[]> {
  const terminals: Terminal[] = [];
  const isJoin = (at: number): boolean => commands[at]?.line.startsWith("sudo pointsman join") === true;
  let inviter = 0;
  for (const [at, command] of commands.entries()) {
    if (!isJoin(at)) inviter = at;
    const line = isJoin(at)
      ? await invitationOf(terminals[inviter] as Terminal, at - inviter - 1)
      : command.line;
    assert.ok(matches(line, command.line), `${line} is not ${command.line}`);
    const terminal = start(lab, { ...command, line }, secret, unshown);
    terminals.push(terminal);
    if (isJoin(at)) await terminal.succeeds();
    if (!isJoin(at + 1)) await Promise.all(terminals.map((one) => one.succeeds()));
  }
  return commands.flatMap(({ shown }, at) =>
    shown.filter((one) => !matches(terminals[at]?.output ?? "", one)),
  );
}
