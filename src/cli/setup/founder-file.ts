/**
 * Keeps the witnesses up to date in the file that the guided `init` wrote. A witness whose file lists no other would
 * found a second cluster, with valid certificates, if it lost its data.
 */
import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { parseDocument } from "yaml";
import type { AdminClient } from "../../client/admin-client.js";
import { parseConfig } from "../../config/config.js";
import { fetchConfigText } from "../config/documents.js";
import { movedIn } from "./guided-file.js";
import { Machine } from "./machine.js";

/** The file is beside `authority`, the CA's folder. Never rejects; a failure becomes a remark. */
export async function updateFounderFile(client: AdminClient, authority: string): Promise<string[]> {
  const file = join(dirname(authority), "pointsman.yaml");
  const before = await readFile(file, "utf8").catch(() => "");
  if (movedIn(before) === undefined) return [];
  try {
    // The rest stays, because the file also says which hooks and secrets this machine allows.
    const yaml = parseDocument(before);
    const stored = parseDocument((await fetchConfigText(client, null)).document).toJS();
    if (stored.cluster !== yaml.get("cluster")) return [];
    yaml.set("witnesses", stored.witnesses);
    const text = yaml.toString({ lineWidth: 0 });
    if (parseConfig(text, file, "start").kind === "accepted") {
      await (await Machine.open("witness", dirname(file))).install(file, text, "everyone");
      return [];
    }
  } catch {
    // The remark covers it.
  }
  return [
    `Where \`init\` ran, copy \`witnesses\` and \`sites\` from \`pointsman config show\` into ${file}, which could not be updated.`,
  ];
}
