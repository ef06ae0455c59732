/**
 * The route step: every route of the group side by side, done only when all are; one that fails or hangs delays and
 * hides no other.
 *
 * A zone route is in charge of the names inside its zone (of the most specific zone, where zones overlap). The
 * embedded name server needs no work here: it answers from the replicated state, and the commit of this
 * step's end is the routing.
 */
import type { ClusterConfig, DnsRecordSet, GroupSite } from "../../core/model/config.js";
import type {
  ProviderRoute,
  Rfc2136Route,
  RouteConfig,
  SecretRef,
  ZoneRoute,
} from "../../core/model/route.js";
import type { Routed, StepOutcome } from "../../core/model/state.js";
import { DnsFormatError } from "../../io/dns/error.js";
import type { TsigKey } from "../../io/dns/tsig.js";
import { ProviderError } from "../../io/http/error.js";
import { showUrl } from "../../io/http/webhook.js";
import { done, failed, joinIndependent, type Part, unknown } from "../../io/outcome.js";
import { requireAllowed, SecretError, type Secrets } from "../../io/secrets/secret.js";
import type { AskBalancer } from "../balancers/contract.js";
import { missingTarget, type StepContext, targetSite } from "../step-context.js";
import { NO_AGENTS, switchByAgents } from "./balancer/steps.js";
import type { CompletedRoutes } from "./completed-routes.js";
import { switchHaproxy } from "./haproxy/steps.js";
import type { DnsRouteRequest } from "./rfc2136/update.js";
import { callExec, callWebhook } from "./webhook/driver.js";
import { routeByProvider, type Throttle } from "./zone/provider-route.js";
import { planSwitch, type SiteRecords, type Switch } from "./zone/switch.js";
import type { ZoneApi } from "./zone/zone-api.js";
import { routesOf } from "./zone/zone-names.js";

/** So long a provider has for what verify wants to know of a zone. Unit: ms. */
const ASKED_MS = 5000;

/** The update of one zone: `routeDns` of rfc2136/update.ts. */
export type RouteDns = (request: DnsRouteRequest, signal: AbortSignal) => Promise<StepOutcome>;

/** What the routes work with. */
export interface RouteTools {
  readonly routeDns: RouteDns;
  readonly secrets: Secrets;
  readonly completed: CompletedRoutes;
  /** By kind of route and URL. */
  readonly throttles: Map<string, Throttle>;
  /** Absent: no agent can be reached. */
  readonly askBalancer?: AskBalancer | undefined;
  /** Told of an error that no route may have. */
  readonly onBug: (error: unknown) => void;
}

/** Points all that the group has at the plan's target. Never rejects. */
export async function routeStep(context: StepContext, tools: RouteTools): Promise<StepOutcome> {
  const target = targetSite(context);
  if (target === undefined) return missingTarget(context);
  const parts = context.group.route.map((route) =>
    partOf(nameOf(route), tools, () => moveRoute(route, target, context, tools)),
  );
  return joinIndependent(await Promise.all(parts));
}

/** One part of a step, whatever becomes of it: the others go on. Never rejects. */
export async function partOf(
  name: string,
  { onBug }: Pick<RouteTools, "onBug">,
  work: () => Promise<StepOutcome>,
): Promise<Part> {
  try {
    return { name, outcome: await work() };
  } catch (error) {
    if (error instanceof SecretError)
      return { name, outcome: failed(error.code, `${name}: ${error.message}`, error.retriable) };
    // Whether this one happened nobody knows.
    onBug(error);
    const what = error instanceof Error ? error.message : String(error);
    return {
      name,
      outcome: unknown(
        "internal",
        `${name} ended with an internal error, and may have been carried out: ${what}`,
      ),
    };
  }
}

/** The route as people know it. */
export function nameOf(route: RouteConfig): string {
  switch (route.kind) {
    case "embedded":
      return `embedded zone ${route.zone}`;
    case "rfc2136":
      return `zone ${route.zone} at ${route.servers.join(", ")}`;
    case "haproxy":
      return `backend ${route.backend} of HAProxy`;
    case "balancer":
      return `the balancer at ${route.agents.join(", ")}`;
    case "webhook":
      return `webhook ${showUrl(route.url)}`;
    case "exec":
      return `command ${route.command[0]}`;
    default:
      return `zone ${route.zone} by ${route.kind}`;
  }
}

function moveRoute(
  route: RouteConfig,
  target: GroupSite,
  context: StepContext,
  tools: RouteTools,
): Promise<StepOutcome> {
  switch (route.kind) {
    case "embedded":
      return Promise.resolve(
        done(`zone ${route.zone} points to ${context.plan.to} as soon as this step is recorded`),
      );
    case "rfc2136":
      return routeZone(route, target, context, tools);
    case "haproxy":
      return switchHaproxy(route, context);
    case "balancer":
      return switchByAgents(route, context, tools.askBalancer ?? NO_AGENTS);
    case "webhook":
      return tools.completed.once(context.key, route, () =>
        callWebhook(route, target, context, tools.secrets),
      );
    case "exec":
      return tools.completed.once(context.key, route, () => callExec(route, target, context));
    default:
      return routeProvider(route, target, context, tools);
  }
}

