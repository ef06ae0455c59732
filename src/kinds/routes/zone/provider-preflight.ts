/** The preflight check of a zone that is changed through an API: the group's names, and the right to change them. */

import type { ClusterConfig } from "../../../core/model/config.js";
import { type ProviderRoute, secretOf } from "../../../core/model/route.js";
import type { Fault } from "../../../core/model/status/readiness.js";
import { type Budget, ProviderError } from "../../../io/http/error.js";
import {
  EXCHANGE_MS,
  findingOf,
  ONE_ROUND,
  PROOF,
  type PreflightContext,
  type RouteResult,
  standbysOf,
  UNTIL_SERIAL_CHANGES,
} from "../preflight-context.js";
import { REQUEST_INTERVAL_MS } from "../request-budget.js";
import { type CacheLookup, fingerprint, type Lifetime } from "../result-cache.js";
import { epochRecordName } from "./epoch.js";
import { findNameFaults, nextSwitch } from "./name-faults.js";
import type { Provider } from "./provider.js";
import { setsOf, statesOf } from "./provider-route.js";
import type { NameState } from "./switch.js";
import type { ZoneApi } from "./zone-api.js";

/** At a metered provider, the right to write is proved once in so many reads. */
const READS_PER_PROOF = 20;

/** Rejects with `SecretError`, and with `Postponed` when the provider's budget is used up. */
export async function checkProvider<R extends ProviderRoute>(
  kind: Provider<R>,
  route: R,
  context: PreflightContext,
): Promise<RouteResult> {
  const { group, cache, maxAgeMs } = context;
  const place = secretOf(route);
  const secret = place === null ? undefined : await context.secrets(place.ref, place.form);
  const id = [route, fingerprint(secret)];
  const provider = providerOf(route);
  const { isMetered } = kind;
  const recall = <T>(
    lookup: Omit<CacheLookup<T>, "maxAgeMs">,
    work: (api: ZoneApi, budget: Budget) => Promise<T>,
  ): Promise<T> => {
    const beforeWork = (): void => {
      const refusal = context.budget.refusalOf(provider);
      if (refusal !== null) throw refusal;
      if (isMetered) context.budget.spend(provider, maxAgeMs === Number.POSITIVE_INFINITY);
    };
    return cache.recall({ ...lookup, maxAgeMs, beforeWork }, () => request(kind, route, context, work));
  };
  let states: readonly NameState[] | null = null;
  const findings: Fault[] = [];
  try {
    const order = nextSwitch(route, context);
    const names = order.names.flatMap(({ name }) => [name, epochRecordName(name)]);
    const serial = isMetered
      ? null
      : await recall({ key: ["serial", id], lifetime: ONE_ROUND }, async (api, budget) => {
          return (await api.serial?.(budget)) ?? null;
        });
    const paced = pacedLifetime(route, context.config);
    states = await recall<readonly NameState[]>(
      {
        key: ["names", id, group.id],
        version: [serial, context.epoch, context.config.version, context.routed, order.names],
        lifetime: isMetered ? paced : serial === null ? ONE_ROUND : UNTIL_SERIAL_CHANGES,
        isFailure: (read) => findNameFaults(route, context, read).length > 0,
      },
      async (api, budget) => {
        const { sets, others = [] } = await api.read(names, budget);
        return statesOf(order, sets).map((state) => ({
          ...state,
          others: others.filter(({ name }) => name === state.name),
        }));
      },
    );
    findings.push(...findNameFaults(route, context, states));
    const sets = standbysOf(context).flatMap((target) => setsOf(nextSwitch(route, context, target)));
    const scope = kind.hasPerNamePermissions ? order.names : null;
    const lifetime = isMetered
      ? { okMs: READS_PER_PROOF * paced.okMs, failedMs: Math.max(PROOF.failedMs, paced.failedMs) }
      : PROOF;
    await recall({ key: ["proof", id, scope], lifetime }, (api, budget) =>
      api.checkWriteAccess(sets, route.ttlSeconds, budget),
    );
    findings.push(...(await checkSecondaries(kind, route, id, context)));
  } catch (error) {
    findings.push(findingOf(error, `zone ${route.zone}${states === null ? "" : " cannot be changed"}`));
  }
  return { states, findings };
}

function providerOf({ kind, url }: ProviderRoute): string {
  return `${kind} ${url}`;
}

async function request<R extends ProviderRoute, T>(
  kind: Provider<R>,
  route: R,
  { pacer, secrets, signal, budget }: PreflightContext,
  work: (api: ZoneApi, budget: Budget) => Promise<T>,
): Promise<T> {
  const api = await kind.open(route, secrets);
  try {
    return await pacer.runAt(route, () => work(api, { timeoutMs: EXCHANGE_MS, signal, isBackground: true }));
  } catch (error) {
    if (error instanceof ProviderError) budget.onError(providerOf(route), error);
    throw error;
  } finally {
    api.close();
  }
}

/** The more groups a provider has, the less often each is read: together they use half of the budget. */
function pacedLifetime(route: ProviderRoute, { groups }: ClusterConfig): Lifetime {
  const count = groups.filter((group) => group.route.some(({ kind }) => kind === route.kind)).length;
  const ms = 2 * REQUEST_INTERVAL_MS * count;
  return { okMs: Math.max(ONE_ROUND.okMs, ms), failedMs: ms };
}

async function checkSecondaries<R>(
  { zone }: Provider<R>,
  route: R,
  id: unknown,
  context: PreflightContext,
): Promise<Fault[]> {
  const { findSecondariesFault } = zone;
  if (findSecondariesFault === undefined) return [];
  const { group, cache, maxAgeMs, secrets, signal } = context;
  const message = await cache.recall<string | null>(
    {
      key: ["secondaries", id, group.id],
      version: [context.epoch],
      lifetime: { ...UNTIL_SERIAL_CHANGES, failedMs: ONE_ROUND.okMs },
      maxAgeMs,
      isFailure: (fault) => fault !== null,
    },
    () => findSecondariesFault(route, group, secrets, { timeoutMs: EXCHANGE_MS, signal }),
  );
  if (message === null) return [];
  return [{ step: "verify", site: null, stops: "any_witness", code: "serial_not_raised", message }];
}
