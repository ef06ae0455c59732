/** How each kind of check is read, in the order in which messages list them. */

import { alertmanager } from "./alertmanager/config.js";
import type { CheckConfig } from "./config.js";
import { dns } from "./dns/config.js";
import { exec } from "./exec/config.js";
import { grpc } from "./grpc/config.js";
import { http } from "./http/config.js";
import { icmp } from "./icmp/config.js";
import { prometheus } from "./prometheus/config.js";
import type { Checks } from "./specs.js";
import { tcp } from "./tcp/config.js";

export const CHECK_CONFIGS: { readonly [K in keyof Checks]: CheckConfig<Checks[K]> } = {
  http,
  tcp,
  exec,
  grpc,
  dns,
  icmp,
  prometheus,
  alertmanager,
};

export function checkConfigOf({ kind }: Checks[keyof Checks]): CheckConfig<Checks[keyof Checks]> {
  return CHECK_CONFIGS[kind];
}
