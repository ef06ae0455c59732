/**
 * A new group without agents gets no `join`, but another group's agent may fence its port by default. That agent is
 * then invited again, and its `join` frees the port. Its next report shows that, so a repeated `add` skips it.
 */
import { checkedEndpoints } from "../../config/endpoints.js";
import { covers, formatRanges, rangeOf, rangesIn } from "../../config/ports.js";
import { agentsAt } from "../../core/model/agents/lease.js";
import { findGroup } from "../../core/model/config.js";
import type { Cli } from "../../text/terminal.js";
import type { InviteOptions, View } from "./cluster.js";
import { checkedPorts } from "./guarded.js";
import { invite } from "./invite.js";
import { planAgent } from "./invite-agent.js";
import { fencesOf } from "./known-ports.js";

/** Throws `CliError`. */
export async function freePorts(
  { config, status }: View,
  id: string,
  options: InviteOptions,
  cli: Cli,
): Promise<void> {
  const group = findGroup(config, id);
  if (group === undefined) return;
  for (const { site } of group.sites) {
    const hosts = checkedEndpoints(group, site).map(({ host }) => host);
    const neighbours = config.groups.filter((one) =>
      checkedEndpoints(one, site).some(({ host }) => hosts.includes(host)),
    );
    for (const other of neighbours)
      for (const [name, { assumed }] of fencesOf(status, other.id)) {
        const ports = checkedPorts(group, site).filter((one) => covers(rangesIn(assumed), one));
        const isApart = agentsAt(other, site).includes(name) && !agentsAt(group, site).includes(name);
        if (ports.length === 0 || !isApart) continue;
        cli.note(
          `Agent ${name} shuts port ${formatRanges(ports.map(rangeOf))} wherever ${other.id} is not primary, until it learns that ${id} uses it.`,
        );
        const inviting = { ...options, site, name, group: other.id, despiteTrial: false, isPartOfAdd: true };
        await invite(inviting, cli, (cluster) => planAgent(cluster, inviting));
      }
  }
}
