/** What is done to a cluster of many groups, and how long it takes: the start, the loss of a site, a restart. */
import { setTimeout as sleep } from "node:timers/promises";
import { queryDns } from "../../../src/io/dns-client/query.js";
import { PROFILES } from "../../../src/schema/defaults.js";
import { SITES, type SiteName, WITNESSES } from "../../e2e/harness/document.js";
import { median } from "../../support/median.js";
import { cpuSeconds, memoryMb } from "../load.js";
import { addressOf, nameOf } from "./groups.js";
import type { Scene } from "./scene.js";
import type { Loss } from "./services.js";

/** Over the groups. Unit: s. */
export interface Spread {
  readonly first: number;
  readonly median: number;
  readonly last: number;
}

/** How all groups went to one site. */
export interface Moves {
  /** Groups that arrived within the limit. */
  readonly moved: number;
  /** Null when none did. */
  readonly afterEvent: Spread | null;
  /** From the moment at which a majority called that group's site down. */
  readonly afterVerdict: Spread | null;
  readonly elections: number;
  /** The fewest and the most switches of a group; after a loss they are counted until the site is back. */
  readonly movesPerGroup: readonly [number, number];
  /** Names that a name server gave another answer for, or none. */
  readonly wrongAnswers: number;
  /** Of each witness that ran, until all had moved. */
  readonly cpuSeconds: readonly number[];
  /** The highest since that witness started. */
  readonly peakMb: readonly number[];
}

const QUESTIONS_AT_ONCE = 16;

export async function start(scene: Scene): Promise<Moves> {
  const atMs = Date.now();
  for (const id of WITNESSES) await scene.cluster.startWitness(id);
  return follow(scene, WITNESSES, "a", atMs, [0, 0, 0]);
}

export function makeLeader(scene: Scene, witness: string): Promise<void> {
  return must(scene, `${witness} leads`, 1000, async () => {
    if (scene.progress.leader === witness) return true;
    await scene.cluster.ask("w-c", { kind: "transfer", to: witness as never }).catch(() => null);
    return false;
  });
}

/** Loses the site that is primary, whose witness leads, and brings it back when all groups have left it. */
export async function lose(scene: Scene, site: SiteName, how: Loss, withLeader: boolean): Promise<Moves> {
  const { cluster, progress, services } = scene;
  const leader = `w-${site}`;
  await makeLeader(scene, leader);
  const living = WITNESSES.filter((id) => !withLeader || id !== leader);
  const cpuBefore = await Promise.all(living.map((id) => cpuSeconds(cluster.pid(id))));
  progress.begin();
  const atMs = Date.now();
  // The kernel would tell the others of a process that is killed; a silent site tells nobody.
  if (withLeader) cluster.signal(leader, how === "silent" ? "SIGSTOP" : "SIGKILL");
  await services[site].lose(how);
  const moves = await follow(scene, living, otherSite(site), atMs, cpuBefore);
  if (moves.moved < scene.groups.length) return moves;
  await services[site].serve();
  if (withLeader) {
    await cluster.kill(leader);
    await cluster.startWitness(leader);
    await ready(scene, leader);
  }
  const isUp = (group: string): boolean => SITES.every((each) => progress.isUp(group, each));
  await must(scene, `site ${site} is seen up again`, 250, () => scene.groups.every(isUp));
  // Only then may a group move there: one that should not, or all at the next loss.
  await sleep(PROFILES.wan.stabilityMs + 1000);
  await scene.reach(() => true);
  return { ...moves, movesPerGroup: movesPerGroup(scene) };
}

/** Stops a follower and starts it again; the time from its start until it is ready. Unit: s. */
export async function restart(scene: Scene): Promise<number> {
  const { cluster } = scene;
  const id = scene.progress.leader === "w-c" ? "w-b" : "w-c";
  cluster.signal(id, "SIGTERM");
  await must(scene, `${id} ends`, 50, () => !cluster.isRunning(id));
  const atMs = performance.now();
  await cluster.startWitness(id);
  await ready(scene, id);
  return (performance.now() - atMs) / 1000;
}

export const otherSite = (site: SiteName): SiteName => (site === "a" ? "b" : "a");

async function follow(
  scene: Scene,
  living: readonly string[],
  to: SiteName,
  atMs: number,
  cpuBefore: readonly number[],
): Promise<Moves> {
  const { cluster, progress, groups } = scene;
  const hasEnded = (id: string): boolean => !cluster.isRunning(id);
  await scene.reach(() => living.some(hasEnded) || groups.every((id) => progress.isKnownTo(living, id, to)));
  if (living.some(hasEnded)) throw new Error(`a witness has ended\n${await cluster.tails(5)}`);
  const after = (from: (group: string) => number | undefined): number[] =>
    groups
      .map((group) => ((progress.movedAt(group, to) ?? Number.NaN) - (from(group) ?? Number.NaN)) / 1000)
      .filter(Number.isFinite);
  const times = after(() => atMs);
  const pids = living.map((id) => cluster.pid(id));
  return {
    moved: times.length,
    afterEvent: spreadOf(times),
    afterVerdict: spreadOf(after((group) => progress.calledDownAt(group, otherSite(to)))),
    elections: progress.elections,
    movesPerGroup: movesPerGroup(scene),
    cpuSeconds: await Promise.all(pids.map(async (pid, i) => (await cpuSeconds(pid)) - (cpuBefore[i] ?? 0))),
    peakMb: await Promise.all(pids.map((pid) => memoryMb(pid, "VmHWM"))),
    wrongAnswers: await wrongAnswers(scene, living, to),
  };
}

function spreadOf(times: readonly number[]): Spread | null {
  if (times.length === 0) return null;
  return { first: Math.min(...times), median: median(times), last: Math.max(...times) };
}

function movesPerGroup({ groups, progress }: Scene): [number, number] {
  const counts = groups.map((group) => progress.moves.get(group) ?? 0);
  return [Math.min(...counts), Math.max(...counts)];
}

/** Asks each name server for the name of each group that has arrived. */
async function wrongAnswers(scene: Scene, living: readonly string[], site: SiteName): Promise<number> {
  const arrived = scene.groups.flatMap((id, group) =>
    scene.progress.isKnownTo(living, id, site) ? [group] : [],
  );
  const questions = scene
    .nameServers(living)
    .flatMap((server) => arrived.map((group) => ({ server, group })));
  const endMs = performance.now() + scene.options.limit * 1000;
  let right = 0;
  const next = questions.values();
  const ask = async (): Promise<void> => {
    for (const { server, group } of next) {
      if (performance.now() > endMs) return;
      const said = await queryDns(server, nameOf(group), "A", { timeoutMs: 5000 }).catch(() => null);
      if (said?.answers.map(({ value }) => value).join() === addressOf(group, site)) right++;
    }
  };
  await Promise.all(Array.from({ length: QUESTIONS_AT_ONCE }, ask));
  return questions.length - right;
}

function ready(scene: Scene, id: string): Promise<void> {
  return must(scene, `${id} is ready`, 100, async () => {
    const signal = AbortSignal.timeout(5000);
    return (await fetch(`http://${scene.metricsOf(id)}/readyz`, { signal }).catch(() => null))?.ok === true;
  });
}

async function must(scene: Scene, what: string, everyMs: number, holds: () => boolean | Promise<boolean>) {
  if (!(await scene.reach(holds, everyMs)))
    throw new Error(`gave up after ${scene.options.limit} s of waiting until ${what}`);
}
