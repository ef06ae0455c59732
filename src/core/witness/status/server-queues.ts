/**
 * How long a group's route step may wait for its servers when all groups move at once: part of failover-bound.ts.
 *
 * A step waits only while one of its servers is full, and the leader gives a free slot to the highest priority.
 */
import type { GroupConfig } from "../../model/config.js";
import { serverLimitsOf } from "../../model/route.js";

/** A server, and the groups that use it. */
export interface ServerQueue {
  readonly server: string;
  /** The lowest that any of its routes gives it. */
  readonly limit: number;
  readonly groups: readonly GroupConfig[];
}

/** Of all servers, in the order of the configuration. */
export function serverQueues(groups: readonly GroupConfig[]): ServerQueue[] {
  const queues = new Map<string, { server: string; limit: number; groups: GroupConfig[] }>();
  for (const group of groups)
    for (const { server, limit } of serverLimitsOf(group)) {
      const queue = queues.get(server) ?? { server, limit, groups: [] };
      queues.set(server, queue);
      queue.limit = Math.min(queue.limit, limit);
      queue.groups.push(group);
    }
  return [...queues.values()];
}

/** The longest wait by group, for those that may wait. `stepMs`: how long a group may keep its slot. Unit: ms. */
export function queueWaits(
  groups: readonly GroupConfig[],
  stepMs: (group: GroupConfig) => number,
): Map<string, number> {
  // Servers of the same groups fill together, as the servers of one route do: the one with the lowest limit counts.
  const crowded = new Map<string, ServerQueue>();
  for (const queue of serverQueues(groups).sort((a, b) => b.limit - a.limit))
    if (queue.groups.length > queue.limit) crowded.set(queue.groups.map(({ id }) => id).join(" "), queue);
  const waits = new Map<string, number>();
  const fullFor = new Map<string, number>();
  for (const { limit, groups: users } of crowded.values()) {
    const waveMs = users.reduce((longest, group) => Math.max(longest, stepMs(group)), 0);
    const others = users.length - 1;
    const priorities = users.map(({ priority = 0 }) => priority).sort((a, b) => b - a);
    const aheadOf = new Map(priorities.map((priority, at) => [priority, at]));
    for (const { id, priority = 0 } of users) {
      // One wave more: groups of a lower priority that came first keep their slots.
      const waves = Math.min(
        Math.floor(others / limit),
        Math.floor((aheadOf.get(priority) ?? others) / limit) + 1,
      );
      // At several servers the turns need not coincide: it may wait whenever any of them is full.
      const fullMs = Math.ceil(others / limit) * waveMs;
      const elsewhereMs = fullFor.get(id);
      fullFor.set(id, (elsewhereMs ?? 0) + fullMs);
      waits.set(id, elsewhereMs === undefined ? waves * waveMs : elsewhereMs + fullMs);
    }
  }
  return waits;
}
