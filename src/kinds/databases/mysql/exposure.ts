/** Where the server will listen, and whether the guided setup of an earlier release wrote that (../exposure.ts). */
import { readFile } from "node:fs/promises";
import type { Configured } from "../exposure.js";
import { MYSQL_LIST } from "../listening.js";
import { run } from "../programs.js";
import { parseOptions, type Server } from "./server.js";

export async function configuredList(server: Server): Promise<Configured> {
  const command = [...(await server.owner()).prefix, ...(await server.command()), "--print-defaults"];
  const printed = await run("reading the server's options", command, { timeoutMs: 5000 });
  const values = (printed.match(/\s--\S+/g) ?? []).flatMap((one) => parseOptions(one)["bind_address"] ?? []);
  // Only the guided setup names that file after the one that includes it.
  const file = /^(.*)\.pointsman$/.exec(server.config.readOnlyFile ?? "")?.[1];
  const isAppended =
    file !== undefined && /\n\[mysqld\]\n(\w+ = .*\n)*bind_address = \*\n/.test(await readFile(file, "utf8"));
  const before = values.findLast((value) => value !== "*");
  return {
    syntax: MYSQL_LIST,
    text: values.at(-1) ?? "*",
    file: file ?? "",
    before: (isAppended && before) || null,
    linesFor: (list) => ["[mysqld]", `bind_address=${list}`],
  };
}
