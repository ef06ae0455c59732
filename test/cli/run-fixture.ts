/** One witness as a real process, for the tests of `pointsman run`. */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, afterEach } from "node:test";
import { temporaryDirectory } from "../support/directories.js";
import { freePort } from "../support/ports.js";
import { killStarted, run, start } from "./command.js";

const directory = temporaryDirectory("run-test");
afterEach(killStarted);
after(() => rm(directory, { recursive: true, force: true }));

export function startWitness(file: string, data: string, witness = "w1") {
  const { child, done, stdout, stderr } = start([
    "run",
    "--config",
    file,
    "--witness",
    witness,
    "--data",
    data,
  ]);
  return { child, exit: done.then(({ exit }) => exit), output: () => stdout() + stderr() };
}

/** Gives a function that runs a command against the witness with this admin port. */
export function askerOf(admin: number) {
  return async (...args: string[]) => {
    const { exit, stdout, stderr } = await run([...args, "-a", `127.0.0.1:${admin}`, "--timeout", "1m"]);
    return { exit, output: stdout + stderr };
  };
}

/** A document of one witness, in a file; `admin` and `metrics` are its ports. */
export async function document(
  name: string,
): Promise<{ file: string; data: string; admin: number; metrics: number }> {
  const [peer, admin, target, metrics] = await Promise.all([freePort(), freePort(), freePort(), freePort()]);
  const file = join(directory, `${name}.yaml`);
  await writeFile(
    file,
    `cluster: run-test
version: 1
witnesses:
  w1: { peer: "127.0.0.1:${peer}", admin: "127.0.0.1:${admin}", metrics: "127.0.0.1:${metrics}" }
sites: [a, b]
timings: { profile: fast, viewTimeout: 30s }
probes: { interval: 250ms, timeout: 10s }
groups:
  shop:
    mode: hold
    fence: none
    sites:
      a: { targets: { web: { tcp: "127.0.0.1:${target}" } } }
      b: { targets: { web: { tcp: "127.0.0.1:${target}" } } }
`,
  );
  return { file, data: join(directory, `${name}-data`), admin, metrics };
}
