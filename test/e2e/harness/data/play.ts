/** Plays one case on a scene, waits until the group has recovered, and has the result checked. */
import assert from "node:assert/strict";
import type { DataLoss } from "../../../../src/core/model/database/data.js";
import { describeLoss } from "../../../../src/core/model/database/text.js";
import type { AuditRecord, Plan } from "../../../../src/core/model/state.js";
import { until } from "../../../support/until.js";
import type { Place } from "../tickets/deployment.js";
import type { HostName } from "../tickets/network.js";
import { clockMs, FROM_WALL_MS } from "../tickets/watched.js";
import { areEqual, type Evidence, type Judgement, judge, outageMs } from "./judge.js";
import { type DataScene, dataAt, other } from "./scene.js";

export interface Roles {
  readonly primary: HostName;
  readonly standby: HostName;
}

/** Causes a fault, asserts what must follow, and ends the fault. */
export type Act = (scene: DataScene, roles: Roles) => Promise<void>;

export interface Played {
  /** Null: it was the first start, or the group is gone. */
  readonly outageMs: number | null;
  readonly acknowledged: number;
  readonly lost: number;
  readonly failover?: Evidence["failover"];
  /** When each decision was made and each step ended, in ms since the case began; up to a tick too early. */
  readonly steps: string;
  readonly figures: DataScene["figures"];
}

/** `leader` and `endsGroup`: as in `Case`. Throws if a promise was broken. */
export async function play(
  scene: DataScene,
  act: Act,
  leader: Place | null = "c",
  endsGroup = false,
): Promise<Played> {
  const { on } = scene;
  let primary: HostName = "a";
  let index = 0;
  if (leader !== null) {
    await on.lead(leader);
    // The previous case's rejoin may still be running, although the standby streams.
    for (const site of scene.sites) await scene.servers[site].managed?.();
    primary = await scene.settle();
    index = (await on.status("c")).raft.applied;
  }
  scene.judgedIndex = index;
  scene.figures = undefined;
  const fromMs = clockMs();
  await act(scene, { primary, standby: other(primary) });
  if (endsGroup) {
    const acknowledged = scene.writers.acks.filter(({ atMs }) => atMs > fromMs).length;
    return { outageMs: null, acknowledged, lost: 0, steps: "", figures: scene.figures };
  }
  const { acks, lost, failover } = await settleAndJudge(scene);
  const steps = (await scene.history(index))
    .filter(({ kind }) => kind === "decision" || kind === "step_finished")
    .map(({ step, wallMs }) => `${step ?? "decision"} ${Math.round(wallMs + FROM_WALL_MS - fromMs)}`);
  return {
    outageMs: leader === null ? null : outageMs(acks, fromMs),
    acknowledged: acks.filter(({ atMs }) => atMs > fromMs).length,
    lost: lost.length,
    failover,
    steps: steps.join(", "),
    figures: scene.figures,
  };
}

/** The report describes only the last switch, so an act with several failovers calls this between them. */
export async function settleAndJudge(
  scene: DataScene,
): Promise<Pick<Evidence, "acks" | "failover"> & Pick<Judgement, "lost">> {
  const { writers, setup, kind, judgedIndex: index } = scene;
  await scene.settle();
  writers.run([]);
  const [records, report] = [await scene.history(index), await scene.report()];
  const { plan } = report.group;
  let failover: Evidence["failover"];
  if (plan?.kind === "failover" && plan.index > index && setup.lossBytes !== null) {
    const diverged = dataAt(report, plan.from as string as HostName)?.facts?.diverged;
    failover = {
      loss: await reportedLoss(scene, records),
      counted: diverged?.transactions ?? 0,
      hasAsked: scene.discarded.has(diverged?.id ?? ""),
    };
  }
  // All rows since the first start are checked each time, except those whose loss was accounted for.
  const acks = [...writers.acks];
  const contents = await finalContents(scene);
  const { lost, broken } = judge({
    acks,
    contents,
    failover,
    lossBytes: setup.lossBytes,
    rowBytes: kind.rowBytes,
  });
  assert.ok(broken.length === 0, broken.join("; "));
  writers.acks = writers.acks.filter((ack) => !lost.includes(ack));
  scene.judgedIndex = Math.max(index, plan?.index ?? 0);
  return { acks, lost, failover };
}

/** Gives the last rows time to reach the standby. */
function finalContents({ servers, sites }: DataScene): Promise<Evidence["contents"]> {
  const endMs = clockMs() + 60_000;
  return until("all databases answer", async () => {
    const entries = await Promise.all(sites.map(async (site) => [site, await servers[site].contents()]));
    const contents: Evidence["contents"] = Object.fromEntries(entries);
    return (areEqual(contents) || clockMs() > endMs) && contents;
  });
}

/** What `status --json` says about the last switch. The history must say the same. */
async function reportedLoss(
  scene: DataScene,
  records: readonly AuditRecord[],
): Promise<DataLoss | undefined> {
  const status = JSON.parse(await scene.pointsman("status", "--json")) as {
    groups: { group: { plan: Plan } }[];
  };
  const loss = status.groups[0]?.group.plan.loss;
  const told = records.flatMap(({ message, detail }) => [message, ...detail]).join("\n");
  if (loss === undefined) return undefined;
  // A rejoin that finds nothing corrects `status`, but adds no line to the history.
  const { setAside, ...estimate } = loss;
  const expected = describeLoss(setAside?.transactions === 0 ? estimate : loss);
  assert.ok(told.includes(expected), `the history lacks "${expected}"`);
  return loss;
}
