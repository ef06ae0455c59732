/** Has agents switch the nginx or IPVS on their hosts. */

import type { SiteId } from "../../../core/base/ids.js";
import type { Fault } from "../../../core/model/status/readiness.js";
import type { AskBalancer, BalancerFinding } from "../../balancers/contract.js";
import { isWarning, parseFindings } from "../../balancers/findings.js";
import type { RouteDriver } from "../driver.js";
import { EXCHANGE_MS, mayStandbyBeClosed, type PreflightContext, standbysOf } from "../preflight-context.js";
import type { BalancerRoute } from "./spec.js";
import {
  drainByAgents,
  reconcileByAgents,
  switchByAgents,
  unreachableText,
  verifyByAgents,
} from "./steps.js";

/** For a process that no agent connects to. */
const NO_AGENTS: AskBalancer = async () => ({ answer: null, isSent: false });

export const balancer: RouteDriver<BalancerRoute> = {
  label: ({ agents }) => `the balancer at ${agents.join(", ")}`,
  move: (route, _target, context, { askBalancer = NO_AGENTS }) => switchByAgents(route, context, askBalancer),
  preflight: async (route, context) => ({ states: [], findings: await checkAgentBalancers(route, context) }),
  drain: (route, context, { askBalancer = NO_AGENTS }) => drainByAgents(route, context, askBalancer),
  verify: (route, context, { askBalancer = NO_AGENTS }) => verifyByAgents(route, context, askBalancer),
  repair: async (route, context, { askBalancer = NO_AGENTS }) =>
    (await reconcileByAgents(route, context, askBalancer)).map(
      (agent) =>
        `the balancer at ${agent} did not have the last switch, which was repeated: it sends to ${context.plan.to} again`,
    ),
};

/** Has the agent on each balancer's host check a switch to each standby. Never rejects. */
async function checkAgentBalancers({ agents }: BalancerRoute, context: PreflightContext): Promise<Fault[]> {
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
