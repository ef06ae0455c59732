/**
 * `npm run sim`: many runs of the simulator, or one.
 *
 *   --seeds N [--first K]     N runs, starting with seed K (default 1)
 *   --shard i/n               the i-th of n parts of them, for several machines
 *   --seconds S               start no new batch after S seconds
 *   --hostile                 only faults caused by services, name servers, unauthenticated connections and clients
 *   --data                    every plan has a database
 *   --year                    every plan is an operator's year; prints how many drew each act, and carried it out
 *   --twice                   each plan twice: the traces must be equal
 *   --workers W               threads; default: one per core
 *   --seed N                  one run, shown in a few lines
 *   --replay FILE             the same for a plan in a file
 *
 * A failing run is shrunk and written to a file, whose name is printed. The last line is JSON; the exit code is 1 if
 * anything failed.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import type { Batch, BatchReport, Failure } from "./batch.js";
import { readOptions } from "./command-line.js";
import { COVERAGE_MARKS } from "./coverage.js";
import { parsePlan, planText } from "./fault-plan.js";
import { drawPlanOf } from "./random-plan.js";
import { runSimulation } from "./run.js";
import { ACT_KINDS } from "./year/acts.js";

/** Seeds of one batch. */
const BATCH = 20;

const values = readOptions(import.meta.url, {
  seeds: { type: "string", default: "100" },
  first: { type: "string", default: "1" },
  shard: { type: "string", default: "1/1" },
  workers: { type: "string", default: String(availableParallelism()) },
  seconds: { type: "string", default: "0" },
  hostile: { type: "boolean", default: false },
  data: { type: "boolean", default: false },
  year: { type: "boolean", default: false },
  twice: { type: "boolean", default: false },
  seed: { type: "string" },
  replay: { type: "string" },
});

function number(name: "seeds" | "first" | "workers" | "seconds" | "seed"): number {
  const value = Number(values[name]);
  if (Number.isInteger(value) && value >= 0) return value;
  console.error(`--${name} is "${values[name]}", but must be a non-negative integer`);
  process.exit(2);
}

/** The batches of this shard. */
function batches(): Batch[] {
  const [part = 0, parts = 0] = values.shard.split("/").map(Number);
  if (!(part >= 1 && part <= parts)) {
    console.error(`--shard is "${values.shard}", but must look like 2/5`);
    process.exit(2);
  }
  const [first, seeds] = [number("first"), number("seeds")];
  const orders: Batch[] = [];
  for (let at = 0; at < seeds; at += BATCH)
    orders.push({
      first: first + at,
      count: Math.min(BATCH, seeds - at),
      twice: values.twice,
      shrink: true,
      hostile: values.hostile,
      data: values.data,
      year: values.year,
    });
  return orders.filter((_, i) => i % parts === part - 1);
}

function progress(done: number, of: number, failed: number): void {
  if (process.stderr.isTTY) process.stderr.write(`\r${done} of ${of} runs, ${failed} failed `);
}

/** Hands batches to workers until none is left. */
async function sweep(orders: readonly Batch[]): Promise<BatchReport[]> {
  const reports: BatchReport[] = [];
  const waiting = [...orders];
  const total = orders.reduce((sum, { count }) => sum + count, 0);
  const limitMs = number("seconds") === 0 ? Number.POSITIVE_INFINITY : number("seconds") * 1000;
  const startedAt = performance.now();
  const work = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const worker = new Worker(new URL("./worker.js", import.meta.url));
      const next = (): void => {
        const order = performance.now() - startedAt < limitMs ? waiting.shift() : undefined;
        if (order !== undefined) return worker.postMessage(order);
        void worker.terminate();
        resolve();
      };
      worker.on("error", reject);
      worker.on("message", (report: BatchReport) => {
        reports.push(report);
        // Report at once, since a long sweep may be interrupted.
        report.failures.forEach(tell);
        const done = reports.reduce((sum, { runs }) => sum + runs, 0);
        progress(done, total, reports.flatMap(({ failures }) => failures).length);
        next();
      });
      next();
    });
  await Promise.all(Array.from({ length: Math.min(number("workers"), orders.length) }, work));
  return reports;
}

