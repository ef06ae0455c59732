/** The zones that the embedded name server serves in its tests. */
import type { DnsZoneData, EmbeddedZone } from "../../../src/witness/name-server/zone.js";

export const ZONE: EmbeddedZone = {
  name: "pm.test",
  serial: 2 ** 32 + 2 ** 31 + 42,
  ns: ["ns1.pm.test", "ns2.other.test"],
  stale: false,
  staleness: "stale",
  soa: {
    mname: "ns1.pm.test",
    rname: "hostmaster.pm.test",
    refreshSeconds: 60,
    retrySeconds: 61,
    expireSeconds: 62,
    minimumSeconds: 7,
    ttlSeconds: 300,
  },
  records: [
    { name: "ns1.pm.test", type: "A", ttlSeconds: 60, values: ["127.0.0.1"] },
    { name: "app.pm.test", type: "A", ttlSeconds: 30, values: ["192.0.2.1", "192.0.2.2"] },
    { name: "App.pm.test", type: "AAAA", ttlSeconds: 30, values: ["2001:db8::1"] },
    { name: "www.pm.test", type: "CNAME", ttlSeconds: 30, values: ["app.pm.test"] },
    { name: "dangling.pm.test", type: "CNAME", ttlSeconds: 30, values: ["gone.pm.test"] },
    { name: "away.pm.test", type: "CNAME", ttlSeconds: 30, values: ["host.elsewhere.test"] },
    { name: "loop1.pm.test", type: "CNAME", ttlSeconds: 30, values: ["loop2.pm.test"] },
    { name: "loop2.pm.test", type: "CNAME", ttlSeconds: 30, values: ["loop1.pm.test"] },
    { name: "deep.a.b.pm.test", type: "TXT", ttlSeconds: 30, values: ["hello"] },
    { name: "_pointsman.app.pm.test", type: "TXT", ttlSeconds: 30, values: ["epoch=1 site=a group=shop"] },
    {
      name: "big.pm.test",
      type: "TXT",
      ttlSeconds: 30,
      values: Array.from({ length: 20 }, (_, at) => `${at} ${"x".repeat(100)}`),
    },
  ],
};
export const SUB: EmbeddedZone = {
  ...ZONE,
  name: "sub.pm.test",
  records: [{ name: "x.sub.pm.test", type: "A", ttlSeconds: 30, values: ["192.0.2.9"] }],
};
export const DATA: DnsZoneData = { zones: [ZONE, SUB] };
