/** How each kind of check is run. */

import { alertmanager } from "./alertmanager/driver.js";
import { dns } from "./dns/driver.js";
import type { CheckDriver } from "./driver.js";
import { exec } from "./exec/driver.js";
import { grpc } from "./grpc/driver.js";
import { http } from "./http/driver.js";
import { icmp } from "./icmp/driver.js";
import { prometheus } from "./prometheus/driver.js";
import type { Checks } from "./specs.js";
import { tcp } from "./tcp/driver.js";

const CHECK_DRIVERS: { readonly [K in keyof Checks]: CheckDriver<Checks[K]> } = {
  tcp,
  http,
  exec,
  grpc,
  dns,
  icmp,
  prometheus,
  alertmanager,
};

export function checkDriverOf<C extends Checks[keyof Checks]>({ kind }: C): CheckDriver<C> {
  return CHECK_DRIVERS[kind] as CheckDriver<C>;
}
