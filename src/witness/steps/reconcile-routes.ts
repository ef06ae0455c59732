/**
 * Between switches: checks where traffic goes, and repeats the last switch where it was lost.
 *
 * HAProxy forgets at each restart and reload. An instance that was passed over in a failover comes back with what it
 * knew before. An order from the past can have won where nothing compares. All three show in the mark beside the
 * traffic: it is missing, or of an older epoch. Then, and only then, the last switch is repeated, under its own epoch;
 * whatever a person has changed by hand since the switch is left as it is.
 *
 * Only the leader does this, only for idle groups, and only after a majority has confirmed that it still leads.
 */

import type { ClusterConfig, GroupConfig } from "../../core/model/config.js";
import { grantEpoch, runningPlan } from "../../core/model/group.js";
import { canForget, isZoneRoute } from "../../core/model/route.js";
import type { GroupState } from "../../core/model/state.js";
import type { RouteTools } from "../../kinds/routes/driver.js";
import { routeDriverOf } from "../../kinds/routes/drivers.js";
import type { Pacer } from "../../kinds/routes/pacer.js";
import type { StepContext } from "../../kinds/step-context.js";

/** What was done: a line for the log each. */
export interface ReconciledRoute {
  readonly group: string;
  readonly message: string;
}

/** One pass over all groups. */
interface Round {
  readonly reads: Pacer;
  /** Asked when a group has its turn: it may have begun to move while it waited. */
  readonly isCurrent: (group: GroupState) => boolean;
  readonly signal: AbortSignal;
}

/** Checks, once, each of the groups' routes that may have lost its state. Never rejects on external failures. */
export async function reconcileRoutes(
  groups: readonly GroupState[],
  config: ClusterConfig,
  witness: string,
  tools: RouteTools,
  { reads, isCurrent, signal }: Round,
): Promise<ReconciledRoute[]> {
  const configured = new Map(config.groups.map((group) => [group.id, group]));
  const repairs = groups.flatMap((state) => {
    const context = contextOf(state, configured.get(state.id), config, witness, signal);
    if (context === null) return [];
    // Records that have changed are written under an epoch of their own.
    return context.group.route
      .filter((route) => canForget(route) && (state.outdated === undefined || !isZoneRoute(route)))
      .map((route) =>
        reads.runAt(route, async () =>
          signal.aborted || !isCurrent(state) ? [] : repairRoute(route, context, tools),
        ),
      );
  });
  return (await Promise.all(repairs)).flat();
}

/** The last switch as its own route step saw it; null while the group moves or its traffic was never moved. */
export function contextOf(
  state: GroupState,
  group: GroupConfig | undefined,
  config: ClusterConfig,
  witness: string,
  signal: AbortSignal,
): StepContext | null {
  const { plan, ticket, routed } = state;
  const isIdle =
    runningPlan(state) === null &&
    ticket.status === "held" &&
    ticket.site === plan?.to &&
    grantEpoch(ticket) === plan.epoch;
  if (group === undefined || plan === null || !isIdle || routed?.epoch !== plan.epoch) return null;
  const key = { group: state.id, epoch: plan.epoch, step: "route", attempt: 1 } as const;
  return { key, plan, group, routed, config, witness, deadlineMs: REPAIR_MS, signal };
}

/** Time limit for one read and, if needed, one change. Unit: ms. */
const REPAIR_MS = 5000;

async function repairRoute(
  route: StepContext["group"]["route"][number],
  context: StepContext,
  tools: RouteTools,
): Promise<ReconciledRoute[]> {
  const group = context.group.id;
  try {
    const messages = (await routeDriverOf(route).repair?.(route, context, tools)) ?? [];
    return messages.map((message) => ({ group, message }));
  } catch (error) {
    tools.onBug(error);
    return [];
  }
}
