/** The clusters that the guided setup builds, and how close their estimated failover time must be to the real one. */
import { parse } from "yaml";
import { guidedFile, type Setup } from "../../src/cli/setup/guided-file.js";

export const SETUPS = ["dns", "dnsWithAgents", "address"] as const;
export type SetupName = (typeof SETUPS)[number];

/** The configuration that `init` writes, after `invite agent` and `enable`. The caller supplies the witnesses. */
export function guidedSettings(
  setup: SetupName,
  { sites, route }: Pick<Setup, "sites" | "route">,
  groupChanges: object = {},
): object {
  const moved = setup === "address" ? { move: "192.0.2.100/24" } : { move: `www.${route?.zone}`, route };
  const written = parse(
    guidedFile({ cluster: "shop", witnesses: [{ host: "192.0.2.3" }], isStateless: true, sites, ...moved }),
  );
  const fence = setup === "dnsWithAgents" ? { fence: "agent" } : {};
  return {
    ...written,
    groups: { shop: { ...written.groups.shop, mode: "automatic", ...fence, ...groupChanges } },
  };
}

/** Within 30 % or one second. */
export function isClose(estimateMs: number, measuredMs: number): boolean {
  return Math.abs(estimateMs - measuredMs) <= Math.max(1000, 0.3 * measuredMs);
}
