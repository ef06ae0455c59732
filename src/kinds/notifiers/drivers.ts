/** How each kind of notifier sends. */

import type { NotifierDriver } from "./driver.js";
import { exec } from "./exec/driver.js";
import { mail } from "./mail/driver.js";
import type { Notifiers } from "./specs.js";
import { webhook } from "./webhook/driver.js";

const NOTIFIER_DRIVERS: { readonly [K in keyof Notifiers]: NotifierDriver<Notifiers[K]> } = {
  webhook,
  mail,
  exec,
};

export function notifierDriverOf({
  kind,
}: Notifiers[keyof Notifiers]): NotifierDriver<Notifiers[keyof Notifiers]> {
  return NOTIFIER_DRIVERS[kind];
}
