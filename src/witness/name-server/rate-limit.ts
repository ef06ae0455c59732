/**
 * Response rate limiting: an attacker who spoofs a victim's address cannot have it flooded with responses.
 *
 * As in other name servers, identical responses are counted per destination network. A resolver caches responses, so it
 * does not repeat a query however many names it serves. Over the limit, every second response is truncated, which tells
 * the client to retry over TCP (a spoofer cannot), and the others are dropped.
 *
 * Private networks are exempt: they hold the operator's resolvers, balancers and witnesses, and no outsider can be
 * harmed.
 */
import { BlockList, isIPv6 } from "node:net";
import { RCODE } from "../../io/dns/rcode.js";
import { encodeValue } from "../../io/dns/rdata.js";
import { SAME_ANSWERS_A_SECOND } from "../../io/limits/dns.js";

/** The first bytes of an IPv6 address, as text. */
export function ipv6Prefix(address: string, bytes: number): string {
  return encodeValue("AAAA", address.replace(/%.*/, "")).toString("hex", 0, bytes);
}

const PRIVATE = new BlockList();
for (const [network, bits] of [
  ["10.0.0.0", 8],
  ["100.64.0.0", 10],
  ["127.0.0.0", 8],
  ["169.254.0.0", 16],
  ["172.16.0.0", 12],
  ["192.168.0.0", 16],
] as const)
  PRIVATE.addSubnet(network, bits, "ipv4");
PRIVATE.addAddress("::1", "ipv6");
PRIVATE.addSubnet("fc00::", 7, "ipv6");
PRIVATE.addSubnet("fe80::", 10, "ipv6");

/** The /24 or /56 that an address lies in; null: a private one. */
function networkOf(address: string): string | null {
  const isV6 = isIPv6(address);
  if (PRIVATE.check(address.replace(/%.*/, ""), isV6 ? "ipv6" : "ipv4")) return null;
  return isV6 ? ipv6Prefix(address, 7) : address.slice(0, address.lastIndexOf("."));
}

/** What the question section of a packet asks for, whatever the case of its letters. */
function subjectOf(packet: Buffer): string {
  let end = 12;
  while ((packet[end] ?? 0) !== 0) end += 1 + (packet[end] ?? 0);
  return packet.toString("latin1", 12, end + 5).toLowerCase();
}

/** Counts of the current second. */
export class ResponseRateLimit {
  readonly #nowMs: () => number;
  readonly #counts = new Map<string, number>();
  #second = -1;

  constructor(nowMs: () => number = () => performance.now()) {
    this.#nowMs = nowMs;
  }

  /** Decides whether to send, truncate ("cut") or drop the response to `packet`, which must be well formed. */
  classify(address: string, packet: Buffer, rcode: number): "send" | "cut" | "drop" {
    const network = networkOf(address);
    if (network === null) return "send";
    const second = Math.floor(this.#nowMs() / 1000);
    if (second !== this.#second) this.#counts.clear();
    this.#second = second;
    // There are endless nonexistent names, so all errors with the same code count as one response.
    const key = `${network} ${rcode === RCODE.NOERROR ? subjectOf(packet) : rcode}`;
    const count = (this.#counts.get(key) ?? 0) + 1;
    this.#counts.set(key, count);
    if (count <= SAME_ANSWERS_A_SECOND) return "send";
    return count % 2 === 0 ? "drop" : "cut";
  }
}
