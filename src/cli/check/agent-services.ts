/** `pointsman agent check` for `services`: are the units tied to the lease, and does a failover wait long enough? */
import { servicesOf } from "../../agent/host/services.js";
import type { HostConfig } from "../../config/host-config.js";
import { shortStopFault } from "../../core/model/lease.js";
import type { GroupStop } from "../../protocol/transport/wire/agent-stream.js";
import { messageOf } from "../../runtime/failure.js";
import type { HostFinding } from "./finding.js";

/** `stops`: what the witnesses said; null: none answered. */
export function checkServices(
  config: HostConfig,
  stops: readonly GroupStop[] | null,
): Promise<HostFinding[]>[] {
  return [...servicesOf(config)].map(async ([group, services]) => {
    const faults = await services.faults().catch((thrown: unknown) => [{ message: messageOf(thrown) }]);
    const problems = faults.length === 0 ? [null] : faults.map(({ message }) => message);
    const units = problems.map((problem) => ({ what: `services of ${group}`, problem, isNeeded: true }));
    if (stops === null) return units;
    const stopMs = stops.find((one) => one.group === group)?.stopMs ?? 0;
    const problem = shortStopFault(services.needMs, stopMs)?.message ?? null;
    const length = problem === null ? ` (${(stopMs - services.needMs) / 1000} s)` : "";
    return [...units, { what: `grace period of ${group}${length}`, problem, isNeeded: true }];
  });
}
