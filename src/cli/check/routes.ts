/** Tries the servers of all routes from this machine, with the real keys, as a witness does in its preflight checks. */
import type { ClusterConfig } from "../../core/model/config.js";
import { lacksMeans } from "../../core/model/step.js";
import type { Path } from "../../schema/problem.js";
import { checkUnappliedConfig } from "../../witness/preflight/preflight.js";

export interface RouteFinding {
  /** The code with which the route step would fail. */
  readonly code: string;
  readonly path: Path;
  readonly message: string;
  readonly remedy: string;
  /** True if a server refuses this witness; false if it is unreachable, or the step can use another one. */
  readonly isError: boolean;
}

/** Each message once, at the first group that has it. Keys in variables are tried only if this process has them. */
export async function checkRoutes(config: ClusterConfig, witness: string): Promise<RouteFinding[]> {
  const findings = new Map<string, RouteFinding>();
  for (const [group, faults] of await checkUnappliedConfig(config, config.groups, null, {
    witness,
    routesOnly: true,
  }))
    for (const fault of faults) {
      const { code, message, stops } = fault;
      if (findings.has(message)) continue;
      const remedy =
        stops === "nobody"
          ? "A failover would go on without it."
          : "Until then, this witness cannot switch the group.";
      const isError = stops !== "nobody" && lacksMeans(fault);
      findings.set(message, { code, path: ["groups", group, "route"], message, remedy, isError });
    }
  return [...findings.values()];
}
