/**
 * `npm run bench -- scale GROUPS --agents`: many groups under agents, idle and when the primary site is cut off with
 * the leader. Three witnesses and two agents run as `pointsman init` sets them up; each group has its own virtual
 * address, and one check at each site. Needs root, `ip`, `nft` and `arping`.
 *
 *   --minutes N      of idle time (default 1)
 *   --interval TIME  between the probes of a target (default 5s)
 *   --checkout DIR   measures another checkout that is built
 *   --limit N        seconds after which a wait is given up, and the run with it (default 120)
 *   --profile DIR    CPU profiles of witnesses and agents
 *
 * POINTSMAN_E2E_KEEP names a directory for the logs. Prints one line of JSON. Exit code 1 if a lease lapsed, a client
 * went unanswered in the idle time, two hosts served at once, or a group did not move exactly once.
 */
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { readOptions } from "../../sim/command-line.js";
import { witnessId } from "../../src/core/base/ids.js";
import type { GroupReport } from "../../src/core/model/admin.js";
import { type Deployment, PLACES, withDeployment } from "../e2e/harness/tickets/deployment.js";
import { HOST, HOSTS, type HostName, TicketsNetwork } from "../e2e/harness/tickets/network.js";
import { skipTickets } from "../e2e/harness/tickets/scene.js";
import { clockMs } from "../e2e/harness/tickets/watched.js";
import { overlapMs } from "../e2e/harness/tickets/witnessed.js";
import { until } from "../support/until.js";
import { GROUPS_MAX } from "./fleet/groups.js";
import { type Answers, costOf, type FleetOptions, fleetOf, startClient } from "./fleet/scene.js";
import { percentile } from "./load.js";

/** How often each group is asked: through the router, and at each host by itself. Unit: ms. */
const EVERY_MS = { client: 200, host: 80 } as const;
/** Time for a needless second move after the site's return. Unit: ms. */
const AFTERMATH_MS = 10_000;

function refuse(why: string): never {
  console.error(why);
  process.exit(2);
}

const groups = /^\d+$/.test(process.argv[2] ?? "") ? Number(process.argv.splice(2, 1)[0]) : 0;
const values = readOptions(import.meta.url, {
  agents: { type: "boolean" },
  minutes: { type: "string", default: "1" },
  interval: { type: "string", default: "5s" },
  checkout: { type: "string", default: fileURLToPath(new URL("../../..", import.meta.url)) },
  limit: { type: "string", default: "120" },
  profile: { type: "string" },
});
const options: FleetOptions = {
  groups,
  interval: values.interval,
  root: resolve(values.checkout),
  profile: values.profile === undefined ? null : resolve(values.profile),
};
const minutes = Number(values.minutes);
const timeoutMs = 1000 * Number(values.limit);
if (groups < 1 || groups > GROUPS_MAX) refuse(`the first word is the number of groups, up to ${GROUPS_MAX}`);
if (!(minutes > 0 && timeoutMs > 0)) refuse("--minutes and --limit take numbers above 0");
const lack = skipTickets();
if (lack !== false) refuse(`cannot measure here: ${lack}`);

const figures: Record<string, object> = {};
const problems: string[] = [];

/** Records a phase. Each of its `faults` must be 0. */
function record(phase: string, measured: object, faults: Readonly<Record<string, number>>): void {
  figures[phase] = { ...measured, ...faults };
  console.error(`${new Date().toISOString().slice(11, 19)}  ${phase}: ${JSON.stringify(figures[phase])}`);
  for (const [name, count] of Object.entries(faults))
    if (count !== 0) problems.push(`${phase}: ${name} is ${count}`);
}

const sum = (numbers: readonly number[]): number => numbers.reduce((all, each) => all + each, 0);
const seconds = (ms: number): number => Math.round(ms / 100) / 10;

/** Waits until that host has answered for every group after this call. */
async function served(answers: Answers, host: HostName): Promise<void> {
  const fromMs = clockMs();
  const look = (): boolean => {
    const count = answers
      .map((all) => all.at(-1))
      .filter((last) => last?.from === host && last.sinceMs > fromMs).length;
    if (count < groups) throw new Error(`it serves ${count} of ${groups}`);
    return true;
  };
  await until(`host ${host} serves every group`, look, { timeoutMs });
}

