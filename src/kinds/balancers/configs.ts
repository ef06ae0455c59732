/** How each kind of balancer is read. */

import type { BalancerKindConfig } from "./config.js";
import type { BalancerKinds } from "./drivers.js";
import { ipvs } from "./ipvs/config.js";
import { nginx } from "./nginx/config.js";

export const BALANCER_CONFIGS: { readonly [K in keyof BalancerKinds]: BalancerKindConfig<BalancerKinds[K]> } =
  { nginx, ipvs };
