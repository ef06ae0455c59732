/** How a `balancer` route is stored. */
import { list, name } from "../../../core/model/log/shape.js";
import { type Drain, drain, type LimitedRoute, limitFields, type RouteSpec } from "../spec.js";

/** nginx or IPVS on one or more hosts, each changed by the agent there, whose own file lists the servers. */
export interface BalancerRoute extends LimitedRoute {
  readonly kind: "balancer";
  readonly agents: readonly string[];
  readonly drain: Drain | null;
}

export const balancer: RouteSpec<BalancerRoute> = {
  since: 6,
  fields: { agents: list(name), drain, ...limitFields },
  attemptMs: ({ timeoutMs }) => timeoutMs,
  servers: ({ agents }) => agents.map((agent) => `the balancer of agent ${agent}`),
  agents: ({ agents }) => agents,
  canForget: true,
};
