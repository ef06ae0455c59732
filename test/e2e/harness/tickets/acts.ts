/**
 * What is done to the hosts and the witnesses, act by act.
 *
 * Every act begins in calm, says what the client and the kernels saw, and ends with everything running again. Who is
 * primary changes from act to act.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { AuditRecord, StepName } from "../../../../src/core/model/state.js";
import { until } from "../../../support/until.js";
import { HOST, type HostName } from "./network.js";
import { GROUP, type TicketsScene } from "./scene.js";
import { clockMs, FROM_WALL_MS } from "./watched.js";

export interface ActReport {
  /** The client's longest time without an answer. Unit: ms. */
  readonly outageMs: number;
  /** For how long two hosts served at once. Unit: ms. */
  readonly overlapMs: number;
  /** How many switches were decided. */
  readonly switches: number;
  /** How the old primary was fenced: `released` on request, `expired` by itself; null: no fence ended. */
  readonly fence: string | null;
  /** From what was done until the client was answered as it should be. Unit: ms. */
  readonly tookMs: number;
  /** Of the first switch; null: there was none. */
  readonly phases: Phases | null;
}

/**
 * Until the last opinion that the decision needed, until the decision, until the old site was fenced, until the client
 * was answered by the new one. Together they are `tookMs`. A record carries the time of the leader's last tick, so each
 * border is up to a tick early. Unit: ms.
 */
export interface Phases {
  readonly detect: number;
  readonly agree: number;
  readonly fence: number;
  readonly open: number;
}

export function phasesOf(records: readonly AuditRecord[], fromMs: number, servedMs: number): Phases | null {
  const at = ({ wallMs }: AuditRecord): number => Math.min(servedMs, Math.max(fromMs, wallMs + FROM_WALL_MS));
  const decision = records.find(({ kind }) => kind === "decision");
  const fence = records.find(({ kind, step }) => kind === "step_finished" && step === "fence");
  if (decision === undefined || fence === undefined) return null;
  const seen = records.findLast(({ kind, index }) => kind === "observation" && index < decision.index);
  const [seenMs, decidedMs, fencedMs] = [seen ?? decision, decision, fence].map(at) as [
    number,
    number,
    number,
  ];
  return {
    detect: Math.round(seenMs - fromMs),
    agree: Math.round(decidedMs - seenMs),
    fence: Math.round(fencedMs - decidedMs),
    open: Math.round(servedMs - fencedMs),
  };
}

export function other(host: HostName): HostName {
  return host === "a" ? "b" : "a";
}

/** Waits for calm, does `body`, waits until the client is served as it should be, and gives what was seen meanwhile. */
async function play(
  scene: TicketsScene,
  body: (
    at: HostName,
  ) => Promise<{ readonly servedBy: HostName; readonly mend?: () => Promise<void> | void }>,
): Promise<ActReport> {
  const at = await scene.calm();
  const before = await scene.history();
  const fromMs = clockMs();
  const { servedBy, mend } = await body(at);
  const { atMs: servedMs } = await scene.served(servedBy, fromMs);
  const toMs = clockMs();
  await mend?.();
  // What wakes up, or is reached again, must not serve either.
  await scene.calm();
  const records = (await scene.history()).slice(before.length);
  const fences = records.filter(({ kind, step }) => kind === "step_finished" && step === "fence");
  const word = fences.at(-1)?.message ?? null;
  return {
    outageMs: scene.outageMs({ fromMs, toMs }),
    overlapMs: scene.overlapMs({ fromMs, toMs: clockMs() }),
    switches: records.filter(({ kind }) => kind === "decision").length,
    tookMs: Math.round(servedMs - fromMs),
    phases: phasesOf(records, fromMs, servedMs),
    fence: word === null ? null : /has run out/.test(word) ? "expired" : "released",
  };
}

/** The primary's host is cut off from all witnesses but its own; clients still reach it. */
export function isolated(scene: TicketsScene): Promise<ActReport> {
  return play(scene, async (at) => {
    scene.network.lab.isolate(HOST[at]);
    return { servedBy: other(at), mend: () => scene.network.lab.heal() };
  });
}

