/** Changes a zone at Cloudflare. */
import type { DnsRecordSet } from "../../../core/model/config.js";
import type { EpochMark } from "../zone/epoch.js";
import { secretText } from "../zone/provider.js";
import { providerDriver } from "../zone/provider-driver.js";
import type { ExpectedSet } from "../zone/verify.js";
import { markAt } from "../zone/written-records.js";
import type { CloudflareRoute } from "./spec.js";

const load = () => import("./api.js");

export const cloudflare = providerDriver<CloudflareRoute>({
  load,
  open: async (route, secrets) =>
    (await load()).cloudflareZone({ ...route, token: await secretText(route.secret, secrets) }),
  isMetered: true,
  hasPerNamePermissions: false,
  zone: {
    isVisible: ({ proxied }) => !proxied,
    expect: (records, mark) =>
      records.filter((set) => !isBesideCname(set, records)).map((set) => withMark(set, mark)),
  },
});

/** For a type that must not exist, Cloudflare may show what the name's CNAME leads to. */
function isBesideCname({ name, isAbsent }: DnsRecordSet, records: readonly DnsRecordSet[]): boolean {
  return (
    isAbsent === true && records.some((set) => set.name === name && set.type === "CNAME" && !set.isAbsent)
  );
}

/** Cloudflare may show the addresses behind a CNAME in its place; the epoch record beside it is moved with it. */
function withMark(set: DnsRecordSet, mark: EpochMark): ExpectedSet {
  return set.type === "CNAME" ? { ...set, orElse: markAt(set.name, mark) } : set;
}
