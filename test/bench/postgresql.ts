/**
 * `npm run bench -- postgresql`: outages, lost writes and overlap of PostgreSQL under this build, the latest release
 * and Patroni, and with a bare script as the floor. Each gets the network, servers and writers of
 * `npm run bench -- data`.
 * Needs root, the git history, and what .ci/long installs. Lists take commas.
 *
 *   --contestants NAMES  this, release, floor, patroni, patroni-fastest (default: all)
 *   --modes NAMES        sync (`loss: none`, or Patroni's `synchronous_mode`), async (default: both)
 *   --faults NAMES       a wrong name lists them (default: all)
 *   --plays N            of each fault (default 3)
 *   --guided             each build has the settings that its own guided setup writes, not `confirm: 300ms`
 *   --warm-up SECONDS    the wait before contestants that take turns begin (default 120)
 *
 * The last line is one JSON object. Exit code 1: under this build two servers acknowledged writes at once, or a write
 * was lost that its mode protects. POINTSMAN_E2E_KEEP names a folder for the logs.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { readOptions } from "../../sim/command-line.js";
import { columns } from "../../src/text/table.js";
import { POSTGRESQL } from "../e2e/harness/data/postgresql.js";
import { median } from "../support/median.js";
import { netnsAvailable } from "../support/netns.js";
import { skipWithout } from "../support/programs.js";
import { THIS } from "../upgrade/packages.js";
import { installReleased, LATEST } from "../upgrade/released.js";
import { chosen, count, refuse, say } from "./options.js";
import type { Contestant } from "./postgresql/contestant.js";
import { FAULTS, type Play, play } from "./postgresql/faults.js";
import { FLOOR_FAULTS, Floor } from "./postgresql/floor.js";
import { PATRONI, PATRONI_SETTINGS, Patroni } from "./postgresql/patroni.js";
import { startPointsman } from "./postgresql/pointsman.js";

const BIN = POSTGRESQL.versions["debian"] ?? "";

interface Entry {
  readonly start: (isSynchronous: boolean) => Promise<Contestant>;
  /** The interval of its slowest timer, over which the faults are spread. Unit: ms. */
  readonly periodMs: number;
  /** The faults that it handles. Default: all. */
  readonly faults?: readonly string[];
}

function pointsman(root: () => string): Entry {
  const start = (isSynchronous: boolean): Promise<Contestant> =>
    startPointsman(root(), BIN, isSynchronous, values.guided);
  return { start, periodMs: 1000 };
}

function patroni(name: keyof typeof PATRONI_SETTINGS): Entry {
  const settings = PATRONI_SETTINGS[name];
  return { start: (isSync) => Patroni.start(settings, BIN, isSync), periodMs: settings.loop_wait * 1000 };
}

const CONTESTANTS: Readonly<Record<string, Entry>> = {
  this: pointsman(() => THIS),
  release: pointsman(() => installReleased(LATEST).root),
  floor: { start: (isSync) => Floor.start(BIN, isSync), periodMs: 1000, faults: FLOOR_FAULTS },
  patroni: patroni("default"),
  "patroni-fastest": patroni("fastest"),
};

/** Those of a heat take turns, because a machine's speed drifts by more than two builds differ. */
const HEATS: readonly (readonly string[])[] = [
  ["this", "release", "floor"],
  ["patroni"],
  ["patroni-fastest"],
];

const values = readOptions(import.meta.url, {
  contestants: { type: "string" },
  modes: { type: "string" },
  faults: { type: "string" },
  plays: { type: "string", default: "3" },
  guided: { type: "boolean" },
  "warm-up": { type: "string", default: "120" },
});
const names = chosen("contestants", values.contestants, Object.keys(CONTESTANTS));
const modes: string[] = chosen("modes", values.modes, ["sync", "async"]);
const faults = chosen("faults", values.faults, Object.keys(FAULTS));
const plays = count("plays", values.plays);
/** Two new clusters would fill the machine, while Node.js compiles their hot code. */
const warmUpMs = 1000 * count("warm-up", values["warm-up"]);
const hasPatroni = names.some((name) => name.startsWith("patroni"));
const obstacle = netnsAvailable() ?? (hasPatroni && skipWithout(PATRONI, "etcd"));
if (obstacle !== false) refuse(`cannot measure here: ${obstacle}`);

