/**
 * `pointsman demo`: a failover on one machine, with real processes, in one command. Without a flag it keeps running,
 * suggests what to look at and what to kill, and prints what happens; with `--script` it does all that automatically
 * and ends with one line of JSON.
 *
 * A process that the user kills is restarted after a delay, as by a supervisor, so one demo shows failure and recovery.
 */

import { once } from "node:events";
import type { Command } from "commander";
import { fieldsOf } from "../../core/model/old-records.js";
import type { AuditRecord } from "../../core/model/state.js";
import { messageOf } from "../../runtime/failure.js";
import type { Cli } from "../../text/terminal.js";
import { ADDRESS, GROUP, Lab, NAME, SITES } from "../demo/lab.js";
import { Narrator } from "../demo/narrator.js";
import type { Observer } from "../demo/observer.js";
import { CliError, EXIT } from "../exit-codes.js";

const REVIVE_SERVICE_MS = 20_000;
const REVIVE_WITNESS_MS = 10_000;

/** Adds `demo`. */
export function registerDemo(program: Command, cli: Cli): void {
  program
    .command("demo")
    .description("run three witnesses, two sites and a name server on this machine, and try a failover")
    .option(
      "--script",
      "show a failover, and a switchover whose leader is killed; exits with 0 only if both succeed",
    )
    .option("--keep", "keep the directory with the data and logs of the witnesses")
    .action(async (options: { script?: boolean; keep?: boolean }) => {
      const { interrupted } = cli;
      cli.out("Starting two sites with three services each, and three witnesses …");
      const { Observer } = await import("../demo/observer.js");
      const lab = await Lab.start(options.script).catch(({ message }: Error) =>
        Promise.reject(failure(message)),
      );
      const observer = new Observer(lab.witnesses.map(({ admin }) => admin));
      const startedAtMs = Date.now();
      const narrator = new Narrator(
        (line) => cli.out(line),
        cli.paint,
        startedAtMs,
        () => cli.width,
      );
      observer.onRecord((record) => narrator.onRecord(demoRecord(record, observer.records)));
      observer.start();
      try {
        if (options.script === true) await script(lab, observer, narrator, cli);
        else await interactive(lab, observer, cli, interrupted);
      } finally {
        await observer.stop();
        narrator.end();
        await lab.stop(options.keep === true);
        if (options.keep === true) cli.out(`Data and logs are in ${lab.directory}.`);
      }
    });
}

async function script(lab: Lab, observer: Observer, narrator: Narrator, cli: Cli): Promise<void> {
  const { runScript } = await import("../demo/script.js");
  const { interrupted } = cli;
  const stopped = new Promise<never>((_, reject) => {
    const fail = (): void => reject(new CliError(EXIT.unfinished, "interrupted", "the demo was interrupted"));
    if (interrupted.aborted) fail();
    interrupted.addEventListener("abort", fail);
  });
  const startedAtMs = Date.now();
  try {
    const switches = await Promise.race([
      runScript(lab, observer, (line) => cli.out(cli.paint.bold(line))),
      stopped,
    ]);
    await stopOutput(observer, narrator);
    cli.json({ ok: true, tookMs: Date.now() - startedAtMs, switches });
  } catch (thrown) {
    if (thrown instanceof CliError) throw thrown;
    const message = messageOf(thrown);
    await stopOutput(observer, narrator);
    for (const { id } of lab.witnesses) cli.note(await lab.lastLog(id));
    cli.json({ ok: false, tookMs: Date.now() - startedAtMs, failed: message });
    throw failure(message);
  }
}

function failure(why: string): CliError {
  return new CliError(EXIT.unfinished, "expectation_failed", `the demo failed: ${why}`);
}

/** The JSON is the last line: nothing is printed after it. */
async function stopOutput(observer: Observer, narrator: Narrator): Promise<void> {
  await observer.stop();
  narrator.end();
}

