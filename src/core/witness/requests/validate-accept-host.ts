/** Validates an operator's word that a new machine replaces an agent's former one (docs/internals/protocol.md, M1). */
import { type Refusal, refuse, type WriteRequest } from "../../model/admin.js";
import type { AgentCommand } from "../../model/agents/agent-faults.js";
import { agentsAt } from "../../model/agents/lease.js";
import type { GroupConfig } from "../../model/config.js";
import type { AgentProcesses } from "../leases/agent-processes.js";

export type Newcomers = Pick<AgentProcesses, "unconfirmed" | "naming">;

/** Consent covers only the machine that reports from that address now. */
export function validateAcceptHost(
  group: GroupConfig,
  newcomers: Newcomers | undefined,
  { site, acceptHost, acceptRestore, discard, by }: Extract<WriteRequest, { kind: "rejoin" }>,
): AgentCommand | Refusal {
  const sites = group.sites.map((one) => one.site);
  if (!sites.includes(site))
    return refuse("unknown_site", `group ${group.id} has no site ${site}; there are: ${sites.join(", ")}`);
  if (acceptRestore === true || discard === true)
    return no("--accept-host cannot be combined with --accept-restore or --discard: give it first");
  const waiting = agentsAt(group, site).flatMap((agent) => newcomers?.unconfirmed(agent) ?? []);
  const named = waiting.filter(({ address }) => address === acceptHost);
  const [process] = named;
  if (newcomers === undefined || process === undefined) {
    const others = [...new Set(waiting.map(({ address }) => address))].join(" and ");
    return no(
      others === ""
        ? `no new machine at site ${site} is waiting to replace a silent one: see \`pointsman status ${group.id}\``
        : `no machine at ${acceptHost} is waiting to be accepted at site ${site}, only the one at ${others}`,
    );
  }
  const hosts = new Set(
    named.flatMap(({ report }) => (report.agent === process.report.agent ? report.host : [])),
  );
  if (hosts.size > 1)
    return no(
      `${hosts.size} machines report as agent ${process.report.agent} from ${acceptHost}: shut down all but the one that you accept, and try again`,
    );
  return { ...newcomers.naming(process.report), by };
}

function no(why: string): Refusal {
  return refuse("not_eligible", `${why}; nothing was done`);
}
