/** Reads what zone/other-records.ts judges. It asks type by type, as servers may answer ANY with just one of them. */
import { DnsFormatError } from "../../../io/dns/error.js";
import { readName } from "../../../io/dns/name.js";
import { TYPE } from "../../../io/dns/rdata.js";
import { type AskContext, ask } from "../../../io/dns-client/exchange.js";
import { queryMessage, recordSet } from "../../../io/dns-client/query.js";
import { mapInBatches } from "../../../io/map-in-batches.js";
import { writesCname } from "../zone/other-records.js";
import type { NameState, OtherRecord, Switch } from "../zone/switch.js";

const HTTPS = 65;
/** The types that are common at a host's name. */
const BESIDE_ADDRESSES = { HTTPS, MX: TYPE.MX, TXT: TYPE.TXT, SRV: TYPE.SRV, SSHFP: 44, CAA: 257 };

/** `orders`: a switch to each standby. Throws `DnsError`. */
export function withOtherRecords(
  states: readonly NameState[],
  orders: readonly Switch[],
  session: AskContext,
): Promise<NameState[]> {
  return mapInBatches(states, async (state) => {
    const { name } = state;
    // A wildcard may answer for a name that was never written.
    if (state.epochData.length === 0) return state;
    const types = orders.some((order) => writesCname(order, name)) ? BESIDE_ADDRESSES : { HTTPS };
    const found = Object.entries(types).map(async ([type, number]): Promise<OtherRecord[]> => {
      const answer = await ask(queryMessage(name, number, { recursion: false, edns: false }), session);
      return recordSet(answer, name, number).map(({ rdata }) => ({
        name,
        type,
        value: number === HTTPS ? showHttps(rdata) : "",
      }));
    });
    return { ...state, others: (await Promise.all(found)).flat() };
  });
}

/** The priority, the target, and which address hints exist (RFC 9460 section 2.2); empty if it is malformed. */
function showHttps(rdata: Buffer): string {
  try {
    const { name, next } = readName(rdata, 2);
    const words = [String(rdata.readUInt16BE(0)), name];
    for (let at = next; at + 4 <= rdata.length; at += 4 + rdata.readUInt16BE(at + 2)) {
      const key = rdata.readUInt16BE(at);
      if (key === 4 || key === 6) words.push(`ipv${key}hint=`);
    }
    return words.join(" ");
  } catch (error) {
    if (error instanceof DnsFormatError) return "";
    throw error;
  }
}
