/** Runs a witness that should refuse to start, and checks its complaint. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { TestContext } from "node:test";
import { Cluster, COMMAND } from "./cluster.js";
import { ON_LOOPBACK } from "./machine.js";

/** What `pointsman run` came to. */
interface Start {
  readonly exit: number | null;
  /** Lines of level error and fatal. */
  readonly complaints: readonly Record<string, unknown>[];
  readonly output: string;
}

const PATIENCE_MS = 60_000;

/** Runs a witness that is expected to end by itself. */
export async function run(config: string, witness: string, data: string): Promise<Start> {
  const child = spawn(
    process.execPath,
    [COMMAND, "run", "--config", config, "--witness", witness, "--data", data],
    { stdio: ["ignore", "pipe", "pipe"] },
  );
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk: Buffer) => {
      output += chunk.toString("utf8");
    });
  }
  const timer = setTimeout(() => child.kill("SIGKILL"), PATIENCE_MS);
  const [exit] = (await once(child, "close")) as [number | null];
  clearTimeout(timer);
  const lines = output.split("\n").filter((line) => line !== "");
  const complaints = lines
    .map((line) => JSON.parse(line) as Record<string, unknown>)
    .filter(({ level }) => level === "error" || level === "fatal");
  return { exit, complaints, output };
}

/** One complaint, with that code, in words that match. */
export function expectRefused(start: Start, exit: number, code: string, words: RegExp): void {
  assert.equal(start.exit, exit, start.output);
  assert.equal(start.complaints.length, 1, start.output);
  assert.equal(start.complaints[0]?.["code"], code);
  assert.match(String(start.complaints[0]?.["msg"]), words);
}

/** A document of three witnesses of which none runs. */
export async function idle(t: TestContext): Promise<Cluster> {
  const cluster = await Cluster.start({
    machines: ON_LOOPBACK,
    embeddedDns: true,
    startWitnesses: false,
    startServices: false,
  });
  t.after(() => cluster.destroy());
  return cluster;
}
