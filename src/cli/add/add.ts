/**
 * `pointsman add`: asks about a further service, adds its group, and invites the agent of each of its hosts.
 *
 * The group only observes, and `enable` refuses while an agent is missing, so an interruption at any point leaves the
 * service as it was. A repeated run finds the group, and only does what is left.
 */
import type { AdminClient } from "../../client/admin-client.js";
import type { StatusReport } from "../../core/model/admin.js";
import { agentsAt } from "../../core/model/agents/lease.js";
import { findGroup, type GroupConfig } from "../../core/model/config.js";
import { formatDuration } from "../../schema/values.js";
import type { Cli } from "../../text/terminal.js";
import { CliError, EXIT } from "../exit-codes.js";
import { type InviteOptions, inspectCluster, viewOf } from "../join/cluster.js";
import { freePorts } from "../join/free-ports.js";
import { invite } from "../join/invite.js";
import { isHeard, planAgent } from "../join/invite-agent.js";
import { withClient } from "../request/ask.js";
import { NO_FENCE, stopMsFor } from "../setup/guided-file.js";
import { Prompter } from "../setup/prompt.js";
import { QUESTIONS } from "../setup/questions.js";
import { parseUnits } from "../setup/unit-list.js";
import { applyGroup } from "./apply-group.js";
import { askGroup, type GroupOptions } from "./ask-group.js";
import { earlierConfigs } from "./former-agents.js";
import { groupMoving } from "./neighbours.js";

export type AddOptions = GroupOptions & Omit<InviteOptions, "site" | "name" | "replace">;

interface Added {
  readonly id: string;
  readonly move: string;
  readonly changed: boolean;
  /** Empty if unknown; `join` then asks. */
  readonly units: readonly string[];
}

/** `wanted`: the name or address, if the command line has it. Throws `CliError`. */
export async function add(wanted: string | undefined, options: AddOptions, cli: Cli): Promise<void> {
  await withClient(options, cli.note, async (client) => {
    const added = await findOrAdd(client, wanted, options, cli);
    const { id, changed } = added;
    const { config, status } = await viewOf(client);
    const group = findGroup(config, id);
    const isObserved = status.groups.some((one) => one.group.id === id && one.group.mode === "observe");
    // An agent of an enabled group may be silent for other reasons, which `invite` knows how to ask about.
    const missing = (isObserved ? (group?.sites ?? []) : []).flatMap(({ site }) =>
      agentsAt(group as NonNullable<typeof group>, site)
        .filter((name) => !isHeard(status, name, id))
        .map((name) => ({ site, name })),
    );
    for (const agent of missing) await inviteAgent(agent, added, options, cli);
    await freePorts({ config, status }, id, options, cli);
    const next = isObserved ? ["pointsman status", `pointsman enable ${id}`] : ["pointsman status"];
    if (options.json) cli.json({ group: id, changed: changed || missing.length > 0, commands: next });
    else
      cli.out(
        `${id} is set up${isObserved ? ", and only observed" : " already"}.\nNext: ${next.join(", then ")}`,
      );
  });
}

async function findOrAdd(
  client: AdminClient,
  wanted: string | undefined,
  options: AddOptions,
  cli: Cli,
): Promise<Added> {
  const { config, status } = await viewOf(client);
  const prompter = new Prompter();
  try {
    const move = await prompter.ask(QUESTIONS.move, undefined, wanted);
    const begun = groupMoving(config, move);
    if (begun !== undefined) {
      const units = await prompter.ask(
        { ...QUESTIONS.units, parse: parseUnits },
        "",
        options.units ?? "none",
      );
      requireContinuable(begun, status, units, options);
      cli.note(`Group ${begun.id} has ${move} already; change its settings with \`pointsman config apply\`.`);
      return { id: begun.id, move, changed: false, units };
    }
    // Before the questions, where it is certain that invitations are needed.
    if (move.includes("/")) await inspectCluster(client, options);
    const group = await askGroup(
      move,
      { config, earlier: await earlierConfigs(client), options, prompter },
      cli,
    );
    const { id, agents, units } = group;
    if (agents !== undefined) await inspectCluster(client, options);
    await applyGroup(client, group, options, cli);
    cli.note(`Added ${id}. It is only observed: nothing changes until you enable it.`);
    for (const name of agents?.values() ?? [])
      if (isHeard(status, name, id))
        cli.note(
          `warning: agent ${name} still has an earlier ${id} in its file, and keeps those addresses, ports and units. To replace them, run \`pointsman leave ${id}\`, and add it again.`,
        );
    if (agents === undefined) cli.note(NO_FENCE);
    if (units.length > 0)
      cli.note(
        `A failover from a silent site will wait ${formatDuration(stopMsFor(units))} for its units to stop.`,
      );
    return { id, move, changed: true, units };
  } finally {
    prompter.close();
  }
}

/** A repeated run changes no setting, so it must not seem to protect what the group does not. */
function requireContinuable(
  { id, fence, data }: GroupConfig,
  status: StatusReport,
  units: readonly string[],
  { loss }: AddOptions,
): void {
  const state = status.groups.find(({ group }) => group.id === id)?.group;
  if (state?.leave !== undefined)
    throw new CliError(
      EXIT.refused,
      "not_eligible",
      `${id} is leaving Pointsman: finish \`pointsman leave ${id}\`, then repeat this command`,
    );
  const hasUnits = fence.kind === "agent" && fence.stopMs !== undefined;
  const [flag, guide] =
    units.length > 0 && !hasUnits
      ? ["--units", "services"]
      : loss !== undefined && data === undefined
        ? ["--loss", "databases"]
        : [];
  if (flag === undefined) return;
  const remedy =
    state?.mode === "observe"
      ? `run \`pointsman leave ${id}\`, then repeat this command`
      : `see docs/guides/${guide}.md`;
  throw new CliError(
    EXIT.refused,
    "config_conflict",
    `${id} was added without ${flag}, and this command changes no group: ${remedy}`,
  );
}

async function inviteAgent(
  agent: { readonly site: string; readonly name: string },
  { id, move, units }: Added,
  options: AddOptions,
  cli: Cli,
): Promise<void> {
  const address = move.includes("/") && { virtualAddress: move };
  const inviting = {
    ...options,
    ...agent,
    ...address,
    group: id,
    units,
    despiteTrial: false,
    isPartOfAdd: true,
  };
  await invite(inviting, cli, (cluster) => planAgent(cluster, inviting)).catch((error: unknown) => {
    cli.note(
      `${id} is only observed, and site ${agent.site} lacks its agent. To continue: pointsman add ${move}`,
    );
    throw error;
  });
}
