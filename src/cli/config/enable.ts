/** The steps of `enable`: change the mode in the stored configuration, try that, confirm, and wait for the primary. */
import { setTimeout as sleep } from "node:timers/promises";
import { isMap } from "yaml";
import type { HostCode } from "../../agent/host/host-error.js";
import type { AdminClient } from "../../client/admin-client.js";
import { AdminError } from "../../client/error.js";
import { isUnheard } from "../../core/health/health.js";
import type { GroupReport, StatusReport } from "../../core/model/admin.js";
import { agentsAt, agentTarget } from "../../core/model/agents/lease.js";
import { describeLeave } from "../../core/model/agents/leave.js";
import { type ClusterConfig, findGroup, type GroupConfig, targetKey } from "../../core/model/config.js";
import { workingMode } from "../../core/model/group.js";
import { setOf } from "../../core/model/together.js";
import { Deadline } from "../../io/net/deadline.js";
import type { ConfigTrial } from "../../protocol/admin/wire-config.js";
import { type Cli, printable } from "../../text/terminal.js";
import { listed } from "../../text/words.js";
import { CliError, calledOffError, EXIT } from "../exit-codes.js";
import { reportOn } from "../follow/refused-clients.js";
import { renderTrial } from "../render/config-change.js";
import { type EnabledMode, renderEnabled, renderEnabling } from "../render/enable.js";
import { withClient } from "../request/ask.js";
import { confirmed } from "../request/confirm.js";
import { type ApplyOptions, refusalError, requireAnswer, requireValid } from "./apply.js";
import { settingsOf } from "./documents.js";
import { editedConfig } from "./edit.js";
import { risksOf } from "./enable-checks.js";
import { setAlone } from "./set-alone.js";
import { witnessesOutOfReach } from "./verify-probe.js";

export interface EnableOptions extends ApplyOptions {
  readonly approve: boolean;
  readonly despiteWarnings: boolean;
}

const POLL_MS = 200;
/** Maximum wait for an agent's next check, and for its result to be logged. Unit: ms. */
const ADDRESS_REPORT_MS = 6000;
const ADDRESS_CODES: readonly string[] = ["address_configured", "hands_address_foreign"] satisfies HostCode[];

export async function enable(id: string, options: EnableOptions, cli: Cli): Promise<void> {
  requireAnswer(options, false);
  const mode = options.approve ? "approve" : "automatic";
  await withClient(options, cli.note, async (client) => {
    // Refuses an unknown group, and names the known ones.
    await client.explain({ group: id });
    const stored = await client.getConfig({ withDocument: true });
    const config = settingsOf(stored);
    const set = setOf(config, id);
    const groups = set.length > 0 ? set : [findGroup(config, id) ?? []].flat();
    const due = groups.filter((group) => workingMode(group) !== mode);
    const trial = due.length === 0 ? null : await changeMode(client, config, due, mode, options, cli);
    const result = { group: id, mode, changed: trial !== null && !options.dryRun, trial };
    if (options.dryRun) return options.json ? cli.json(result) : cli.out("dry run: nothing was changed");
    const reports = await untilPlaced(client, groups, Deadline.in(options.wait));
    const primary = reports.find(({ group }) => group.id === id)?.group.ticket.site ?? null;
    if (options.json) cli.json({ ...result, primary });
    else
      for (const report of reports) {
        const config = due.find((one) => one.id === report.group.id);
        const notes =
          config !== undefined && mayMoveAddress(config) ? await addressNotes(client, config) : [];
        cli.out([...notes, renderEnabled(report, mode)].join("\n"));
      }
  });
}

/** Only the agents' files have the addresses, so this is judged by what else would move the clients. */
function mayMoveAddress({ mode, fence, route }: GroupConfig): boolean {
  return mode === "observe" && fence.kind === "agent" && route.length === 0;
}

/** What is left to do about an address that a host had already. Its agent reports that a moment after the takeover. */
async function addressNotes(client: AdminClient, { id }: GroupConfig): Promise<readonly string[]> {
  const deadline = Deadline.in(ADDRESS_REPORT_MS);
  do {
    const { warnings = [], cautions = [] } = (await reportOn(client, id))?.readiness ?? {};
    const found = [...warnings, ...cautions].filter(({ code }) => ADDRESS_CODES.includes(code));
    if (found.length > 0) return printable(found.map(({ message }) => `To do: ${message}`));
    await sleep(POLL_MS);
  } while (deadline.leftMs > 0);
  return [
    "If a host adds the virtual address by itself, as at boot, remove that: only the agents may add it now.",
  ];
}

