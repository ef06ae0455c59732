/**
 * One long-lived `nft -i`, fed one line at a time.
 *
 * This file need not worry about a frozen `nft` acting late: each change of the gate names its predecessor and fails
 * unless that is the latest (gate.ts), whenever and by whichever process it runs.
 *
 * Commands of one line, separated by semicolons, are one transaction.
 */
import { randomUUID } from "node:crypto";
import { rm, writeFileSync } from "node:fs";
import { KeptProcess, type KeptProgram } from "../../../io/exec/kept-process.js";
import { NFT_ANSWER_MAX, NFT_MS_MAX } from "../../../io/limits/host.js";

const NFT: KeptProgram = {
  command: "nft -i",
  // Any expression that `describe` knows; it needs neither kernel nor rules.
  markerCommand: "describe mark",
  marker: /^meta expression, datatype mark .*\n/m,
  prompt: "nft> ",
  timeoutMs: NFT_MS_MAX,
  answerMax: NFT_ANSWER_MAX,
};
/** Where `nft` is built with GNU readline, it prints its prompt and echoes its input, even on a pipe. */
const REPEATED = /^nft> [^\n]*\n/gm;
/** `nft` reads its input byte by byte, and a file six times as fast. This is about six groups. Unit: characters. */
const LONG_LINE = 4000;

export class NftShell extends KeptProcess {
  /** For long transactions: in memory, and writable only by root. Null: `nft` cannot read from it. */
  #directory: string | null;

  constructor(inputMax?: number, directory = "/run") {
    super(NFT, inputMax);
    this.#directory = directory;
  }

  /** Like `ask` with both lines, but quicker for a long transaction. It must be safe to try that twice. */
  async transact(line: string, query: string): Promise<string> {
    const isLong = line.length > LONG_LINE && this.#directory !== null;
    const included = isLong ? await this.#include(line, query) : null;
    if (included !== null && !included.includes("Error")) return included;
    const answer = await this.ask(`${line}\n${query}`);
    // SELinux, for one, may keep `nft` from reading the file.
    if (included !== null && !answer.includes("Error")) this.#directory = null;
    return answer;
  }

  /** Null: the file cannot be written. Its name is used once, so a frozen `nft` never reads a later transaction. */
  async #include(line: string, query: string): Promise<string | null> {
    const path = `${this.#directory}/pointsman-${randomUUID()}.nft`;
    const remove = (): void => rm(path, () => {});
    try {
      writeFileSync(path, `${line}\n`, { flag: "wx", mode: 0o600 });
    } catch {
      remove();
      return null;
    }
    this.countInput(line);
    return this.ask(`include "${path}"\n${query}`).finally(remove);
  }

  override async ask(line: string): Promise<string> {
    return (await super.ask(line)).replace(REPEATED, "");
  }
}

/** A transaction of several lines, as `ask` takes it. */
export function oneLine(text: string): string {
  return text
    .split("\n")
    .map((line) => line.trim())
    .map((line) => (/[{;]$/.test(line) ? `${line} ` : `${line}; `))
    .join("");
}
