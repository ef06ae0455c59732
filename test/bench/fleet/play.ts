/** Many groups under agents: they start, stay idle, and lose the primary site with the leader, which then returns. */
import { setTimeout as sleep } from "node:timers/promises";
import { witnessId } from "../../../src/core/base/ids.js";
import type { GroupReport } from "../../../src/core/model/admin.js";
import { type Deployment, PLACES } from "../../e2e/harness/tickets/deployment.js";
import { HOST, type HostName, TicketsNetwork } from "../../e2e/harness/tickets/network.js";
import { clockMs } from "../../e2e/harness/tickets/watched.js";
import { overlapMs } from "../../e2e/harness/tickets/witnessed.js";
import { until } from "../../support/until.js";
import { percentile } from "../load.js";
import { nameOf } from "./groups.js";
import { type Answers, costOf, startClient } from "./scene.js";

/** How often each group is asked: through the router, and at each host by itself. Unit: ms. */
const EVERY_MS = { client: 200, host: 80 } as const;
/** Time for a needless second move after the site's return. Unit: ms. */
const AFTERMATH_MS = 10_000;

interface Sizes {
  readonly groups: number;
  /** Of idle time. */
  readonly minutes: number;
  /** The longest wait for anything. */
  readonly timeoutMs: number;
}

/** Is told of each phase when it ends. Each of its `faults` should be 0. */
export type Recorder = (phase: string, measured: object, faults: Readonly<Record<string, number>>) => void;

const sum = (numbers: readonly number[]): number => numbers.reduce((all, each) => all + each, 0);
const seconds = (ms: number): number => Math.round(ms / 100) / 10;

/** Waits until that host has answered for every group after this call. */
async function served(answers: Answers, host: HostName, timeoutMs: number): Promise<void> {
  const fromMs = clockMs();
  const look = (): boolean => {
    const count = answers
      .map((all) => all.at(-1))
      .filter((last) => last?.from === host && last.sinceMs > fromMs).length;
    if (count < answers.length) throw new Error(`it serves ${count} of ${answers.length}`);
    return true;
  };
  await until(`host ${host} serves every group`, look, { timeoutMs });
}

/** Waits until every group's plan is over, and it has failsafe members and two healthy sites. */
function settled(on: Deployment, timeoutMs: number): Promise<readonly GroupReport[]> {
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
async function leadAtPrimary(on: Deployment, timeoutMs: number): Promise<void> {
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

export async function playFleet(
  on: Deployment,
  { groups, minutes, timeoutMs }: Sizes,
  record: Recorder,
): Promise<void> {
  const startMs = clockMs();
  const answers = startClient(on, groups, "0.0.0.0", EVERY_MS.client);
  const expectTrueStatus = (primary: HostName): Promise<void> =>
    on.expectTrueStatus("served", PLACES, {
      groups: answers.map((_, group) => nameOf(group)),
      isServed: () => served(answers, primary, timeoutMs).then(() => true),
    });
  await served(answers, "a", timeoutMs);
  const before = await settled(on, timeoutMs);
  record("start", { seconds: seconds(clockMs() - startMs) }, { lapses: on.shuts("a").length });
  await expectTrueStatus("a");

  const idleMs = clockMs();
  const earlier = on.shuts("a").length;
  await served(answers, "a", timeoutMs);
  const idle = await costOf(on, () => sleep(minutes * 60_000));
  const atHost = (host: HostName): Answers =>
    startClient(on, groups, TicketsNetwork.lineTo(host).near, EVERY_MS.host);
  const [atA, atB] = [atHost("a"), atHost("b")];
  await Promise.all([served(answers, "a", timeoutMs), served(atA, "a", timeoutMs)]);
  record("idle", idle, {
    lapses: on.shuts("a").length - earlier,
    unanswered: unanswered(answers, "a", idleMs),
  });

  await leadAtPrimary(on, timeoutMs);
  let lostMs = 0;
  const loss = await costOf(on, () => {
    lostMs = clockMs();
    // The host stays on the clients' segment, so only its leases keep it from serving.
    on.network.lab.isolate(HOST.a);
    return served(answers, "b", timeoutMs);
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
  const after = await settled(on, timeoutMs);
  await Promise.all([served(answers, "b", timeoutMs), served(atB, "b", timeoutMs)]);
  await expectTrueStatus("b");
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
