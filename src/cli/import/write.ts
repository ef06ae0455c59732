/** Reads keepalived.conf, and writes what is imported from it into one folder. */
import { join } from "node:path";
import { parseAgentConfig } from "../../config/agent-file.js";
import { parseConfig } from "../../config/config.js";
import { readConfigText } from "../../config/read-file.js";
import { type ConfigProblem, formatProblem } from "../../schema/problem.js";
import { printable } from "../../text/terminal.js";
import { CliError, EXIT } from "../exit-codes.js";
import { agentLines, agentPath, allowFirstStart, CONFIG_NAME, witnessLine } from "../setup/first-start.js";
import { refuseToReplace, save } from "../setup/tls-folder.js";
import { type ImportOptions, importKeepalived } from "./keepalived.js";
import { readKeepalivedConf, statementsOf, takeItems } from "./keepalived-conf.js";
import { notesOn } from "./keepalived-notes.js";

/** Overwrites nothing, and writes nothing that the checks would refuse. Throws `CliError`. */
export async function writeImported(
  file: string,
  options: ImportOptions,
  out: string,
): Promise<{
  readonly files: readonly string[];
  readonly notes: readonly string[];
  readonly commands: readonly string[];
}> {
  const refusal = (message: string): CliError =>
    new CliError(EXIT.config, "import_failed", printable(`${message}; nothing was written`));
  // Keepalived reads bytes, so comments come in any encoding.
  const text = await readConfigText(file, { anyEncoding: true });
  if (typeof text !== "string") throw refusal(formatProblem(text));
  const conf = readKeepalivedConf(text);
  if (!Array.isArray(conf))
    throw refusal(`${file}:${conf.line}: ${conf.problem}. \`keepalived -t\` checks the file`);
  const imported = importKeepalived(conf, options);
  if (imported === null) {
    const items = statementsOf(conf, "vrrp_instance").flatMap(({ block }) =>
      takeItems(block, "virtual_ipaddress"),
    );
    const [why = ""] = notesOn(items.slice(0, 1));
    throw refusal(
      `${file} has no vrrp_instance with an interface and a virtual_ipaddress. ${why && `${why} `}If it includes other files, give them as one: cat FILES | pointsman import -`,
    );
  }
  const configFile = join(out, CONFIG_NAME);
  const additions = join(out, "keepalived-additions.conf");
  const agents = imported.agents.map(({ name, text }) => [agentPath(out, name), text] as const);
  const validated = [
    parseConfig(imported.configuration, configFile),
    ...agents.map(([path, text]) => parseAgentConfig(text, path)),
  ];
  const [error] = validated.flatMap((one): readonly ConfigProblem[] =>
    one.kind === "refused" ? one.errors : [],
  );
  if (error !== undefined)
    throw refusal(
      `${file} does not yield a valid configuration: ${error.path} ${error.message}${error.value === null ? "" : ` (${error.value})`}. ${error.remedy}`,
    );
  const texts = new Map([[configFile, imported.configuration], ...agents, [additions, imported.additions]]);
  for (const path of texts.keys()) await refuseToReplace(path, "give another folder with --out");
  for (const [path, content] of texts) await save(path, content, 0o644);
  const names = imported.agents.map(({ name }) => name);
  await allowFirstStart(out, names);
  const commands = [
    ...names.flatMap((name) => agentLines(out, name, `root@HOST-OF-${name}`)),
    ...imported.witnesses.map(({ id, host }) =>
      witnessLine(out, id, `root@${options.witnesses === undefined ? `HOST-OF-${id}` : host}`),
    ),
  ];
  const last = [
    `On a computer that serves nothing, make the certificates, and copy them as it says: pointsman tls init ${configFile}`,
    "Run the commands below. Each group only observes: nothing is blocked or moved before `pointsman enable GROUP`.",
    `When the agents hold the lease after that, add the lines of ${additions} to keepalived.conf on every host.`,
  ];
  return { files: [...texts.keys()], notes: [...imported.notes, ...last], commands };
}
