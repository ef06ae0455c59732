/**
 * Runs a rehearsal from files or strings, for programs and for `pointsman sim`.
 *
 * It opens no port, runs no hook and reads no key: everything but the configuration and the scenario is simulated.
 */
import { isUtf8 } from "node:buffer";
import { setImmediate as nextTurn } from "node:timers/promises";
import { rehearsalPage } from "../../sim/page/page.js";
import { rehearse as play, type Rehearsal } from "../../sim/rehearsal/rehearsal.js";
import { type Line, parseScenario, ScenarioError } from "../../sim/rehearsal/scenario.js";
import { loadConfig, parseConfig } from "../config/config.js";
import { readUpTo } from "../config/read-file.js";
import type { ClusterConfig } from "../core/model/config.js";
import { SCENARIO_BYTES_MAX } from "../io/limits/files.js";
import { printableLine } from "../io/log/printable.js";
import { withoutSecrets } from "../io/secrets/detect.js";
import { formatProblem } from "../schema/problem.js";
import { type Paint, PLAIN } from "../text/terminal.js";
import { rehearsalJson, renderRehearsal, renderSweep } from "./report.js";

/** Give one of `config` and `configText`, and one of `scenario` and `scenarioText`. */
export interface RehearseOptions {
  /** Path of your configuration. */
  readonly config?: string;
  readonly configText?: string;
  /** Path of a scenario, with one event per line. */
  readonly scenario?: string;
  readonly scenarioText?: string;
  /** What reports call the scenario. Default: its path. */
  readonly name?: string;
  /** Seed of the first run; the same seed gives the same run. Default: 1. */
  readonly seed?: number;
  /** Number of runs, each with different random losses and delays. Default: 1. */
  readonly seeds?: number;
  /** Ends the rehearsal after the current run; the result has the runs so far. */
  readonly signal?: AbortSignal;
  /** Called before each run, with its number from 1. */
  readonly onRun?: (number: number) => void;
}

/** One run: a verdict for each `expect` line, and the switches that happened. */
export type Run = Omit<Rehearsal, "recording">;

/** Text, page and JSON show the first run that missed an expectation, or else the first run. */
export interface RehearsalResult {
  readonly name: string;
  /** Every expectation was met in every run. */
  readonly ok: boolean;
  /** At least one. */
  readonly runs: readonly Run[];
  /** What happened when, as `pointsman sim` prints it. */
  text(paint?: Paint): string;
  /** A web page that needs no network. */
  page(): string;
  /** What `pointsman sim --json` prints. */
  toJSON(): object;
}

