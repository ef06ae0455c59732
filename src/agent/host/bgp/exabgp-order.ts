/**
 * What the agent tells the helper that ExaBGP runs: one line of JSON per order, each answered by a line.
 *
 * The helper writes parts of an order into commands for ExaBGP, so they are parsed strictly: a line break in an address
 * would be a command of its own.
 */
import { isIPv4, isIPv6 } from "node:net";
import { isCount } from "../../../core/base/ids.js";
import { EXABGP_ORDER_BYTES_MAX } from "../../../io/limits/host.js";

export interface ExabgpOrder {
  readonly prefix: string;
  readonly nextHop: string;
  readonly epoch: number;
  /** On the host's monotonic clock, ms; null: withdraw now. */
  readonly untilMs: number | null;
  /** The group leaves: the route is announced, and never withdrawn. */
  readonly isKept?: true;
}

/** A line that is answered like an order, by a helper that knows `isKept`. */
export const CAN_KEEP = "can keep";

/** Parses an order; null if the line is invalid. */
export function readOrder(line: string): ExabgpOrder | null {
  if (line.length > EXABGP_ORDER_BYTES_MAX) return null;
  let value: Partial<Record<keyof ExabgpOrder, unknown>> | null;
  try {
    value = JSON.parse(line) as typeof value;
  } catch {
    return null;
  }
  const { prefix, nextHop, epoch, untilMs, isKept } = value ?? {};
  if (typeof prefix !== "string" || typeof nextHop !== "string") return null;
  if (!isRoute(prefix, nextHop) || !isCount(epoch)) return null;
  if (untilMs !== null && !Number.isFinite(untilMs)) return null;
  return { prefix, nextHop, epoch, untilMs: untilMs as number | null, ...(isKept === true && { isKept }) };
}

/** An announced route, as saved in the helper's file: one per line. */
export interface SavedRoute {
  /** `PREFIX next-hop ADDRESS`, in ExaBGP's syntax. */
  readonly route: string;
  /** On the host's monotonic clock, ms. */
  readonly untilMs: number;
}

export function formatSavedRoute({ route, untilMs }: SavedRoute): string {
  return `${route} until ${untilMs}\n`;
}

/** Null if the line is invalid. A line without an end time comes from an older helper and counts as expired. */
export function parseSavedRoute(line: string): SavedRoute | null {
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
