/** The registry of balancers that an agent changes. They are not in the log, so they have no specs. */

import type { Balancer } from "./contract.js";
import { Ipvs } from "./ipvs/driver.js";
import { Nginx } from "./nginx/driver.js";

const BALANCER_DRIVERS = { nginx: Nginx, ipvs: Ipvs };

/** The settings of each kind. */
export type BalancerKinds = {
  readonly [K in keyof typeof BALANCER_DRIVERS]: ConstructorParameters<(typeof BALANCER_DRIVERS)[K]>[0];
};

/** The balancer of one group on this host. */
export type BalancerConfig = BalancerKinds[keyof BalancerKinds];

export function openBalancer<K extends keyof BalancerKinds>(
  config: BalancerKinds[K] & { readonly kind: K },
): Balancer {
  const drivers: { readonly [Kind in keyof BalancerKinds]: new (config: BalancerKinds[Kind]) => Balancer } =
    BALANCER_DRIVERS;
  return new drivers[config.kind](config);
}
