/** The route driver of every DNS provider with an HTTP API. */
import type { GroupSite } from "../../../core/model/config.js";
import type { ProviderRoute } from "../../../core/model/route.js";
import type { StepOutcome } from "../../../core/model/state.js";
import { DnsFormatError } from "../../../io/dns/error.js";
import { failed } from "../../../io/outcome.js";
import { type StepContext, targetSite } from "../../step-context.js";
import type { RouteDriver, RouteTools } from "../driver.js";
import { epochRecordName } from "./epoch.js";
import type { Provider } from "./provider.js";
import { checkProvider } from "./provider-preflight.js";
import { hasWritten, routeByProvider, statesOf } from "./provider-route.js";
import { knownRecords, recordsOf } from "./records.js";
import { planSwitch, type Switch } from "./switch.js";

export function providerDriver<R extends ProviderRoute>(provider: Provider<R>): RouteDriver<R> {
  return {
    label,
    move: (route, target, context, tools) => move(provider, route, target, context, tools),
    preflight: (route, context) => checkProvider(provider, route, context),
    async repair(route, context, tools) {
      const target = targetSite(context);
      if (target === undefined) return [];
      const key = { ...context.key, epoch: context.routed?.recordsEpoch ?? context.key.epoch };
      const outcome = await move(provider, route, target, { ...context, key }, tools);
      if (!hasWritten(outcome)) return [];
      return [
        `${label(route)} did not have the records of the last switch, which was repeated: it points to ${target.site} again`,
      ];
    },
    load: provider.load,
    zone: {
      ...provider.zone,
      async read(route, order, secrets, budget) {
        const api = await provider.open(route, secrets);
        try {
          const names = order.names.flatMap(({ name }) => [name, epochRecordName(name)]);
          return statesOf(order, (await api.read(names, budget)).sets);
        } finally {
          api.close();
        }
      },
    },
  };
}

function label({ zone, kind }: ProviderRoute): string {
  return `zone ${zone} by ${kind}`;
}

/** Points a zone that a provider keeps at the target, or sees that it is so. Rejects with `SecretError`. */
async function move<R extends ProviderRoute>(
  provider: Provider<R>,
  route: R,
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
    return failed("dns_invalid_request", `group ${group.id}, ${label(route)}: ${error.message}`, false);
  }
  const account = `${route.kind} ${route.url}`;
  const throttle = throttles.get(account) ?? {};
  throttles.set(account, throttle);
  const api = await provider.open(route, secrets);
  try {
    const timeoutMs = Math.min(context.deadlineMs, route.timeoutMs);
    return await routeByProvider(order, api, timeoutMs, context.signal, throttle);
  } finally {
    api.close();
  }
}
