/** The parent's side of worker.ts. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import type { TestContext } from "node:test";
import { until } from "../../support/until.js";
import { type Report, WORKER } from "./worker.js";

/** Starts a worker and collects its reports; it is killed when the test ends. */
export function startWorker(
  t: TestContext,
  mode: string,
  directory: string,
  through: readonly string[] = [],
) {
  const stdio: ["ignore", "ignore", "inherit", "ipc"] = ["ignore", "ignore", "inherit", "ipc"];
  const [command = process.execPath, ...args] = [...through, process.execPath, WORKER, mode, directory];
  const child: ChildProcess = spawn(command, args, {
    stdio,
    env: { ...process.env, UV_THREADPOOL_SIZE: "4" },
  });
  t.after(() => child.kill("SIGKILL"));
  const reports: Report[] = [];
  child.on("message", (message) => reports.push(message as Report));
  const waitFor = async <T>(what: string, find: () => T | undefined): Promise<T> => {
    await until(what, () => find() !== undefined || !child.connected, { everyMs: 5 });
    return find() ?? assert.fail(`worker ended while waiting for ${what}`);
  };
  const report = <K extends Report["kind"]>(kind: K): Promise<Extract<Report, { kind: K }>> =>
    waitFor(kind, () => reports.find((each): each is Extract<Report, { kind: K }> => each.kind === kind));
  const acked = (): number =>
    reports.reduce((most, each) => (each.kind === "acked" ? Math.max(most, each.operation) : most), 0);
  const failed = (): boolean => reports.some((each) => each.kind === "failed");
  return { child, report, waitFor, acked, failed };
}
