/** Has agents switch the nginx or IPVS on their hosts. */
import type { AskBalancer } from "../../balancers/contract.js";
import type { RouteDriver } from "../driver.js";
import { checkAgentBalancers } from "./preflight.js";
import type { BalancerRoute } from "./spec.js";
import { drainByAgents, reconcileByAgents, switchByAgents, verifyByAgents } from "./steps.js";

/** For a process that no agent connects to. */
const NO_AGENTS: AskBalancer = async () => ({ answer: null, isSent: false });

export const balancer: RouteDriver<BalancerRoute> = {
  label: ({ agents }) => `the balancer at ${agents.join(", ")}`,
  move: (route, _target, context, { askBalancer = NO_AGENTS }) => switchByAgents(route, context, askBalancer),
  preflight: async (route, context) => ({ states: [], findings: await checkAgentBalancers(route, context) }),
  drain: (route, context, { askBalancer = NO_AGENTS }) => drainByAgents(route, context, askBalancer),
  verify: (route, context, { askBalancer = NO_AGENTS }) => verifyByAgents(route, context, askBalancer),
  repair: async (route, context, { askBalancer = NO_AGENTS }) =>
    (await reconcileByAgents(route, context, askBalancer)).map(
      (agent) =>
        `the balancer at ${agent} did not have the last switch, which was repeated: it sends to ${context.plan.to} again`,
    ),
};
