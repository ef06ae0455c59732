/**
 * The preflight check of `verify.probe`, at each standby that should pass it before a switch. If there is none, the
 * primary at least shows whether the probe itself is right.
 */
import { isDeepStrictEqual } from "node:util";
import type { GroupSite, VerifyProbe } from "../../core/model/config.js";
import type { Fault } from "../../core/model/readiness.js";
import { isZoneRoute } from "../../core/model/route.js";
import type { StepOutcome } from "../../core/model/state.js";
import {
  EXCHANGE_MS,
  mayStandbyBeClosed,
  ONE_ROUND,
  type PreflightContext,
  standbysOf,
} from "../../kinds/routes/preflight-context.js";
import { atNewAddress, probeAddress } from "../steps/address-probe.js";

export async function checkVerifyProbe(check: PreflightContext): Promise<Fault[]> {
  const { group } = check;
  const { probe } = group.verify;
  const primary = group.sites.find(({ site }) => site === check.primary);
  if (probe === undefined || primary === undefined) return [];
  // Other methods may change something.
  if ("method" in probe && !["GET", "HEAD"].includes(probe.method)) return [];
  const isOpen = !mayStandbyBeClosed(check) && group.route.every(isZoneRoute);
  const standbys = standbysOf(check).filter(
    (at) => isOpen && !isDeepStrictEqual(atNewAddress(probe, at), atNewAddress(probe, primary)),
  );
  const found = (standbys.length > 0 ? standbys : [primary]).map(async (at): Promise<Fault[]> => {
    const { kind, code, message } = await send(probe, at, check);
    if (kind === "done") return [];
    const fault = { step: "verify", code, message: `\`verify.probe\` fails: ${message}` } as const;
    // A primary that is failing must never be a reason against leaving it.
    return [
      at === primary
        ? { ...fault, site: null, stops: "nobody" }
        : { ...fault, site: at.site, stops: "this_witness" },
    ];
  });
  return (await Promise.all(found)).flat();
}

function send(
  probe: VerifyProbe,
  at: GroupSite,
  { cache, maxAgeMs, signal }: PreflightContext,
): Promise<StepOutcome> {
  return cache.recall<StepOutcome>(
    {
      key: ["probe", at.site, atNewAddress(probe, at)],
      lifetime: ONE_ROUND,
      maxAgeMs,
      isFailure: ({ kind }) => kind !== "done",
    },
    () => probeAddress(probe, at, { timeoutMs: EXCHANGE_MS, signal, attempts: 2 }),
  );
}
