/** One play of an ordinary event (harm-events.ts), for the benchmark and the tests alike. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Deployment } from "../e2e/harness/tickets/deployment.js";
import { HOSTS } from "../e2e/harness/tickets/network.js";
import { clockMs } from "../e2e/harness/tickets/watched.js";
import type { Span } from "../e2e/harness/tickets/witnessed.js";
import type { HarmEvent, Props } from "./harm-events.js";

export interface Play {
  readonly span: Span;
  /** For how long the client was turned away. */
  readonly costMs: number;
  readonly failovers: number;
  readonly overlapMs: number;
}

/** Waits `pause` ms, plays the event, and waits until its effects have shown. */
export async function playOnce(
  on: Deployment,
  event: HarmEvent,
  props: Props,
  leaseMs: number,
  pause: number,
): Promise<Play> {
  const before = (await on.ready()).group;
  if (before.ticket.site !== "a") throw new Error("the group has moved between two plays");
  await sleep(pause);
  await on.lead(event.leader ?? "c");
  const fromMs = clockMs();
  await event.play(on, props);
  for (const host of HOSTS) await on.heard(host);
  // A lease from before the event's end could hide that nobody renews it.
  await sleep(leaseMs);
  // A failover may still be waiting for a stable standby, so the play lasts until nothing holds one back.
  const { group } = await on.report("the group is ready, or has moved", ({ group, readiness }) =>
    group.lastEpoch === before.lastEpoch ? readiness?.state === "ready" : group.plan?.status === "done",
  );
  const span = { fromMs, toMs: (await on.served(group.ticket.site === "a" ? "a" : "b")).atMs };
  const failovers = group.lastEpoch - before.lastEpoch;
  return { span, costMs: await on.unansweredMs(span), failovers, overlapMs: on.overlapMs(span) };
}
