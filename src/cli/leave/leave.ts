/**
 * The steps of `leave`: preview, confirm, begin, wait for the agents, and remove the groups from the configuration.
 *
 * The cluster carries a leave out by itself once it has begun, so the command may be interrupted and repeated.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { AdminClient } from "../../client/admin-client.js";
import { AdminError } from "../../client/error.js";
import type { StatusReport } from "../../core/model/admin.js";
import { awaitedAgents } from "../../core/model/agents/leave.js";
import { STATUS_PATTERNS_MAX } from "../../io/limits/tcp-ports.js";
import { Deadline } from "../../io/net/deadline.js";
import type { LeavePreview } from "../../protocol/admin/wire-leave.js";
import { type Cli, printable } from "../../text/terminal.js";
import { listed } from "../../text/words.js";
import { settingsOf } from "../config/documents.js";
import { CliError, calledOffError, EXIT, usageError } from "../exit-codes.js";
import { type GroupRemark, renderLeaving, renderLeft } from "../render/leave.js";
import { withClient } from "../request/ask.js";
import { confirmed } from "../request/confirm.js";
import type { ChangeOptions } from "../request/options.js";
import { removeGroups, tryRemoval } from "./remove-groups.js";

export interface LeaveOptions extends ChangeOptions {
  readonly all: boolean;
  readonly dryRun: boolean;
  readonly yes: boolean;
  readonly standbyOff: boolean;
  /** Unit: ms. */
  readonly wait: number;
}

const POLL_MS = 200;

export async function leave(named: readonly string[], options: LeaveOptions, cli: Cli): Promise<void> {
  const { by, json, dryRun } = options;
  if (!options.yes && !dryRun && (!process.stdin.isTTY || json))
    throw usageError(
      "cannot ask for confirmation here: add --yes to leave, or --dry-run to only see the steps",
    );
  const say = (text: string): void => (json ? undefined : cli.out(text));
  await withClient(options, cli.note, async (client) => {
    const preview = await client.planLeave({ groups: named });
    const ids = preview.groups.map(({ group }) => group);
    if (ids.length === 0) {
      if (json) cli.json({ changed: false, removed: false, ...preview });
      return say(named.length === 0 ? "No group is configured." : `${listed(named)} left Pointsman earlier.`);
    }
    const stored = await client.getConfig({ withDocument: true, linearizable: true });
    const receivers = await tryRemoval(client, ids, by);
    say(renderLeaving(preview, settingsOf(stored), receivers, cli.paint));
    const off = requireAgents(preview, options.standbyOff);
    if (dryRun)
      return json
        ? cli.json({ changed: false, removed: false, ...preview })
        : say("dry run: nothing was changed");
    await confirm(preview, options, cli);
    const groups = preview.groups.map(({ group, epoch }) => ({ group, epoch }));
    await client.leave({ groups, off, by });
    const remarks = await untilLeft(client, ids, Deadline.in(options.wait), cli);
    await removeGroups(client, ids, by);
    if (json) cli.json({ changed: true, removed: true, ...preview, remarks });
    else cli.out(renderLeft(preview, silentStandbys(preview), remarks));
  });
}

/** The silent agents of managed groups' standbys, which only an operator can declare off. */
function silentStandbys({ agents }: LeavePreview): readonly string[] {
  const silent = agents.filter(
    ({ isSilent, plans }) => isSilent && plans.some(({ role }) => role === "standby"),
  );
  return silent.map(({ agent }) => agent);
}

/** Returns the agents that nothing will wait for. Throws `CliError` if a host is in the way. */
function requireAgents(preview: LeavePreview, standbyOff: boolean): readonly string[] {
  const hasBegun = (id: string): boolean =>
    preview.groups.some(({ group, hasBegun }) => group === id && hasBegun);
  const obstacles = preview.agents.flatMap(({ agent, isSilent, plans }) =>
    plans.flatMap(({ group, role, obstacles }) => {
      // Its agent keeps trying, and the wait says what is missing.
      if (hasBegun(group)) return [];
      const silence = isSilent && role === "primary" ? ["it does not report: start it"] : [];
      return [...silence, ...obstacles].map((text) => `${group}: agent ${agent}: ${text}`);
    }),
  );
  if (obstacles.length > 0)
    throw new CliError(
      EXIT.refused,
      "not_eligible",
      ["nothing was changed:", ...printable(obstacles)].join("\n  "),
      {
        ...preview,
      },
    );
  const standbys = silentStandbys(preview);
  if (standbys.length > 0 && !standbyOff) {
    const message = `agent ${printable(listed(standbys))} does not report, so its services cannot be stopped: start it, or power its host off and add --standby-off`;
    throw new CliError(EXIT.refused, "agents_missing", message, { ...preview });
  }
  return preview.agents.flatMap(({ agent, isSilent }) => (isSilent ? agent : []));
}

async function confirm(preview: LeavePreview, { yes }: LeaveOptions, cli: Cli): Promise<void> {
  const standbys = silentStandbys(preview);
  if (standbys.length > 0)
    cli.note(
      `You vouch that the hosts of the silent agents (${printable(listed(standbys))}) are powered off.`,
    );
  if (!yes && !(await confirmed("Leave? [y/N] "))) throw calledOffError("nothing was changed");
}

/** Resolves with what the agents have left on their hosts. */
async function untilLeft(
  client: AdminClient,
  ids: readonly string[],
  deadline: Deadline,
  cli: Cli,
): Promise<readonly GroupRemark[]> {
  const filter = ids.length <= STATUS_PATTERNS_MAX ? { groups: ids } : {};
  const shown = new Set<string>();
  let why = "no leader answers; the leave goes on once there is one. Repeat this command";
  do {
    const status = await client.status({ linearizable: true, filter }).then(printable, (error: unknown) => {
      if (!(error instanceof AdminError)) throw error;
      return null;
    });
    if (status !== null) {
      const open = status.groups.find(
        ({ group }) =>
          ids.includes(group.id) && (group.leave === undefined || awaitedAgents(group.leave).length > 0),
      );
      if (open === undefined)
        return status.groups.flatMap(({ group: { id, leave } }) =>
          ids.includes(id) ? (leave?.remarks ?? []).map((one) => ({ group: id, ...one })) : [],
        );
      why = `${open.group.id}: ${open.standing.message}`;
      for (const trouble of troublesOf(status, ids)) {
        if (!shown.has(trouble)) cli.note(`${trouble} (it keeps trying)`);
        shown.add(trouble);
      }
    }
    await sleep(POLL_MS);
  } while (deadline.leftMs > 0);
  throw new CliError(EXIT.unknown, "still_running", why, { troubles: [...shown] });
}

function troublesOf({ agents }: StatusReport, ids: readonly string[]): readonly string[] {
  return agents.flatMap(({ agent, groups }) =>
    groups.flatMap(({ group, trouble }) =>
      trouble !== null && ids.includes(group) ? `${group}: agent ${agent}: ${trouble}` : [],
    ),
  );
}
