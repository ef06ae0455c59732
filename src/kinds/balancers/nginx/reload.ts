/**
 * Tests and loads the files of all waiting groups at once: each reload takes time, and leaves a set of old workers.
 *
 * A file that nginx refuses is restored, and the others go on. nginx does not say whether a reload worked, so the
 * agent waits until new workers have replaced the old ones.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { BALANCER_TOOL_MS_MAX } from "../../../io/limits/host.js";
import { Deadline } from "../../../io/net/deadline.js";
import { BalancerError } from "../contract.js";
import { runBalancerTool, writeText } from "../tools.js";
import { batched, type Queue } from "./batches.js";
import { type Dump, parseDump } from "./dump.js";
import { findErrorLog, lastReloadError } from "./error-log.js";
import { masterOf, signal, workersOf } from "./processes.js";

const POLL_INTERVAL_MS = 20;

export interface NginxFiles {
  /** The file that the agent writes, and an `upstream` block includes. */
  readonly file: string;
  /** nginx's own configuration file. Null: its default. */
  readonly config: string | null;
  readonly pidFile: string;
}

interface Change extends NginxFiles {
  readonly text: string;
  /** What the file gets back if `text` is refused. */
  readonly before: string;
}

/** A configuration that passes. Null: it is too long or too odd to read, which must not stop a switch. */
interface Tested {
  readonly output: string | null;
  readonly dump: Dump | null;
}

type Failures = Map<Change, unknown>;

const testShared = batched<NginxFiles, Tested>(([files]) => test(files));
/** One queue for all, because two groups may name the same nginx by different paths. */
const writers: Queue = { last: Promise.resolve() };
const testBetweenLoads = batched<NginxFiles, Tested>(([files]) => test(files), writers);
const loadShared = batched<Change, Failures>(loadAll, writers);

/** Tests what is on disk. Rejects if nginx refuses it, or does not read the group's file. */
export async function readDump(files: NginxFiles): Promise<Dump | null> {
  const key = String(files.config);
  // The first test holds up no switch, but may meet another group's bad file before that is restored.
  const tested = await testShared(key, files).catch(() => testBetweenLoads(key, files));
  if (isUnread(files, tested)) throw unreadError(files);
  return tested.dump;
}

/** Resolves when nginx has loaded the change. */
export async function load(change: Change): Promise<void> {
  const failures = await loadShared(`${change.config} ${change.pidFile}`, change);
  if (failures.has(change)) throw failures.get(change);
}

async function loadAll(all: readonly [Change, ...Change[]]): Promise<Failures> {
  const failures: Failures = new Map();
  let dump: Dump | null = null;
  const left = (changes: readonly Change[]): Change[] => changes.filter((one) => !failures.has(one));
  const fail = (changes: readonly Change[], error: unknown): void => {
    for (const one of left(changes)) failures.set(one, error);
  };
  const write = (changes: readonly Change[], which: "text" | "before"): Promise<unknown> =>
    Promise.all(changes.map((one) => writeText(one.file, one[which]).catch((error) => fail([one], error))));

  /** Leaves on disk only the changes that pass the test, so that nginx can also start again. */
  const stage = async (changes: readonly Change[]): Promise<void> => {
    await write(left(changes), "text");
    const written = left(changes);
    if (written.length === 0) return;
    try {
      const tested = await test(all[0]);
      dump = tested.dump;
      const unread = written.filter((one) => isUnread(one, tested));
      await write(unread, "before");
      for (const one of unread) fail([one], unreadError(one));
    } catch (error) {
      await write(written, "before");
      const named = written.filter(({ file }) => written.length === 1 || String(error).includes(` ${file}:`));
      fail(named, error);
      if (named.length > 0) return stage(written);
      // The error names none of these files: either it is there without them too, or halving finds its cause.
      if ((await test(all[0]).catch(String)) === String(error)) return fail(written, error);
      const half = Math.floor(written.length / 2);
      await stage(written.slice(0, half));
      await stage(written.slice(half));
    }
  };

  await stage(all);
  if (left(all).length > 0) await reload(all[0].pidFile, dump).catch((error) => fail(all, error));
  return failures;
}

async function test({ config }: NginxFiles): Promise<Tested> {
  const output = await runBalancerTool(["nginx", "-T", "-q", ...(config === null ? [] : ["-c", config])]);
  return { output, dump: output === null ? null : await parseDump(output).catch(() => null) };
}

function isUnread({ file }: NginxFiles, { output }: Tested): boolean {
  return output?.includes(`# configuration file ${file}:`) === false;
}

function unreadError({ file }: NginxFiles): BalancerError {
  return new BalancerError(`nginx does not read ${file}: add \`include ${file};\` to the upstream block`);
}

async function reload(pidFile: string, dump: Dump | null): Promise<void> {
  const master = await masterOf(pidFile);
  const log = await findErrorLog(dump, master);
  const old = await workersOf(master);
  signal(master, "SIGHUP");
  const deadline = Deadline.in(BALANCER_TOOL_MS_MAX);
  while (deadline.leftMs > 0) {
    await sleep(POLL_INTERVAL_MS);
    const workers = await workersOf(master);
    if (workers.length > 0 && !workers.some((pid) => old.includes(pid))) return;
    const error = await lastReloadError(log, master);
    if (error !== null && error.offset >= (log?.size ?? 0)) throw new BalancerError(error.message);
  }
  throw new BalancerError("nginx did not start new workers after the reload: look at its error log");
}
