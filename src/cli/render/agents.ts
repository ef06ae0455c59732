/**
 * The output of `pointsman agents`. What an agent holds comes from its report to the answering witness; who hears it
 * comes from the replicated observations of all witnesses. Pure.
 */

import type { AgentHeard, GroupReport, StatusReport } from "../../core/model/admin.js";
import type { TargetVerdict } from "../../core/model/observation.js";
import { AGENT_OLD_MS, failsafeLines } from "../../text/failsafe.js";
import { lastLed, renderOutdated } from "../../text/leaderless.js";
import { evidenceText, shortTarget } from "../../text/matrix.js";
import { observedOf } from "../../text/observing.js";
import { formatObstacle } from "../../text/readiness.js";
import { isLed, unservedLines } from "../../text/service.js";
import { formatPrimary } from "../../text/status.js";
import { renderSummary } from "../../text/summary.js";
import { type Cell, columns, indent } from "../../text/table.js";
import { type Paint, printable } from "../../text/terminal.js";
import { listed, span } from "../../text/words.js";

/** Every group that agents hold, with a line for each of them. */
export function renderAgents(report: StatusReport, paint: Paint): string {
  if (report.raft.outdated !== undefined) return renderOutdated(report, paint);
  const status = printable(report);
  const groups = status.groups.filter(({ fence }) => fence === "agent");
  const others = status.agents.filter((one) => one.groups.length === 0);
  if (groups.length === 0 && others.length === 0)
    return "no group has agents. To let them guard one, write `fence: agent` in the configuration (docs/guides/agents.md)";
  const lines = [
    ...(isLed(status) ? unservedLines(status).map(paint.red) : [...renderSummary(status, paint), ""]),
    ...groups.flatMap((group) => groupLines(group, status, paint)),
    ...others.map(
      ({ agent, ageMs }) =>
        `agent ${agent} only changes balancers; ${status.witness} heard it ${span(ageMs)} ago`,
    ),
  ];
  return lines.join("\n");
}

function groupLines(report: GroupReport, status: StatusReport, paint: Paint): string[] {
  const { ticket, id } = report.group;
  const { lease } = ticket;
  const hasLeader = isLed(status);
  const isObserved = observedOf(report) !== null;
  const since = `for ${span(status.clusterTimeMs - ticket.grantedAtMs)}`;
  const head = [
    `GROUP ${paint.bold(id)}`,
    `${hasLeader ? "" : `${lastLed(status)}: `}${formatPrimary(report, paint)}`,
    ...(isObserved ? ["OBSERVING"] : hasLeader && ticket.status === "held" ? [since] : []),
    ...(lease === undefined ? [] : [`lease ${span(lease.leaseMs)}`]),
    ...(lease?.stopMs === undefined ? [] : [`stop ${span(lease.stopMs)}`]),
    paint.dim(`answered by ${status.witness}`),
  ];
  const rows: (Cell | string)[][] = [
    ["agent", "site", "gate", "heard by"].map((text) => ({ text, paint: paint.dim })),
  ];
  const below: string[] = [];
  for (const site of report.sites) {
    for (const target of site.targets.filter(({ target: key }) => isAgent(key))) {
      const agent = shortTarget(target.target).slice(PREFIX.length);
      const heard = status.agents.find((one) => one.agent === agent);
      const isHeard = heard !== undefined && heard.ageMs < AGENT_OLD_MS;
      rows.push([
        agent,
        site.site,
        gateCell(heard, id, status.witness, paint),
        hasLeader
          ? heardByCell(target, status, paint)
          : `${isHeard ? "" : "not by "}${status.witness}; others unknown`,
      ]);
      if (hasLeader) for (const line of complaints(target, status)) below.push(`${agent}: ${line}`);
    }
  }
  const obstacles = report.readiness.obstacles.filter(({ code }) => code.startsWith("agent_"));
  below.push(...obstacles.map(formatObstacle));
  return [
    head.join("   "),
    ...indent([...columns(rows), ...failsafeLines(report, status, paint)], 2),
    ...indent(below.map(paint.yellow), 2),
  ];
}

/** Agents are watched beside the targets, under this name (core/model/agents/lease.ts). */
const PREFIX = "agent ";

/** The members and the configured agents, named as in their certificates: `witness/w-a`, `agent/a`. */
export function machinesOf({ members, groups, agents: heard }: StatusReport): string[] {
  const keys = groups.flatMap(({ sites }) =>
    sites.flatMap(({ targets }) => targets.map(({ target }) => target)),
  );
  const agents = keys.filter(isAgent).map((key) => `agent/${shortTarget(key).slice(PREFIX.length)}`);
  const balancers = heard.filter((one) => one.groups.length === 0).map(({ agent }) => `agent/${agent}`);
  return [...new Set([...members.map(({ member }) => `witness/${member.witness}`), ...agents, ...balancers])];
}

/** The group's agents, also removed ones, that no majority sees up and the answering witness has not lately heard. */
export function silentAgents({ group, sites }: GroupReport, { agents }: StatusReport): string[] {
  const targets = sites.flatMap((site) => site.targets).filter(({ target }) => isAgent(target));
  const nameOf = ({ target }: TargetVerdict): string => shortTarget(target).slice(PREFIX.length);
  const up = targets.filter(({ verdict }) => verdict === "up").map(nameOf);
  return [...new Set([...targets.map(nameOf), ...(group.ticket.lease?.agents ?? [])])]
    .filter((name) => !up.includes(name))
    .filter((name) => !agents.some(({ agent, ageMs }) => agent === name && ageMs < AGENT_OLD_MS));
}

function isAgent(key: string): boolean {
  return shortTarget(key).startsWith(PREFIX);
}

function gateCell(heard: AgentHeard | undefined, group: string, witness: string, paint: Paint): Cell {
  const gate = heard?.groups.find((one) => one.group === group);
  if (heard === undefined || gate === undefined)
    return { text: `${witness} does not hear it`, paint: paint.yellow };
  const services = gate.running === undefined ? "" : `, services ${gate.running ? "may run" : "stopped"}`;
  const idle = gate.ungated === true ? "not in use: traffic may pass" : "shut";
  const state = gate.serving === null ? idle + services : "open";
  if (heard.ageMs >= AGENT_OLD_MS)
    return { text: `unknown (was ${state}, ${span(heard.ageMs)} ago)`, paint: paint.yellow };
  return gate.serving === null ? { text: state } : { text: state, paint: paint.green };
}

function heardByCell({ up, down, unknown }: TargetVerdict, status: StatusReport, paint: Paint): Cell {
  if (up.length === status.witnesses.length) return { text: "all witnesses" };
  const parts = [
    up.length === 0 ? "nobody" : listed(up),
    ...(down.length === 0 ? [] : [`not by ${listed(down)}`]),
    ...(unknown.length === 0 ? [] : [`${listed(unknown)} cannot tell`]),
  ];
  return { text: parts.join("; "), paint: paint.yellow };
}

function complaints({ target, down }: TargetVerdict, { witnesses, clusterTimeMs }: StatusReport): string[] {
  return down.flatMap((witness) => {
    const seen = witnesses.find((record) => record.witness === witness)?.observations[target];
    if (seen === undefined) return [];
    return [`${witness}: ${evidenceText(seen.evidence)}, for ${span(clusterTimeMs - seen.sinceMs)}`];
  });
}
