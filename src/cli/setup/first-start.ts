/**
 * The commands that start a new cluster from its files, for `init --witnesses` and `import`.
 *
 * An agent with a blank disk that reaches nobody cannot tell a new cluster from one in which it is the standby. So its
 * host gets a mark (agent/founding.ts), which must never be deployed a second time. The command reads it through a
 * link that it then deletes, in a folder that git ignores.
 */
import { rm, symlink } from "node:fs/promises";
import { join } from "node:path";
import { foundingPath } from "../../config/founding-path.js";
import { shellWord } from "../../io/exec/shell-word.js";
import { DEFAULTS } from "../../schema/defaults.js";
import { ETC } from "./options.js";
import { save } from "./tls-folder.js";

export const CONFIG_NAME = "pointsman.yaml";

const LINKS = "first-start";

export function agentPath(out: string, agent: string): string {
  return join(out, `agent-${agent}.yaml`);
}

/** Throws `CliError`. */
export async function allowFirstStart(out: string, agents: readonly string[]): Promise<void> {
  for (const agent of agents) {
    await save(join(out, LINKS, ".gitignore"), "*\n", 0o644);
    await rm(linkOf(out, agent), { force: true });
    await symlink(join("..", CONFIG_NAME), linkOf(out, agent));
  }
}

/** `target`: the ssh destination. The fence is only enabled, because its unit is for the next boot. */
export function agentLines(out: string, agent: string, target: string): string[] {
  const { dataDir } = DEFAULTS.agent;
  const link = shellWord(linkOf(out, agent));
  const start =
    "pointsman agent units && systemctl enable pointsman-fence && systemctl enable --now pointsman-agent";
  return [
    `ssh ${target} 'mkdir -p ${dataDir} && cat > ${foundingPath(dataDir)}' < ${link} && rm ${link}`,
    `ssh ${target} 'umask 022 && cat > ${ETC}/agent.yaml && ${start}' < ${shellWord(agentPath(out, agent))}`,
  ];
}

export function witnessLine(out: string, witness: string, target: string): string {
  const start = `systemctl enable --now pointsman@${witness}`;
  return `ssh ${target} 'umask 022 && cat > ${ETC}/${CONFIG_NAME} && ${start}' < ${shellWord(join(out, CONFIG_NAME))}`;
}

function linkOf(out: string, agent: string): string {
  return join(out, LINKS, `agent-${agent}`);
}
