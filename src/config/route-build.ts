/**
 * From a route as written to the route as the core sees it: names into place, defaults filled in.
 */
import { siteId } from "../core/base/ids.js";
import type { HaproxyRoute, ProviderRoute, RouteConfig, SecretRef } from "../core/model/route.js";
import { DEFAULTS, type Profile } from "../schema/defaults.js";
import type { RouteSection } from "./route-schema.js";

/** One route; the schema has seen to it that exactly one kind is there. */
export function buildRoute(section: RouteSection, profile: Profile): RouteConfig[] {
  const { rfc2136, embedded, haproxy, balancer, webhook, exec } = section;
  const routes: RouteConfig[] = [];
  if (rfc2136 !== undefined) {
    const { key } = rfc2136;
    routes.push({
      kind: "rfc2136",
      zone: rfc2136.zone,
      servers: rfc2136.server,
      key:
        key === undefined
          ? null
          : { name: key.name, algorithm: key.algorithm ?? "hmac-sha256", secret: buildSecret(key) },
      ttlSeconds: rfc2136.ttl ?? profile.ttlSeconds,
      timeoutMs: rfc2136.timeout ?? DEFAULTS.routeTimeoutMs,
      ...buildConcurrency(rfc2136),
    });
  }
  if (embedded !== undefined) routes.push({ kind: "embedded", zone: embedded.zone });
  if (haproxy !== undefined) routes.push(buildHaproxy(haproxy));
  if (balancer !== undefined)
    routes.push({ kind: "balancer", agents: balancer.agents, ...buildBalancing(balancer) });
  if (webhook !== undefined) {
    const { url, caFile, timeout, ...rest }: LongWebhook = webhook;
    const trust = caFile === undefined ? {} : { caFile };
    const hasSecret = rest.secretFile !== undefined || rest.secretEnv !== undefined;
    const secret = hasSecret ? buildSecret(rest) : null;
    routes.push({
      kind: "webhook",
      url,
      secret,
      ...trust,
      timeoutMs: timeout ?? DEFAULTS.webhookTimeoutMs,
      ...buildConcurrency(rest),
    });
  }
  if (exec !== undefined) {
    const { command, rehearse, timeout, ...rest }: LongExec = exec;
    routes.push({
      kind: "exec",
      command,
      ...(rehearse === undefined ? {} : { rehearse }),
      timeoutMs: timeout ?? DEFAULTS.hookTimeoutMs,
      ...buildConcurrency(rest),
    });
  }
  return [...routes, ...buildProviders(section, profile)];
}

type LongWebhook = Extract<NonNullable<RouteSection["webhook"]>, { timeout?: unknown }>;
type LongExec = Extract<NonNullable<RouteSection["exec"]>, { timeout?: unknown }>;

function buildProviders({ powerdns, cloudflare, route53 }: RouteSection, profile: Profile): ProviderRoute[] {
  const routes: ProviderRoute[] = [];
  if (powerdns !== undefined) {
    routes.push({
      kind: "powerdns",
      zone: powerdns.zone,
      url: powerdns.url,
      secret: buildSecret(powerdns),
      ...(powerdns.caFile === undefined ? {} : { caFile: powerdns.caFile }),
      ttlSeconds: powerdns.ttl ?? profile.ttlSeconds,
      timeoutMs: powerdns.timeout ?? DEFAULTS.routeTimeoutMs,
      ...buildConcurrency(powerdns),
    });
  }
  if (cloudflare !== undefined) {
    routes.push({
      kind: "cloudflare",
      zone: cloudflare.zone,
      url: cloudflare.url ?? DEFAULTS.cloudflare.url,
      zoneId: cloudflare.zoneId,
      secret: buildSecret(cloudflare),
      proxied: cloudflare.proxied ?? false,
      ttlSeconds: cloudflare.ttl ?? DEFAULTS.cloudflare.ttlSeconds,
      timeoutMs: cloudflare.timeout ?? DEFAULTS.cloudflare.timeoutMs,
      ...buildConcurrency(cloudflare),
    });
  }
  if (route53 !== undefined) {
    const { key } = route53;
    routes.push({
      kind: "route53",
      zone: route53.zone,
      hostedZoneId: route53.hostedZoneId,
      key: key === undefined ? null : { id: key.id, secret: buildSecret(key) },
      url: route53.url ?? null,
      ttlSeconds: route53.ttl ?? profile.ttlSeconds,
      timeoutMs: route53.timeout ?? DEFAULTS.route53TimeoutMs,
      ...buildConcurrency(route53),
    });
  }
  return routes;
}

function buildHaproxy(section: NonNullable<RouteSection["haproxy"]>): HaproxyRoute {
  return {
    kind: "haproxy",
    sockets: section.socket,
    backend: section.backend,
    servers: Object.entries(section.servers).map(([site, names]) => ({ site: siteId(site), names })),
    ...buildBalancing(section),
  };
}

function buildBalancing(
  section: Omit<NonNullable<RouteSection["balancer"]>, "agents">,
): Pick<HaproxyRoute, "drain" | "timeoutMs" | "concurrency"> {
  const drain: { timeout: number; sessions?: number | undefined } | undefined = section.drain;
  return {
    drain: drain === undefined ? null : { timeoutMs: drain.timeout, sessions: drain.sessions ?? 0 },
    timeoutMs: section.timeout ?? DEFAULTS.routeTimeoutMs,
    ...buildConcurrency(section),
  };
}

/** Left out where nothing is said, so that older releases can read the document in the log. */
function buildConcurrency({ concurrency }: { readonly concurrency?: number | undefined }): {
  concurrency?: number;
} {
  return concurrency === undefined ? {} : { concurrency };
}

function buildSecret(section: {
  readonly secretFile?: string | undefined;
  readonly secretEnv?: string | undefined;
}): SecretRef {
  const { secretFile, secretEnv = "" } = section;
  return secretFile === undefined ? { kind: "env", name: secretEnv } : { kind: "file", path: secretFile };
}
