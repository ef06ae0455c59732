/** Failovers of a name at a real name server, without agents, and how long their parts take. */
import { setTimeout as sleep } from "node:timers/promises";
import { SERVICES, type SiteName } from "../../e2e/harness/document.js";
import type { Scene } from "../../e2e/harness/sites.js";
import { say } from "../options.js";

/**
 * Parts of a failover, ms: until the majority's last observation, until the decision, until the route step,
 * until it was done.
 */
interface Phases {
  readonly detect: number;
  readonly agree: number;
  readonly before: number;
  readonly route: number;
}

/** From the audit records of the newest failover; all processes are on one machine, so their wall clocks agree. */
export async function phases(scene: Scene, killedWallMs: number): Promise<Phases> {
  const records = (await scene.cluster.history("w-c")).filter(({ wallMs }) => wallMs >= killedWallMs);
  const at = (kind: string, step: string | null): number =>
    records.find((record) => record.kind === kind && record.step === step)?.wallMs ?? Number.NaN;
  const decidedMs = at("decision", null);
  const seenMs =
    records.findLast(({ kind, wallMs }) => kind === "observation" && wallMs <= decidedMs)?.wallMs ??
    decidedMs;
  const begunMs = at("step_begun", "route");
  return {
    detect: Math.round(seenMs - killedWallMs),
    agree: Math.round(decidedMs - seenMs),
    before: Math.round(begunMs - decidedMs),
    route: Math.round(at("step_finished", "route") - begunMs),
  };
}

/** The failovers of one cluster so far, and where its primary is. Times in ms, from the kill to the new answer. */
export interface Series {
  readonly scene: Scene;
  readonly label: string;
  readonly times: number[];
  readonly parts: Phases[];
  at: SiteName;
}

export function series(scene: Scene, label: string, at: SiteName = "a"): Series {
  return { scene, label, times: [], parts: [], at };
}

/** Kills one service at the site that is primary, and starts it again after the failover. */
export async function failOver(of: Series, round: number): Promise<void> {
  const { scene, label, at } = of;
  const { cluster } = scene;
  const to: SiteName = at === "a" ? "b" : "a";
  const service = `${at}/${SERVICES[round % SERVICES.length]}`;
  const killedAtMs = performance.now();
  const killedWallMs = Date.now();
  await cluster.kill(service);
  await scene.named(to);
  const tookMs = Math.round(performance.now() - killedAtMs);
  of.times.push(tookMs);
  say(`${label}, round ${round + 1}: ${service} killed, the name moved to ${to} after ${tookMs} ms`);
  await cluster.settled("w-c", to);
  const part = await phases(scene, killedWallMs);
  of.parts.push(part);
  say(`  ${JSON.stringify(part)}`);
  await cluster.startService(service);
  of.at = to;
  await cluster.calm("w-c");
}

export async function decisions(scene: Scene): Promise<number> {
  return (await scene.cluster.history("w-c")).filter(({ kind }) => kind === "decision").length;
}

export async function atRest(scene: Scene): Promise<void> {
  await scene.cluster.settled("w-c", "a");
  await scene.cluster.calm("w-c");
  await scene.named("a");
  await sleep(2000);
}
