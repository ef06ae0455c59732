/**
 * The leader periodically checks the routes that can forget a switch, such as a restarted balancer, and reapplies the
 * switch there.
 */
import { canForget } from "../core/model/route.js";
import { NO_GROUPS } from "../core/model/status-filter.js";
import type { Closer } from "../runtime/stop.js";
import type { Runtime } from "./runtime.js";
import type { Actuator } from "./steps/actuator.js";

const EVERY_MS = 5000;

/** Starts reconciling; the returned function stops it. */
export function reconcileRoutes(runtime: Runtime, actuator: Actuator): Closer {
  const stopped = new AbortController();
  let isLeader = false;
  runtime.subscribe((event) => {
    if (event.kind === "role") isLeader = event.role === "leader";
  });
  const reconcile = async (): Promise<void> => {
    const groups = runtime.state().config?.groups ?? [];
    if (!isLeader || !groups.some(({ route }) => route.some(canForget))) return;
    // Linearizable: a majority has just confirmed that this witness is the leader.
    const answer = await runtime.request(
      { kind: "status", linearizable: true, filter: NO_GROUPS },
      stopped.signal,
    );
    if (answer.kind !== "status" || answer.status.raft.role !== "leader") return;
    const before = runtime.state();
    // A group may wait seconds for its turn.
    await actuator.reconcile(Object.values(before.groups), ({ id, lastEpoch }) => {
      const now = runtime.state();
      return (
        isLeader && now.config?.version === before.config?.version && now.groups[id]?.lastEpoch === lastEpoch
      );
    });
  };
  let timer: NodeJS.Timeout | null = null;
  const next = (): void => {
    timer = stopped.signal.aborted ? null : setTimeout(() => void reconcile().then(next, next), EVERY_MS);
  };
  next();
  return () => {
    stopped.abort();
    if (timer !== null) clearTimeout(timer);
  };
}
