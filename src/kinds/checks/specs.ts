/** The registry of checks. configs.ts and drivers.ts do not compile unless they list the same kinds. */

import type { Stored } from "../spec.js";
import { alertmanager } from "./alertmanager/spec.js";
import { dns } from "./dns/spec.js";
import { exec } from "./exec/spec.js";
import { grpc } from "./grpc/spec.js";
import { http } from "./http/spec.js";
import { icmp } from "./icmp/spec.js";
import { prometheus } from "./prometheus/spec.js";
import type { CheckSpec } from "./spec.js";
import { tcp } from "./tcp/spec.js";

export const CHECK_SPECS = { tcp, http, exec, grpc, dns, icmp, prometheus, alertmanager };

/** The kinds that `verify.probe` accepts. Their drivers have `atAddress`. */
export const VERIFY_SPECS = { tcp, http };

/** The stored type of each kind. */
export type Checks = { readonly [K in keyof typeof CHECK_SPECS]: Stored<(typeof CHECK_SPECS)[K]> };

export function checkSpecOf({ kind }: Checks[keyof Checks]): CheckSpec<Checks[keyof Checks]> {
  return CHECK_SPECS[kind];
}