/** Waits until every group's plan is over, and it has failsafe members and two healthy sites. */
function settled(on: Deployment): Promise<readonly GroupReport[]> {
  const look = async (): Promise<readonly GroupReport[]> => {
    const reports = (await on.status("c")).groups;
    const busy = reports.find(
      ({ group, sites, failsafe }) =>
        group.plan?.status === "running" ||
        failsafe?.state !== "available" ||
        sites.some(({ verdict }) => verdict !== "up"),
    );
    if (busy !== undefined) throw new Error(`${busy.group.id}: ${busy.standing.message}`);
    return reports;
  };
  return until("every group has settled", look, { everyMs: 2000, timeoutMs });
}

/** Like `Deployment.lead`, which would read every group from every witness four times a second. */
async function leadAtPrimary(on: Deployment): Promise<void> {
  const look = async (): Promise<boolean> => {
    const { leader } = (await on.status("c")).raft;
    const place = PLACES.find((one) => leader === `w-${one}`) ?? "c";
    if (place !== "a") await on.ask(place, { kind: "transfer", to: witnessId("w-a") });
    return place === "a";
  };
  await until("w-a leads", look, { everyMs: 1000, timeoutMs });
}

/** The questions that were lost between each group's answers from that host since then. */
function unanswered(answers: Answers, host: HostName, fromMs: number): number {
  const lost = answers.map((all) => {
    const rounds = all
      .filter(({ from, sinceMs }) => from === host && sinceMs >= fromMs)
      .map(({ round }) => round);
    return Math.max(...rounds) - Math.min(...rounds) + 1 - new Set(rounds).size;
  });
  return sum(lost);
}

async function run(on: Deployment): Promise<void> {
  const startMs = clockMs();
  const answers = startClient(on, groups, "0.0.0.0", EVERY_MS.client);
  await served(answers, "a");
  const before = await settled(on);
  record("start", { seconds: seconds(clockMs() - startMs) }, { lapses: on.shuts("a").length });

  const idleMs = clockMs();
  const earlier = on.shuts("a").length;
  await served(answers, "a");
  const idle = await costOf(on, () => sleep(minutes * 60_000));
  const atHost = (host: HostName): Answers =>
    startClient(on, groups, TicketsNetwork.lineTo(host).near, EVERY_MS.host);
  const [atA, atB] = [atHost("a"), atHost("b")];
  await Promise.all([served(answers, "a"), served(atA, "a")]);
  record("idle", idle, {
    lapses: on.shuts("a").length - earlier,
    unanswered: unanswered(answers, "a", idleMs),
  });

  await leadAtPrimary(on);
  let lostMs = 0;
  const loss = await costOf(on, () => {
    lostMs = clockMs();
    // The host stays on the clients' segment, so only its leases keep it from serving.
    on.network.lab.isolate(HOST.a);
    return served(answers, "b");
  });
  const moves = answers
    .map((all) => seconds((all.find(({ from }) => from === "b")?.atMs ?? Number.NaN) - lostMs))
    .sort((one, other) => one - other);
  record(
    "loss",
    { movedAfterSeconds: { first: moves[0], median: percentile(moves, 0.5), last: moves.at(-1) }, ...loss },
    {},
  );

  on.network.lab.heal();
  await sleep(AFTERMATH_MS);
  const after = await settled(on);
  await Promise.all([served(answers, "b"), served(atB, "b")]);
  const plans = after.map(({ group }, at) => group.lastEpoch - (before[at]?.group.lastEpoch ?? 0));
  record(
    "end",
    {},
    {
      notMovedOnce: groups - plans.filter((count) => count === 1).length,
      overlapMs: Math.round(sum(atA.map((all, group) => overlapMs(all, atB[group] ?? [])))),
      lapses: on.shuts("b").length,
      unanswered: unanswered(answers, "b", lostMs),
    },
  );
}

await withDeployment(fleetOf(options), async (on) => {
  try {
    await run(on);
  } finally {
    // A process that is killed writes no profile.
    const units = [...HOSTS.map((host) => on.agent(host)), ...PLACES.map((place) => on.witness(place))];
    if (options.profile !== null) await Promise.allSettled(units.map((unit) => unit.stop()));
  }
}).catch((error: Error) => problems.push(error.message));
for (const problem of problems) console.error(`FAILED ${problem}`);
console.log(JSON.stringify({ ok: problems.length === 0, problems, groups, minutes, ...figures }));
process.exitCode = problems.length === 0 ? 0 : 1;