interface Result {
  readonly mode: string;
  readonly fault: string;
  readonly contestant: string;
  readonly plays: Play[];
}

async function measure(mode: string, heat: readonly (readonly [string, Entry])[]): Promise<Result[]> {
  const running: (Entry & { readonly name: string; readonly one: Contestant })[] = [];
  const results: Result[] = [];
  try {
    for (const [name, entry] of heat)
      running.push({ ...entry, name, one: await entry.start(mode === "sync") });
    if (running.length > 1) await sleep(warmUpMs);
    for (const [fault, cause] of Object.entries(FAULTS).filter(([name]) => faults.includes(name))) {
      const players = running
        .filter((each) => each.faults?.includes(fault) ?? true)
        .map((each) => ({ ...each, played: [] as Play[] }));
      for (let at = 0; at < plays; at++)
        for (const { name, one, periodMs, played } of at % 2 === 0 ? players : players.toReversed()) {
          played.push(await play(one, cause, ((at + 0.5) / plays) * periodMs));
          say(`${mode}, ${name}, ${fault}: ${JSON.stringify(played.at(-1))}`);
        }
      results.push(...players.map(({ name, played }) => ({ mode, fault, contestant: name, plays: played })));
    }
    return results;
  } catch (error) {
    for (const { one } of running) console.error(one.tails());
    throw error;
  } finally {
    for (const { one } of running) await one.destroy();
  }
}

function outagesOf({ plays: all }: Result): number[] {
  return all.map(({ outageMs }) => outageMs);
}

/** Its median outage, divided by the release's. Empty if the release did not play. */
function ratioOf(result: Result): string {
  const base = results.find(
    ({ mode, fault, contestant }) =>
      contestant === "release" && mode === result.mode && fault === result.fault,
  );
  if (base === undefined || base === result) return "";
  return (median(outagesOf(result)) / median(outagesOf(base))).toFixed(2);
}

function rowOf(result: Result): string[] {
  const { mode, fault, contestant, plays: all } = result;
  const outages = outagesOf(result);
  const overlaps = all.flatMap(({ overlapMs }) => overlapMs ?? []);
  const most = (field: "lostOutside" | "lostInside"): string =>
    String(Math.max(...all.map((one) => one[field])));
  return [
    ...[mode, fault, contestant, String(median(outages)), `${Math.min(...outages)}-${Math.max(...outages)}`],
    ...[ratioOf(result), most("lostOutside"), most("lostInside")],
    overlaps.length === 0 ? "none" : `${Math.max(...overlaps)} ms, in ${overlaps.length} of ${all.length}`,
  ];
}

function isBroken({ mode, fault, contestant, plays: all }: Result): boolean {
  const mayLose = mode === "async" && fault !== "switchover" && fault !== "standby-cut-off";
  const isBad = (one: Play): boolean =>
    one.overlapMs !== null || (!mayLose && one.lostOutside + one.lostInside > 0);
  return contestant === "this" && all.some(isBad);
}

const results: Result[] = [];
const entries = Object.entries(CONTESTANTS).filter(([name]) => names.includes(name));
for (const mode of modes)
  for (const heat of HEATS)
    results.push(
      ...(await measure(
        mode,
        entries.filter(([name]) => heat.includes(name)),
      )),
    );

const rank = ({ mode, fault }: Result): number => modes.indexOf(mode) * faults.length + faults.indexOf(fault);
const heading = [
  "",
  "",
  "",
  "outage, ms",
  "range",
  `/ ${LATEST.version}`,
  "most rows lost: outside",
  "inside",
  "overlap",
];
console.log(columns([heading, ...results.toSorted((a, b) => rank(a) - rank(b)).map(rowOf)]).join("\n"));
const broken = results.filter(isBroken).map(({ mode, fault }) => `${mode}, ${fault}`);
console.log(JSON.stringify({ release: LATEST.version, results, broken }));
process.exitCode = broken.length > 0 ? 1 : 0;
