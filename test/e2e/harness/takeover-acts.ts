/**
 * What happens to a deployment around a takeover at w-b, and what its operator types there
 * (docs/incidents/no-leader.md).
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import type { TestContext } from "node:test";
import { until } from "../../support/until.js";
import { type Deployment, PLACE } from "./tickets/deployment.js";
import type { Unit } from "./tickets/unit.js";
import { clockMs, FROM_WALL_MS } from "./tickets/watched.js";

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(2)} s`;
}

/** Runs a command at b, through the local socket, and returns its output. */
export async function sudo(on: Deployment, line: string, wantedExit = 0): Promise<string> {
  const { exit, output } = await on.host("b").type(line);
  assert.equal(exit, wantedExit, output);
  return output;
}

/** Repeats a command at b until its output matches. */
export function says(on: Deployment, line: string, wanted: RegExp): Promise<string> {
  const look = async (): Promise<string> => {
    const { output } = await on.host("b").type(line);
    assert.match(output, wanted);
    return output;
  };
  return until(`${line} says ${wanted}`, look, { everyMs: 2000 });
}

function lostUnits(on: Deployment): readonly Unit[] {
  return [on.service("a"), on.agent("a"), on.witness("a"), on.witness("c")];
}

export async function loseMajority(on: Deployment): Promise<void> {
  on.network.lab.isolate(PLACE.b);
  on.network.bridge("a", false);
  await Promise.all(lostUnits(on).map((unit) => unit.powerOff()));
  await until("w-b has no leader", async () => (await on.status("b")).raft.leader === null);
  await on.expectTrueStatus("refused", ["b"]);
}

export async function takeOver(t: TestContext, on: Deployment): Promise<void> {
  assert.deepEqual(on.kernels.b, [], "the standby has let traffic in");
  const fromMs = clockMs();
  const output = await sudo(on, "pointsman takeover --to b");
  assert.match(output, /fails over from a to b.*the host of agent a.*\[y\/N\].*w-b has taken over/s);
  assert.doesNotMatch(output, /pointsman switchover/);
  const { atMs } = await on.served("b", fromMs);
  t.diagnostic(`from the command to the client's first answer: ${seconds(atMs - fromMs)}`);
  await on.expectTrueStatus("served", ["b"]);
}

/** The risk that the manual names: the old majority runs again, unaware of the takeover. */
export async function returnBehindCut(on: Deployment): Promise<void> {
  const fromMs = clockMs();
  await Promise.all(lostUnits(on).map((unit) => unit.start()));
  await on.leader(["a", "c"]);
  await until("both sites serve", () => on.overlapMs({ fromMs, toMs: clockMs() }) > 1000);
}

/** Repairs a link with `repair`, and waits until site a has stopped. Returns when it last answered. Unit: ms. */
export async function meet(t: TestContext, on: Deployment, repair: () => void): Promise<number> {
  const shuts = on.shuts("a").length;
  const lastMs = (host: "a" | "b"): number => on.kernels[host].at(-1)?.atMs ?? 0;
  const fromMs = clockMs();
  repair();
  await until("site a has stopped", () => on.shuts("a").length > shuts && lastMs("b") - lastMs("a") > 1000);
  on.network.bridge("a", true);
  const contactMs = Math.min(
    ...[on.witness("b"), on.agent("a")].flatMap(connectionsOf).filter((ms) => ms > fromMs),
  );
  assert.ok(Number.isFinite(contactMs), "no contact was logged");
  t.diagnostic(
    `site a last answered ${seconds(lastMs("a") - fromMs)} after the repair, ${seconds(Math.max(0, lastMs("a") - contactMs))} after first contact`,
  );
  return lastMs("a");
}

/** When the process logged that it had reached a witness. Unit: ms. */
function connectionsOf({ log }: Unit): readonly number[] {
  return readFileSync(log, "utf8")
    .split("\n")
    .filter((line) => /witness w-. is reachable/.test(line))
    .map((line) => new Date((JSON.parse(line) as { time: string }).time).getTime() + FROM_WALL_MS);
}

export async function threeVoters(t: TestContext, on: Deployment): Promise<void> {
  const fromMs = clockMs();
  await says(on, "pointsman members", /(^\W*w-[abc] .*\bvoter\b.*\n){3}/m);
  t.diagnostic(`three voters after ${seconds(clockMs() - fromMs)}`);
}
