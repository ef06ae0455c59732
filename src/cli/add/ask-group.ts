/** The dialogue of `add`: `init`'s questions about the service, and those that only a running cluster raises. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { type ClusterConfig, findGroup } from "../../core/model/config.js";
import type { TsigKeyRef } from "../../kinds/routes/rfc2136/spec.js";
import type { Cli } from "../../text/terminal.js";
import { listed } from "../../text/words.js";
import { askWrites } from "../setup/ask-writes.js";
import { askService, type Known, labelOf, NAME_QUESTION, sayTo } from "../setup/dialogue.js";
import { needsAgents, type Service, withKeyAt } from "../setup/guided-file.js";
import { ETC } from "../setup/options.js";
import { type Prompter, refuse } from "../setup/prompt.js";
import { QUESTIONS, requireCounts, type ServiceOptions } from "../setup/questions.js";
import { lastAgentOf } from "./former-agents.js";
import { agentsOf, siteOfHost } from "./neighbours.js";

export interface GroupOptions extends ServiceOptions {
  readonly name?: string;
  readonly agents?: string;
}

export interface NewGroup extends Service {
  readonly id: string;
  readonly units: readonly string[];
  /** By site; absent: the group is unfenced. */
  readonly agents?: ReadonlyMap<string, string> | undefined;
}

interface Asking {
  readonly config: ClusterConfig;
  /** The versions before `config`, the newest first. */
  readonly earlier: readonly ClusterConfig[];
  readonly options: GroupOptions;
  readonly prompter: Prompter;
}

/** Throws `CliError`. */
export async function askGroup(move: string, asking: Asking, cli: Cli): Promise<NewGroup> {
  const { config, options, prompter } = asking;
  const keys = keysOf(config);
  const keyPath = keys.keys().next().value ?? join(ETC, "tsig.key");
  const known: Known = {
    askOrder: (current) => askOrder(asking, current),
    keyNameIn: (file) => keys.get(file)?.name,
  };
  const tryHosts = (site: string, hosts: readonly string[]): void => {
    for (const host of hosts) {
      const actual = siteOfHost(config, host) ?? site;
      if (actual !== site)
        refuse(
          `${host} is at site ${actual}, not ${site}. The first of --sites must be the one that serves.`,
        );
    }
  };
  const talk = { move, options, prompter, say: sayTo(cli), keyPath, tryHosts, known };
  const found = await askService(talk);
  const id = await askId(asking, move);
  const service = { ...found, ...(await askWrites(talk, found, options.units)) };
  const group = {
    ...service,
    id,
    agents: needsAgents(service) ? await askAgents(asking, id, service) : undefined,
  };
  const { route } = service;
  return route === undefined
    ? group
    : withKeyAt(group, await placeOfKey(route.key.secretFile, [...keys.keys()], id));
}

function askOrder(
  { config, options, prompter }: Asking,
  current: readonly string[],
): Promise<readonly [string, ...string[]]> {
  const ids: readonly string[] = config.sites.map(({ id }) => id);
  const serving = siteOfHost(config, options.serving ?? current[0] ?? "");
  const usual = ids.toSorted((one, other) => Number(other === serving) - Number(one === serving));
  const parse = (text: string): readonly [string, ...string[]] => {
    const sites = QUESTIONS.sites.parse(text);
    const unknown = sites.find((site) => !ids.includes(site));
    if (unknown !== undefined) refuse(`The cluster has no site ${unknown}, only ${listed(ids)}.`);
    return sites;
  };
  const text = "Sites of the service, the one that serves now first?";
  return prompter.ask({ ...QUESTIONS.sites, text, parse }, usual.join(), options.sites?.join());
}

function askId({ config, options, prompter }: Asking, move: string): Promise<string> {
  const isFree = (id: string): boolean => findGroup(config, id) === undefined;
  const parse = (text: string): string => {
    const id = QUESTIONS.cluster.parse(text);
    return isFree(id) ? id : refuse(`The cluster has a service ${id} already: give another name.`);
  };
  const label = labelOf(move);
  const usual = label !== undefined && isFree(label) ? label : undefined;
  return prompter.ask({ ...QUESTIONS.name, text: NAME_QUESTION, parse }, usual, options.name);
}

/** Asks only where the configuration does not tell whether the host has an agent. */
async function askAgents(
  { config, earlier, options, prompter }: Asking,
  group: string,
  { sites }: Service,
): Promise<ReadonlyMap<string, string>> {
  const given = options.agents?.split(",").map((name) => name.trim());
  requireCounts(
    { agents: given },
    sites.map(({ id }) => id),
  );
  const agents = new Map<string, string>();
  const configs = [config, ...earlier];
  for (const [at, { id, hosts }] of sites.entries()) {
    const atSite = [...new Set(configs.flatMap((one) => agentsOf(one, id)))];
    const parse = (text: string): string => {
      const name = QUESTIONS.cluster.parse(text);
      const isElsewhere = config.sites.some(
        (site) => site.id !== id && agentsOf(config, site.id).includes(name),
      );
      return isElsewhere || [...agents.values()].includes(name)
        ? refuse(`Agent ${name} is at another site.`)
        : name;
    };
    const text = `Agent on ${listed(hosts)}: ${atSite.join(", ")}, or a name for a new one?`;
    const certain = atSite.length === 0 ? id : lastAgentOf(configs, id, hosts);
    agents.set(
      id,
      await prompter.ask({ ...QUESTIONS.agents, text, parse }, `${group}-${id}`, given?.[at] ?? certain),
    );
  }
  return agents;
}

/** The DNS keys that the witnesses have, by path. */
function keysOf({ groups }: ClusterConfig): ReadonlyMap<string, TsigKeyRef> {
  const keys = groups.flatMap(({ route }) =>
    route.flatMap((one) => ("key" in one && one.key !== null && "algorithm" in one.key ? one.key : [])),
  );
  return new Map(
    keys.flatMap((key) => (key.secret.kind === "file" ? [[key.secret.path, key] as const] : [])),
  );
}

/** Where the witnesses have that key, or should get it. */
async function placeOfKey(file: string, installed: readonly string[], group: string): Promise<string> {
  const key = await readFile(file, "utf8");
  for (const path of installed) if ((await readFile(path, "utf8").catch(() => null)) === key) return path;
  return file.startsWith(`${ETC}/`) ? file : join(ETC, `${group}.tsig.key`);
}
