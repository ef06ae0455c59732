/** A move as Markdown, for a post-mortem. Text from hooks, servers and people is escaped. Pure. */
import { span } from "../../text/words.js";
import type { MoveView } from "./view.js";

export function moveMarkdown(move: MoveView, cluster: string): string {
  const { group, epoch, seen, bars, records, evidence } = move;
  const parts = [
    `# Move ${epoch} of ${text(group)}`,
    `**${text(move.outage)}**`,
    list([
      `Result: ${move.text}`,
      `Decided: ${time(move.wallMs)}, by ${move.by}, in cluster ${cluster}`,
      `Reason: ${move.reason}`,
      ...(move.endReason === null ? [] : [`Why it did not succeed: ${move.endReason}`]),
      ...(move.isComplete ? [] : ["Some of its records are no longer kept, or are left out here."]),
    ]),
    "## What was seen",
    seen.length === 0
      ? "No change of a witness's opinion is recorded for this time."
      : table(
          ["time", "witness", "site", "target", "opinion", "evidence"],
          seen.map((one) => [time(one.wallMs), one.witness, one.site, one.target, one.opinion, one.evidence]),
        ),
    ...(evidence.length === 0 ? [] : ["The evidence at the decision:", list(evidence)]),
    "## What was done",
    table(
      ["step", "began after", "took", "usually", "what"],
      bars.map(({ name, fromMs, took, usual, text }) => [
        name,
        took === "" ? "" : span(fromMs),
        took,
        usual,
        text,
      ]),
    ),
    "## Records",
    table(
      ["time", "record", "details"],
      records.map(({ wallMs, kind, message, detail }) => [
        time(wallMs),
        message,
        kind === "decision" ? "" : detail.join(" / "),
      ]),
    ),
  ];
  return `${parts.join("\n\n")}\n`;
}

function time(wallMs: number): string {
  return new Date(wallMs).toISOString().replace("T", " ").replace("Z", " UTC");
}

/** On one line, and with nothing that Markdown or HTML would act on. */
function text(plain: string): string {
  return plain
    .replace(/[\p{Cc}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069]+/gu, " ")
    .replace(/[\\`*_[\]<>|&~#!$@]/g, "\\$&");
}

function list(lines: readonly string[]): string {
  return lines.map((line) => `- ${text(line)}`).join("\n");
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.map(text).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}
