/** `init --witnesses`: writes the files of all machines into one folder, and prints the commands that deploy them. */
import { isIP } from "node:net";
import { join } from "node:path";
import { parseAgentConfig } from "../../config/agent-file.js";
import { AGENT_PORT } from "../../config/agent-listen.js";
import { SERVICE_USER } from "../../config/service-user.js";
import { shellWord } from "../../io/exec/shell-word.js";
import { addressesOf } from "../../io/net/addresses-of.js";
import { formatHostPort } from "../../io/net/host-port.js";
import { TLS_DIRECTORY } from "../../io/tls/credentials.js";
import type { Cli } from "../../text/terminal.js";
import { listed } from "../../text/words.js";
import { answering } from "../check/round-trip.js";
import { usageError } from "../exit-codes.js";
import { type Agent, agentFile, agentsOf } from "./agent-files.js";
import { copyLines, keepSafe, sshTarget } from "./copy-lines.js";
import { askSetup, CONFIRM_NOTE, refusal, requireValid, sayTo } from "./dialogue.js";
import { agentLines, agentPath, allowFirstStart, CONFIG_NAME, witnessLine } from "./first-start.js";
import {
  embeddedZone,
  guidedFile,
  NO_FENCE,
  needsAgents,
  PORTS,
  type Setup,
  withKeyAt,
} from "./guided-file.js";
import { ETC, TLS_FOLDER } from "./options.js";
import type { InitOptions } from "./questions.js";
import { createFolder, type Issued, refuseToReplace, save } from "./tls-folder.js";

const KEY_PATH = `${ETC}/tsig.key`;

/** Overwrites nothing, and writes nothing that the checks would refuse. Throws `CliError`. */
export async function writeDeployment(
  wanted: string | undefined,
  options: InitOptions,
  cli: Cli,
): Promise<void> {
  const { out = ".", dir: folder = join(out, TLS_FOLDER) } = options;
  const file = join(out, CONFIG_NAME);
  const requireFree = (path: string): Promise<void> =>
    refuseToReplace(path, "give another folder with --out");
  await requireFree(file);
  const setup = await askSetup(wanted, options, KEY_PATH, cli);
  const agents = agentsOf(setup);
  refuseSharedAddress(setup, agents);
  if (!options.despiteChecks) await refuseHostsInUse(setup, agents);
  const bySite = new Map<string, string[]>();
  for (const { name, site } of agents)
    if (name !== site) bySite.set(site, [...(bySite.get(site) ?? []), name]);
  const texts = new Map([[file, guidedFile(withKeyAt(setup, KEY_PATH), bySite)]]);
  const config = requireValid(texts.get(file) ?? "", file, sayTo(cli));
  const named = setup.witnesses.flatMap(({ host }) => (isIP(host) === 0 ? host : []));
  const sources = options.despiteChecks ? [] : (await Promise.all(named.map(addressesOf))).flat();
  for (const agent of agents) {
    const [path, text] = [agentPath(out, agent.name), agentFile(agent, setup, config, sources)];
    const parsed = parseAgentConfig(text, path);
    if (parsed.kind === "refused") throw refusal(parsed.errors);
    await requireFree(path);
    texts.set(path, text);
  }
  const issued = await createFolder(folder, config, options.admin);
  for (const [path, text] of texts) await save(path, text, 0o644);
  await allowFirstStart(
    out,
    agents.map(({ name }) => name),
  );

  const keyFile =
    options.keyFile === undefined && options.despiteChecks ? undefined : setup.route?.key.secretFile;
  const linesOf = (one: Issued): string[] => {
    const hosts =
      one.kind === "agent" ? agents.flatMap(({ name, host }) => (name === one.name ? host : [])) : one.hosts;
    const target = sshTarget({ ...one, hosts });
    const lines = copyLines([{ ...one, hosts }], TLS_DIRECTORY);
    if (one.kind === "agent") return [...lines, ...agentLines(out, one.name, target)];
    if (one.kind !== "witness") return lines;
    if (keyFile !== undefined)
      lines.push(
        `ssh ${target} 'umask 077 && cat > ${KEY_PATH} && chown ${SERVICE_USER} ${KEY_PATH}' < ${shellWord(keyFile.replace(`${process.cwd()}/`, ""))}`,
      );
    return [...lines, witnessLine(out, one.name, target)];
  };
  const addresses = config.witnesses.map(({ admin }) => admin).join();
  const commands = [...issued.flatMap(linesOf), `export POINTSMAN_ADDRESS=${shellWord(addresses)}`];
  const notes = [
    ...(setup.route !== undefined && keyFile === undefined
      ? [
          `Each witness needs the key "${setup.route.key.name}" of your name server in ${KEY_PATH}; docs/guides/dns.md has the steps.`,
        ]
      : []),
    ...agentNotes(setup, sources.length === 0 ? named : []),
    CONFIRM_NOTE,
    `The cluster only observes: nothing is blocked or moved before \`pointsman enable ${setup.cluster}\`.`,
    ...delegationNotes(setup),
    keepSafe(folder),
  ];
  const files = [...texts.keys(), folder];
  if (options.json) return cli.json({ files, issued, commands, notes });
  cli.note(`Wrote ${listed(files)}. These commands copy them to the machines and start Pointsman there:\n`);
  cli.out(commands.join("\n"));
  cli.note(`\n${notes.join("\n")}`);
}

