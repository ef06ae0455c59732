/** The document of a test cluster as an operator edits it, and `pointsman config` at the local sockets. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Document, parseDocument } from "yaml";
import type { Cluster } from "./cluster.js";
import { command, type Ended } from "./command.js";
import { WITNESSES } from "./document.js";

/** `pointsman config WORDS`, asked of these witnesses in turn. */
export function config(
  cluster: Cluster,
  words: readonly string[],
  at: readonly string[] = WITNESSES,
): Promise<Ended> {
  const sockets = at.flatMap((id) => ["--address", join(cluster.place(id).data, "admin.sock")]);
  return command(["config", ...words, ...sockets]);
}

let count = 0;

/** Writes a changed copy of the file `from`, and gives its path. */
export async function edited(
  cluster: Cluster,
  from: string,
  edit: (document: Document) => void,
): Promise<string> {
  const document = parseDocument(await readFile(from, "utf8"));
  edit(document);
  const file = join(cluster.directory, `edit-${++count}.yaml`);
  await writeFile(file, String(document));
  return file;
}