/** Shows the change and, unless this is a dry run, applies it. Throws `CliError` if it is refused or called off. */
async function changeMode(
  client: AdminClient,
  config: ClusterConfig,
  groups: readonly GroupConfig[],
  mode: EnabledMode,
  options: EnableOptions,
  cli: Cli,
): Promise<ConfigTrial> {
  const { by, reason = "pointsman enable", despiteTrial, allowInterruption, json } = options;
  const outOfReach = new Map<string, readonly string[]>();
  for (const group of groups) {
    const witnesses = await witnessesOutOfReach(client, group, by);
    if (witnesses.length > 0) outOfReach.set(group.id, witnesses);
  }
  const edited = await editedConfig(client, (yaml) => {
    for (const { id } of groups) setAlone(yaml, ["groups", id, "mode"], mode);
    for (const id of outOfReach.keys()) {
      const section = yaml.getIn(["groups", id, "verify"]);
      const hasMore = isMap(section) && section.items.length > 1;
      yaml.deleteIn(["groups", id, "verify", ...(hasMore ? ["probe"] : [])]);
    }
  });
  const request = { ...edited, by, reason, despiteTrial, allowInterruption };
  const trial = await client.tryConfig(request);
  requireValid(trial, "the configuration in force");
  if (trial.refusal !== null) {
    if (!json) cli.out(renderTrial(trial, undefined, cli.paint));
    throw refusalError(trial.refusal, trial);
  }
  const status = await statusOf(client, groups);
  for (const { group } of status.groups)
    if (group.leave !== undefined)
      throw new CliError(
        EXIT.refused,
        "not_eligible",
        `${group.id} cannot be enabled: ${describeLeave(group, group.leave)}`,
      );
  for (const group of groups) refuseWithoutAgents(group, status);
  const risks = printable(await risksOf(config, groups, status.groups));
  if (!json) cli.out(renderEnabling(groups, status.groups, mode, trial, cli.paint));
  for (const [id, witnesses] of outOfReach)
    cli.note(
      `${listed(witnesses)} cannot reach the address of ${id}, so its \`verify.probe\` is removed: a move that serves nobody there is reported, but not rolled back.`,
    );
  for (const risk of risks) cli.note(`${cli.paint.yellow("warning:")} ${risk}`);
  if (options.dryRun) return trial;
  const hasRisks = risks.length > 0 && !options.despiteWarnings;
  if (options.yes && hasRisks) {
    const message = "nothing was changed: mend what the warnings name, or add --despite-warnings";
    throw new CliError(EXIT.refused, "not_eligible", message, { warnings: risks });
  }
  const question = hasRisks ? "Enable it despite these warnings? [y/N] " : "Enable it? [y/N] ";
  if (!options.yes && !(await confirmed(question))) throw calledOffError("nothing was changed");
  await client.applyConfig(request);
  return trial;
}

/** Only an agent can tell that its host serves, and only it can stop that. */
function refuseWithoutAgents(config: GroupConfig, { groups: reports, agents }: StatusReport): void {
  if (config.mode !== "observe") return;
  for (const { site, targets } of reports.find(({ group }) => group.id === config.id)?.sites ?? []) {
    // An agent that runs for other groups is heard even before it has taken this one.
    const isHeard = (agent: string): boolean =>
      agents.some((one) => one.agent === agent && one.groups.some(({ group }) => group === config.id)) &&
      targets.some((one) => one.target === targetKey(config.id, site, agentTarget(agent)) && !isUnheard(one));
    const silent = agentsAt(config, site).find((agent) => !isHeard(agent));
    if (silent === undefined) continue;
    const message = `agent ${silent} of site ${site} does not report on ${config.id}, so ${config.id} keeps observing: start that agent, or give it the group with \`pointsman invite agent ${config.id} --site ${site}\``;
    throw new CliError(EXIT.refused, "agents_missing", message);
  }
}

async function statusOf(client: AdminClient, groups: readonly GroupConfig[]): Promise<StatusReport> {
  const filter = { groups: groups.map(({ id }) => id) };
  return printable(await client.status({ linearizable: true, filter }));
}

/** Waits until each group has a primary and could be moved, or needs a person. */
async function untilPlaced(
  client: AdminClient,
  groups: readonly GroupConfig[],
  deadline: Deadline,
): Promise<readonly GroupReport[]> {
  let why = "no witness answers";
  do {
    const reports = await statusOf(client, groups).then(
      (status) => status.groups,
      (error: unknown) => {
        if (!(error instanceof AdminError)) throw error;
        return null;
      },
    );
    for (const { group } of reports ?? []) {
      if (group.plan?.kind !== "initial" || group.plan.status !== "failed") continue;
      const message = `${group.id} is enabled, but making site ${group.plan.to} its primary failed: ${group.plan.endReason}. See \`pointsman status\``;
      throw new CliError(EXIT.unfinished, "plan_failed", message);
    }
    const open = reports?.find(isUnderWay);
    if (reports !== null && open === undefined) return reports;
    why = open === undefined ? why : `${open.group.id}: ${open.standing.message}`;
    await sleep(POLL_MS);
  } while (deadline.leftMs > 0);
  throw new CliError(
    EXIT.unknown,
    "still_running",
    `the mode is changed, but has not taken effect yet (${why})`,
  );
}

function isUnderWay({ group: { mode, ticket, plan, proposal }, standing }: GroupReport): boolean {
  if (plan?.status === "running" || standing.action === "switch") return true;
  if (ticket.site !== null) return false;
  return mode !== "hold" && proposal === null && standing.code !== "initial_unclear";
}
