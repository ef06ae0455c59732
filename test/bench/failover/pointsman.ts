/** A build of Pointsman as a contestant: three witnesses and two agents. */
import { setTimeout as sleep } from "node:timers/promises";
import type { AuditRecord } from "../../../src/core/model/state.js";
import { other, phasesOf } from "../../e2e/harness/tickets/acts.js";
import { type SceneOptions, TicketsScene } from "../../e2e/harness/tickets/scene.js";
import { clockMs, FROM_WALL_MS } from "../../e2e/harness/tickets/watched.js";
import type { Contestant } from "./contestant.js";

/** After a move, the agents take this long to announce the address and check it again. Unit: ms. */
const SETTLE_MS = 2500;

/** A record's own time is up to a tick early, so each gets the time at which a witness first logged its commit. */
async function committedSince(scene: TicketsScene, sinceMs: number): Promise<AuditRecord[]> {
  const { cluster } = scene;
  const records = await scene.history();
  const times = new Map<unknown, number>();
  for (const { id } of cluster.witnesses)
    for (const { index, time } of await cluster.logLines(id))
      times.set(index, Math.min(Date.parse(String(time)), times.get(index) ?? Number.POSITIVE_INFINITY));
  return records
    .map((record) => ({ ...record, wallMs: times.get(record.index) ?? record.wallMs }))
    .filter(({ wallMs }) => wallMs + FROM_WALL_MS >= sinceMs);
}

/** `root`: a built checkout or an installed package. */
export async function startPointsman(root: string, options: SceneOptions): Promise<Contestant> {
  const scene = await TicketsScene.create({ ...options, root: () => root });
  const { cluster } = scene;
  const [periodMs, leaseMs] = options.timings["profile"] === "fast" ? [600, 1000] : [1000, 3000];
  return {
    watched: scene,
    directory: cluster.directory,
    periodMs,
    async calm() {
      const at = await scene.calm();
      const first = scene.answers[scene.answers.findLastIndex(({ from }) => from !== at) + 1];
      await sleep(Math.max(0, (first?.atMs ?? 0) + SETTLE_MS - clockMs()));
    },
    async lead(place) {
      if ((await cluster.leader()) === `w-${place}`) return;
      await scene.lead(`w-${place}`);
      // In its first lease a leader is slower to end a fence. One at a site is about to be cut off anyway.
      if (place === "c") await sleep(leaseMs);
    },
    killService: (host) => cluster.kill(`service-${host}`),
    startService: (host) => scene.startService(host),
    moveFrom: (host) => cluster.switchover("w-c", other(host), "planned"),
    phases: async (sinceMs, { fromMs, toMs }) => phasesOf(await committedSince(scene, sinceMs), fromMs, toMs),
    destroy: () => scene.destroy(),
  };
}
