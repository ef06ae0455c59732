/** What `enable` is about to change, and what is in force afterwards. */
import type { GroupReport } from "../../core/model/admin.js";
import { agentHookMs } from "../../core/model/agents/lease.js";
import type { GroupConfig } from "../../core/model/config.js";
import { isAwaitedCopy } from "../../core/model/database/unbuilt-standby.js";
import { isZoneRoute } from "../../core/model/route.js";
import { labelOf } from "../../kinds/routes/drivers.js";
import { recordsOf } from "../../kinds/routes/zone/records.js";
import type { ConfigTrial } from "../../protocol/admin/wire-config.js";
import { DEFAULTS } from "../../schema/defaults.js";
import { type Paint, printable } from "../../text/terminal.js";
import { listed } from "../../text/words.js";

export type EnabledMode = "automatic" | "approve";

export function renderEnabling(
  groups: readonly GroupConfig[],
  reports: readonly GroupReport[],
  mode: EnabledMode,
  { effects = [], silent }: ConfigTrial,
  paint: Paint,
): string {
  const warning = (text: string): string => `${paint.yellow("warning:")} ${printable(text)}`;
  const lines = groups.flatMap((group) => {
    const report = reports.find((one) => one.group.id === group.id);
    const own = effects.filter((one) => one.group === group.id);
    const first = own.find(({ kind }) => kind === "first_primary")?.to ?? null;
    const changes = [
      ...own.map(({ kind, to, interrupts, text }) =>
        kind === "first_primary" && to !== null && to === report?.group.observed?.site && !interrupts
          ? `Site ${to}, which serves now, becomes primary.`
          : `${interrupts ? "INTERRUPTS: " : ""}It ${text}.`,
      ),
      ...(first === null ? [] : firstSteps(group, first)),
      ...(report?.readiness.obstacles ?? [])
        .filter(isAwaitedCopy)
        .map(({ site }) => `The database at ${site} is empty, so it gets a copy of the primary's.`),
      mode === "approve"
        ? "If the primary fails, a failover is proposed, and waits for your approval."
        : "If the primary fails, a standby takes over automatically.",
      ...(group.fence.kind === "none"
        ? [
            "Nothing fences the old primary: if it is only cut off, it keeps serving the clients that reach it.",
          ]
        : []),
    ];
    const obstacles = report?.readiness.obstacles.filter(({ code }) => !EXPECTED.has(code)) ?? [];
    return [
      `What changes for ${group.id}:`,
      ...printable(changes).map((line) => `  ${line}`),
      ...obstacles.map(({ message }) => warning(message)),
    ];
  });
  if (silent.length > 0) lines.push(warning(`${listed(silent)} did not answer, and may be unable to switch`));
  return lines.join("\n");
}

/** Obstacles that end with this command, or a moment later. */
const EXPECTED: ReadonlySet<string> = new Set(["observing", "unchecked"]);

/** What making `site` the first primary does outside the cluster. */
function firstSteps(group: GroupConfig, site: string): string[] {
  const at = group.sites.find((one) => one.site === site) ?? {};
  const routes = group.route.flatMap((route) => {
    if (!isZoneRoute(route)) return `The route ${labelOf(route)} is pointed at ${site}.`;
    const names = [...new Set(recordsOf(at, route, group.route).map(({ name }) => name))];
    if (names.length === 0) return [];
    return "ttlSeconds" in route
      ? `Pointsman takes over ${listed(names)}, sets the TTL to ${route.ttlSeconds} s, and adds a TXT record _pointsman below it. Resolvers keep earlier answers for the former TTL.`
      : `The witnesses begin to answer for ${listed(names)}.`;
  });
  const hasUnits = group.fence.kind === "agent" && group.fence.stopMs !== undefined;
  // A database and units imply a time limit for the step, which says nothing about a hook.
  const impliedMs = hasUnits ? DEFAULTS.agent.servicesStartMs : null;
  const hasPromote =
    group.promote !== null || (agentHookMs(group, "promote") !== impliedMs && group.data === undefined);
  return [
    ...(hasPromote ? [`The promote hook runs for ${site}.`] : []),
    ...(hasUnits ? [`The agents run the group's units only at ${site}.`] : []),
    ...routes,
    ...(group.fence.kind === "agent" ? ["The agents block the service at every other site."] : []),
    ...(group.data === undefined ? [] : ["The agents take charge of the databases and their replication."]),
    ...(group.announce.length > 0 ? ["The announcements run."] : []),
  ];
}

export function renderEnabled({ group, standing }: GroupReport, mode: EnabledMode): string {
  const { id, ticket, proposal, plan } = group;
  if (group.mode === "hold") return `${id} is enabled, but on hold. Next: pointsman resume ${id}`;
  if (proposal !== null) return `${id}: ${standing.message}\nNext: pointsman approve ${id}`;
  if (ticket.site === null) return `${id} is enabled, but ${standing.message}`;
  const state = mode === "approve" ? "Failovers wait for your approval." : "Automatic failover is on.";
  const next = [
    ...(plan?.kind === "initial" ? [`pointsman drill ${id}`] : []),
    ...(mode === "approve" ? [`pointsman enable ${id}`] : []),
  ];
  return `${id}: site ${ticket.site} is primary. ${state}${next.length === 0 ? "" : `\nNext: ${next.join(", then ")}`}`;
}
