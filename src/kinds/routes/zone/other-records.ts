/** Records at a group's names that a switch leaves alone, but that break it or lead clients around it. */
import type { Fault } from "../../../core/model/status/readiness.js";
import { TYPE } from "../../../io/dns/rdata.js";
import { oneLine } from "../../../io/log/printable.js";
import type { PreflightContext } from "../preflight-context.js";
import type { OtherRecord, Switch } from "./switch.js";

/** Whether the order writes a CNAME at that name. */
export function writesCname({ wanted }: Switch, name: string): boolean {
  return (wanted.get(name)?.get(TYPE.CNAME)?.length ?? 0) > 0;
}

/** A CNAME cannot be added beside other records. */
export function findCnameConflict(order: Switch, records: readonly OtherRecord[]): string | null {
  const isReplaced = ({ name, type }: OtherRecord): boolean =>
    type === "TXT" && order.names.some((owned) => owned.name === name && owned.types.includes(TYPE.TXT));
  const found = records.find(
    (one) => writesCname(order, one.name) && !isReplaced(one) && !["RRSIG", "NSEC"].includes(one.type),
  );
  return found === undefined
    ? null
    : `${found.name} has ${oneLine(found.type)} records, so it cannot get the CNAME of site ${order.mark.site}: move them to another name, or give that site A and AAAA records`;
}

export function findBypass(
  { name, type, value }: OtherRecord,
  zone: string,
  { config }: PreflightContext,
): Fault[] {
  const fault = (stops: Fault["stops"], what: string): Fault[] => [
    { step: "verify", site: null, stops, code: "route_bypassed", message: `${name} has ${what}` },
  ];
  if (type === "NS" && name !== zone)
    return fault(
      "any_witness",
      "NS records, so other name servers answer for it: delete them, or move the name in that zone",
    );
  if (type === "LUA" && /^(A|AAAA|CNAME) /.test(value))
    return fault("any_witness", "a LUA record, whose addresses a switch does not change: delete it");
  if (type === "ALIAS")
    return fault("nobody", "an ALIAS record, whose addresses a switch does not change: delete it");
  if (type !== "HTTPS") return [];
  const target = (value.split(" ")[1] ?? "").replace(/\.$/, "").toLowerCase();
  const isMoved = (): boolean =>
    config.groups.some(({ sites }) =>
      sites.some(({ records }) => records.some((set) => set.name === target)),
    );
  if (target !== "" && !isMoved())
    return fault(
      "nobody",
      `an HTTPS record that sends browsers to ${oneLine(target)}, which no group moves: delete it, or add that name to the group`,
    );
  // PowerDNS derives `auto` from the addresses.
  return /\bipv[46]hint=(?!"?auto)/.test(value)
    ? fault(
        "nobody",
        "an HTTPS record with address hints, which a switch does not change: remove ipv4hint and ipv6hint",
      )
    : [];
}
