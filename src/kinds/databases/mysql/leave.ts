/** Makes a primary start writable, by turning the lines of its option files that say otherwise into comments. */
import { readFile, realpath } from "node:fs/promises";
import { rewriteFile } from "../../../io/files.js";
import { findPaths } from "../../../io/wildcards.js";
import type { LeaveNotes } from "../contract.js";
import { DatabaseError } from "../error.js";
import { isOn, type Server } from "./server.js";

const READ_ONLY = /^[ \t]*(?:loose[-_])?(?:super[-_])?read[-_]only\b.*/gm;
const USUAL_FILES = ["/etc/my.cnf", "/etc/mysql/my.cnf"];

export async function describeLeave(server: Server, isPrimary: boolean): Promise<LeaveNotes> {
  const { name, readOnly } = server.dialect;
  if (!isPrimary)
    return (await server.lacksSeal()) || (await server.startsReadOnly(0))
      ? {}
      : {
          obstacles: [
            `${name} would start writable at this standby: add \`${readOnly} = ON\` to its option file`,
          ],
        };
  const files = await readOnlyFiles(server);
  const serverId = (await server.mark()).restore?.serverId;
  const isIdStored = serverId === undefined || serverId === (await server.options())["server_id"];
  return {
    steps: files.map((file) => `turn \`${readOnly}\` in ${file} into a comment`),
    warnings: [
      ...files.map((file) => `if configuration management writes ${file}, remove \`${readOnly}\` there too`),
      ...(isIdStored
        ? []
        : [`a restore has changed this server's id: put \`server_id = ${serverId}\` into its option file`]),
    ],
  };
}

export async function leave(server: Server, isPrimary: boolean, signal: AbortSignal): Promise<void> {
  if (!isPrimary) return server.seal().then(() => server.requireReadOnlyStart());
  await server.allowWritableStart();
  for (const file of await readOnlyFiles(server))
    await rewriteFile(file, (await readFile(file, "utf8")).replace(READ_ONLY, "# pointsman leave: $&"));
  if ((await server.text("mysqld-auto.cnf"))?.includes("read_only"))
    await server.sql.run(
      "RESET PERSIST IF EXISTS super_read_only; RESET PERSIST IF EXISTS read_only",
      signal,
    );
  const options = await server.options(0);
  const left = ["super_read_only", "read_only"].find((name) => isOn(options[name]));
  if (left !== undefined)
    throw new DatabaseError(
      `${server.dialect.name} would start read-only: remove \`${left}\` from its option files`,
    );
}

/** The operator's own, following `!include` and `!includedir`. */
async function readOnlyFiles({ config }: Server): Promise<string[]> {
  const texts = new Map<string, string>();
  const visit = async (name: string): Promise<void> => {
    const path = await realpath(name).catch(() => null);
    if (path === null || texts.has(path) || name === config.readOnlyFile) return;
    const text = await readFile(path, "utf8");
    texts.set(path, text);
    for (const [, isFolder, included = ""] of text.matchAll(/^\s*!include(dir)?\s+(.*\S)/gm))
      if (isFolder === undefined) await visit(included);
      else for (const file of findPaths(included, "*.cnf")) await visit(file);
  };
  for (const file of config.config === null ? USUAL_FILES : [config.config]) await visit(file);
  return [...texts].flatMap(([path, text]) => (text.match(READ_ONLY) === null ? [] : path));
}