/** Only one host can have a virtual address, and it comes and goes there. */
function refuseSharedAddress({ move, witnesses }: Setup, agents: readonly Agent[]): void {
  const [address, prefix] = move.split("/");
  if (prefix === undefined) return;
  const second = agents.find(({ site }, at) => agents[at - 1]?.site === site);
  if (second !== undefined)
    throw usageError(
      `site ${second.site} has several hosts, but only one can have ${move}: give one for each site, or see docs/guides/keepalived.md; nothing was written`,
    );
  if (witnesses.some(({ host }) => host === address))
    throw usageError(
      `--witnesses has ${address}, which is the address that moves: give that machine's own; nothing was written`,
    );
}

/** The printed commands would replace the files and certificates of a cluster that runs there. */
async function refuseHostsInUse({ witnesses }: Setup, agents: readonly Agent[]): Promise<void> {
  const [used] = await answering([
    ...witnesses.map(({ host }) => formatHostPort({ host, port: PORTS.admin })),
    ...agents.map(({ host }) => formatHostPort({ host, port: AGENT_PORT })),
  ]);
  if (used !== undefined)
    throw usageError(
      `something already listens at ${used}, and the commands would overwrite a cluster that runs there: give that cluster the service with \`pointsman add\`, or stop it first; nothing was written`,
    );
}

/** `unresolved`: the witnesses whose addresses are unknown. */
function agentNotes(setup: Setup, unresolved: readonly string[]): string[] {
  if (!needsAgents(setup)) return [NO_FENCE];
  const notes = [
    `The service's hosts need Pointsman and nftables, and must reach each other on TCP port ${AGENT_PORT} (docs/guides/agents.md).`,
  ];
  if (setup.data !== undefined)
    notes.push(
      "Before you run the commands, append `database` to each agent's file (docs/guides/database-files.md).",
    );
  if (!setup.move.includes("/"))
    notes.push(
      "A standby will shut the `ports` in its agent's file, which include 80 and 443. Add any other port that clients use.",
      ...unresolved.map(
        (host) => `Add the address of ${host} to their \`ports.allow\`, or it sees the standby as dead.`,
      ),
    );
  return notes;
}

function delegationNotes(setup: Setup): string[] {
  const zone = embeddedZone(setup);
  if (zone === undefined) return [];
  const lines = [
    "After that, delegate the name to the witnesses in its parent zone:",
    ...zone.nameServers.map((server) => `${setup.move}. NS ${server}.`),
    ...Object.entries(zone.records).map(
      ([server, glue]) => `${server}. ${Object.entries(glue).flat().join(" ")}`,
    ),
  ];
  return [lines.join("\n  ")];
}
