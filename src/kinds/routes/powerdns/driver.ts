/** Changes a zone through PowerDNS's HTTP API. */
import { secretText } from "../zone/provider.js";
import { providerDriver } from "../zone/provider-driver.js";
import { findSecondariesFault } from "./secondaries.js";
import type { PowerdnsRoute } from "./spec.js";

const load = () => import("./api.js");

export const powerdns = providerDriver<PowerdnsRoute>({
  load,
  open: async (route, secrets) =>
    (await load()).powerdnsZone({ ...route, key: await secretText(route.secret, secrets) }),
  isMetered: false,
  hasPerNamePermissions: false,
  zone: { findSecondariesFault },
});
