/** The section `balancers` of an agent's file. */
import { z } from "zod";
import type { BalancerKindConfig } from "../kinds/balancers/config.js";
import { BALANCER_CONFIGS } from "../kinds/balancers/configs.js";
import type { BalancerConfig } from "../kinds/balancers/drivers.js";
import { keysOfKinds, writtenKind } from "../kinds/config.js";
import { always, exactlyOne, named, report } from "../schema/combine.js";
import { repeated } from "../schema/problem.js";
import { Refused } from "../schema/values.js";

const balancerSchema = z
  .strictObject(keysOfKinds(BALANCER_CONFIGS))
  .superRefine(exactlyOne(Object.keys(BALANCER_CONFIGS)), always);

export const balancersSchema = named("group", balancerSchema).superRefine((groups, context) => {
  const resources = buildBalancers(groups, "").map((one) => configOf(one.kind).resource(one));
  for (const [, what] of repeated(resources))
    report(
      context,
      new Refused(`has ${what} in two groups`, "Give each group its own.", { code: "duplicate", hide: true }),
    );
});

/** Leaves out a section without a kind: it has an error of its own. */
export function buildBalancers(
  groups: Readonly<Record<string, z.output<typeof balancerSchema>>>,
  dataDir: string,
): BalancerConfig[] {
  return Object.entries(groups).flatMap(([group, section]) => {
    if (Object.values(section).every((written) => written === undefined)) return [];
    const kind = writtenKind(BALANCER_CONFIGS, section);
    return configOf(kind).build(section[kind], group, dataDir);
  });
}

function configOf(kind: BalancerConfig["kind"]): BalancerKindConfig<BalancerConfig> {
  return BALANCER_CONFIGS[kind];
}
