/**
 * `pointsman sim`: what an operator's own configuration does in a disaster of their choice, in virtual time.
 *
 * Asks no witness and touches nothing but the file that it is told to write. The simulator is loaded when it is used.
 */
import { createReadStream } from "node:fs";
import { writeFile } from "node:fs/promises";
import { type Command, InvalidArgumentError } from "commander";
import { SCENARIO_BYTES_MAX } from "../../drivers/limits/files.js";
import { CliError, EXIT } from "../exit-codes.js";
import { loadConfigOrEnd } from "../load-config.js";
import type { Cli } from "../terminal.js";

interface SimOptions {
  readonly config?: string;
  readonly scenario?: string;
  readonly replay?: string;
  readonly seed: number;
  readonly seeds?: number;
  readonly html?: string;
  readonly json: boolean;
}

function wholeNumber(text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 1)
    throw new InvalidArgumentError("Give a whole number, 1 or more.");
  return value;
}

/** Adds the verb. */
export function registerSim(program: Command, cli: Cli): void {
  program
    .command("sim")
    .description("rehearse a disaster with your configuration, in virtual time; touches nothing")
    .option("--config <file>", "your configuration")
    .option("--scenario <file>", "what happens, one event a line; --verbs lists the events")
    .option("--replay <file>", "instead of these two: replay a fault plan of the developers' simulator")
    .option("--seed <n>", "another number gives other random losses and delays", wholeNumber, 1)
    .option(
      "--seeds <n>",
      "run it this many times, each with other random losses and delays, and count the successes",
      wholeNumber,
    )
    .option("--html <file>", "also write the run as a web page; it needs no network")
    .option("--verbs", "list the events that a scenario can have")
    .option("--json", "print one JSON document", false)
    .action(async (options: SimOptions & { readonly verbs?: true }) => {
      if (options.verbs === true) return await printVerbs(cli);
      if (options.replay !== undefined) return await replay(options.replay, options, cli);
      if (options.config === undefined || options.scenario === undefined)
        throw new CliError(
          EXIT.usage,
          "usage",
          "give --config and --scenario; or --replay; or --verbs for the events of a scenario",
        );
      await play(options.config, options.scenario, options, cli);
    });
}

async function printVerbs(cli: Cli): Promise<void> {
  const { VERBS } = await import("../../../sim/rehearsal/scenario.js");
  const width = Math.max(...VERBS.map(({ form }) => form.length));
  cli.out("Each line of a scenario is: [at TIME] EVENT, for example: at 10s isolate a");
  for (const { form, help } of VERBS) cli.out(`  ${form.padEnd(width)}  ${help}`);
}

/** The text of a file, or of a pipe (`--scenario <(…)`), which might never end. */
async function readText(file: string): Promise<string> {
  const chunks: Buffer[] = [];
  let length = 0;
  try {
    for await (const chunk of createReadStream(file) as AsyncIterable<Buffer>) {
      length += chunk.length;
      if (length > SCENARIO_BYTES_MAX) throw new Error(`it is longer than ${SCENARIO_BYTES_MAX} bytes`);
      chunks.push(chunk);
    }
  } catch (thrown) {
    const why = thrown instanceof Error ? thrown.message : String(thrown);
    throw new CliError(EXIT.config, "unreadable", `cannot read ${file}: ${why}`);
  }
  return Buffer.concat(chunks).toString("utf8");
}

async function play(configFile: string, scenarioFile: string, options: SimOptions, cli: Cli): Promise<void> {
  const config = await loadConfigOrEnd(configFile);
  const text = await readText(scenarioFile);
  const { parseScenario, ScenarioError } = await import("../../../sim/rehearsal/scenario.js");
  const { rehearse } = await import("../../../sim/rehearsal/rehearsal.js");
  const { rehearsalJson, renderRehearsal, renderSweep } = await import("../render/rehearsal.js");
  const lines = (() => {
    try {
      return parseScenario(text, config);
    } catch (thrown) {
      if (!(thrown instanceof ScenarioError)) throw thrown;
      throw new CliError(EXIT.config, "invalid_scenario", `${scenarioFile}: ${thrown.message}`);
    }
  })();
  const count = options.seeds ?? 1;
  const runs = [];
  for (let seed = options.seed; seed < options.seed + count && !cli.interrupted.aborted; seed++) {
    if (count > 1) cli.progress(`run ${seed - options.seed + 1} of ${count}`);
    runs.push(rehearse(config, lines, seed));
    // Ctrl-C is heard between two runs.
    await new Promise((resolve) => setImmediate(resolve));
  }
  const [first] = runs;
  if (first === undefined) return cli.finish(EXIT.unfinished);
  // Of many runs, one that went wrong is the interesting one.
  const shown = runs.find(({ ok }) => !ok) ?? first;
  if (options.json)
    cli.json({ ...rehearsalJson(shown), runs: runs.length, failed: runs.filter(({ ok }) => !ok).length });
  else {
    cli.out(renderRehearsal(shown, lines, cli.paint).join("\n"));
    if (count > 1) cli.out(renderSweep(runs, cli.paint).join("\n"));
  }
  if (options.html !== undefined) {
    const { rehearsalPage } = await import("../../../sim/page/page.js");
    await writePage(options.html, rehearsalPage(shown, lines, `${config.cluster}: ${scenarioFile}`), cli);
  }
  if (runs.some(({ ok }) => !ok)) cli.finish(EXIT.unfinished);
}

async function writePage(file: string, page: string, cli: Cli): Promise<void> {
  try {
    await writeFile(file, page);
  } catch (thrown) {
    const why = thrown instanceof Error ? thrown.message : String(thrown);
    throw new CliError(EXIT.usage, "unwritable", `cannot write the page: ${why}`);
  }
  cli.note(`wrote the run as a web page: ${file}`);
}

async function replay(file: string, options: SimOptions, cli: Cli): Promise<void> {
  const { parsePlan } = await import("../../../sim/plan.js");
  const { runSimulation } = await import("../../../sim/run.js");
  const { Recorder } = await import("../../../sim/rehearsal/recorder.js");
  const text = await readText(file);
  const plan = (() => {
    try {
      return parsePlan(text);
    } catch (thrown) {
      const why = thrown instanceof Error ? thrown.message : String(thrown);
      throw new CliError(EXIT.config, "invalid_plan", `${file}: ${why}`);
    }
  })();
  let recorder: InstanceType<typeof Recorder> | null = null;
  const result = runSimulation(
    { plan },
    {
      attach: (world, hosts) => {
        recorder = new Recorder(world, hosts);
      },
    },
  );
  const { violation, hash, events, simulatedMs } = result;
  if (options.json) cli.json({ ok: violation === null, violation, hash, events, simulatedMs });
  else if (violation === null)
    cli.out(`all checks passed (${events} events, ${simulatedMs / 1000} s of virtual time)`);
  else cli.out(`the check ${violation.checker} failed after ${violation.atMs / 1000} s: ${violation.what}`);
  if (options.html !== undefined && recorder !== null) {
    const { replayPage } = await import("../../../sim/page/page.js");
    await writePage(options.html, replayPage(result, recorder, file), cli);
  }
  if (violation !== null) cli.finish(EXIT.unfinished);
}
