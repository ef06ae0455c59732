/** When a move's clients had their service again. Times are monotonic. */
import { agentsAt } from "../../model/agents/lease.js";
import { isRequiredOfPrimary } from "../../model/config.js";
import { primaryChecks } from "../../model/primary-checks.js";
import { isZoneRoute } from "../../model/route.js";
import type { Plan, StepRecord } from "../../model/state.js";
import type { ClientMeasurement } from "../../model/status/clients.js";
import type { WitnessContext } from "../witness-context.js";
import { agentSigns, checkSigns, type SignInput, type SignSources } from "./service-signs.js";

/** How long the end of a plan waits for the client check, where nothing else shows that clients arrive. Unit: ms. */
const CLIENT_WAIT_MS = 10_000;

interface Evidence {
  readonly context: Pick<WitnessContext, "self" | "monoMs" | "moment">;
  readonly sources: SignSources;
  /** Undefined: the group has no client check, or caches may still send it to the old site. */
  readonly client: ClientMeasurement | undefined;
}

/** Null: nothing shows it. `pending`: the client check is about to. */
export function outageEnd(
  evidence: Evidence,
  input: SignInput,
  plan: Plan,
  startMonoMs: number,
): number | null | "pending" {
  const { context, sources, client } = evidence;
  const { config, group } = input;
  const { self, monoMs, moment } = context;
  // A step's time is that of the tick before it.
  const endOf = ({ by, finishedAtMs }: StepRecord): number =>
    monoMs - (by === self ? moment.nowMs - (finishedAtMs ?? moment.nowMs) : 0) + config.timings.tickMs;
  const last = plan.steps.findLast(({ step }) => step !== "announce");
  if (last?.status !== "done") return null;
  const gates = agentSigns(sources, input, plan.to, monoMs);
  // `verify` has waited for the checks that only a primary passes.
  const required = checkSigns(sources, input, plan.to, (one) => one.required, monoMs);
  if ([...required, ...gates].some(({ isFailing }) => isFailing)) return null;
  const verifiedMs = endOf(last);
  const movedMs = endOf(plan.steps.findLast(({ step }) => step !== "announce" && step !== "verify") ?? last);
  const lastFailure = client?.outages.findLast(({ untilMs }) => (untilMs ?? Infinity) > startMonoMs);

  const isIndirect = agentsAt(group, plan.to).some(
    (agent) => sources.gaps.servingOf(agent, group.id).isIndirect,
  );
  const hasOnlyNames = group.route.every(isZoneRoute);
  if (isIndirect || (!hasOnlyNames && client !== undefined)) {
    // Another program moves the traffic in its own time, and the old site may answer witnesses until then.
    const hasRecovered = lastFailure?.untilMs != null || (!isIndirect && lastFailure === undefined);
    if (hasRecovered && (client?.untilMs ?? 0) >= movedMs)
      return Math.max(verifiedMs, lastFailure?.untilMs ?? 0);
    return client !== undefined && moment.nowMs - (last.finishedAtMs ?? 0) < CLIENT_WAIT_MS
      ? "pending"
      : null;
  }

  // `verify` also waits for resolvers, and for a majority to see several probes pass. Clients need neither.
  const waitsLonger = primaryChecks(group, plan.to).length > 0 || group.verify.resolvers.length > 0;
  if (!waitsLonger || !hasOnlyNames || group.verify.probe !== undefined) return verifiedMs;
  const latest = (signs: readonly { readonly wellSinceMonoMs?: number | undefined }[]): number =>
    Math.max(
      movedMs,
      ...signs.map(({ wellSinceMonoMs = Infinity }) => wellSinceMonoMs + config.timings.tickMs),
    );
  const checks = checkSigns(sources, input, plan.to, isRequiredOfPrimary, monoMs);
  const isEachMeasured =
    checks.length ===
    group.sites.find(({ site }) => site === plan.to)?.targets.filter(isRequiredOfPrimary).length;
  const answeredMs = Math.min(isEachMeasured ? latest(checks) : Infinity, lastFailure?.untilMs ?? Infinity);
  return Math.min(verifiedMs, Math.max(latest(gates), answeredMs));
}
