/** The cluster's side of an agent's join: what it will guard, and the change of the configuration that lists it. */
import { isMap } from "yaml";
import { formatPort } from "../../config/ports.js";
import { type SiteId, siteId } from "../../core/base/ids.js";
import { type StatusReport, unknownGroupText } from "../../core/model/admin.js";
import {
  agentsAt,
  agentTarget,
  allAgents,
  needsOneAgent,
  siteOfAgent,
} from "../../core/model/agents/lease.js";
import { findGroup, type GroupConfig, targetKey } from "../../core/model/config.js";
import type { Ticket } from "../../core/model/state.js";
import { shellWord } from "../../io/exec/shell-word.js";
import { editedConfig } from "../config/edit.js";
import { CliError, EXIT, usageError } from "../exit-codes.js";
import { agentFence } from "../setup/guided-file.js";
import {
  type Cluster,
  type InviteOptions,
  type Newcomer,
  type Summary,
  type View,
  viewOf,
  votersIn,
} from "./cluster.js";
import { joinError } from "./codes.js";
import { describeGuarded, guardedOf, type Wishes } from "./guarded.js";
import { checkedOn, knownPorts, unequalFences } from "./known-ports.js";
import type { Guarded } from "./messages.js";

export interface AgentOptions extends InviteOptions, Wishes {
  readonly group?: string;
  readonly despiteTrial: boolean;
  /** `add` invites the other agents itself, and says what comes next. */
  readonly isPartOfAdd?: boolean;
}

/** A running agent reports several times within this time. Unit: ms. */
const HEARD_MS = 3000;

export async function planAgent(cluster: Cluster, options: AgentOptions): Promise<Newcomer> {
  const { client, config, status, ca } = cluster;
  const { name, site, group } = choose(cluster, options);
  const groups = [
    group,
    ...config.groups.filter((one) => one !== group && agentsAt(one, site).includes(name)),
  ];
  const isRunning = isHeard(status, name);
  if (isRunning && options.replace !== undefined)
    throw joinError("cannot_invite", `agent ${name} is running`, "power its host off first");
  // The new host would report that it has stopped serving, while the old one may go on.
  if (
    !isRunning &&
    options.replace === undefined &&
    groups.some(({ id }) => mayBeServing(ticketOf(status, id), name))
  )
    throw joinError(
      "cannot_invite",
      `agent ${name} is silent, and its host may still be serving`,
      options.isPartOfAdd
        ? `start that agent, or first replace its host with \`pointsman invite agent --replace ${name}\``
        : `power that host off for good, then give --replace ${name}`,
    );
  const mode = status.groups.find((one) => one.group.id === group.id)?.group.mode;
  if (group.fence.kind === "none" && mode !== "observe" && ticketOf(status, group.id)?.status !== "held")
    throw joinError(
      "cannot_invite",
      `${group.id} has no primary, so an agent would block its traffic`,
      `first make the serving site primary, with \`pointsman switchover ${group.id} --to SITE\``,
    );
  const guardedIn = (now: StatusReport): Guarded[] =>
    groups.map((one) =>
      guardedOf(one, site, {
        ...(one === group && options),
        serving: servingSiteOf(status, one.id),
        known: knownPorts(now, one.id, name),
      }),
    );
  const isFurther = isRunning && !isHeard(status, name, group.id);
  await listAgent(cluster, { name, site, group }, options, true);
  let undo: Undo | null = null;
  return {
    kind: "agent",
    name,
    replaces: options.replace !== undefined,
    keepsKey: isRunning,
    needsFormerKey: isRunning,
    keepsCertificate: isFurther,
    intro: isHeard(status, name, group.id)
      ? [
          `Agent ${name} is running (for a further host, give --name). To bring its file up to date, run this on its host:`,
        ]
      : [
          ...guardedIn(status)
            .slice(0, isFurther ? 1 : undefined)
            .map((one) => describeGuarded(one, site)),
          ...(mode === "observe"
            ? [`Nothing is blocked or moved before \`pointsman enable ${group.id}\`.`]
            : []),
          ...(group.fence.kind === "none"
            ? [`Once it joins, ${group.id} cannot fail over until every site has its agent.`]
            : []),
          isFurther
            ? `Run this on the host of agent ${name}, at site ${site}:`
            : `Run this on the service's host at site ${site}, which becomes agent ${name}:`,
        ],
    unfinished: isHeard(status, name, group.id)
      ? `agent ${name} may still need a reload`
      : `${group.id} cannot fail over until agent ${name} runs: invite it again, or see \`pointsman config rollback\``,
    hostsAt: () => [],
    async offer() {
      const view = await viewOf(client);
      const isStandby = groups.every(({ id }) => {
        const ticket = ticketOf(view.status, id);
        return ticket?.status === "held" && ticket.site !== site && ticket.lease !== undefined;
      });
      const tlsMode = config.tls?.mode ?? "require";
      return {
        kind: "agent",
        name,
        cluster: config.cluster,
        ca,
        witnesses: votersIn(view),
        site,
        tlsMode,
        groups: guardedIn(view.status),
        checked: checkedOn(view.config, groups, site),
        isRunning,
        keepsCertificate: isFurther,
        isObserved: mode === "observe",
        isStandby,
        isFirst: groups.every((one) => isFirstSite(view.status, one, site)),
      };
    },
    async admit() {
      undo = (await listAgent(cluster, { name, site, group }, options, false)) ?? undo;
    },
    async dismiss() {
      const { config: current, status: now } = await viewOf(client);
      if (undo === null) return agentsAt(group, site).includes(name);
      // Without `fence: agent`, another site's agent would never get a lease.
      const needed = group.fence.kind === "none" ? allAgents(current) : [name];
      if (current.version !== undo.baseVersion || needed.some((one) => isHeard(now, one, group.id)))
        return false;
      await client.applyConfig({
        ...undo,
        by: options.by,
        despiteTrial: true,
        reason: `agent ${name} did not join`,
      });
      return true;
    },
    inUse: async () => (isHeard((await viewOf(client)).status, name) ? `an agent ${name} is running` : null),
    async complete(host) {
      if (isHeard(await client.status(), name, group.id)) return null;
      // A new machine with a database waits for a person's word, which --replace has given. Others are refused.
      if (options.replace !== undefined && groups.some(({ data }) => data !== undefined))
        await client
          .rejoin({ group: group.id, site, acceptHost: host, by: options.by })
          .catch(() => undefined);
      return `${status.witness} has not heard from agent ${name}`;
    },
    summary: async (host) => {
      const result = `Agent ${name} ${isFurther ? `has taken ${group.id}` : isRunning ? "is updated" : "has joined"} at ${host}.`;
      const fences = unequalFences(await client.status(), group.id, name);
      if (options.isPartOfAdd) return { result, remarks: fences, next: null };
      const { remarks, next } = nextSteps(await viewOf(client), group.id, options);
      return { result, remarks: [...fences, ...remarks], next };
    },
  };
}

