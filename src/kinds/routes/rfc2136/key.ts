/** The TSIG key of a route. */

import type { TsigKey } from "../../../io/dns/tsig.js";
import type { Secrets } from "../../../io/secrets/secret.js";
import type { Rfc2136Route } from "./spec.js";

/** The key that signs what is asked of the route's servers. Rejects with `SecretError`. */
export async function tsigKeyOf({ key }: Rfc2136Route, secrets: Secrets): Promise<TsigKey | null> {
  return key === null
    ? null
    : { name: key.name, algorithm: key.algorithm, secret: await secrets(key.secret) };
}
