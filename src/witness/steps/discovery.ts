/**
 * Where do the group's routes point, before Pointsman has moved anything? Asked as the route step reads: at the same
 * servers, with the same key. Nothing is changed.
 *
 * Balancers and the embedded name server say nothing of it: fresh ones send to everybody, or to nobody.
 */

import { siteId } from "../../core/base/ids.js";
import type { GroupConfig } from "../../core/model/config.js";
import type { Discovery, ServingSign } from "../../core/model/observation.js";
import { type ExternalZoneRoute, isZoneRoute, type RouteConfig } from "../../core/model/route.js";
import { rdataKey } from "../../io/dns/rdata.js";
import { DriverError } from "../../io/driver-error.js";
import type { RouteTools, ZoneDriver } from "../../kinds/routes/driver.js";
import { labelOf, routeDriverOf } from "../../kinds/routes/drivers.js";
import { isEmbedded } from "../../kinds/routes/embedded/spec.js";
import { type ReadContext, readValue } from "../../kinds/routes/exec/read.js";
import { isReadable, type ReadableRoute } from "../../kinds/routes/exec/spec.js";
import type { Pacer } from "../../kinds/routes/pacer.js";
import type { ResultCache } from "../../kinds/routes/result-cache.js";
import { recordsOf } from "../../kinds/routes/zone/records.js";
import { evaluateState, type NameState, planSwitch, type Switch } from "../../kinds/routes/zone/switch.js";

/** Time limit for the whole discovery, from when its turn starts. Unit: ms. */
const DISCOVERY_MS = 4000;

/** Never rejects on external failures. */
export async function discoverPrimary(
  context: ReadContext,
  tools: RouteTools,
  pacer: Pacer,
  cache: ResultCache,
): Promise<Discovery> {
  const { group, signal } = context;
  const results = group.route.map(async (route) => {
    if (isReadable(route)) return pacer.runAt(route, () => discoverByCommand(route, context, cache));
    const driver = routeDriverOf(route).zone;
    if (driver === undefined || !isZoneRoute(route) || isEmbedded(route)) return { signs: [], problem: "" };
    try {
      const read = await pacer.runAt(route, async () =>
        signal.aborted ? null : readRoute(driver, route, group, tools, signal),
      );
      if (read === null) return { signs: [], problem: `${labelOf(route)}: this witness is stopping` };
      const { order, states } = read;
      // The route step would refuse to overwrite it, with the new site promoted already.
      const verdict = evaluateState(order, states);
      const problem = verdict.kind === "foreign" ? `${labelOf(route)}: ${verdict.message}` : "";
      return { signs: signsIn(order, states), problem };
    } catch (error) {
      if (!(error instanceof DriverError)) tools.onBug(error);
      const { code, message } = error as Error & { readonly code?: string };
      return { signs: [], problem: `${labelOf(route)}: ${message}${code === undefined ? "" : ` [${code}]`}` };
    }
  });
  const all = await Promise.all(results);
  return {
    group: group.id,
    signs: all.flatMap(({ signs }) => signs),
    problem: all.find(({ problem }) => problem !== "")?.problem ?? "",
  };
}

/** Only a problem is remembered: providers punish failed logins, but an old value could move a live address. */
function discoverByCommand(
  route: ReadableRoute,
  context: ReadContext,
  cache: ResultCache,
): Promise<Omit<Discovery, "group">> {
  const { everyMs } = route.read;
  const question = {
    key: [context.group.id, route],
    lifetime: { okMs: 0, failedMs: everyMs },
    maxAgeMs: everyMs,
  };
  return cache.recall<Omit<Discovery, "group">>(
    { ...question, isFailure: ({ problem }) => problem !== "" },
    async () => {
      const { kind, site, text } = await readValue(route, context);
      if (site !== null) return { signs: [{ site, text }], problem: "" };
      return { signs: [], problem: kind === "nothing" ? "" : text };
    },
  );
}

async function readRoute(
  driver: ZoneDriver<RouteConfig>,
  route: ExternalZoneRoute,
  group: GroupConfig,
  { secrets }: RouteTools,
  signal: AbortSignal,
): Promise<{ readonly order: Switch; readonly states: readonly NameState[] }> {
  const known = group.sites.map((at) => ({ site: at.site, records: recordsOf(at, route, group.route) }));
  const { zone, ttlSeconds } = route;
  const mark = { epoch: 0, site: "", group: group.id };
  const order = planSwitch({ zone, ttlSeconds, mark, records: [], known, adopts: group.adoptRecords });
  return { order, states: await driver.read(route, order, secrets, { timeoutMs: DISCOVERY_MS, signal }) };
}

/** A site serves if one of the names holds a value that no other site has there. */
function signsIn({ known }: Switch, states: readonly NameState[]): readonly ServingSign[] {
  const valuesOf = (sets: ReadonlyMap<number, readonly Buffer[]> | undefined): string[] =>
    [...(sets ?? [])].flatMap(([type, set]) => set.map((rdata) => `${type} ${rdataKey(type, rdata)}`));
  return states.flatMap(({ name, sets }) => {
    const current = new Set(valuesOf(sets));
    const owners = known.map((one) => ({ site: one.site, values: valuesOf(one.sets.get(name)) }));
    const isUnique = (site: string, value: string): boolean =>
      !owners.some((other) => other.site !== site && other.values.includes(value));
    return owners
      .filter(({ site, values }) => values.some((value) => current.has(value) && isUnique(site, value)))
      .map(({ site }) => ({ site: siteId(site), text: `${name} points there` }));
  });
}
