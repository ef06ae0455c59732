/** The keys of a `balancer` route. */
import { z } from "zod";
import { oneOrMore } from "../../../schema/combine.js";
import { DEFAULTS } from "../../../schema/defaults.js";
import { describe } from "../../../schema/describe.js";
import { repeated } from "../../../schema/problem.js";
import { id } from "../../../schema/values.js";
import { buildDrain, buildLimits, drain, limitKeys, type RouteKindConfig } from "../config.js";
import type { BalancerRoute } from "./spec.js";

const schema = describe(
  z.strictObject({
    agents: describe(oneOrMore(id), "The agent on each balancer's host."),
    drain,
    ...limitKeys("The time limit for changing all hosts.", DEFAULTS.routeTimeoutMs),
  }),
  "Switches [nginx or IPVS](guides/balancers.md) through agents.",
);

export const balancer: RouteKindConfig<BalancerRoute, typeof schema> = {
  schema,
  build: (written) => ({
    kind: "balancer",
    agents: written.agents,
    drain: buildDrain(written.drain),
    ...buildLimits(written, DEFAULTS.routeTimeoutMs),
  }),
  check(uses, find) {
    for (const { route, path } of uses)
      for (const [at, agent] of repeated(route.agents))
        find("duplicate", [...path, "agents", at], "appears twice", "Name each agent once.", agent);
  },
};