async function interactive(lab: Lab, observer: Observer, cli: Cli, interrupted: AbortSignal): Promise<void> {
  const stopped = interrupted.aborted ? Promise.resolve() : once(interrupted, "abort");
  const started = observer.expect(
    "the group gets its first primary site",
    120_000,
    0,
    ({ kind }) => kind === "plan_done",
  );
  await Promise.race([started, stopped]).catch(async ({ message }: Error) => {
    for (const { id } of lab.witnesses) cli.note(await lab.lastLog(id));
    throw failure(
      `${message}. The machine may be too busy. The ends of the logs are above; --keep keeps the files`,
    );
  });
  if (interrupted.aborted) return;
  cli.out(instructions(lab, cli));
  const timers = new Set<NodeJS.Timeout>();
  lab.onExit = (id) => {
    const isService = id.includes("/");
    const delayMs = isService ? REVIVE_SERVICE_MS : REVIVE_WITNESS_MS;
    const what = isService ? `service ${id}` : `witness ${id}`;
    cli.out(cli.paint.yellow(`${what} was killed; it will be restarted in ${delayMs / 1000} s`));
    const timer = setTimeout(() => {
      timers.delete(timer);
      const start = isService ? lab.startService(id) : lab.startWitness(id);
      start.then(
        () => cli.out(cli.paint.yellow(`${what} is running again, with PID ${lab.pid(id)}`)),
        (error: unknown) => cli.note(`${what} could not be restarted: ${String(error)}`),
      );
    }, delayMs);
    timers.add(timer);
  };
  await stopped;
  for (const timer of timers) clearTimeout(timer);
  cli.out("\nStopping …");
}

function instructions(lab: Lab, cli: Cli): string {
  const { bold, dim } = cli.paint;
  const first = lab.witnesses[0];
  const [host, port] = (first?.dns ?? "").split(":");
  const address = first?.admin === "127.0.0.1:7401" ? "" : ` --address ${first?.admin}`;
  const services = SITES.map((site) => {
    const all = lab.services
      .filter(({ id }) => id.startsWith(`${site}/`))
      .map(({ id }) => `${id.slice(site.length + 1)} ${lab.pid(id)}`);
    return `    site ${site} (${ADDRESS[site]}): ${all.join(", ")}`;
  });
  const witnesses = lab.witnesses.map(({ id }) => `${id} ${lab.pid(id)}`).join(", ");
  return [
    "",
    bold(`The demo is running: site a is primary, and ${NAME} has its address.`),
    "",
    bold("Open the dashboard:"),
    `    http://${first?.dashboard}/`,
    "",
    bold("Or look at it in a second terminal:"),
    `    npx pointsman status${address}`,
    `    npx pointsman explain ${GROUP}${address}`,
    `    dig +short @${host} -p ${port} ${NAME}`,
    "",
    bold("Kill something with kill -9 PID, and watch the name move:"),
    ...services,
    `    witnesses: ${witnesses}`,
    "",
    bold("Move the group yourself, or keep it where it is:"),
    `    npx pointsman switchover ${GROUP} --to b --wait${address}`,
    `    npx pointsman hold ${GROUP} --reason "maintenance"${address}`,
    `    npx pointsman resume ${GROUP}${address}`,
    "",
    dim(`The configuration is in ${lab.configFile}. Ctrl-C stops everything.`),
    "",
  ].join("\n");
}

/** The demo has two sites, so a failover always leaves it without a standby. */
function demoRecord(record: AuditRecord, earlier: readonly AuditRecord[]): AuditRecord {
  const decision = earlier.findLast(({ kind, epoch }) => kind === "decision" && epoch === record.epoch);
  const { code, from } = decision === undefined ? {} : fieldsOf(decision);
  if (record.kind !== "plan_done" || code !== "failover") return record;
  return { ...record, message: `${record.message}. No standby until ${from} returns.` };
}
