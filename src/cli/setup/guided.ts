/**
 * The guided `init`: holds the dialogue, and installs the first witness.
 *
 * The configuration is written first, and all later steps follow from it. So a repeated run asks nothing, and only does
 * what is left.
 */
import { readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { stringify } from "yaml";
import { AdminClient } from "../../client/admin-client.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { shellWord } from "../../io/exec/shell-word.js";
import { pathsIn } from "../../io/tls/credentials.js";
import { columns } from "../../text/table.js";
import type { Cli } from "../../text/terminal.js";
import { noteBlockedPorts } from "../check/firewall/witness.js";
import { loadConfigOrThrow } from "../load-config.js";
import { pathExists } from "../path-exists.js";
import { describeLogin, ensureDashboardLogin } from "./dashboard-login.js";
import { askSetup, CONFIRM_NOTE, requireValid, sayTo } from "./dialogue.js";
import { guidedFile, movedIn, NO_FENCE, withKeyAt } from "./guided-file.js";
import { Machine } from "./machine.js";
import { ETC, TLS_FOLDER } from "./options.js";
import { type InitOptions, needsTieBreaker } from "./questions.js";
import { createFolder, refuseToReplace } from "./tls-folder.js";

const IN_USE = "this machine is already set up. To add a service to its cluster, use `pointsman add`";

const DATA_LOST =
  "this machine's witness has no data. If its cluster still runs, use `pointsman invite witness --replace` on another witness; to start over, move this file away";

/** `wanted`: the name or address, if the command line has it. Throws `CliError`. */
export async function guidedInit(wanted: string | undefined, options: InitOptions, cli: Cli): Promise<void> {
  const machine = await Machine.open("witness", options.out, options.dir);
  const { paths } = machine;
  const begun = movedIn(await readFile(paths.config, "utf8").catch(() => ""));
  const isRepeated = begun !== undefined && begun === (wanted ?? begun);
  // A repeated run no longer knows the units, so `join` asks for them.
  const units = isRepeated ? [] : await writeConfig(machine, wanted, options, cli);
  const config = await loadConfigOrThrow(paths.config);
  const [witness, ...others] = config.witnesses;
  // A witness that joined has the same first line.
  if (witness === undefined || others.length > 0)
    return refuseToReplace(paths.config, (await machine.hasData()) ? IN_USE : DATA_LOST);
  if (isRepeated)
    cli.note(
      `Continuing with the earlier answers in ${paths.config}; change them with \`pointsman config apply\`.`,
    );
  if (!(await machine.hasData())) await installCertificates(machine, config, witness.id, options.admin);

  await noteBlockedPorts(witness, witness.peers, cli);
  const client = new AdminClient({ address: paths.socket });
  const isReady = async (): Promise<boolean> => (await client.getConfig()).version > 0;
  await machine.start(machine.witnessUnit(witness.id), isReady, cli.note);
  const { version } = await client.getConfig();
  if (version > config.version) return refuseToReplace(paths.config, IN_USE);

  const dashboard =
    witness.dashboard == null ? null : await ensureDashboardLogin(machine, client, witness.dashboard);

  const next = nextCommands(machine, config, units);
  const observed = config.groups.map(({ id }) => id).join(", ");
  const notes = [
    `${witness.id} runs at ${witness.peers[0]}. It only observes ${observed}: nothing changes until you enable it.`,
    CONFIRM_NOTE,
    ...(hasAgents(config) ? [] : [NO_FENCE]),
    ...(dashboard === null ? [] : [describeLogin(dashboard)]),
    options.dir === undefined
      ? `Copy ${paths.authority} to your secret store: replacing this machine needs it.`
      : `When all machines have joined, move ${paths.authority} to your secret store: it can issue any identity.`,
  ];
  if (options.json) {
    const [files, commands] = [[paths.config, paths.tls, paths.authority], next.map(([command]) => command)];
    cli.json({ cluster: config.cluster, witness: witness.id, files, commands, notes, dashboard });
  } else cli.out([...notes, "", "Next:", ...columns(next).map((line) => `  ${line}`)].join("\n"));
}

/** Resolves with the units that may run only at the primary. */
async function writeConfig(
  machine: Machine,
  wanted: string | undefined,
  options: InitOptions,
  cli: Cli,
): Promise<readonly string[]> {
  const { paths } = machine;
  await refuseToReplace(paths.config, IN_USE);
  const data = (await machine.hasData()) ? [paths.data] : [];
  for (const path of [...data, paths.authority, ...Object.values(pathsIn(paths.tls, "witness"))])
    await refuseToReplace(path, "it belongs to an earlier cluster; move it away if you no longer need that");
  const keyPath = join(paths.etc, "tsig.key");
  const setup = await askSetup(wanted, options, keyPath, cli);
  const file = guidedFile(withKeyAt(setup, keyPath));
  requireValid(file, paths.config, sayTo(cli));
  if (setup.route !== undefined) await machine.copySecret(setup.route.key.secretFile, keyPath, "base64");
  await machine.install(paths.config, file, "everyone");
  return setup.units ?? [];
}

async function installCertificates(
  machine: Machine,
  config: ClusterConfig,
  witness: string,
  admin: string,
): Promise<void> {
  const { authority, tls, local } = machine.paths;
  const [from, to] = [pathsIn(join(authority, witness), "witness"), pathsIn(tls, "witness")];
  if (!machine.isStandard && !(await pathExists(local)))
    await machine.install(local, stringify({ tls: { directory: tls } }), "everyone");
  if (await pathExists(to.key)) return;
  if (!(await pathExists(authority))) {
    // The folder appears whole or not at all.
    const draft = `${authority}.unfinished`;
    await rm(draft, { recursive: true, force: true });
    // Agents make their own keys when they join.
    await createFolder(draft, { ...config, groups: [] }, admin);
    await rename(draft, authority);
  }
  for (const part of ["ca", "cert", "key"] as const)
    await machine.install(
      to[part],
      await readFile(from[part], "utf8"),
      part === "key" ? "witness" : "everyone",
    );
}

function hasAgents({ groups }: ClusterConfig): boolean {
  return groups[0]?.fence.kind === "agent";
}

/** Each with a comment. */
function nextCommands(
  { isStandard, paths }: Machine,
  config: ClusterConfig,
  units: readonly string[],
): string[][] {
  const own = config.witnesses[0]?.site ?? null;
  const sites = config.sites.map(({ id }) => id);
  const invite = (words: string, why: string): string[] => [
    `pointsman invite ${words}${paths.authority === join(ETC, TLS_FOLDER) ? "" : ` --dir ${shellWord(paths.authority)}`}`,
    `# ${why}`,
  ];
  return [
    ...(isStandard ? [] : [[`export POINTSMAN_ADDRESS=${shellWord(paths.socket)}`]]),
    ...sites
      .filter((id) => id !== own)
      .map((id) => invite(`witness --site ${id}`, `for a machine at site ${id}`)),
    ...(own === null || !needsTieBreaker(sites)
      ? []
      : [
          invite("witness", `for the tie-breaker, at ${sites.length === 2 ? "a third" : "another"} location`),
        ]),
    ...(hasAgents(config) ? sites : []).map((id) =>
      invite(
        `agent --site ${id}${units.length === 0 ? "" : ` --units ${shellWord(units.join())}`}`,
        `for the service's host at site ${id}`,
      ),
    ),
  ];
}
