/** The keys of an `embedded` route. */
import { z } from "zod";
import { shortOr } from "../../../schema/combine.js";
import { describe } from "../../../schema/describe.js";
import type { Draft, Find } from "../../../schema/draft.js";
import { nearest, type Path } from "../../../schema/problem.js";
import { dnsName } from "../../../schema/values.js";
import type { RouteKindConfig } from "../config.js";
import type { EmbeddedRoute } from "./spec.js";

const schema = describe(
  shortOr(
    dnsName.transform((zone) => ({ zone })),
    z.strictObject({ zone: describe(dnsName, "A zone listed in `dns.zones`.") }),
  ),
  "Moves the group's names in a zone that the witnesses serve themselves.",
);

export const embedded: RouteKindConfig<EmbeddedRoute, typeof schema> = {
  schema,
  build: ({ zone }) => ({ kind: "embedded", zone }),
  check(uses, find, _findNew, draft) {
    for (const { route, path } of uses) checkZone(route.zone, path, draft, find);
  },
};

function checkZone(zone: string, path: Path, { dns, witnesses }: Draft, find: Find): void {
  if (dns === null) return;
  const zones = dns === "absent" ? [] : dns.zones.map((one) => one.name);
  if (!zones.includes(zone)) {
    const near = nearest(zone, zones);
    const remedy = near === null ? `Add it under \`dns.zones\`.` : `Did you mean ${near}?`;
    find("unknown_reference", path, "is not a zone of the embedded name server", remedy, zone);
  }
  if (witnesses?.every((witness) => witness.dns === null) === true) {
    const remedy = "Give each witness that should answer a `dns: host:port`.";
    find("contradiction", path, "no witness has a name server to serve it", remedy, zone);
  }
}