function fileOf(run: string): string {
  return join(tmpdir(), `pointsman-sim-${run.replaceAll(" ", "-")}.json`);
}

function tell({ run, checker, what, plan, faultsBefore }: Failure): void {
  const file = fileOf(run);
  writeFileSync(file, planText(plan));
  console.log(`\nseed ${run}: ${checker}: ${what.slice(0, 600)}`);
  console.log(`  ${plan.faults.length} of ${faultsBefore} faults are left: npm run sim -- --replay ${file}`);
}

async function many(): Promise<number> {
  const startedAt = performance.now();
  const reports = await sweep(batches());
  const failures = reports.flatMap((report) => report.failures);
  const files = failures.map(({ run, checker }) => `${checker}: ${fileOf(run)}`);
  const reached = new Set(reports.flatMap(({ marks }) => marks));
  const sum = (of: (report: BatchReport) => number): number =>
    reports.reduce((total, one) => total + of(one), 0);
  const line = {
    seeds: sum(({ runs }) => runs),
    failed: failures.length,
    events: sum(({ events }) => events),
    simulatedHours: Number((sum(({ simulatedMs }) => simulatedMs) / 3_600_000).toFixed(2)),
    seconds: Math.round((performance.now() - startedAt) / 1000),
    shapes: new Set(reports.flatMap(({ shapes }) => shapes)).size,
    marks: COVERAGE_MARKS.filter((mark) => reached.has(mark)).length,
    missed: COVERAGE_MARKS.filter((mark) => !reached.has(mark)),
    ...(values.year && {
      acts: Object.fromEntries(
        ACT_KINDS.map((kind) => [
          kind,
          { drawn: sum(({ acts }) => acts[kind]?.[0] ?? 0), done: sum(({ acts }) => acts[kind]?.[1] ?? 0) },
        ]),
      ),
    }),
    failures: files,
  };
  console.log(`${process.stderr.isTTY ? "\n" : ""}${JSON.stringify(line)}`);
  return failures.length === 0 ? 0 : 1;
}

function one(what: Parameters<typeof runSimulation>[0]): number {
  const lines: string[] = [];
  const { plan, hash, violation, events, simulatedMs } = runSimulation(what, {
    attach: (world) =>
      world.watch({
        onStart: ({ id }) => void lines.push(`${world.agenda.nowMs} ${id} starts`),
        onCrash: ({ id }) => void lines.push(`${world.agenda.nowMs} ${id} is gone`),
        onEffect: ({ id }, effect) => {
          if (effect.kind !== "publish") return;
          const { event } = effect;
          if (event.kind === "role")
            lines.push(`${world.agenda.nowMs} ${id} is ${event.role} in term ${event.term}`);
          if (event.kind === "audit")
            lines.push(`${world.agenda.nowMs} ${id} ${event.record.index}: ${event.record.message}`);
          if (event.kind === "warning") lines.push(`${world.agenda.nowMs} ${id} warns: ${event.message}`);
        },
      }),
  });
  console.log(planText(plan));
  console.log(lines.slice(-60).join("\n"));
  const again = values.twice ? runSimulation({ plan }).hash : hash;
  console.log(
    violation === null
      ? "\nevery promise was kept"
      : `\nat ${violation.atMs} ms: ${violation.checker}: ${violation.what}`,
  );
  console.log(JSON.stringify({ hash, again, events, simulatedMs, broken: violation?.checker ?? null }));
  return violation === null && again === hash ? 0 : 1;
}

process.exitCode =
  values.replay !== undefined
    ? one({ plan: parsePlan(readFileSync(values.replay, "utf8")) })
    : values.seed !== undefined
      ? one({ plan: drawPlanOf(number("seed"), values) })
      : await many();
