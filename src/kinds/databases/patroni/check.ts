/** Finds what a member lacks: PostgreSQL's own needs, and Patroni's. */

import { realpath } from "node:fs/promises";
import type { HostFault } from "../../../core/model/status/readiness.js";
import { check as checkServer } from "../postgresql/check.js";
import type { Session } from "../postgresql/session.js";
import { cautions } from "./cautions.js";
import { AccessDenied, asksAgent, type Dynamic } from "./cluster.js";
import type { PatroniConfig } from "./file.js";
import type { Member } from "./member.js";

/** What makes the agent unable to manage this member; null: nothing. */
export async function whyUnusable(member: Member, { config, data }: PatroniConfig): Promise<string | null> {
  const { postgresql } = member.file;
  const { site } = member.place;
  const real = (path = ""): Promise<string> => realpath(path).catch(() => path.replace(/\/$/, ""));
  if (postgresql === undefined)
    return `\`config\` is ${config}, which is not a YAML file with \`name\`, \`restapi.listen\` and \`postgresql.listen\`: correct it, and reload the agent`;
  if ((await real(postgresql.data_dir)) !== (await real(data)))
    return `\`data\` is ${data}, but ${config} has \`data_dir: ${postgresql.data_dir}\`: write the same full path in both`;
  if (member.peers.length === member.membersAt(site).length)
    return `\`hosts.${site}\` lacks this member's \`connect_address\`, ${postgresql.connect_address}: add it`;
  return null;
}

export async function check(member: Member, config: PatroniConfig, sql: Session): Promise<HostFault[]> {
  const fault = (message: string, blocks = false): HostFault => ({ code: "database_setup", message, blocks });
  const why = await whyUnusable(member, config);
  if (why !== null) return [fault(why, true)];
  const [ofServer, ofPatroni, risks] = await Promise.all([
    checkServer(member, sql, false),
    checkPatroni(member, config, sql).catch((error: Error) => error.message),
    cautions(member, config.config).catch((error: Error) => [
      `Patroni's file could not be checked: ${error.message}`,
    ]),
  ]);
  return [
    ...ofServer,
    ...(ofPatroni === null ? [] : [fault(ofPatroni)]),
    ...risks.map((message) => ({ ...fault(message), code: "database_caution" })),
  ];
}

async function checkPatroni(member: Member, { config }: PatroniConfig, sql: Session): Promise<string | null> {
  const { cluster, daemon } = member;
  await daemon.program("patronictl");
  cluster.takeOver(await cluster.loaded());
  const isFound = (await daemon.find()) !== null;
  // This request changes nothing, but tests the login.
  const answer = await cluster.ask("PATCH", "/config", { pointsman: null }).catch((error: Error) => error);
  // A standby runs without Patroni during a rejoin.
  if (
    !isFound &&
    (typeof answer === "string" || (await sql.holds("NOT pg_is_in_recovery()").catch(() => false)))
  )
    return `Patroni's process was not found: it must run as \`patroni ${config}\`, as the owner of \`data\``;
  if (answer instanceof Error) {
    if (answer instanceof AccessDenied)
      return `${answer.message}: allow this host under \`restapi\` in ${config}, and reload Patroni and the agent`;
    return isFound ? `Patroni's settings could not be checked (${answer.message}): see ${daemon.log}` : null;
  }
  const dynamic: Dynamic = JSON.parse(answer);
  if (dynamic.postgresql?.use_slots === false)
    return "use_slots is off, so no site can follow another: run `patronictl edit-config -s postgresql.use_slots=true`";
  if (!asksAgent(dynamic) && (await member.hasLed()))
    return "`postgresql.pre_promote` has been removed, so Patroni may promote without the lease: reload the agent to restore it";
  return null;
}
