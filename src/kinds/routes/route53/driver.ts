/** Changes a hosted zone at Amazon Route 53. */

import { ProviderError } from "../../../io/http/error.js";
import { requireAllowed, SecretError, type Secrets } from "../../../io/secrets/secret.js";
import { secretText } from "../zone/provider.js";
import { providerDriver } from "../zone/provider-driver.js";
import type { ZoneApi } from "../zone/zone-api.js";
import type { Route53Route } from "./spec.js";

/** Maximum wait to learn whether a zone is private. Unit: ms. */
const ASK_MS = 5000;

const load = () => import("./api.js");

export const route53 = providerDriver<Route53Route>({
  load,
  open,
  isMetered: true,
  hasPerNamePermissions: true,
  zone: { isPrivate },
});

async function open(route: Route53Route, secrets: Secrets): Promise<ZoneApi> {
  const { zone, key, hostedZoneId, url } = route;
  if (key === null) requireAllowed(route);
  const credentials =
    key === null ? null : { accessKeyId: key.id, secretAccessKey: await secretText(key.secret, secrets) };
  return (await load()).route53Zone({ zone, hostedZoneId, credentials, url });
}

/** False if AWS does not say. */
async function isPrivate(route: Route53Route, secrets: Secrets, signal: AbortSignal): Promise<boolean> {
  try {
    const api = await open(route, secrets);
    try {
      return (await api.isPrivate?.({ timeoutMs: ASK_MS, signal })) === true;
    } finally {
      api.close();
    }
  } catch (error) {
    if (error instanceof ProviderError || error instanceof SecretError) return false;
    throw error;
  }
}