interface Choice {
  readonly name: string;
  readonly site: SiteId;
  readonly group: GroupConfig;
}

function choose({ config, status }: View, options: AgentOptions): Choice {
  if (config.groups.length === 0)
    throw joinError("cannot_invite", "the cluster has no group", "`pointsman add` adds one, with its agents");
  const named = options.replace ?? options.name;
  const home = named === undefined ? null : siteOfAgent(config, named);
  if (options.replace !== undefined && home === null)
    throw joinError(
      "cannot_invite",
      `no group is fenced by an agent ${named}`,
      "`pointsman agents` lists them",
    );
  const site = options.site === undefined ? home : siteId(options.site);
  const here = config.groups.filter(({ sites }) => sites.some((at) => at.site === site));
  if (site === null || here.length === 0)
    throw usageError(
      `--site is ${site ?? "missing"}: give one of ${config.sites.map(({ id }) => id).join(", ")}`,
    );
  const group = chooseGroup(here, site, options);
  if (group.fence.kind === "exec")
    throw joinError(
      "cannot_invite",
      `${group.id} is fenced by a hook, which agents would replace`,
      "if you want that, first set `fence: agent` with `pointsman config apply`",
    );
  const listed = agentsAt(group, site);
  const silent = listed.filter((one) => !isHeard(status, one, group.id));
  if (named === undefined && silent.length > 1)
    throw usageError(`--name is missing: give one of ${silent.join(", ")}`);
  return { name: named ?? silent[0] ?? listed[0] ?? site, site, group };
}

function chooseGroup(
  here: readonly GroupConfig[],
  site: SiteId,
  { group, replace, name }: AgentOptions,
): GroupConfig {
  const ids = here.map(({ id }) => id);
  const found = here.find((one) =>
    group !== undefined
      ? one.id === group
      : here.length === 1 || agentsAt(one, site).includes(replace ?? name ?? ""),
  );
  if (found !== undefined) return found;
  if (group !== undefined)
    throw new CliError(EXIT.refused, "unknown_group", `at site ${site}, ${unknownGroupText(group, ids)}`);
  throw usageError(`name the group, as in: pointsman invite agent ${ids[0]} --site ${site}`);
}

