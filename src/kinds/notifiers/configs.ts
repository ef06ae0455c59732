/** How each kind of notifier is read, in the order in which messages list them. */

import type { NotifierConfig } from "./config.js";
import { exec } from "./exec/config.js";
import { mail } from "./mail/config.js";
import type { Notifiers } from "./specs.js";
import { webhook } from "./webhook/config.js";

export const NOTIFIER_CONFIGS: { readonly [K in keyof Notifiers]: NotifierConfig<Notifiers[K]> } = {
  mail,
  exec,
  webhook,
};

export function notifierConfigOf({
  kind,
}: Notifiers[keyof Notifiers]): NotifierConfig<Notifiers[keyof Notifiers]> {
  return NOTIFIER_CONFIGS[kind];
}
