/**
 * The leader periodically checks the routes that can forget a switch, such as a restarted balancer, and reapplies the
 * switch there. It also watches the routes that are read back (steps/route-watch.ts).
 */
import { findGroup } from "../core/model/config.js";
import { canForget } from "../core/model/route.js";
import { NO_GROUPS } from "../core/model/status/status-filter.js";
import type { Closer } from "../runtime/stop.js";
import { subjectOf } from "./preflight/preflight.js";
import type { Runtime } from "./runtime.js";
import type { Actuator } from "./steps/actuator.js";
import type { Leadership } from "./steps/route-watch.js";

const EVERY_MS = 5000;
const WATCH_UPDATE_MS = 1000;

/** Starts reconciling; the returned function stops it. */
export function reconcileRoutes(runtime: Runtime, actuator: Actuator): Closer {
  const stopped = new AbortController();
  const leadership: Leadership = {
    state: () => runtime.state(),
    isLeader: () => runtime.isLeader && !stopped.signal.aborted,
    async confirm() {
      const answer = await runtime.request(
        { kind: "status", linearizable: true, filter: NO_GROUPS },
        stopped.signal,
      );
      return answer.kind === "status" && answer.status.raft.role === "leader"
        ? answer.status.clusterTimeMs
        : null;
    },
    async report(id) {
      const state = runtime.state();
      const group = state.config === null ? undefined : findGroup(state.config, id);
      if (state.config === null || group === undefined) return;
      const subject = subjectOf(state.config, group, state);
      const faults = await actuator.preflight(subject);
      const checked = { group: id, epoch: subject.epoch, configVersion: state.config.version };
      if (faults !== null) runtime.post({ kind: "preflighted", result: { ...checked, faults } });
    },
  };
  const updates = setInterval(() => actuator.routeWatch.update(leadership), WATCH_UPDATE_MS);
  runtime.subscribe((event) => {
    if (event.kind === "role" && !runtime.isLeader) actuator.routeWatch.update(leadership);
  });
  const reconcile = async (): Promise<void> => {
    const groups = runtime.state().config?.groups ?? [];
    if (!runtime.isLeader || !groups.some(({ route }) => route.some(canForget))) return;
    if ((await leadership.confirm()) === null) return;
    const before = runtime.state();
    // A group may wait seconds for its turn.
    await actuator.reconcile(Object.values(before.groups), ({ id, lastEpoch }) => {
      const now = runtime.state();
      return (
        runtime.isLeader &&
        now.config?.version === before.config?.version &&
        now.groups[id]?.lastEpoch === lastEpoch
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
    clearInterval(updates);
    if (timer !== null) clearTimeout(timer);
  };
}
