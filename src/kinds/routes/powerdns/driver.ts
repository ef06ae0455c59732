/** Changes a zone through PowerDNS's HTTP API. */

import { getServers } from "node:dns";
import type { GroupConfig } from "../../../core/model/config.js";
import { txtBytes } from "../../../io/dns/rdata.js";
import { type Budget, ProviderError } from "../../../io/http/error.js";
import type { Secrets } from "../../../io/secrets/secret.js";
import { epochRecordName } from "../zone/epoch.js";
import { secretText } from "../zone/provider.js";
import { providerDriver } from "../zone/provider-driver.js";
import { verifyDns } from "../zone/verify.js";
import type { ZoneApi } from "../zone/zone-api.js";
import { routesOf } from "../zone/zone-names.js";
import type { PowerdnsRoute } from "./spec.js";

/** Name servers that share the primary's database have what it has, at once. Unit: ms. */
const SHARED_MS = 800;

const load = () => import("./api.js");

export const powerdns = providerDriver<PowerdnsRoute>({
  load,
  open: async (route, secrets) =>
    (await load()).powerdnsZone({ ...route, key: await secretText(route.secret, secrets) }),
  isMetered: false,
  hasPerNamePermissions: false,
  zone: { findSecondariesFault },
});

/**
 * Whether the secondaries of a zone will follow a change: what can be known of it before anything is changed.
 * Why they will not, with the remedy; null: no obstacle is known. Rejects with `SecretError`.
 */
async function findSecondariesFault(
  route: PowerdnsRoute,
  group: GroupConfig,
  secrets: Secrets,
  budget: Budget,
): Promise<string | null> {
  const zone = { ...route, key: (await secrets(route.secret, "text")).toString("utf8") };
  const { findSerialFault, powerdnsZone } = await import("./api.js");
  try {
    const fault = await findSerialFault(zone, budget);
    if (fault === null) return null;
    return (await haveFollowed(route, group, powerdnsZone(zone), budget)) ? null : fault;
  } catch (error) {
    // Whether the zone can be changed at all is for the step itself to find out.
    if (error instanceof ProviderError) return null;
    throw error;
  }
}

/**
 * Whether all name servers of the zone have the epoch record of the last switch: then they follow without a serial
 * number, because they share the primary's database or are copied by other means.
 */
async function haveFollowed(
  route: PowerdnsRoute,
  group: GroupConfig,
  api: ZoneApi,
  budget: Budget,
): Promise<boolean> {
  const moved = group.sites
    .flatMap(({ records }) => records)
    .find(({ name }) => routesOf(name, group.route).includes(route));
  if (moved === undefined) return false;
  const name = epochRecordName(moved.name);
  const { sets } = await api.read([name], budget);
  const values = sets.flatMap(({ rdata }) => rdata.map((one) => txtBytes(one).toString("utf8")));
  if (values.length === 0) return false;
  const { resolvers } = group.verify;
  const request = {
    zone: route.zone,
    servers: [],
    finders: resolvers.length > 0 ? resolvers : getServers(),
    authoritative: [],
    resolvers: [],
    records: [{ name, type: "TXT" as const, values }],
    timeoutMs: SHARED_MS,
  };
  return (await verifyDns(request, budget.signal)).kind === "done";
}
