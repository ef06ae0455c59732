/**
 * One long-lived `nft -i`, fed one line at a time.
 *
 * This file need not worry about a frozen `nft` acting late: each change of the gate names its predecessor and fails
 * unless that is the latest (gate.ts), whenever and by whichever process it runs.
 *
 * Commands of one line, separated by semicolons, are one transaction.
 */
import { NFT_ANSWER_MAX, NFT_MS_MAX } from "../../io/limits/host.js";
import { KeptProcess, type KeptProgram } from "./kept-process.js";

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

export class NftShell extends KeptProcess {
  constructor(inputMax?: number) {
    super(NFT, inputMax);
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
