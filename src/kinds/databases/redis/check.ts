/** What is missing for a failover, each with its remedy. Changes nothing. */
import { realpath, stat } from "node:fs/promises";
import { dirname } from "node:path";
import type { SiteId } from "../../../core/base/ids.js";
import type { HostFault } from "../../../core/model/status/readiness.js";
import { listed } from "../differences.js";
import { DatabaseError } from "../error.js";
import { poll } from "../poll.js";
import { examineAof } from "./aof-watch.js";
import { readSettings } from "./config-file.js";
import { bufferProblem, obstacles } from "./full-sync.js";
import { readMarker } from "./marker.js";
import { readSeal } from "./seal.js";
import type { Server } from "./server.js";
import { type Fields, isRefused, type Session } from "./session.js";
import { expiring, NO_TLS, streamProblem } from "./tls.js";
import { settingDifferences, userFaults } from "./unreplicated.js";
import { storedUsers } from "./users.js";

type Add = (message: string, blocks?: boolean) => void;

/** Samples of what jobs send, for ACL DRYRUN. */
const COMMANDS = [
  "replicaof no one",
  "config set a b",
  "acl setuser a",
  "acl deluser a",
  "function load a",
  "client kill a",
  "client unpause",
  "bgsave",
];

/** The accepted values, of which the first is recommended. */
const REQUIRED = {
  appendonly: ["yes"],
  appendfsync: ["everysec", "always"],
  "replica-read-only": ["yes"],
  loglevel: ["notice", "verbose", "debug"],
};

export function unmetSettings(settings: Fields): (readonly [name: string, wanted: string])[] {
  return Object.entries(REQUIRED)
    .filter(([name, values]) => !values.includes(settings[name] ?? ""))
    .map(([name, [wanted = ""]]) => [name, wanted]);
}

export async function check(server: Server, signal: AbortSignal, isFirst: boolean): Promise<HostFault[]> {
  const faults: HostFault[] = [];
  const add: Add = (message, blocks = false) => void faults.push({ code: "database_setup", message, blocks });
  const cautions = new Set<string>();
  const caution = async (what: string, finding: Promise<string | null>): Promise<void> => {
    const message = await finding.catch((error: Error) => `${what} could not be checked: ${error.message}`);
    if (message !== null) cautions.add(message);
  };
  const addFailure = (error: Error, site: SiteId): void => {
    if (error instanceof DatabaseError && error.code === "database_setup")
      add(error.message, site === server.place.site);
    // A stopped server is no fault of the setup, and its own agent reports it.
    else if (!isRefused(error)) add(`the server at site ${site} could not be checked: ${error.message}`);
  };
  const { kind, config, unit, hosts } = server.config;
  try {
    await Promise.all([server.owner(), server.password(), unit ?? server.program(`${kind}-server`)]);
    const { isSealed } = await readSeal(config).catch(() => {
      throw new Error(`\`config\` is ${config}, which cannot be read: name the server's file`);
    });
    const [file, directory] = await Promise.all([stat(config), stat(dirname(config))]);
    if (!isSealed && directory.uid !== 0 && (file.uid !== directory.uid || (file.mode & 0o200) === 0))
      add(`the agent cannot append to ${config}: make it writable, and give it the owner of its directory`);
  } catch (error) {
    add((error as Error).message, true);
    return faults;
  }
  const own = server.connect(signal);
  const compare = async (session: Session | null, source: Session, site: SiteId): Promise<void> => {
    if (!(await source.info()).isPrimary) return;
    await caution("the settings", settingDifferences(server, session, source, site).then(settingsProblem));
    const addAll = (found: readonly HostFault[]): null => {
      faults.push(...found);
      return null;
    };
    await caution("the users", userFaults(server, session, source, site).then(addAll));
  };
  const checkSource = async (site: SiteId): Promise<void> => {
    const source = await server.connect(signal, server.address(site), 2000);
    // A standby stays stopped until its group is enabled.
    if (await own.then(() => false, isRefused)) return compare(null, source, site);
    // A failure of this site's server is reported below.
    const ours = await own.then((session) => session.info()).catch(() => null);
    if (ours === null) return;
    for (const message of await obstacles(server, ours, source, site)) add(message);
    const session = await own;
    await caution("TLS", streamProblem(server, session, site, signal));
    if (!ours.isPrimary) await compare(session, source, site);
  };
  const checkOwn = async (session: Session): Promise<void> => {
    await checkServer(server, session, add);
    if (faults.some(({ blocks }) => blocks)) return;
    await caution(config, restartProblem(server));
    await caution("the append-only file", requireAofState(server, session));
    await caution("the certificates", expiring(server, session));
    await caution("the buffer for replicas", bufferProblem(session));
  };
  await Promise.all([
    own
      .then(checkOwn)
      .catch(async (error) => {
        if (!isRefused(error)) throw error;
        if (await listensElsewhere(server, signal))
          add(
            `the server runs, but not at ${hosts[server.place.site]}: correct \`hosts\`, or \`bind\` and \`port\` in ${config}`,
            true,
          );
      })
      .catch((error) => addFailure(error, server.place.site)),
    ...(isFirst ? [] : server.others).map((site) =>
      checkSource(site).catch((error) => addFailure(error, site)),
    ),
  ]);
  for (const message of [...cautions].sort())
    faults.push({ code: "database_caution", message, blocks: false });
  return faults;
}