/** Points a zone that a provider keeps at the target, or sees that it is so. Rejects with `SecretError`. */
export async function routeProvider(
  route: ProviderRoute,
  target: GroupSite,
  context: StepContext,
  { secrets, throttles }: RouteTools,
): Promise<StepOutcome> {
  const { group, key } = context;
  const { zone, ttlSeconds } = route;
  const mark = { epoch: key.epoch, site: target.site, group: group.id };
  const records = recordsOf(target, route, group.route);
  const known = knownRecords(route, context);
  let order: Switch;
  try {
    order = planSwitch({ zone, ttlSeconds, mark, records, known, adopts: group.adoptRecords });
  } catch (error) {
    if (!(error instanceof DnsFormatError)) throw error;
    return failed("dns_invalid_request", `group ${group.id}, ${nameOf(route)}: ${error.message}`, false);
  }
  const provider = `${route.kind} ${route.url}`;
  const throttle = throttles.get(provider) ?? {};
  throttles.set(provider, throttle);
  const api = await openZone(route, secrets);
  try {
    const timeoutMs = Math.min(context.deadlineMs, route.timeoutMs);
    return await routeByProvider(order, api, timeoutMs, context.signal, throttle);
  } finally {
    api.close();
  }
}

/** Whether only resolvers in the provider's network answer for the zone. False where the provider does not say. */
export async function isPrivate(
  route: ZoneRoute,
  { signal }: Pick<StepContext, "signal">,
  { secrets }: Pick<RouteTools, "secrets">,
): Promise<boolean> {
  if (route.kind !== "route53") return false;
  try {
    const api = await openZone(route, secrets);
    try {
      return (await api.isPrivate?.({ timeoutMs: ASKED_MS, signal })) === true;
    } finally {
      api.close();
    }
  } catch (error) {
    if (error instanceof ProviderError || error instanceof SecretError) return false;
    throw error;
  }
}

/** Providers by the kind of route: each brings schemas for its answers, which most witnesses can do without. */
const PROVIDERS = {
  powerdns: () => import("./powerdns/api.js"),
  cloudflare: () => import("./cloudflare/api.js"),
  route53: () => import("./route53/api.js"),
} as const;

/** Loads what the routes of `config` need: at the moment of a switch the program's files may be another release's. */
export async function loadProviders(config: ClusterConfig): Promise<void> {
  const kinds = config.groups.flatMap((group) => group.route.map((route) => route.kind));
  for (const [kind, load] of Object.entries(PROVIDERS)) if (kinds.some((one) => one === kind)) await load();
}

/** The zone at its provider; to be closed. Rejects with `SecretError`. */
export async function openZone(route: ProviderRoute, secrets: Secrets): Promise<ZoneApi> {
  const secret = async (ref: SecretRef): Promise<string> => (await secrets(ref, "text")).toString("utf8");
  switch (route.kind) {
    case "powerdns":
      return (await PROVIDERS.powerdns()).powerdnsZone({ ...route, key: await secret(route.secret) });
    case "cloudflare":
      return (await PROVIDERS.cloudflare()).cloudflareZone({ ...route, token: await secret(route.secret) });
    case "route53": {
      const { zone, key, hostedZoneId, url } = route;
      if (key === null) requireAllowed(route);
      const credentials =
        key === null ? null : { accessKeyId: key.id, secretAccessKey: await secret(key.secret) };
      return (await PROVIDERS.route53()).route53Zone({ zone, hostedZoneId, credentials, url });
    }
  }
}

async function routeZone(
  route: Rfc2136Route,
  target: GroupSite,
  context: StepContext,
  { routeDns, secrets }: RouteTools,
): Promise<StepOutcome> {
  const { group, key } = context;
  const request: DnsRouteRequest = {
    group: group.id,
    epoch: key.epoch,
    site: target.site,
    zone: route.zone,
    servers: route.servers,
    key: await tsigKeyOf(route, secrets),
    ttlSeconds: route.ttlSeconds,
    records: recordsOf(target, route, group.route),
    knownValues: knownRecords(route, context),
    ...(group.adoptRecords === true ? { adopts: true } : {}),
    timeoutMs: Math.min(context.deadlineMs, route.timeoutMs * route.servers.length),
  };
  return routeDns(request, context.signal);
}

/** The key that signs what is asked of the route's servers. Rejects with `SecretError`. */
export async function tsigKeyOf({ key }: Rfc2136Route, secrets: Secrets): Promise<TsigKey | null> {
  return key === null
    ? null
    : { name: key.name, algorithm: key.algorithm, secret: await secrets(key.secret) };
}

/** What may stand at the names and be ours: any site's records, and what a former configuration had for one. */
export function knownRecords(
  route: ZoneRoute,
  { group, routed, formerRecords = [] }: Pick<StepContext, "group" | "routed" | "formerRecords">,
): readonly SiteRecords[] {
  const known = [...group.sites, ...formerRecords].map((at) => ({
    site: at.site,
    records: recordsOf(at, route, group.route),
  }));
  if (routed?.records === undefined) return known;
  return [...known, { site: routed.site, records: recordsOf(routed, route, group.route) }];
}

/** The site's records that this route is in charge of. */
export function recordsOf(
  at: Pick<Routed, "records">,
  route: ZoneRoute,
  routes: readonly RouteConfig[],
): DnsRecordSet[] {
  return (at.records ?? []).filter((set) => routesOf(set.name, routes).includes(route));
}
