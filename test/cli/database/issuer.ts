/** Both ends of the exchange in which a database of group shop gets its certificate, without a witness in between. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { issueForDatabase, issuerFor } from "../../../src/cli/database/certificate.js";
import type { AgentOffer } from "../../../src/cli/join/messages.js";
import type { Issuer } from "../../../src/kinds/databases/setup/certificate.js";

/** `folder`: has the CA. `server`: the site's `host:port`. */
export function offerFor(folder: string, site: string, server: string): AgentOffer {
  const traffic = { address: null, tcp: [], udp: [] };
  const database = { hosts: { [site]: server }, serving: "a", loss: "16MB" };
  return {
    kind: "agent",
    name: site,
    site,
    cluster: "shop",
    ca: readFileSync(join(folder, "ca.crt"), "utf8"),
    witnesses: [],
    tlsMode: "require",
    isRunning: false,
    isStandby: false,
    groups: [{ group: "shop", hosts: [], ...traffic, managed: { ...traffic, database } }],
  };
}

export function localIssuer(folder: string, site: string, server: string): Issuer {
  const offer = offerFor(folder, site, server);
  return issuerFor("shop", offer, (wanted) => issueForDatabase(folder, offer, wanted));
}
