/**
 * `pointsman sim`: how an operator's own configuration behaves in a disaster of their choice, in virtual time.
 *
 * Contacts no witness and writes only the requested files. The simulator is loaded lazily.
 */
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join, parse } from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import type { Unplayed } from "../../rehearse/junit.js";
import type { RehearsalResult } from "../../rehearse/rehearse.js";
import { messageOf } from "../../runtime/failure.js";
import { type Cli, printable } from "../../text/terminal.js";
import { CliError, EXIT, usageError } from "../exit-codes.js";

interface SimOptions {
  readonly config?: string;
  readonly scenario?: string;
  readonly replay?: string;
  readonly seed: number;
  readonly seeds?: number;
  readonly html?: string;
  readonly junit?: string;
  readonly json: boolean;
}

function wholeNumber(text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 1)
    throw new InvalidArgumentError("Give a whole number, 1 or more.");
  return value;
}

export function registerSim(program: Command, cli: Cli): void {
  program
    .command("sim")
    .description("rehearse a disaster with your configuration, in virtual time; touches nothing")
    .argument("[more...]", "further scenarios, as in --scenario disasters/*.txt")
    .option("--config <file>", "your configuration")
    .option("--scenario <file>", "the scenario, one event per line; --verbs lists the events")
    .option("--replay <file>", "replay a fault plan of the developers' simulator instead of a scenario")
    .option("--seed <n>", "seed for the random packet losses and delays", wholeNumber, 1)
    .option(
      "--seeds <n>",
      "run it this many times, each with different random losses and delays, and count the successes",
      wholeNumber,
    )
    .option("--html <file>", "also write the run as a web page; FOLDER/ gets one for each scenario")
    .option("--junit <file>", "also write a report for CI systems (JUnit XML)")
    .option("--verbs", "list the events that a scenario can have")
    .option("--json", "print one line of JSON per scenario", false)
    .action(async (more: readonly string[], options: SimOptions & { readonly verbs?: true }) => {
      if (more.length > 0 && options.scenario === undefined)
        throw usageError(`${more[0]} belongs to no option: write --scenario before it`);
      if (options.verbs === true) return await printVerbs(cli);
      if (options.replay !== undefined && options.junit !== undefined)
        throw usageError("--junit reports on scenarios: leave it out with --replay");
      if (options.replay !== undefined) return await replay(options.replay, options, cli);
      if (options.config === undefined || options.scenario === undefined)
        throw usageError(
          "give --config and --scenario; or --replay; or --verbs for the events of a scenario",
        );
      await play(options.config, [options.scenario, ...more], options, cli);
    });
}

async function printVerbs(cli: Cli): Promise<void> {
  const { VERBS } = await import("../../../sim/rehearsal/scenario.js");
  const width = Math.max(...VERBS.map(({ form }) => form.length));
  cli.out("Each line of a scenario is: [at TIME] EVENT, for example: at 10s isolate a");
  for (const { form, help } of VERBS) cli.out(`  ${form.padEnd(width)}  ${help}`);
}

/** Converts the library's errors to `CliError`. */
async function withCliErrors<T>(work: Promise<T>): Promise<T> {
  const { RehearsalError } = await import("../../rehearse/rehearse.js");
  return work.catch((error: unknown) => {
    if (!(error instanceof RehearsalError)) throw error;
    throw new CliError(error.code === "usage" ? EXIT.usage : EXIT.config, error.code, error.message);
  });
}

async function play(
  config: string,
  scenarios: readonly string[],
  options: SimOptions,
  cli: Cli,
): Promise<void> {
  const { rehearse } = await import("../../rehearse/rehearse.js");
  const { junitReport } = await import("../../rehearse/junit.js");
  const { seed, seeds = 1, html, junit } = options;
  const pages = html === undefined ? [] : pageFiles(html, scenarios);
  const results: (RehearsalResult | Unplayed)[] = [];
  const onRun = (number: number): void => {
    if (seeds > 1) cli.progress(`run ${number} of ${seeds}`);
  };
  try {
    for (const [at, scenario] of scenarios.entries()) {
      const signal = cli.interrupted;
      const result = await withCliErrors(rehearse({ config, scenario, seed, seeds, signal, onRun })).catch(
        (error: Error) => {
          // Otherwise the report would say that all went well.
          results.push({ name: scenario, error });
          throw error;
        },
      );
      results.push(result);
      if (options.json) cli.json(result.toJSON());
      else {
        if (scenarios.length > 1) cli.out(`${at > 0 ? "\n" : ""}${cli.paint.bold(printable(scenario))}`);
        cli.out(result.text(cli.paint));
      }
      const page = pages[at];
      if (page !== undefined) await writePage(page, result.page(), cli);
      if (!result.ok) cli.finish(EXIT.unfinished);
      if (signal.aborted && at + 1 < scenarios.length) return cli.finish(EXIT.unfinished);
    }
  } finally {
    if (junit !== undefined) await write(junit, junitReport(results), "report");
  }
}

/** Where the page of each scenario goes. */
function pageFiles(html: string, scenarios: readonly string[]): string[] {
  const files = scenarios.map((one) => (html.endsWith("/") ? join(html, `${parse(one).name}.html`) : html));
  const twice = files.find((file, at) => files.indexOf(file) !== at);
  if (twice === undefined) return files;
  const remedy = html.endsWith("/") ? "give them different names" : "give --html a folder, such as report/";
  throw usageError(`several scenarios would be written to ${twice}: ${remedy}`);
}

async function write(file: string, text: string, what: string): Promise<void> {
  try {
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, text);
  } catch (thrown) {
    throw new CliError(EXIT.usage, "unwritable", `cannot write the ${what}: ${messageOf(thrown)}`);
  }
}

async function writePage(file: string, page: string, cli: Cli): Promise<void> {
  await write(file, page, "page");
  cli.note(`wrote the run as a web page: ${file}`);
}

async function replay(file: string, options: SimOptions, cli: Cli): Promise<void> {
  const { parsePlan } = await import("../../../sim/fault-plan.js");
  const { runSimulation } = await import("../../../sim/run.js");
  const { Recorder } = await import("../../../sim/rehearsal/recorder.js");
  const { readText } = await import("../../rehearse/rehearse.js");
  const text = await withCliErrors(readText(file));
  const plan = (() => {
    try {
      return parsePlan(text);
    } catch (thrown) {
      // The JSON parser quotes its input, which may be a key file that was passed by mistake.
      const shown = messageOf(thrown).replace(/, (\.{3})?".* is not valid JSON$/s, ": not valid JSON");
      throw new CliError(EXIT.config, "invalid_plan", `${file}: ${printable(shown)}`);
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
    for (const page of pageFiles(options.html, [file]))
      await writePage(page, replayPage(result, recorder, file), cli);
  }
  if (violation !== null) cli.finish(EXIT.unfinished);
}
