/**
 * The `verify.probe` that the guided setup writes for a virtual address.
 *
 * Any witness may lead a move, and one that cannot reach the address would fail a move that went well. Witnesses may
 * join after the probe was written, so `enable` has the last word.
 */
import { isMap } from "yaml";
import type { AdminClient } from "../../client/admin-client.js";
import { type GroupConfig, targetKey } from "../../core/model/config.js";
import { checkSubject } from "../../witness/config/validate.js";
import { PROBE_COMMENT } from "../setup/guided-file.js";
import { editedConfig } from "./edit.js";

const TARGET = "virtual-address";

/** The witnesses that do not pass the guided setup's probe. Empty if the group has none, or an operator wrote it. */
export async function witnessesOutOfReach(
  client: AdminClient,
  { id, mode, verify, sites: [first] }: GroupConfig,
  by: string,
): Promise<readonly string[]> {
  if (mode !== "observe" || verify.probe === undefined || first === undefined) return [];
  let witnesses: readonly string[] = [];
  // Every witness runs a new check in a trial. This configuration is never applied.
  const edited = await editedConfig(client, (yaml, config) => {
    const section = yaml.getIn(["groups", id, "verify"]);
    if (!isMap(section) || section.commentBefore !== PROBE_COMMENT) return;
    witnesses = config.witnesses.map((one) => one.id);
    const probe = { ...section.toJS(yaml).probe, required: false };
    yaml.setIn(["groups", id, "sites", first.site, "targets", TARGET], yaml.createNode(probe));
  });
  if (witnesses.length === 0) return [];
  const { items } = await client.tryConfig({ ...edited, by, reason: "pointsman enable" });
  const subject = checkSubject(targetKey(id, first.site, TARGET));
  const results = items.find((item) => item.subject === subject)?.results ?? [];
  return witnesses.filter(
    (one) => !results.some(({ witness, outcome }) => witness === one && outcome === "passed"),
  );
}
