/**
 * Tries one reader in a process of its own, whose memory and time are limited: an endless loop and a flood of memory
 * are findings like others, with their seed and the smallest input that shows them.
 */
import { type ChildProcess, fork } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { cpuMsOfProcess } from "../support/cpu-time.js";
import { type Finding, type Order, tryInputs, type Word } from "./attempts.js";
import type { Reader } from "./reader.js";

/** Heap of the process that reads. Unit: MB. */
const HEAP_MB = 512;
/** On a busy machine a process takes its time to begin. Unit: ms. */
const START_MS = 120_000;
const ROOT = existsSync("/dev/shm") ? "/dev/shm" : tmpdir();
/** What the processes keep for each other (`recorded.ts`). */
const SHARED = join(ROOT, `pointsman-fuzz-${process.pid}`);
process.on("exit", () => rmSync(SHARED, { force: true }));
const WORKER = fileURLToPath(new URL("./worker.js", import.meta.url));

/** A reader and the module whose `readers` it is one of. */
export interface Subject {
  readonly module: string;
  readonly reader: Reader;
}

/** How much is tried, and how long it may take. */
export interface Effort {
  /** Of the first inputs. */
  readonly seed: number;
  /** So many inputs at least, and as many as there is time for. */
  readonly runs: number;
  readonly ms: number;
  /** Of the worst shapes, where the reader allows more. Default: no limit of its own. */
  readonly sizeMax?: number;
  /** A batch of inputs takes a third of a second; a process that is silent for so long hangs. Default 30,000. */
  readonly silenceMs?: number;
  /** So long a single input may take while the one that hangs is looked for. Default 3000. */
  readonly inputMs?: number;
}

export interface Trial {
  readonly inputs: number;
  readonly findings: readonly Finding[];
  readonly seconds: number;
}

/** The process of one reader. Its files lie in memory, and go with it. */
class Process {
  readonly #child: ChildProcess;
  readonly #directory: string;
  #hear: (word: Word | null) => void = () => {};
  /** How it ended; null: it lives. */
  end: string | null = null;

  constructor({ module, reader }: Subject) {
    this.#directory = mkdtempSync(join(ROOT, "pointsman-fuzz-"));
    this.#child = fork(WORKER, [module, reader.name], {
      cwd: this.#directory,
      env: { ...process.env, POINTSMAN_FUZZ_SHARED: SHARED },
      execArgv: [`--max-old-space-size=${HEAP_MB}`],
      serialization: "advanced",
      stdio: ["ignore", "ignore", "ignore", "ipc"],
    });
    this.#child.on("message", (word: Word) => this.#hear(word));
    this.#child.on("error", () => {});
    this.#child.on("exit", (code, signal) => {
      this.end = signal === "SIGABRT" ? `it took more than ${HEAP_MB} MB` : `it ended with ${signal ?? code}`;
      rmSync(this.#directory, { recursive: true, force: true });
      this.#hear(null);
    });
  }

  /** Hears its words until `take` gives true; false: it ended, or was silent for too long and was ended. */
  listen(silenceMs: number, take: (word: Word) => boolean): Promise<boolean> {
    return new Promise((resolve) => {
      let timer: NodeJS.Timeout;
      const settle = (isWell: boolean): void => {
        clearTimeout(timer);
        this.#hear = () => {};
        resolve(isWell);
      };
      const wait = (tries = 10, before = cpuMsOfProcess(this.#child.pid)): void => {
        clearTimeout(timer);
        timer = setTimeout(() => {
          // On a busy machine it may hardly have had its turn.
          if (tries > 1 && cpuMsOfProcess(this.#child.pid) - before < silenceMs / 2)
            return wait(tries - 1, before);
          settle(false);
          this.#child.kill("SIGKILL");
          this.end = `it was not over after ${silenceMs / 1000} s`;
        }, silenceMs);
      };
      this.#hear = (word) => {
        if (word === null) return settle(false);
        wait();
        if (take(word)) settle(true);
      };
      wait();
      if (this.end !== null) settle(false);
    });
  }

  tell(order: Order): void {
    // One that has ended is noticed by whoever listens.
    this.#child.send(order, () => {});
  }

  close(): void {
    if (this.#child.connected) this.#child.disconnect();
    setTimeout(() => this.#child.kill("SIGKILL"), 2_000).unref();
  }
}

async function start(subject: Subject): Promise<Process> {
  const process = new Process(subject);
  if (await process.listen(START_MS, ({ kind }) => kind === "ready")) return process;
  throw new Error(`the process for ${subject.reader.name} does not start: ${process.end}`);
}

/** Finds the input of a batch that ends a process, and makes it smaller; each is read in a process that may end. */
async function findCulprit(
  subject: Subject,
  batch: { readonly seed: number; readonly runs: number },
  inputMs: number,
): Promise<Finding | null> {
  let process = await start(subject);
  const finding = await tryInputs(
    subject.reader,
    { seed: batch.seed, numRuns: batch.runs },
    async (input) => {
      let problem: string | null = null;
      process.tell({ kind: "input", input });
      const isWell = await process.listen(inputMs, (word) => {
        if (word.kind === "end") problem = word.problem;
        return word.kind === "end";
      });
      if (!isWell) {
        problem = process.end;
        process = await start(subject);
      }
      if (problem !== null) throw new Error(problem);
    },
  );
  process.close();
  return finding;
}

/**
 * Tries a reader with its worst shapes, and then with inputs. The first finding among the inputs ends it.
 */
export async function tryReader(subject: Subject, effort: Effort): Promise<Trial> {
  const { seed, runs, ms, sizeMax = Number.POSITIVE_INFINITY, silenceMs = 30_000, inputMs = 3000 } = effort;
  const startedAt = performance.now();
  const findings: Finding[] = [];
  let inputs = 0;
  const orders: Order[] = [
    ...(subject.reader.worst.size > 0 ? [{ kind: "shapes", sizeMax } as const] : []),
    { kind: "inputs", seed, runs, ms },
  ];
  let process = await start(subject);
  for (const order of orders) {
    let now: Word = { kind: "ready" };
    process.tell(order);
    const isWell = await process.listen(silenceMs, (word) => {
      if (word.kind === "finding") findings.push(word.finding);
      else if (word.kind !== "end") now = word;
      else inputs += word.inputs;
      return word.kind === "end";
    });
    if (isWell) continue;
    findings.push(await explain(subject, now, process.end ?? "it ended", inputMs));
    process = await start(subject);
  }
  process.close();
  return { inputs, findings, seconds: (performance.now() - startedAt) / 1000 };
}

/** Why the process ended while it did that. */
async function explain(subject: Subject, now: Word, end: string, inputMs: number): Promise<Finding> {
  if (now.kind === "shape")
    return { what: end, input: `the shape "${now.name}" of size ${now.size}`, seed: 0, path: "" };
  if (now.kind !== "batch") return { what: end, input: "none yet", seed: 0, path: "" };
  const culprit = await findCulprit(subject, now, inputMs);
  // Many inputs together may do what none does alone.
  return culprit ?? { what: end, input: `all of a batch of ${now.runs}`, seed: now.seed, path: "" };
}
