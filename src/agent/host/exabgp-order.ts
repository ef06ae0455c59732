/**
 * What the agent tells the helper that ExaBGP runs: one line of JSON an order, each answered by a line.
 *
 * The helper writes parts of an order into commands for ExaBGP, so they are read strictly: a line break in an address
 * would be a command of its own.
 */
import { isIPv4, isIPv6 } from "node:net";
import { isCount } from "../../core/base/ids.js";
import { EXABGP_ORDER_BYTES_MAX } from "../../io/limits/host.js";

export interface ExabgpOrder {
  readonly prefix: string;
  readonly nextHop: string;
  readonly epoch: number;
  /** On the host's monotonic clock, ms; null: withdraw now. */
  readonly untilMs: number | null;
}

/** The order in a line; null: it is none. */
export function readOrder(line: string): ExabgpOrder | null {
  if (line.length > EXABGP_ORDER_BYTES_MAX) return null;
  let value: Partial<Record<keyof ExabgpOrder, unknown>> | null;
  try {
    value = JSON.parse(line) as typeof value;
  } catch {
    return null;
  }
  const { prefix, nextHop, epoch, untilMs } = value ?? {};
  if (typeof prefix !== "string" || typeof nextHop !== "string") return null;
  if (!isRoute(prefix, nextHop) || !isCount(epoch)) return null;
  if (untilMs !== null && !Number.isFinite(untilMs)) return null;
  return { prefix, nextHop, epoch, untilMs: untilMs as number | null };
}

/** A route that is announced, as the helper's file has it: one line each. */
export interface Standing {
  /** `PREFIX next-hop ADDRESS`, as ExaBGP has it. */
  readonly route: string;
  /** On the host's monotonic clock, ms. */
  readonly untilMs: number;
}

export function writeStanding({ route, untilMs }: Standing): string {
  return `${route} until ${untilMs}\n`;
}

/** Null: the line is none. One without an end is an older helper's, and counts as ended. */
export function readStanding(line: string): Standing | null {
  const [route = "", end = "0", ...more] = line.split(" until ");
  const [prefix = "", word, nextHop = "", ...rest] = route.split(" ");
  const untilMs = Number(end);
  const isRead = word === "next-hop" && rest.length === 0 && more.length === 0 && Number.isFinite(untilMs);
  return isRead && isRoute(prefix, nextHop) ? { route, untilMs } : null;
}

function isRoute(prefix: string, nextHop: string): boolean {
  const [address = "", bits = "", ...more] = prefix.split("/");
  return (
    isAddress(address) &&
    /^\d{1,3}$/.test(bits) &&
    more.length === 0 &&
    (nextHop === "self" || isAddress(nextHop))
  );
}

/** Some versions of Node take anything after a `%` for the zone of an address. */
function isAddress(text: string): boolean {
  return (isIPv4(text) || isIPv6(text)) && !text.includes("%");
}
