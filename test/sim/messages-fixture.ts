/** Simulated clusters with a chat, a program and a pager, and the messages that these get. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { ClusterShape } from "../../sim/document.js";
import { ANYWHERE } from "../../sim/world/network.js";
import type { World } from "../../sim/world.js";
import type { StatusReport } from "../../src/core/model/admin.js";
import { NOTIFY_EVENTS, type ReceiverConfig } from "../../src/core/model/notify.js";
import { alarmMessage, type Message, messageOf } from "../../src/kinds/notifiers/message.js";
import { cluster } from "../cli/simulated-cluster.js";
import { falseClaims } from "../support/claims.js";

export const RECEIVERS = (["slack", "json", "pagerduty"] as const).map(
  (format): ReceiverConfig => ({
    id: format,
    channel: { kind: "webhook", format, url: "https://in.invalid/", secret: null, chat: null, caFile: null },
    events: NOTIFY_EVENTS,
    groups: [],
    timeoutMs: 100,
    gatherMs: 2000,
    flapWindowMs: 10_000,
  }),
);

export type Scene = Awaited<ReturnType<typeof cluster>>;

export function statusAt({ world }: Scene, witness: string): StatusReport | null {
  const response = world.process(witness).witness?.status();
  return response?.kind === "status" ? response.status : null;
}

export function onMessage(world: World, read: (message: Message) => void): void {
  world.watch({
    onEffect: (process, effect) => {
      if (effect.kind === "alarm") read(alarmMessage("test", effect.receiver.id, process.id, effect.alarm));
      if (effect.kind === "notify")
        read(messageOf("test", effect.receiver.id, { ...effect.message, notices: effect.notices }));
    },
  });
}

/** Collects all messages, and what those to people get wrong when they are sent. */
export async function notifying(context: TestContext, shape: Partial<ClusterShape> = {}, isObserved = false) {
  const scene = await cluster(context, { client: true, ...shape }, isObserved, { notify: RECEIVERS });
  const messages: Message[] = [];
  const wrong: string[] = [];
  onMessage(scene.world, (message) => {
    messages.push(message);
    if (message.receiver === "slack")
      wrong.push(...falseClaims(message.title, [statusAt(scene, "w-b") ?? assert.fail()]));
  });
  const sentTo = (id: string): Message[] => messages.filter(({ receiver }) => receiver === id);
  const subjects = (): string[] => sentTo("slack").map(({ title }) => title);
  return { scene, sentTo, subjects, wrong };
}

/** Returns what repairs the network of site a. */
export function loseMajority({ world, primary }: Scene, forMs: number): () => void {
  for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
  primary.powerOff();
  const repair = world.network.impose("site a", ANYWHERE, { cut: true });
  world.run(forMs);
  return repair;
}
