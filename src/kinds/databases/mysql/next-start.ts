/** The variables of a server that is not running, as its program prints them with `--help --verbose`. */
import { run } from "../programs.js";
import type { Server } from "./server.js";
import type { Row } from "./session.js";

const HELP_MS = 15_000;
const HELP_BYTES_MAX = 2 ** 20;
/** The help's words for what SHOW VARIABLES shows. */
const VALUES = new Map([
  ["TRUE", "ON"],
  ["FALSE", "OFF"],
  ["(No default value)", ""],
]);

/** `command`: the server's program, with its options. A plugin's name is a variable too. */
export async function printedVariables(command: readonly string[]): Promise<Row> {
  const limits = { timeoutMs: HELP_MS, outputLimit: HELP_BYTES_MAX };
  const help = await run("reading the server's variables", [...command, "--help", "--verbose"], limits);
  const [, table = ""] = /^-{9,} -{9,}\n(.*)/ms.exec(help) ?? [];
  return Object.fromEntries(
    [...table.matchAll(/^([\w-]+) *(.*)/gm)].map(([, name = "", value = ""]) => [
      name.replaceAll("-", "_"),
      VALUES.get(value) ?? value,
    ]),
  );
}

/** The variables that the server's next start would have, without those of MySQL's SET PERSIST. */
export async function nextVariables(server: Server): Promise<Row> {
  // The program would write a trial file in the data directory, and pass for the server while it works there.
  const command = [...(await server.owner()).prefix, ...(await server.command()), "--datadir=/nonexistent"];
  const printed = await printedVariables(command);
  const { ssl, default_time_zone, lower_case_table_names, character_set_server, collation_server } = printed;
  if (lower_case_table_names === undefined)
    throw new Error(`${server.dialect.program} has listed no variables`);
  const spell = (name?: string): string | undefined => name?.replace(/^utf8(?=_|$)/, "utf8mb3");
  return {
    ...printed,
    have_ssl: ssl && (ssl === "ON" ? "YES" : "DISABLED"),
    time_zone: default_time_zone || undefined,
    // MySQL takes a missing directory for one that ignores case.
    lower_case_table_names: lower_case_table_names.replace("2", "0"),
    character_set_server: spell(character_set_server),
    collation_server: spell(collation_server),
  };
}
