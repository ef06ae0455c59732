/**
 * `npm run bench -- failover`: how long a failover takes, and what packet loss does to it, with real processes in
 * network namespaces. Needs root, `ip`, `nft`, `ping`, `arping`, faketime, perl, keepalived, curl and the git history;
 * the DNS parts need `named`. Lists take commas.
 *
 *   --only PARTS   agents (a virtual address moves), dns (names at a BIND), silent (the same, and the site is cut off),
 *                  loss (whether anything moves), estimate (the time that `status` expects, beside the real one).
 *                  Default: agents; with --rounds, --minutes or --loss, all
 *   --against DIR  a built checkout, or a release's version. In agents it replaces the latest release; in dns the
 *                  two take turns, without loss
 *
 * For agents:
 *   --contestants NAMES  this, release (the latest), keepalived, keepalived-http (default: all)
 *   --cases NAMES        serviceKilled, siteIsolated, leadersSiteIsolated, switchover (default: all)
 *   --settings NAMES     wanConfirmed, fastConfirmed, wanWatched, wanConfirmed15ms (default: these four), wan, fast
 *   --agent-rounds N     of each case, at each setting (default 7)
 *
 * For estimate, which also takes --agent-rounds:
 *   --setups NAMES  dns, dnsWithAgents, address: as the guided setup writes them (default: all)
 *
 * For the other parts:
 *   --rounds N     failovers measured without loss, and again under loss (default 10 each)
 *   --minutes N    of loss between all sites, in which moves are counted (default 5)
 *   --loss N       per cent (default 30)
 *
 * A round of dns kills one service of the present primary and ends when the name server gives the other site's address;
 * those of agents end when a client is answered by the other host. The last line is one JSON object. Exit code 1: two
 * hosts of Pointsman served at once. POINTSMAN_E2E_KEEP names a folder for the logs of agents and loss; bench.log there
 * has the time of each fault and of the client's answers around it.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { readOptions } from "../../sim/command-line.js";
import { lead, PLACE, type Scene, skipSites, withSites } from "../e2e/harness/sites.js";
import { skipTickets } from "../e2e/harness/tickets/scene.js";
import { SETUPS } from "../support/guided-settings.js";
import { skipWithout } from "../support/programs.js";
import { benchAgents, CONTESTANTS, SETTINGS } from "./agents.js";
import { benchEstimate } from "./failover/estimate.js";
import { atRest, decisions, failOver, phases, type Series, series } from "./failover/names.js";
import { median } from "./failover/report.js";
import { CASES } from "./failover/turns.js";
import { benchLoss } from "./lossy-lines.js";
import { checkout, chosen, count, refuse, say } from "./options.js";

const values = readOptions(import.meta.url, {
  minutes: { type: "string" },
  rounds: { type: "string" },
  loss: { type: "string" },
  against: { type: "string" },
  only: { type: "string" },
  contestants: { type: "string" },
  setups: { type: "string" },
  cases: { type: "string" },
  settings: { type: "string", default: "wanConfirmed,fastConfirmed,wanWatched,wanConfirmed15ms" },
  "agent-rounds": { type: "string", default: "7" },
});

const minutes = Number(values.minutes ?? 5);
const rounds = Number(values.rounds ?? 10);
const loss = Number(values.loss ?? 30);
if (![minutes, rounds, loss].every(Number.isFinite)) refuse("--minutes, --rounds and --loss take numbers");
const isPlain = (values.only ?? values.rounds ?? values.minutes ?? values.loss) === undefined;
const only: readonly string[] = isPlain
  ? ["agents"]
  : chosen("only", values.only, ["dns", "silent", "agents", "loss", "estimate"]);
const other = values.against === undefined ? null : checkout(values.against);
const contest = {
  rounds: count("agent-rounds", values["agent-rounds"]),
  settings: chosen("settings", values.settings, Object.keys(SETTINGS)),
  cases: chosen("cases", values.cases, CASES),
  contestants: chosen("contestants", values.contestants, CONTESTANTS),
  against: other,
};
const setups = chosen("setups", values.setups, SETUPS);
const wants = (...parts: readonly string[]): boolean => parts.some((part) => only.includes(part));
const hasKeepalived = wants("agents") && contest.contestants.some((name) => name.startsWith("keepalived"));
const reason =
  (wants("dns", "silent", "estimate") && skipSites("bind")) ||
  (wants("agents", "loss", "estimate") && skipTickets()) ||
  (hasKeepalived && skipWithout("keepalived", "curl"));
if (reason !== false) refuse(`cannot measure here: ${reason}`);

/** Plays all rounds, in each cluster in turn. */
async function measure(...all: readonly Series[]): Promise<void> {
  for (let round = 0; round < rounds; round++)
    for (const each of all) {
      await failOver(each, round);
      // Past the hold-down of one second, so that the next round measures detection and not policy.
      // The rest spreads the kills over the probe interval: a fixed pause would hit the same moment of it each time.
      await sleep(2500 / all.length + ((round * 61.8) % 100));
    }
}

