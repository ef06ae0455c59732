/** The preflight check of a `haproxy` route: at each instance the socket, its level, the backend and its servers. */
import type { Fault } from "../../../core/model/status/readiness.js";
import { ProviderError } from "../../../io/http/error.js";
import {
  EXCHANGE_MS,
  findingOf,
  ONE_ROUND,
  type PreflightContext,
  standbysOf,
} from "../preflight-context.js";
import { FORESEEN } from "../zone/switch.js";
import { askHaproxy, type HaproxyView } from "./api.js";
import type { HaproxyRoute } from "./spec.js";
import { checkStandby } from "./standby.js";
import { validateBackend } from "./steps.js";
import { findLeaks, findUnlisted } from "./traffic.js";

/** Never rejects for external failures. */
export async function checkBalancers(route: HaproxyRoute, context: PreflightContext): Promise<Fault[]> {
  const views = await Promise.all(route.sockets.map((socket) => readView(socket, route, context)));
  const isSilent = (view: HaproxyView | ProviderError): boolean =>
    view instanceof ProviderError && view.isSilent;
  const found = views.map(async (view, at): Promise<Fault[]> => {
    if (!(view instanceof ProviderError))
      return findViewFaults(route.sockets[at] ?? "", route, view, context);
    const finding = findingOf(view);
    if (!view.isSilent) return [finding];
    const message = `${finding.message}: check that it is running, and check its stats socket in haproxy.cfg`;
    return [
      views.every(isSilent)
        ? { ...finding, message }
        : { ...finding, message, stops: "nobody", stopsPlannedMove: true },
    ];
  });
  return (await Promise.all(found)).flat();
}

async function readView(
  socket: string,
  route: HaproxyRoute,
  context: PreflightContext,
): Promise<HaproxyView | ProviderError> {
  const { cache, pacer, maxAgeMs, signal } = context;
  const askOnce = (): Promise<HaproxyView | ProviderError> =>
    askHaproxy(
      socket,
      route.backend,
      { checksAdminLevel: true },
      { timeoutMs: EXCHANGE_MS / 2, signal },
    ).catch((error: unknown) => {
      if (error instanceof ProviderError) return error;
      throw error;
    });
  const ask = async (): Promise<HaproxyView | ProviderError> => {
    const first = await askOnce();
    return first instanceof ProviderError && first.retriable ? askOnce() : first;
  };
  // One group finds out for all whether the instance answers, so that the others do not each wait for a dead one.
  let own: HaproxyView | ProviderError | null = null;
  const silence = await cache.recall<ProviderError | null>(
    { key: ["socket", socket], lifetime: ONE_ROUND, maxAgeMs, isFailure: (error) => error !== null },
    async () => {
      const view = await ask();
      own = view;
      return view instanceof ProviderError && view.isSilent ? view : null;
    },
  );
  return silence ?? own ?? pacer.runAt(route, ask);
}

async function findViewFaults(
  socket: string,
  route: HaproxyRoute,
  view: HaproxyView,
  context: PreflightContext,
): Promise<Fault[]> {
  const standbys = standbysOf(context).map(({ site }) => site);
  const mark = { epoch: context.epoch + 1, site: standbys[0] ?? "", group: context.group.id };
  const problem = validateBackend(route, mark, view, FORESEEN);
  if (problem !== null) {
    const { code } = problem;
    const text =
      code === "stale_epoch"
        ? `backend ${route.backend} has the mark of a later switch ("${view.mark}") than the group's last: if no other cluster moves it, restart HAProxy`
        : problem.message;
    return [
      { step: "route", site: null, stops: "any_witness", code, message: `HAProxy at ${socket}: ${text}` },
    ];
  }
  const bypass = (site: Fault["site"], stops: Fault["stops"], text: string): Fault => {
    return { step: "verify", site, stops, code: "route_bypassed", message: `HAProxy at ${socket}: ${text}` };
  };
  const targets = route.servers.filter(({ site }) => standbys.includes(site));
  const unlisted = targets.map(({ names }) => findUnlisted(route, names, view));
  const isForAll = new Set(unlisted).size === 1;
  const unfit = await Promise.all(standbys.map((site) => checkStandby(socket, route, site, view, context)));
  return [
    ...(isForAll ? targets.slice(0, 1) : targets).flatMap(({ site }, at) => {
      const text = unlisted[at] ?? null;
      return text === null ? [] : [bypass(isForAll ? null : site, "any_witness", text)];
    }),
    ...unfit.flat(),
    ...findLeaks(route, view).map((text) => bypass(null, "nobody", text)),
  ];
}
