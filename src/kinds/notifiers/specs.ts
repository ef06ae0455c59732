/** The registry of notifiers. configs.ts and drivers.ts do not compile unless they list the same kinds. */

import type { Stored } from "../spec.js";
import { exec } from "./exec/spec.js";
import { mail } from "./mail/spec.js";
import type { NotifierSpec } from "./spec.js";
import { webhook } from "./webhook/spec.js";

export const NOTIFIER_SPECS = { webhook, mail, exec };

/** The stored type of each kind. */
export type Notifiers = { readonly [K in keyof typeof NOTIFIER_SPECS]: Stored<(typeof NOTIFIER_SPECS)[K]> };

export function notifierSpecOf({
  kind,
}: Notifiers[keyof Notifiers]): NotifierSpec<Notifiers[keyof Notifiers]> {
  return NOTIFIER_SPECS[kind];
}