/** Leader changes since the start: the highest term that any witness is in. */
async function highestTerm(scene: Scene): Promise<number> {
  const terms = await Promise.all(
    scene.cluster.witnesses.map(async ({ id }) => (await scene.cluster.status(id)).raft.term),
  );
  return Math.max(...terms);
}

function summary({ times, parts }: Pick<Series, "times" | "parts">): object {
  const part = (name: keyof Series["parts"][number]): number | null =>
    median(parts.map((each) => each[name]));
  return {
    median: median(times),
    max: Math.max(...times),
    all: times,
    phases: { detect: part("detect"), agree: part("agree"), before: part("before"), route: part("route") },
  };
}

// The profile as it is, not the tests' calmer one: heartbeats every 50 ms, elections 300 to 600 ms, probes every
// 100 ms.
const extra = { timings: { profile: "fast" }, probes: { interval: "100ms", timeout: "250ms" } };

const SCENARIO = { nameServer: "bind", prepare: async () => ({ extra }) } as const;

async function compare(mine: Scene, theirs: Scene): Promise<object> {
  await Promise.all([atRest(mine), atRest(theirs)]);
  const [here, there] = [series(mine, "this checkout"), series(theirs, "the other")];
  await measure(here, there);
  return { against: other, rounds, cleanMs: summary(here), againstMs: summary(there) };
}

async function measureNames(scene: Scene): Promise<object> {
  const { lab } = scene;
  await atRest(scene);
  const clean = series(scene, "no loss");
  await measure(clean);

  const before = { decisions: await decisions(scene), term: await highestTerm(scene) };
  say(`${loss} % loss between all sites for ${minutes} min`);
  lab.lossEverywhere(loss);
  for (let second = 0; second < minutes * 60; second += 30) {
    await sleep(Math.min(30, minutes * 60 - second) * 1000);
    say(
      `  ${(await decisions(scene)) - before.decisions} decisions, ${(await highestTerm(scene)) - before.term} new terms so far`,
    );
  }
  const moved = (await decisions(scene)) - before.decisions;
  const terms = (await highestTerm(scene)) - before.term;
  const lossy = series(scene, `${loss} % loss`, clean.at);
  await measure(lossy);
  lab.heal();
  return {
    lossPercent: loss,
    minutes,
    switchesUnderLossAlone: moved,
    leaderChangesUnderLoss: terms,
    rounds,
    cleanMs: summary(clean),
    lossyMs: summary(lossy),
  };
}

/** The defaults with `confirm: 300ms`. Each round has a new cluster: after a site has come back, it waits longer. */
async function measureSilence(): Promise<object> {
  const prepare = async () => ({
    extra: { timings: { profile: "wan" }, probes: { confirm: "300ms" } },
    group: { stability: "1s" },
  });
  const all: Pick<Series, "times" | "parts"> = { times: [], parts: [] };
  for (let round = 1; round <= rounds; round++)
    await withSites({ nameServer: "bind", prepare }, async (scene) => {
      await atRest(scene);
      await lead(scene, "w-c");
      await sleep((round * 618) % 1000);
      scene.lab.isolate(PLACE.a);
      const [cutAtMs, cutWallMs] = [performance.now(), Date.now()];
      await scene.named("b");
      all.times.push(Math.round(performance.now() - cutAtMs));
      await scene.cluster.settled("w-c", "b");
      all.parts.push(await phases(scene, cutWallMs));
      say(`silent site, round ${round}: ${all.times.at(-1)} ms, ${JSON.stringify(all.parts.at(-1))}`);
    });
  return summary(all);
}

let names: object = {};
if (other !== null && wants("dns")) {
  await withSites(SCENARIO, (mine) =>
    withSites({ ...SCENARIO, root: other }, async (theirs) => {
      names = await compare(mine, theirs);
    }),
  );
} else if (wants("dns")) {
  await withSites(SCENARIO, async (scene) => {
    names = await measureNames(scene);
  });
}
const plays = (part: string): boolean => other === null && wants(part);
const silent = plays("silent") ? { silentSiteMs: await measureSilence() } : {};
const agents = wants("agents") ? await benchAgents(contest, say) : {};
const lossy = plays("loss") ? await benchLoss(loss, minutes, say) : null;
if (Object.values(lossy ?? {}).some(({ overlapMs }) => overlapMs > 0)) process.exitCode = 1;
const estimate = plays("estimate") ? await benchEstimate(setups, contest.rounds, say) : undefined;
console.log(JSON.stringify({ ...names, ...silent, ...agents, ...(lossy && { loss: lossy }), estimate }));