/** The same with the leader on that host: the others have to elect one before anything can be decided. */
export async function isolatedWithLeader(scene: TicketsScene): Promise<ActReport> {
  const at = await scene.calm();
  await scene.lead(`w-${at}`);
  return isolated(scene);
}

export function agentKilled(scene: TicketsScene): Promise<ActReport> {
  return play(scene, async (at) => {
    await scene.cluster.kill(`agent-${at}`);
    return { servedBy: other(at), mend: () => scene.startAgent(at) };
  });
}

export function agentStopped(scene: TicketsScene): Promise<ActReport> {
  return play(scene, async (at) => {
    scene.cluster.signal(`agent-${at}`, "SIGSTOP");
    return { servedBy: other(at), mend: () => scene.cluster.signal(`agent-${at}`, "SIGCONT") };
  });
}

/** The wall clock that the primary's agent sees is an hour off, either way: nothing follows from it. */
export function clockStepped(scene: TicketsScene, dwellMs: number): Promise<ActReport> {
  return play(scene, async (at) => {
    for (const seconds of [3600, -3600, 0]) {
      scene.stepClock(at, seconds);
      await sleep(dwellMs);
    }
    return { servedBy: at };
  });
}

export function serviceKilled(scene: TicketsScene): Promise<ActReport> {
  return play(scene, async (at) => {
    await scene.cluster.kill(`service-${at}`);
    return { servedBy: other(at), mend: () => scene.startService(at) };
  });
}

/** Everything that one host sends to another is lost, the way back is open: for its witness and for its agent. */
export function cutOneWay(
  scene: TicketsScene,
  from: number,
  to: number,
  dwellMs: number,
): Promise<ActReport> {
  return play(scene, async (at) => {
    scene.network.lab.cut(from, to);
    await sleep(dwellMs);
    scene.network.lab.heal();
    return { servedBy: at };
  });
}

/** The leader is killed while a step of a switchover runs; the plan comes to its end all the same. */
export function leaderKilledIn(scene: TicketsScene, step: StepName): Promise<ActReport> {
  return play(scene, async (at) => {
    const { cluster } = scene;
    const leader = await cluster.leader();
    // A fence by request takes a moment too short to kill anybody in it: this one has to wait for the lease.
    if (step === "fence") scene.cluster.signal(`agent-${at}`, "SIGSTOP");
    await cluster.switchover(leader, other(at), `the leader is lost in ${step}`, GROUP);
    await until(
      `${step} is under way`,
      async () => {
        const { plan } = await cluster.group(leader, GROUP);
        const record = plan?.steps.find((one) => one.step === step);
        return record !== undefined && record.status !== "pending";
      },
      { everyMs: 5 },
    );
    await cluster.kill(leader);
    const left = cluster.witnesses.map(({ id }) => id).find((id) => id !== leader) ?? "";
    const plan = await until("the plan has ended", async () => {
      const group = await cluster.group(left, GROUP);
      return group.plan?.status === "running" || group.ticket.status !== "held" ? null : group.ticket.site;
    });
    return {
      servedBy: plan as string as HostName,
      mend: async () => {
        if (step === "fence") scene.cluster.signal(`agent-${at}`, "SIGCONT");
        await cluster.startWitness(leader);
      },
    };
  });
}

/** Freezes every process of the primary's host until the other host serves, and for at least `forMs`. */
export function hostFrozen(scene: TicketsScene, forMs = 0): Promise<ActReport> {
  return play(scene, async (at) => {
    const names = [`w-${at}`, `agent-${at}`, `service-${at}`];
    const endMs = clockMs() + forMs;
    for (const name of names) scene.cluster.signal(name, "SIGSTOP");
    await scene.served(other(at));
    return {
      servedBy: other(at),
      mend: async () => {
        await sleep(Math.max(0, endMs - clockMs()));
        for (const name of names) scene.cluster.signal(name, "SIGCONT");
      },
    };
  });
}

export function switchedOver(scene: TicketsScene): Promise<ActReport> {
  return play(scene, async (at) => {
    await scene.cluster.switchover(await scene.cluster.leader(), other(at), "planned", GROUP);
    return { servedBy: other(at) };
  });
}
