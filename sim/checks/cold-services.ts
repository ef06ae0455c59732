/**
 * Checks with `required: primary`: no switch succeeds before the service runs (S6), and no group fails back to a site
 * whose service failed (S5). alarms.ts finds a failover whose only reason is a service that was stopped on purpose.
 */
import { Violation } from "../violation.js";
import type { World } from "../world.js";

export function watchColdServices(world: World): void {
  let appliedIndex = 0;
  /** A takeover may bring back a plan that ended long ago. */
  const ended = new Set<string>();
  world.watch({
    onState: ({ witness }) => {
      const state = witness?.state;
      if (state === undefined || state.appliedIndex <= appliedIndex) return;
      appliedIndex = state.appliedIndex;
      for (const { id, plan, newChecks, failedServices } of Object.values(state.groups)) {
        if (plan === null) continue;
        const what = `${plan.kind} of ${id} to ${plan.to}, epoch ${plan.epoch}`;
        if (ended.has(what)) continue;
        if (plan.status !== "running") ended.add(what);
        const isExcused = plan.kind === "rollback" && newChecks !== undefined;
        if (plan.status === "done" && !isExcused && !world.coldServices.runs(id, plan.to))
          throw new Violation("S6 DoneIsDone", `${what} is done, and the service does not run there`);
        if (plan.kind === "failback" && failedServices?.includes(plan.to))
          throw new Violation("S5 NoFlapping", `${what}: nothing shows that its service was repaired`);
      }
    },
  });
}
