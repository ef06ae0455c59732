/** The zone, the key and the updates for tests of joint updates. */
import { TYPE, txtRdata } from "../../../../src/io/dns/rdata.js";
import { change, type DnsUpdate, prerequisite } from "../../../../src/io/dns-client/update.js";
import { testKey } from "../../../support/name-servers.js";

export const zone = "example.com";
export const key = testKey("pointsman");

/** Writes `to` at the name if it has `from`; null: nothing. */
export function swap(label: string, from: string | null, to: string): DnsUpdate {
  const name = `${label}.${zone}`;
  return {
    zone,
    prerequisites:
      from === null
        ? prerequisite.setAbsent(name, TYPE.TXT)
        : prerequisite.setIs(name, TYPE.TXT, [txtRdata(from)]),
    changes: [...change.deleteSet(name, TYPE.TXT), ...change.add(name, TYPE.TXT, 5, [txtRdata(to)])],
  };
}