export function isHeard({ agents }: StatusReport, name: string, group?: string): boolean {
  const heard = agents.find(({ agent, ageMs }) => agent === name && ageMs < HEARD_MS);
  return heard !== undefined && (group === undefined || heard.groups.some((one) => one.group === group));
}

function ticketOf({ groups }: StatusReport, id: string): Ticket | undefined {
  return groups.find(({ group }) => group.id === id)?.group.ticket;
}

function servingSiteOf({ groups }: StatusReport, id: string): string | undefined {
  const { ticket, observed } = groups.find(({ group }) => group.id === id)?.group ?? {};
  return ticket?.site ?? observed?.site ?? undefined;
}

function mayBeServing(ticket: Ticket | undefined, name: string): boolean {
  return ticket?.lease?.agents.includes(name) === true && ticket.ungated?.agents.includes(name) !== true;
}

/** The configuration from before a change, and the version that the change made. */
type Undo = Awaited<ReturnType<typeof editedConfig>>;

/** Takes the path of `config apply`, with its trial. Null: nothing was changed. */
async function listAgent(
  { client }: Cluster,
  { name, site, group: { id } }: Choice,
  { by, despiteTrial }: AgentOptions,
  isDryRun: boolean,
): Promise<Undo | null> {
  const { config, status } = await viewOf(client);
  const group = findGroup(config, id);
  const byHand = joinError(
    "cannot_invite",
    `agent ${name} cannot be added to groups.${id} as that is written`,
    "set `fence: agent` and `agents` with `pointsman config apply`, and repeat this command",
  );
  if (group === undefined || group.fence.kind === "exec") throw byHand;
  if (agentsAt(group, site).includes(name)) return null;
  // The first site's agent implies one at every other site, which gives way if it has never run.
  const isImplied = group.sites.some((at) => at.site === site && at.agents === undefined);
  const hasRun =
    status.agents.some(({ agent }) => agent === site) || mayBeServing(ticketOf(status, id), site);
  const agents = [...(isImplied && !hasRun ? [] : agentsAt(group, site)), name];
  const fence = agentFence(group, {});
  let before = "";
  const edited = await editedConfig(client, (yaml) => {
    before = yaml.toString({ lineWidth: 0 });
    const path = ["groups", id, "sites", site];
    if (!isMap(yaml.getIn(path))) throw byHand;
    if (group.fence.kind === "none") yaml.setIn(["groups", id, "fence"], yaml.createNode(fence));
    const value = needsOneAgent(group, site) ? { any: agents } : agents;
    if (agents.join() !== site) yaml.setIn([...path, "agents"], yaml.createNode(value, { flow: true }));
  });
  const proposal = {
    ...edited,
    baseVersion: config.version,
    by,
    despiteTrial,
    reason: `agent ${name} joins`,
  };
  const { refusal, differences } = await client.tryConfig(proposal);
  // A YAML alias may carry the edit into other groups.
  if (differences.some((one) => one.group !== null && one.group !== id)) throw byHand;
  if (refusal !== null) {
    const remedy = refusal.code === "trial_failed" ? ". Correct that, or invite with --despite-trial" : "";
    throw new CliError(
      EXIT.refused,
      refusal.code,
      `agent ${name} cannot be added: ${refusal.message}${remedy}`,
    );
  }
  if (isDryRun) return null;
  await client.applyConfig(proposal);
  return { ...edited, document: before, baseVersion: config.version + 1 };
}

function nextSteps(
  { config, status }: View,
  id: string,
  { group: named, virtualAddress, ports, units }: AgentOptions,
): Omit<Summary, "result"> {
  const group = findGroup(config, id);
  const bare = group?.sites.find(({ site }) =>
    agentsAt(group, site).some((one) => !isHeard(status, one, id)),
  );
  if (bare === undefined) return { remarks: [], next: "pointsman status" };
  const words = [
    named,
    `--site ${bare.site}`,
    virtualAddress && `--address ${virtualAddress}`,
    ports && `--ports ${ports.map(formatPort).join()}`,
    units && `--units ${shellWord(units.join())}`,
  ];
  return {
    remarks: [`${id} cannot fail over until every agent of site ${bare.site} runs.`],
    next: `pointsman invite agent ${words.filter(Boolean).join(" ")}`,
  };
}

function isFirstSite({ groups }: StatusReport, group: GroupConfig, own: SiteId): boolean {
  const sites = groups.find((one) => one.group.id === group.id)?.sites ?? [];
  const reporting = sites.filter(({ site, targets }) => {
    const keys = agentsAt(group, site).map((agent) => targetKey(group.id, site, agentTarget(agent)));
    return targets.some(({ target, verdict }) => keys.includes(target) && verdict === "up");
  });
  return group.mode === "observe" && reporting.every(({ site }) => site === own);
}