function settingsProblem(differences: readonly string[]): string | null {
  if (differences.length === 0) return null;
  return `a move would change settings (${listed(differences)}): align them in each server's file, and use \`CONFIG SET\` or restart`;
}

/** A reading takes an unknown state for a sound one, so that it blocks no failover. */
async function requireAofState({ config: { data } }: Server, session: Session): Promise<null> {
  // A rewrite may replace the files during the first look.
  await examineAof(session, data).catch(() => examineAof(session, data));
  return null;
}

/** What the running server has, but would lose at a restart because its configuration file lacks it. */
async function restartProblem({ config: { config, user } }: Server): Promise<string | null> {
  const [{ appendonly }, { users, file }] = [await readSettings(config), await storedUsers(config)];
  const missing = appendonly?.toLowerCase() === "yes" ? [] : ["`appendonly yes`"];
  if (!users.has(user))
    missing.push(`the user ${user}${file === config ? "" : ` (which belongs in ${file})`}`);
  return missing.length === 0 ? null : `a restart would lose ${missing.join(" and ")}: add that to ${config}`;
}

/** A server that is starting or ending refuses connections only for a moment. */
async function listensElsewhere(server: Server, signal: AbortSignal): Promise<boolean> {
  return !(await poll(async () => !(await server.isRunning()) || server.listens(signal), signal, 1000));
}

async function checkServer(server: Server, session: Session, add: Add): Promise<void> {
  const { config, data, user } = server.config;
  const { fields, run, isPrimary } = await session.info();
  const settings = await session.settings("dir", "append*", "log*", "replica-read-only", "tls-replication");
  const paths = [
    ["data", data, settings["dir"]],
    ["config", config, fields["config_file"]],
  ] as const;
  for (const [key, written, used = ""] of paths)
    if ((await realpath(written).catch(() => written)) !== (await realpath(used).catch(() => used)))
      add(`\`${key}\` is ${written}, but the server uses ${used || "none"}: correct it`, true);
  for (const [name, wanted] of unmetSettings(settings))
    add(`${name} is ${settings[name]}: run \`CONFIG SET ${name} ${wanted}\`, and then set it in ${config}`);
  if (!settings["logfile"])
    add(
      `without a log, a restarted replica may need \`rejoin --discard\`: set \`logfile\` in ${config}, and restart`,
    );
  if (fields["aof_last_bgrewrite_status"] !== "ok")
    add("the append-only file could not be rewritten, as a full sync requires: see the server's log");
  if (settings["tls-replication"] === "yes" && !server.config.tls) add(NO_TLS, true);
  // A list of all subscribers could exceed the limit for a reply.
  const [, sentinels] = await session.call<[string, number]>("PUBSUB", "NUMSUB", "__sentinel__:hello");
  if (sentinels > 0)
    add(
      "Sentinel monitors this server, and would also fail it over: run `SENTINEL REMOVE` at every Sentinel",
      true,
    );
  for (const command of COMMANDS) {
    const answer = await session.call("ACL", "DRYRUN", user, ...command.split(" "));
    if (answer !== "OK") return add(`${answer}: give ${user} \`+@all\``);
  }
  if (isPrimary && (await readMarker(session))?.branch.startsWith(run) && !(await readSeal(config)).isSealed)
    add(`the server would start writable: end ${config} with \`include "${config}.pointsman"\``);
}
