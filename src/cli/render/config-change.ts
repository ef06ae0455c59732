/** Differences between configurations, the trial of a new one, and the list of versions. */

import { type Difference, summarize } from "../../config/difference.js";
import type {
  ConfigReport,
  ConfigTrial,
  ServiceEffect,
  TrialItem,
} from "../../protocol/admin/wire-config.js";
import { type Paint, printable } from "../../text/terminal.js";
import { listed } from "../../text/words.js";

type Version = ConfigReport["versions"][number];

/** Maximum number of lines shown of each list before a change; `--json` has all. */
const SHOWN = { differences: 40, effects: 20, failed: 10, passed: 5 };

export function renderDifferences(
  differences: readonly Difference[],
  linesMax: number,
  indent: string,
): string {
  return printable(summarize(differences, linesMax))
    .map((line) => `${indent}${line}`)
    .join("\n");
}

/** What would happen to the services; groups with the same effect share a line. */
export function renderEffects(effects: readonly ServiceEffect[], linesMax: number, paint: Paint): string {
  if (effects.length === 0) return "effect on the services: nothing stops or moves";
  const linesOf = (interrupts: boolean): string[] =>
    printable(
      summarize(
        effects.filter((one) => one.interrupts === interrupts),
        linesMax,
      ),
    );
  return [
    "effect on the services:",
    ...linesOf(true).map((line) => `  ${paint.red("INTERRUPTS")}  ${line}`),
    ...linesOf(false).map((line) => `  ${line}`),
  ].join("\n");
}

/** Everything the operator needs before confirming. `inForce` is undefined if that version's author is unknown. */
export function renderTrial(raw: ConfigTrial, inForce: Version | undefined, paint: Paint): string {
  const { baseVersion, differences, unchanged, warnings, items, silent, needsRestart } = printable(raw);
  const lines = [
    `in force: ${inForce === undefined ? `version ${baseVersion}` : headline(printable(inForce))}`,
  ];
  if (differences.length > 0) lines.push("changes:", renderDifferences(differences, SHOWN.differences, "  "));
  else if (!unchanged) lines.push("changes: only comments or layout");
  const failed = items.filter(({ results }) => results.some(({ outcome }) => outcome !== "passed"));
  const passed = items.filter((item) => !failed.includes(item));
  if (items.length > 0)
    lines.push(`tried from every witness${silent.length === 0 ? "" : ` except ${listed(silent)}`}:`);
  for (const item of failed.slice(0, SHOWN.failed)) lines.push(...renderFailed(item, paint));
  if (failed.length > SHOWN.failed) lines.push(`  and ${failed.length - SHOWN.failed} more that fail`);
  for (const { subject } of passed.slice(0, SHOWN.passed)) lines.push(`  ${paint.green("ok")}  ${subject}`);
  if (passed.length > SHOWN.passed) lines.push("  and more that pass");
  if (raw.effects !== undefined && differences.length > 0)
    lines.push(renderEffects(raw.effects, SHOWN.effects, paint));
  const warn = (text: string): number => lines.push(`${paint.yellow("warning:")} ${text}`);
  // Most of them are the same at every change, and would hide what matters now.
  if (!unchanged && warnings.length > 0)
    lines.push("the configuration has warnings, which `pointsman config check` lists");
  if (silent.length > 0)
    warn(
      `${listed(silent)} did not answer and did not try this change: what is new may fail there, or not be allowed`,
    );
  if (needsRestart.length > 0)
    warn(`a witness applies changes to ${listed(needsRestart)} only when it is restarted`);
  return lines.join("\n");
}

function renderFailed({ subject, blocks, results }: TrialItem, paint: Paint): string[] {
  const head = blocks
    ? `${paint.red("FAILS")}  ${subject}`
    : `${paint.yellow("fails")}  ${subject} (does not block the change)`;
  const saw = results
    .slice(0, 20)
    .map(({ witness, outcome, text }) => `      ${witness}: ${outcome === "passed" ? "ok: " : ""}${text}`);
  return [`  ${head}`, ...saw];
}

function headline({ version, wallMs, by, reason }: Version): string {
  const when = `${new Date(wallMs).toISOString().slice(0, 19).replace("T", " ")} UTC`;
  return `version ${version}, ${when}, by ${by}${reason === "" ? "" : `: ${reason}`}`;
}

export function renderVersion(raw: Version, paint: Paint): string {
  const version = printable(raw);
  return [paint.bold(headline(version)), ...version.summary.map((line) => `  ${line}`)].join("\n");
}

/** Oldest first, followed by the cluster's current version. */
export function renderVersions({ version, versions, witnesses }: ConfigReport, paint: Paint): string {
  const behind = printable(witnesses).filter((one) => one.version !== version);
  const who = behind.map(
    (one) => `${one.witness} ${one.version === null ? "was not heard" : `has version ${one.version}`}`,
  );
  return [
    ...versions.map((one) => renderVersion(one, paint)),
    `version ${version} is in force${who.length === 0 ? " at every witness" : `; ${who.join(", ")}`}`,
  ].join("\n");
}
