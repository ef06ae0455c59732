/** Writes everything for an initial deployment into one folder, with the commands that copy it to the machines. */
import { join } from "node:path";
import { parseAgentConfig } from "../../config/agent-file.js";
import { AGENT_PORT } from "../../config/agent-listen.js";
import { parseConfig } from "../../config/config.js";
import { foundingPath } from "../../config/founding-path.js";
import { shellWord } from "../../io/exec/shell-word.js";
import { TLS_DIRECTORY } from "../../io/tls/credentials.js";
import { isMachine } from "../../io/tls/verify.js";
import type { ConfigProblem } from "../../schema/problem.js";
import { type CliError, usageError } from "../exit-codes.js";
import { copyLines, keepSafe, sshTarget } from "./copy-lines.js";
import { firstFiles, TSIG_FILE } from "./first-files.js";
import { TLS_FOLDER } from "./options.js";
import { type Answers, movesAddress } from "./questions.js";
import { createFolder, type Issued, refuseToReplace, save } from "./tls-folder.js";

/** The result; also its JSON form. */
export interface Deployment {
  readonly files: readonly string[];
  readonly issued: readonly Issued[];
  /** Lines for a shell, which copy the files and start the processes. */
  readonly commands: readonly string[];
  /** What the operator still has to do or know. */
  readonly notes: readonly string[];
}

/** Overwrites nothing, and writes nothing that the checks would refuse. Throws `CliError`. */
export async function writeDeployment(answers: Answers, out: string, admin: string): Promise<Deployment> {
  const { configuration, agents, delegation } = firstFiles(answers);
  const file = join(out, "pointsman.yaml");
  const folder = join(out, TLS_FOLDER);
  const agentFile = (name: string): string => join(out, `agent-${name}.yaml`);
  const parsed = parseConfig(configuration, file);
  if (parsed.kind === "refused") throw refusal(parsed.errors);
  for (const { name, text } of agents) {
    const agent = parseAgentConfig(text, agentFile(name));
    if (agent.kind === "refused") throw refusal(agent.errors);
  }
  const texts = new Map([
    [file, configuration],
    ...agents.map(({ name, text }) => [agentFile(name), text] as const),
  ]);
  for (const path of texts.keys()) await refuseToReplace(path, "give another folder with --out");
  const issued = await createFolder(folder, parsed.config, admin);
  for (const [path, text] of texts) await save(path, text, 0o644);

  const linesOf = (one: Issued): string[] => {
    if (!isMachine(one.kind)) return copyLines([one], TLS_DIRECTORY);
    const agent = agents.find(({ name }) => one.kind === "agent" && name === one.name);
    const at = { ...one, hosts: agent === undefined ? one.hosts : [agent.host] };
    const [from, to, start] =
      agent === undefined
        ? [file, "pointsman.yaml", `systemctl enable --now pointsman@${one.name}`]
        : [agentFile(one.name), "agent.yaml", "systemctl enable --now pointsman-agent"];
    return [
      ...copyLines([at], TLS_DIRECTORY),
      ...(agent === undefined
        ? []
        : [`ssh ${sshTarget(at)} 'umask 077 && cat > ${foundingPath(agent.name)}' < ${shellWord(file)}`]),
      `ssh ${sshTarget(at)} 'umask 022 && cat > /etc/pointsman/${to} && ${start}' < ${shellWord(from)}`,
    ];
  };
  // Agents first: they tell the witnesses which host already has the address. Until the witnesses answer, a copy of
  // their file tells the agents which groups to leave alone.
  const inOrder = [
    ...issued.filter(({ kind }) => kind === "agent"),
    ...issued.filter(({ kind }) => kind !== "agent"),
  ];
  const addresses = parsed.config.witnesses.map((witness) => witness.admin).join(",");
  return {
    files: [...texts.keys(), folder],
    issued,
    commands: [...inOrder.flatMap(linesOf), `export POINTSMAN_ADDRESS=${shellWord(addresses)}`],
    notes: [...routeNotes(answers, delegation), keepSafe(folder)],
  };
}

function routeNotes(answers: Answers, delegation: readonly string[]): string[] {
  if (movesAddress(answers))
    return [
      "Prepare the hosts that serve first, as docs/guides/agents.md says: they need Pointsman and nftables.",
      `Let these hosts reach each other on TCP port ${AGENT_PORT}, so that the primary keeps serving without any witness.`,
    ];
  return [
    delegation.length > 0
      ? [
          "When `pointsman status` shows a primary, delegate the name to the witnesses in its parent zone:",
          ...delegation,
        ].join("\n  ")
      : `Each witness needs the key "pointsman" of your name server in ${TSIG_FILE}; docs/guides/dns.md has the steps.`,
    "A site that is cut off keeps serving clients that still reach it, unless you add agents (docs/guides/agents.md).",
  ];
}

export function refusal(errors: readonly ConfigProblem[]): CliError {
  const lines = errors.map(
    ({ path, message, value, remedy }) =>
      `  ${path} ${message}${value === null ? "" : ` (${value})`}. ${remedy}`,
  );
  return usageError(
    ["these answers do not yield a valid configuration, and nothing was written:", ...lines].join("\n"),
  );
}
