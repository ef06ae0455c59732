/** One entry of a group's `route`: exactly one of the kinds. */
import { z } from "zod";
import type { RouteConfig } from "../core/model/route.js";
import { keysOfKinds, writtenKind } from "../kinds/config.js";
import { ROUTE_CONFIGS } from "../kinds/routes/configs.js";
import { always, exactlyOne } from "../schema/combine.js";
import type { Profile } from "../schema/defaults.js";

export const routeSchema = z
  .strictObject(keysOfKinds(ROUTE_CONFIGS))
  .superRefine(exactlyOne(Object.keys(ROUTE_CONFIGS)), always);

export function buildRoute(section: z.output<typeof routeSchema>, profile: Profile): RouteConfig {
  const kind = writtenKind(ROUTE_CONFIGS, section);
  return ROUTE_CONFIGS[kind].build(section[kind], profile);
}
