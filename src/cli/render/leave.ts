/** What `leave` is about to do, and what is in force afterwards. */

import type { LeaveRemark } from "../../core/model/agents/leave.js";
import { type ClusterConfig, findGroup, type GroupConfig } from "../../core/model/config.js";
import { isZoneRoute } from "../../core/model/route.js";
import { labelOf } from "../../kinds/routes/drivers.js";
import { routeSpecOf } from "../../kinds/routes/specs.js";
import { epochRecordName } from "../../kinds/routes/zone/epoch.js";
import { recordsOf } from "../../kinds/routes/zone/records.js";
import type { AgentLeavePreview, GroupLeavePreview, LeavePreview } from "../../protocol/admin/wire-leave.js";
import { type Paint, printable } from "../../text/terminal.js";
import { listed } from "../../text/words.js";

export interface GroupRemark extends LeaveRemark {
  readonly group: string;
}

const ROLE_NAMES = { primary: "keeps serving", standby: "standby", observed: "only observed" } as const;

/** `receivers`: those that are removed together with the groups. */
export function renderLeaving(
  { groups, agents }: LeavePreview,
  config: ClusterConfig,
  receivers: readonly string[],
  paint: Paint,
): string {
  const lines = groups.flatMap((one) => [
    printable(`What changes for ${one.group}:`),
    ...printable(groupLines(one, findGroup(config, one.group))).map((line) => `  ${line}`),
    ...[...one.leave.standbys, ...one.leave.primaries].flatMap((name) =>
      agents.flatMap((agent) => (agent.agent === name ? printable(agentLines(agent, one.group)) : [])),
    ),
  ]);
  if (receivers.length > 0)
    lines.push(`Receiver ${printable(listed(receivers))} reports on no other group, and is removed too.`);
  for (const { agent, plans } of agents) {
    for (const text of new Set(plans.flatMap(({ warnings }) => warnings)))
      lines.push(`${paint.yellow("warning:")} ${printable(`agent ${agent}: ${text}`)}`);
    for (const text of new Set(plans.flatMap(({ settings }) => settings)))
      lines.push(
        "",
        paint.bold(`To do on the host of agent ${printable(agent)}:`),
        ...printable(text.trimEnd().split("\n")),
        "",
      );
  }
  return lines.join("\n");
}

function groupLines(
  { leave: { site }, hasBegun }: GroupLeavePreview,
  group: GroupConfig | undefined,
): string[] {
  const begun = hasBegun ? ["It has already begun to leave."] : [];
  if (site === null || group === undefined)
    return [...begun, "It has no primary, so nothing is started or stopped."];
  const at = group.sites.find((one) => one.site === site);
  const routes = group.route.flatMap((route) => {
    const { canForget, agents } = routeSpecOf(route);
    // An agent describes its own balancer.
    if (canForget && agents === undefined && !isZoneRoute(route))
      return `${labelOf(route)} forgets the switch when it restarts: disable the standby's servers in its own configuration.`;
    if (!isZoneRoute(route) || at === undefined) return [];
    const names = [...new Set(recordsOf(at, route, group.route).map(({ name }) => name))];
    return names.map(
      (name) => `${name} keeps pointing at ${site}. You may delete the TXT record ${epochRecordName(name)}.`,
    );
  });
  const unfenced =
    group.fence.kind === "agent"
      ? []
      : ["It has no agents, so nothing is stopped: keep the standbys from serving yourself."];
  return [...begun, `It stays at site ${site}, and never fails over again.`, ...routes, ...unfenced];
}

function agentLines({ agent, isSilent, plans }: AgentLeavePreview, group: string): string[] {
  const plan = plans.find((one) => one.group === group);
  if (plan === undefined) return [];
  const later =
    plan.role === "primary" ? "It does not report." : "It does not report, and leaves when it is back.";
  const shut = plan.role === "standby" ? ["A fenced port on which it then finds no program stays shut."] : [];
  const steps = isSilent ? [later, ...shut] : plan.steps;
  return steps.length === 0
    ? []
    : [`  Agent ${agent} (${ROLE_NAMES[plan.role]}):`, ...steps.map((step) => `    ${step}`)];
}

/** `off`: the standbys that were declared off. */
export function renderLeft(
  { groups }: LeavePreview,
  off: readonly string[],
  remarks: readonly GroupRemark[],
): string {
  const lines = groups.map(
    ({ group, leave: { site } }) =>
      `${group} has left Pointsman${site === null ? "" : `, and keeps running at site ${site}`}.`,
  );
  lines.push(...remarks.map(({ group, agent, text }) => `${group}: agent ${agent}: ${text}.`));
  if (off.length > 0)
    lines.push(
      `Agent ${listed(off)} leaves when its host is back. Keep the witnesses and the primary's agent running until then.`,
      "`pointsman history` then says whether it has left, and names the command that opens any port that stays shut.",
    );
  return printable(lines).join("\n");
}
