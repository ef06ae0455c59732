/** What a DNS provider with an HTTP API has to supply. provider-driver.ts makes a route driver of it. */

import type { Secrets } from "../../../io/secrets/secret.js";
import type { SecretRef } from "../../spec.js";
import type { ZoneDriver } from "../driver.js";
import type { ZoneApi } from "./zone-api.js";

export interface Provider<R> {
  /** Loads its client, which brings schemas that most witnesses can do without. */
  load(): Promise<unknown>;
  /** The zone at the provider; to be closed. Rejects with `SecretError`. */
  open(route: R, secrets: Secrets): Promise<ZoneApi>;
  /** It limits requests by account, so preflight checks must be sparing. */
  readonly isMetered: boolean;
  /** It grants rights for single names, so each group has to prove its own. */
  readonly hasPerNamePermissions: boolean;
  /** Where its zones differ from the usual. */
  readonly zone: Omit<ZoneDriver<R>, "read">;
}

export async function secretText(ref: SecretRef, secrets: Secrets): Promise<string> {
  return (await secrets(ref, "text")).toString("utf8");
}
