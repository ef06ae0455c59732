/** The preflight check of a `balancer` route. */
import type { SiteId } from "../../../core/base/ids.js";
import type { Fault } from "../../../core/model/readiness.js";
import type { BalancerFinding } from "../../balancers/contract.js";
import { isWarning, parseFindings } from "../../balancers/findings.js";
import type { PreflightContext } from "../preflight-context.js";
import { EXCHANGE_MS, mayStandbyBeClosed, standbysOf } from "../preflight-context.js";
import type { BalancerRoute } from "./spec.js";
import { unreachableText } from "./steps.js";

/** Has the agent on each balancer's host check a switch to each standby. Never rejects. */
export async function checkAgentBalancers(
  { agents }: BalancerRoute,
  context: PreflightContext,
): Promise<Fault[]> {
  const { askBalancer, group, epoch, signal } = context;
  if (askBalancer === undefined) return [];
  const faultsAt = async (agent: string): Promise<Fault[] | null> => {
    const faults: Fault[] = [];
    const asked = standbysOf(context).map(async ({ site }) => {
      const order = { action: "check", group: group.id, site, epoch: epoch + 1 } as const;
      return { site, ...(await askBalancer(agent, order, { timeoutMs: EXCHANGE_MS, signal })) };
    });
    for (const { site, answer } of await Promise.all(asked)) {
      if (answer === null) return null;
      const { code } = answer;
      if (code === "ok") {
        for (const finding of parseFindings(answer.message))
          faults.push(faultOf(finding, agent, site, context));
        continue;
      }
      const isSiteSpecific = code === "balancer_not_configured";
      const message = `agent ${agent}: ${answer.message}`;
      faults.push({ step: "route", site: isSiteSpecific ? site : null, stops: "any_witness", code, message });
      if (!isSiteSpecific) break;
    }
    return faults;
  };
  const found = await Promise.all(agents.map(faultsAt));
  const isUnavailable = (faults: readonly Fault[] | null): boolean =>
    faults === null || faults[0]?.code === "balancer_down";
  return agents.flatMap((agent, at) => {
    const own = found[at] ?? null;
    const faults = own ?? [
      {
        step: "route",
        site: null,
        stops: "this_witness",
        code: "balancer_unreachable",
        message: unreachableText(agent),
      },
    ];
    // A failover skips an unreachable balancer, if there is another one.
    if (!isUnavailable(own) || found.every(isUnavailable)) return faults;
    return faults.map((fault): Fault => ({ ...fault, stops: "nobody", stopsPlannedMove: true }));
  });
}

function faultOf(finding: BalancerFinding, agent: string, site: SiteId, context: PreflightContext): Fault {
  const { code } = finding;
  const mayOpen = code === "balancer_not_ready" && mayStandbyBeClosed(context);
  const note = mayOpen ? ". This is expected if the standby is fenced, or a hook starts it" : "";
  const stops = mayOpen || isWarning(finding) ? "nobody" : "any_witness";
  const step = isWarning(finding) ? "route" : "verify";
  return { step, site, stops, code, message: `agent ${agent}: ${finding.message}${note}` };
}
