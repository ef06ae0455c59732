/**
 * Response rate limiting: whoever forges the address of a victim gets no flood of answers sent there.
 *
 * As other name servers do, the same answer is counted by the network that it goes to: a resolver keeps what it was
 * told, so however many names it serves it does not ask for one of them again and again. Beyond the limit every second
 * answer is only "come back over TCP", which no forger can do, and the others are not sent.
 *
 * Private networks are left alone: there are the resolvers, balancers and witnesses of the operator, and nobody outside
 * can be hurt.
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

  /** What is to be done with the answer to `packet`, which was read, to that address: send it, cut it, or drop it. */
  judge(address: string, packet: Buffer, rcode: number): "send" | "cut" | "drop" {
    const network = networkOf(address);
    if (network === null) return "send";
    const second = Math.floor(this.#nowMs() / 1000);
    if (second !== this.#second) this.#counts.clear();
    this.#second = second;
    // Names that do not exist are without number: all refusals of one kind are the same answer.
    const key = `${network} ${rcode === RCODE.NOERROR ? subjectOf(packet) : rcode}`;
    const count = (this.#counts.get(key) ?? 0) + 1;
    this.#counts.set(key, count);
    if (count <= SAME_ANSWERS_A_SECOND) return "send";
    return count % 2 === 0 ? "drop" : "cut";
  }
}
