/**
 * What points at the primary: the ways to move traffic, as plain data.
 *
 * A *zone route* is in charge of the group's names inside its zone, whoever keeps that zone. The others move traffic by
 * their own means and know no names. Each may take `timeoutMs`; the routes of a group run side by side.
 */
import type { SiteId } from "../base/ids.js";

export type RouteConfig = ZoneRoute | HaproxyRoute | BalancerRoute | WebhookRoute | ExecRoute;

/** Routes that move the records of the group's sites. */
export type ZoneRoute = Rfc2136Route | EmbeddedRoute | ProviderRoute;

/** Zones that a product or a provider keeps, changed through its HTTP API. */
export type ProviderRoute = PowerdnsRoute | CloudflareRoute | Route53Route;

/** How many switches a server takes at once, unless a route says otherwise. */
const DEFAULT_CONCURRENCY = 32;

/** A route that asks a server, or runs a program. */
interface LimitedRoute {
  /** How many switches its server takes at once. Absent: `DEFAULT_CONCURRENCY`. */
  readonly concurrency?: number;
}

export interface Rfc2136Route extends LimitedRoute {
  readonly kind: "rfc2136";
  readonly zone: string;
  /** `host:port` of the primary server; further ones are tried in order. */
  readonly servers: readonly string[];
  readonly key: TsigKeyRef | null;
  readonly ttlSeconds: number;
  readonly timeoutMs: number;
}

/** The witnesses' own name server answers from the replicated state; routing is the commit itself. */
export interface EmbeddedRoute {
  readonly kind: "embedded";
  readonly zone: string;
}

interface ProviderZone extends LimitedRoute {
  readonly zone: string;
  readonly ttlSeconds: number;
  readonly timeoutMs: number;
}

export interface PowerdnsRoute extends ProviderZone {
  readonly kind: "powerdns";
  /** Of the API, without path: `http://10.0.0.53:8081`. */
  readonly url: string;
  /** The API key, as text. */
  readonly secret: SecretRef;
  /** Whose certificates are trusted. Absent: those of the system's authorities. */
  readonly caFile?: string;
}

export interface CloudflareRoute extends ProviderZone {
  readonly kind: "cloudflare";
  readonly url: string;
  readonly zoneId: string;
  /** The API token, as text. */
  readonly secret: SecretRef;
  /** Cloudflare answers with its own addresses and passes the traffic on. */
  readonly proxied: boolean;
}

export interface Route53Route extends ProviderZone {
  readonly kind: "route53";
  readonly hostedZoneId: string;
  /** Null: where the AWS client looks by itself (environment, shared files, the machine's role). */
  readonly key: null | { readonly id: string; readonly secret: SecretRef };
  /** Null: that of AWS. */
  readonly url: string | null;
}

/** A backend of HAProxy, at one or more instances, each told by its runtime API. */
export interface HaproxyRoute extends LimitedRoute {
  readonly kind: "haproxy";
  /** `host:port`, or the absolute path of a unix socket, of each instance. */
  readonly sockets: readonly string[];
  readonly backend: string;
  /** Which servers of the backend stand at which site; each site of the group has at least one. */
  readonly servers: readonly { readonly site: SiteId; readonly names: readonly string[] }[];
  /** Before a planned move no new session goes to the old site, until few are left or the time is over. */
  readonly drain: null | { readonly timeoutMs: number; readonly sessions: number };
  readonly timeoutMs: number;
}

/** nginx or IPVS on one or more hosts, each changed by the agent there, whose own file lists the servers. */
export interface BalancerRoute extends LimitedRoute {
  readonly kind: "balancer";
  readonly agents: readonly string[];
  /** As with HAProxy. */
  readonly drain: HaproxyRoute["drain"];
  readonly timeoutMs: number;
}

/** A company's own API: it gets the facts as JSON, once or more for one idempotency key. */
export interface WebhookRoute extends LimitedRoute {
  readonly kind: "webhook";
  readonly url: string;
  /** Sent as a bearer token, or null. */
  readonly secret: SecretRef | null;
  /** As with PowerDNS. */
  readonly caFile?: string;
  readonly timeoutMs: number;
}

