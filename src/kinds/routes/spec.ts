/** What the core needs to know about a kind of route. */
import { amount, count, optional, orNull, positive, shape, since } from "../../core/model/log/shape.js";
import type { NeededSecret, Spec } from "../spec.js";

export interface RouteSpec<R> extends Spec<R> {
  /** The longest that one attempt may take. Unit: ms. */
  attemptMs(route: R): number;
  /** The servers that an attempt occupies. Routes that share a server must give the same text, which people see. */
  servers(route: R): readonly string[];
  secret?(route: R): NeededSecret | null;
  /** The name of credentials that the driver finds on the machine by itself, or null. */
  ambientSecret?(route: R): string | null;
  /** Where its secret is sent. Needed only by a route without a `url`. */
  destinations?(route: R): readonly string[];
  /** The operator's command that it runs. */
  hook?(route: R): ExecHook;
  /** The agents that carry it out. */
  agents?(route: R): readonly string[];
  /** Whether a switch can be lost or undone later, because the server keeps it in memory or compares no epochs. */
  readonly canForget: boolean;
  /** The operator's own code carries it out, so it may do more than move traffic. */
  readonly isCustom?: true;
  /** Its zones may have other records beside a CNAME. */
  readonly allowsRecordsBesideCname?: true;
  /** Groups in one zone share their updates. */
  readonly sharesUpdates?: true;
}

/** A command of the operator's, run by the leader for one step. */
export interface ExecHook {
  readonly command: readonly string[];
  /** A command that changes nothing and fails if `command` would; every witness runs it in its preflight checks. */
  readonly rehearse?: readonly string[];
  readonly timeoutMs: number;
}

/** A route that asks a server, or runs a program. */
export interface LimitedRoute {
  readonly timeoutMs: number;
  /** How many switches its server takes at once. Absent: the default. */
  readonly concurrency?: number;
}

export const limitFields = { timeoutMs: amount, concurrency: since(3, optional(positive)) };

/** A zone that is changed through an HTTP API. */
export interface ProviderZone extends LimitedRoute {
  readonly zone: string;
  /** Null: the provider's own. */
  readonly url: string | null;
  readonly ttlSeconds: number;
}

/** Before a planned move, the old site gets no new sessions until at most `sessions` are left or time is up. */
export interface Drain {
  readonly timeoutMs: number;
  readonly sessions: number;
}

export const drain = orNull(shape<Drain>({ timeoutMs: amount, sessions: count }));

/** Scheme, host and port of a URL, in one spelling. One API serves all zones, and counts requests by account. */
export function originOf(url: string): string {
  const origin = (/^[^/]*\/\/[^/?#]*/.exec(url)?.[0] ?? url).toLowerCase();
  return origin.replace(origin.startsWith("https:") ? /:443$/ : /:80$/, "");
}
