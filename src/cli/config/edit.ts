/** Changes to the stored configuration that a command makes for the operator. They take the path of `config apply`. */
import { type Document, parseDocument } from "yaml";
import type { AdminClient } from "../../client/admin-client.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { fetchConfigText, settingsOf } from "./documents.js";

/** The configuration in force after `edit`, with its comments, and the version that it is based on. */
export async function editedConfig(
  client: AdminClient,
  edit: (yaml: Document, config: ClusterConfig) => void,
): Promise<{ readonly document: string; readonly baseVersion: number; readonly isEdit: true }> {
  // After a takeover, a new configuration must leave out the witnesses that have not rejoined.
  const awaited = (await client.members()).members.flatMap((one) => (one.rejoins ? one.member.witness : []));
  const { document, report } = await fetchConfigText(client, null, undefined, awaited);
  const yaml = parseDocument(document);
  // No earlier copy has this number, so `config apply` can tell that one lacks the change (outdated.ts).
  yaml.set("version", report.version + 1);
  edit(yaml, settingsOf(report));
  return { document: yaml.toString({ lineWidth: 0 }), baseVersion: report.version, isEdit: true };
}
