/** Rehearsals as JUnit XML, which CI systems read: a suite for each scenario, and a test for each `expect` line. */
import type { RehearsalResult } from "./rehearse.js";

/** A scenario that could not be played. */
export interface Unplayed {
  readonly name: string;
  readonly error: Error;
}

interface Case {
  readonly name: string;
  /** Absent: it passed. */
  readonly outcome?: {
    readonly tag: "failure" | "error" | "skipped";
    readonly message: string;
    readonly text: string;
  };
}

/** Maximum number of seeds named in a failure message. */
const SEEDS_NAMED_MAX = 10;

/** One XML document for all of them. */
export function junitReport(results: readonly (RehearsalResult | Unplayed)[]): string {
  const suites = results.map((result) => ({ result, cases: casesOf(result) }));
  return [
    '<?xml version="1.0" encoding="UTF-8"?>',
    // The schema of Jenkins's xUnit plugin does not allow `skipped` here.
    `<testsuites name="pointsman sim" ${counts(suites.flatMap(({ cases }) => cases))}>`,
    ...suites.flatMap(({ result, cases }) => [
      `  <testsuite name="${attribute(result.name)}" ${counts(cases)} skipped="${count(cases, "skipped")}">`,
      ...cases.map((one) => `    ${caseXml(one, result.name)}`),
      ...("error" in result ? [] : [`    <system-out>${escaped(result.text())}</system-out>`]),
      "  </testsuite>",
    ]),
    "</testsuites>",
    "",
  ].join("\n");
}

function casesOf(result: RehearsalResult | Unplayed): Case[] {
  if ("error" in result) {
    const { message } = result.error;
    return [{ name: "the scenario is played", outcome: { tag: "error", message, text: message } }];
  }
  const { runs } = result;
  const verdicts = runs[0]?.verdicts ?? [];
  if (verdicts.length === 0) {
    const message = "the scenario has no `expect` line, so it cannot fail";
    return [{ name: "expectations", outcome: { tag: "skipped", message, text: "" } }];
  }
  return verdicts.map(({ line, text }, at) => {
    const name = `line ${line}: ${text}`;
    const missed = runs.filter((run) => run.verdicts[at]?.ok === false);
    if (missed.length === 0) return { name };
    const seeds = missed.slice(0, SEEDS_NAMED_MAX).map(({ seed }) => seed);
    const more = missed.length > seeds.length ? ", …" : "";
    const message = `${missed[0]?.verdicts[at]?.instead} (in ${missed.length} of ${runs.length} runs; seed ${seeds.join(", ")}${more})`;
    // GitLab shows only the text, others only the message.
    return { name, outcome: { tag: "failure", message, text: `${message}\n\n${result.text()}` } };
  });
}

function count(cases: readonly Case[], tag: string): number {
  return cases.filter(({ outcome }) => outcome?.tag === tag).length;
}

function counts(cases: readonly Case[]): string {
  return `tests="${cases.length}" failures="${count(cases, "failure")}" errors="${count(cases, "error")}"`;
}

function caseXml({ name, outcome }: Case, suite: string): string {
  const start = `<testcase classname="${attribute(suite)}" name="${attribute(name)}"`;
  if (outcome === undefined) return `${start}/>`;
  const { tag, message, text } = outcome;
  return `${start}><${tag} message="${attribute(message)}">${escaped(text)}</${tag}></testcase>`;
}

/** XML has no way to write most control characters, or half of a surrogate pair. */
function escaped(text: string): string {
  return text
    .replace(/(?![\t\n])[\p{Cc}\p{Cs}\ufffe\uffff]/gu, "\ufffd")
    .replaceAll("&", "&amp;")
    .replaceAll("<", "&lt;")
    .replaceAll(">", "&gt;");
}

function attribute(text: string): string {
  return escaped(text).replaceAll('"', "&quot;").replaceAll("\n", "&#10;");
}
