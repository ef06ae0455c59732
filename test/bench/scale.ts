/**
 * `npm run bench -- scale GROUPS`: what many groups cost, and how long they take to move. Three real witnesses with
 * profile `wan`; each group has two sites with three targets, and one name. Needs root, `ip`, `nft` and `haproxy`.
 *
 *   --agents         groups with agents instead; add --help for its options
 *   --interval TIME  between the probes of a target (default 5s)
 *   --route WHAT     embedded (default), or bind: updates to a real BIND
 *   --checkout DIR   measures another checkout that is built
 *   --phases LIST    what follows the start, in this order (default rest,refused,silent,restart; none: nothing)
 *   --leader WHAT    killed (default) or alive: what becomes of the leader, which stands at the site that is lost;
 *                    both: each loss in either way
 *   --rest N         seconds at rest (default 20)
 *   --viewers N      people who watch the leader's dashboard after the start (default 0); add --leader alive
 *   --own-core       after the start the leader's main thread has a core to itself; add --leader alive
 *   --limit N        seconds after which a wait is given up, and the run with it (default 120)
 *   --profile DIR    CPU profiles of the witnesses; one that is killed writes none, so add --leader alive
 *
 * `refused` and `silent` each lose the site that is primary then, and bring it back. POINTSMAN_E2E_KEEP names a
 * directory for the witnesses' logs. Prints a column of Markdown, then one line of JSON. Exit code 1: the run did not
 * reach its end. test/e2e/ordeals/scale.slow.ts plays the same phases, and judges them.
 */
