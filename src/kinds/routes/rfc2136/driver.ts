/** Changes a zone with dynamic updates (RFC 2136). */
import type { GroupSite } from "../../../core/model/config.js";
import type { StepOutcome } from "../../../core/model/state.js";
import type { StepContext } from "../../step-context.js";
import type { RouteDriver, RouteTools } from "../driver.js";
import { knownRecords, recordsOf } from "../zone/records.js";
import { tsigKeyOf } from "./key.js";
import { checkNameServers } from "./preflight.js";
import type { Rfc2136Route } from "./spec.js";
import { type DnsRouteRequest, readNames } from "./update.js";

export const rfc2136: RouteDriver<Rfc2136Route> = {
  label: ({ zone, servers }) => `zone ${zone} at ${servers.join(", ")}`,
  move,
  preflight: checkNameServers,
  zone: {
    async read(route, order, secrets, { timeoutMs, signal }) {
      const key = await tsigKeyOf(route, secrets);
      return readNames(order, { servers: route.servers, key, timeoutMs }, signal);
    },
    primaries: ({ servers }) => servers,
    key: tsigKeyOf,
  },
};

async function move(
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
