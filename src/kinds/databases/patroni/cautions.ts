/** Finds the settings of Patroni that work while all is well, but put data or a later switch at risk. */
import { realpath } from "node:fs/promises";
import { join, resolve } from "node:path";
import { run } from "../programs.js";
import { PAUSED } from "./cluster.js";
import type { Member } from "./member.js";
import { enabledRewinds } from "./rewinds.js";

const UNTESTED = ["consul", "zookeeper", "exhibitor", "kubernetes", "raft"];

/** Patroni reads a standby's timeline with the replication login, at localhost if the server listens there. */
async function failsAtLocalhost(member: Member): Promise<boolean> {
  const { listen = "", use_unix_socket_repl } = member.file.postgresql ?? {};
  const isLocal = /(^|,)\s*(\*|0\.0\.0\.0|127\.0\.0\.1|localhost)([,:]|$)/.test(listen);
  if (member.security["sslmode"] !== "verify-full" || use_unix_socket_repl || !isLocal) return false;
  const address = { host: "localhost", port: Number(/:(\d+)$/.exec(listen)?.[1] ?? 5432) };
  return member
    .remote(address, (session) => session.run("SELECT"))
    .then(
      () => false,
      ({ message }: Error) => message.includes("does not match host name"),
    );
}

/** `config`: the path of Patroni's file. */
export async function cautions(member: Member, config: string): Promise<string[]> {
  const { file } = member;
  const dynamic = await member.cluster.loaded();
  const found: string[] = [];
  const reload = `in ${config}, and reload the agent`;

  if (await failsAtLocalhost(member))
    found.push(
      "Patroni cannot read this member's timeline, and may never elect it, because the server's certificate does not name localhost: add that name, or set `postgresql.use_unix_socket_repl` and allow that login",
    );
  const { home, prefix } = await member.owner();
  const passFile = member.config.passFile ?? join(home, ".pgpass");
  const real = (path: string): Promise<string> => realpath(path).catch(() => resolve(path));
  if ((await real(passFile)) === (await real(file.postgresql?.pgpass || join(home, "pgpass"))))
    found.push(
      `Patroni overwrites ${passFile} (its \`postgresql.pgpass\`), where the agent needs its password: put that into another file, and name it in \`passFile\``,
    );
  if (dynamic?.pause) found.push(`this site can neither take over nor rejoin while ${PAUSED}`);
  if (dynamic !== null && "bootstrap" in file && !file.bootstrap?.dcs?.standby_cluster)
    found.push(
      `if this site loses its DCS and its data, Patroni creates an empty, writable database: delete \`bootstrap\` ${reload}`,
    );
  const settings = { ...dynamic?.pointsman_suspended, ...dynamic?.postgresql, ...file.postgresql };
  const discards = settings.use_pg_rewind || settings.remove_data_directory_on_diverged_timelines;
  if (discards && member.peers.length > 0 && dynamic !== null && !dynamic.synchronous_mode)
    found.push(
      "after a failover within this site, Patroni discards the old leader's last writes, which are neither counted nor kept: run `patronictl edit-config -s synchronous_mode=true`",
    );
  const overriding = enabledRewinds(file.postgresql);
  if (overriding.length > 0)
    found.push(
      `Patroni may discard a standby's writes uncounted, because its file overrides the agent: move ${overriding.join(" and ")} from ${config} to \`patronictl edit-config\`, and reload Patroni and the agent`,
    );
  const variables = await member.daemon.variables();
  if (variables.length > 0)
    found.push(
      `the agent does not read Patroni's environment (${variables.slice(0, 3).join(", ")}): put those settings ${reload}`,
    );
  if ("citus" in file)
    found.push("Citus is unsupported, because its clusters would not move together: remove `database`");
  const { mode, device = "/dev/watchdog" } = file.watchdog ?? {};
  // Many hosts have the device, but Patroni can use it only if it was given access.
  const mayWrite = (await run("test", [...prefix, "test", "-w", device]).catch(() => null)) !== null;
  const hasWatchdog = mode !== false && mode !== "off" && mayWrite;
  const untested = [...UNTESTED.filter((name) => name in file), ...(hasWatchdog ? ["a watchdog"] : [])];
  if (untested.length > 0)
    found.push(`Pointsman is untested with Patroni and ${untested.join(" or ")}: test a failover yourself`);
  return found;
}