import { existsSync } from "node:fs";
import { stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import { readOptions } from "../../sim/command-line.js";
import type { ConfigCheck } from "../../src/cli/check/config.js";
import { DASHBOARD_STREAMS_MAX } from "../../src/io/limits/dashboard.js";
import { command } from "../e2e/harness/command.js";
import type { SiteName } from "../e2e/harness/document.js";
import { skipHaproxy } from "../support/haproxy.js";
import { skipNameServer } from "../support/name-servers.js";
import { skipWithoutNetns } from "../support/netns.js";
import { Cores } from "./scale/cores.js";
import { lose, type Moves, makeLeader, otherSite, restart, start } from "./scale/events.js";
import { type Figures, tableOf } from "./scale/report.js";
import { measureRest, sizeOf, timed } from "./scale/rest.js";
import { type Scene, type SceneOptions, withScene } from "./scale/scene.js";
import { Viewers } from "./scale/viewers.js";

if (process.argv.includes("--agents")) {
  await import("./fleet.js");
  process.exit();
}

const PHASES = ["rest", "refused", "silent", "restart"] as const;

function refuse(why: string): never {
  console.error(why);
  process.exit(2);
}

function oneOf<const T extends string>(option: string, word: string, words: readonly T[]): T {
  return words.find((each) => each === word) ?? refuse(`--${option} takes ${words.join(", ")}`);
}

const groups = /^\d+$/.test(process.argv[2] ?? "") ? Number(process.argv.splice(2, 1)[0]) : 0;
const values = readOptions(import.meta.url, {
  interval: { type: "string", default: "5s" },
  route: { type: "string", default: "embedded" },
  checkout: { type: "string" },
  phases: { type: "string", default: PHASES.join() },
  leader: { type: "string", default: "killed" },
  rest: { type: "string", default: "20" },
  limit: { type: "string", default: "120" },
  viewers: { type: "string", default: "0" },
  "own-core": { type: "boolean", default: false },
  profile: { type: "string" },
});
const options: SceneOptions = {
  groups,
  interval: values.interval,
  route: oneOf("route", values.route, ["embedded", "bind"]),
  checkout: values.checkout === undefined ? null : resolve(values.checkout),
  profile: values.profile === undefined ? null : resolve(values.profile),
  limit: Number(values.limit),
  viewers: Number(values.viewers),
};
const phases = values.phases.split(",").map((word) => oneOf("phases", word, [...PHASES, "none"]));
const fate = oneOf("leader", values.leader, ["killed", "alive", "both"]);
const restSeconds = Number(values.rest);
if (groups < 1) refuse("the first word is the number of groups: npm run bench -- scale 300");
if (![restSeconds, options.limit].every((value) => Number.isInteger(value) && value >= 1))
  refuse("--rest and --limit take whole seconds from 1");
if (!/^\d+$/.test(values.viewers) || options.viewers > DASHBOARD_STREAMS_MAX)
  refuse(`--viewers takes a number from 0 to ${DASHBOARD_STREAMS_MAX}`);
if (options.checkout !== null && !existsSync(join(options.checkout, "dist/src/cli/main.js")))
  refuse(`${options.checkout} is no built checkout: run npm ci and npm run build there`);
const lack = skipWithoutNetns() || skipHaproxy() || (options.route === "bind" && skipNameServer("bind"));
if (lack !== false) refuse(`cannot measure here: ${lack}`);

const cores = values["own-core"] ? new Cores() : null;
const figures: Figures = { groups, losses: [] };

const toJson = (value: unknown): string =>
  JSON.stringify(value, (_, each: unknown) => (typeof each === "number" ? Number(each.toFixed(3)) : each));

function say(what: string, figure: unknown): void {
  console.error(`${new Date().toISOString().slice(11, 19)}  ${what}: ${toJson(figure)}`);
}

/** Times `config check`, and gives what it says. */
async function checkDocument({ cluster, script }: Scene): Promise<ConfigCheck> {
  const check = async (...words: string[]): Promise<string> => {
    const ended = await command(["config", "check", cluster.configFile, ...words], { script });
    if (ended.exit !== 0) throw new Error(`config check: ${(ended.stderr + ended.stdout).slice(0, 1000)}`);
    return ended.stdout;
  };
  figures.check = { ...(await timed(check)), documentBytes: (await stat(cluster.configFile)).size };
  return JSON.parse(await check("--json")) as ConfigCheck;
}

/** Until the last group has moved. Unit: s. */
function boundOf(check: ConfigCheck, withElection: boolean): number {
  const allMs = withElection ? check.totals?.allMovedWithElectionMs : check.totals?.allMovedMs;
  // An older checkout has no totals.
  const each = check.groups.map(({ bound }) => (withElection ? bound.totalWithElectionMs : bound.totalMs));
  return (allMs ?? Math.max(...each)) / 1000;
}

/** The next phase needs all groups at one site. */
function requireAll({ moved }: Moves): void {
  if (moved < groups) throw new Error(`gave up with ${moved} of ${groups} groups moved`);
}

async function run(scene: Scene): Promise<void> {
  const check = await checkDocument(scene);
  figures.start = await start(scene);
  say("start", figures.start);
  requireAll(figures.start);
  if (cores !== null) {
    cores.giveTo("w-a", scene);
    await makeLeader(scene, "w-a");
  }
  const viewers = new Viewers(scene);
  try {
    await runPhases(scene, check, viewers);
  } finally {
    if (options.viewers > 0) figures.viewers = await viewers.end();
  }
}

async function runPhases(scene: Scene, check: ConfigCheck, viewers: Viewers): Promise<void> {
  let primary: SiteName = "a";
  for (const phase of phases) {
    if (phase === "rest") {
      figures.rest = await viewers.atRest(() => measureRest(scene, restSeconds));
      say(phase, figures.rest);
    } else if (phase === "restart") {
      figures.restartSeconds = await restart(scene);
      say(phase, figures.restartSeconds);
    } else if (phase !== "none") {
      for (const leader of fate === "both" ? (["killed", "alive"] as const) : [fate]) {
        cores?.giveTo(`w-${primary}`, scene);
        const moves = await lose(scene, primary, phase, leader === "killed");
        figures.losses.push({ how: phase, leader, bound: boundOf(check, leader === "killed"), ...moves });
        say(`site ${primary} lost`, figures.losses.at(-1));
        requireAll(moves);
        primary = otherSite(primary);
      }
    }
  }
  figures.dataBytesAtEnd = await Promise.all(scene.cluster.witnesses.map(({ data }) => sizeOf(data)));
}

const problems = await withScene(options, run).then(
  () => [],
  (error: Error) => [error.message],
);
for (const problem of problems) console.error(`FAILED ${problem}`);
console.log(
  `${tableOf(figures)}\n\n${toJson({ ok: problems.length === 0, problems, ...options, ...figures })}`,
);
process.exitCode = problems.length === 0 ? 0 : 1;