/** The options, the configuration or the scenario cannot be used. A missed expectation is not an error. */
export class RehearsalError extends Error {
  override readonly name = "RehearsalError";
  /** `usage`, `unreadable`, `invalid_scenario`, or the code of the first error in the configuration. */
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

/** Plays a disaster against a configuration in virtual time. Rejects with `RehearsalError`. */
export async function rehearse(options: RehearseOptions): Promise<RehearsalResult> {
  checkOptions(options);
  const { scenario, name = scenario ?? "scenario", seed = 1, seeds = 1 } = options;
  const config = await readConfig(options);
  const lines = readScenario(options.scenarioText ?? (await readText(scenario ?? "")), name, config);
  options.onRun?.(1);
  let shown = play(config, lines, seed);
  const runs = [withoutRecording(shown)];
  while (runs.length < seeds) {
    // Let the caller's timers and signal handlers run between two runs.
    await nextTurn();
    if (options.signal?.aborted) break;
    options.onRun?.(runs.length + 1);
    const run = play(config, lines, seed + runs.length);
    runs.push(withoutRecording(run));
    if (shown.ok && !run.ok) shown = run;
  }
  return {
    name,
    ok: shown.ok,
    runs,
    text: (paint = PLAIN) =>
      [...renderRehearsal(shown, lines, paint), ...(seeds > 1 ? renderSweep(runs, paint) : [])].join("\n"),
    page: () => rehearsalPage(shown, lines, `${name} (cluster ${config.cluster})`),
    toJSON: () => ({
      ...rehearsalJson(shown),
      scenario: name,
      runs: runs.length,
      failed: runs.filter(({ ok }) => !ok).length,
    }),
  };
}

/** The recordings of many runs would fill the memory. */
function withoutRecording({ recording: _, ...run }: Rehearsal): Run {
  return run;
}

const OPTIONS: readonly string[] = [
  "config",
  "configText",
  "scenario",
  "scenarioText",
  "name",
  "seed",
  "seeds",
  "signal",
  "onRun",
] satisfies (keyof RehearseOptions)[];

function checkOptions(options: RehearseOptions): void {
  const fail = (message: string): never => {
    throw new RehearsalError("usage", message);
  };
  if (typeof options !== "object" || options === null)
    fail('give an object, such as { config: "pointsman.yaml", scenario: "site-lost.txt" }');
  for (const key of Object.keys(options))
    if (!OPTIONS.includes(key)) fail(`there is no option ${key}: give one of ${OPTIONS.join(", ")}`);
  for (const key of ["config", "scenario"] as const) {
    const given = [options[key], options[`${key}Text`]].filter((value) => value !== undefined);
    if (given.length !== 1 || typeof given[0] !== "string")
      fail(`give either ${key}, the path of a file, or ${key}Text, as a string`);
    if (options[key]?.includes("\n")) fail(`${key} has several lines: give a path, or use ${key}Text`);
  }
  for (const key of ["seed", "seeds"] as const) {
    const value = options[key] ?? 1;
    if (!Number.isSafeInteger(value) || value < 1) fail(`${key} is ${value}: give a whole number, 1 or more`);
  }
}

async function readConfig({ config, configText = "" }: RehearseOptions): Promise<ClusterConfig> {
  const read =
    config === undefined ? parseConfig(configText, "configText", "start") : await loadConfig(config, "start");
  if (read.kind === "accepted") return enabled(read.config);
  throw new RehearsalError(read.errors[0]?.code ?? "invalid", read.errors.map(formatProblem).join("\n"));
}

/** An observed group does nothing, so it is rehearsed as it will be once it is enabled. */
function enabled(config: ClusterConfig): ClusterConfig {
  return {
    ...config,
    groups: config.groups.map((group) =>
      group.mode === "observe" ? { ...group, mode: "automatic" } : group,
    ),
  };
}

function readScenario(text: string, name: string, config: ClusterConfig): readonly Line[] {
  try {
    return parseScenario(text, config);
  } catch (thrown) {
    if (!(thrown instanceof ScenarioError)) throw thrown;
    throw new RehearsalError("invalid_scenario", `${name}: ${printableLine(withoutSecrets(thrown.message))}`);
  }
}

/** The text of a file, of a pipe (`--scenario <(…)`), or of standard input (`-`). Rejects with `RehearsalError`. */
export async function readText(file: string): Promise<string> {
  try {
    const bytes = await readUpTo(file, SCENARIO_BYTES_MAX);
    if (bytes === null) throw new Error(`it is longer than ${SCENARIO_BYTES_MAX} bytes`);
    if (bytes.includes(0))
      throw new Error(
        "it has zero bytes, so it probably is not UTF-8. Save it as UTF-8, or delete those bytes",
      );
    // Another encoding in a comment does no harm.
    const text = bytes.toString("utf8");
    if (!isUtf8(bytes) && text.replace(/#.*/g, "").includes("\ufffd"))
      throw new Error("it is not UTF-8. Save it as UTF-8");
    return text;
  } catch (thrown) {
    const why = thrown instanceof Error ? thrown.message : String(thrown);
    throw new RehearsalError("unreadable", `cannot read ${file}: ${why}`);
  }
}