/** A command of the operator's, with the environment and the JSON of every hook. */
export interface ExecRoute extends LimitedRoute {
  readonly kind: "exec";
  readonly command: readonly string[];
  /** As with a hook. */
  readonly rehearse?: readonly string[];
  readonly timeoutMs: number;
}

/** Where each witness finds a secret; the secret itself is in no document. */
export type SecretRef =
  | { readonly kind: "file"; readonly path: string }
  | { readonly kind: "env"; readonly name: string };

export interface TsigKeyRef {
  readonly name: string;
  readonly algorithm: "hmac-sha256" | "hmac-sha512";
  /** The secret is base64. */
  readonly secret: SecretRef;
}

/** True for routes that move records. */
export function isZoneRoute(route: RouteConfig): route is ZoneRoute {
  return "zone" in route;
}

/** True where a switch can be forgotten or undone later: whoever keeps it compares nothing, or keeps it in memory. */
export function canForget(route: RouteConfig): boolean {
  return route.kind === "haproxy" || route.kind === "balancer" || route.kind === "powerdns";
}

/** The secret that the route needs, or null. */
export function secretOf(route: RouteConfig): SecretRef | null {
  if (route.kind === "rfc2136" || route.kind === "route53") return route.key?.secret ?? null;
  return "secret" in route ? route.secret : null;
}

/** The longest that one attempt of the route may take. Unit: ms. */
export function routeMs(route: RouteConfig): number {
  switch (route.kind) {
    case "embedded":
      return 0;
    case "rfc2136":
      // The servers are tried in turn.
      return route.timeoutMs * Math.max(1, route.servers.length);
    default:
      return route.timeoutMs;
  }
}

/** The longest that the routes may drain the old site, side by side; 0 when none does. Unit: ms. */
export function routeDrainMs(routes: readonly RouteConfig[]): number {
  return Math.max(0, ...routes.map((route) => ("drain" in route ? (route.drain?.timeoutMs ?? 0) : 0)));
}

/** A server, and how many route steps may use it at once. */
export interface ServerLimit {
  /** The same text for all routes that use it; fit to be shown. */
  readonly server: string;
  readonly limit: number;
}

/** The servers that the group's route step occupies, each once, with the lowest limit that its routes give it. */
export function serverLimitsOf(group: { readonly route: readonly RouteConfig[] }): readonly ServerLimit[] {
  const limits = new Map<string, number>();
  for (const route of group.route) {
    if (route.kind === "embedded") continue;
    const limit = route.concurrency ?? DEFAULT_CONCURRENCY;
    for (const server of serversOf(route)) limits.set(server, Math.min(limit, limits.get(server) ?? limit));
  }
  return [...limits].map(([server, limit]) => ({ server, limit }));
}

function serversOf(route: Exclude<RouteConfig, EmbeddedRoute>): readonly string[] {
  switch (route.kind) {
    case "rfc2136":
      // Also the further ones: when the first is lost with its site, the whole crowd goes to the next.
      return route.servers.map((server) => `name server ${server}`);
    case "haproxy":
      return route.sockets.map((socket) => `HAProxy ${socket}`);
    case "balancer":
      return route.agents.map((agent) => `the balancer of agent ${agent}`);
    case "exec":
      return [`program ${route.command[0]}`];
    default:
      // Not by zone or path: one API serves them all, and providers count requests by account.
      return [route.url === null ? "Route 53" : originOf(route.url)];
  }
}

/** Scheme, host and port of a URL, in one spelling. */
function originOf(url: string): string {
  const origin = (/^[^/]*\/\/[^/?#]*/.exec(url)?.[0] ?? url).toLowerCase();
  return origin.replace(origin.startsWith("https:") ? /:443$/ : /:80$/, "");
}

/** The agents that change a balancer for any of the groups, each once. */
export function balancerAgentsOf(
  groups: readonly { readonly route: readonly RouteConfig[] }[],
): readonly string[] {
  const routes = groups.flatMap(({ route }) => route);
  return [...new Set(routes.flatMap((route) => (route.kind === "balancer" ? route.agents : [])))];
}
