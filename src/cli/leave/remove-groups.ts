/** Takes groups out of the stored configuration, together with what only makes sense with them. */
import { type Document, isMap, isNode, visit } from "yaml";
import type { AdminClient } from "../../client/admin-client.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { matchesGlob } from "../../core/model/status/status-filter.js";
import { refusalError, requireValid } from "../config/apply.js";
import { editedConfig } from "../config/edit.js";

/** Checks, before anything changes, that the rest is a valid configuration. Returns the receivers that would go. */
export async function tryRemoval(
  client: AdminClient,
  ids: readonly string[],
  by: string,
): Promise<readonly string[]> {
  const { request, receivers } = await removal(client, ids, by);
  // Until the agents have left, the removal would end their leases.
  const trial = await client.tryConfig({ ...request, allowInterruption: true });
  requireValid(trial, "the configuration without these groups");
  if (trial.refusal !== null) throw refusalError(trial.refusal, trial);
  return receivers;
}

export async function removeGroups(client: AdminClient, ids: readonly string[], by: string): Promise<void> {
  await client.applyConfig((await removal(client, ids, by)).request);
}

async function removal(client: AdminClient, ids: readonly string[], by: string) {
  let receivers: readonly string[] = [];
  const edited = await editedConfig(client, (yaml, config) => {
    receivers = withoutGroups(yaml, config, ids);
  });
  // A removal adds nothing that a trial could fail on, and another group's fault must not hold it up.
  return { request: { ...edited, by, reason: "pointsman leave", despiteTrial: true }, receivers };
}

/** Edits `yaml`, and returns the receivers that it removed because they reported only on these groups. */
export function withoutGroups(
  yaml: Document,
  config: ClusterConfig,
  ids: readonly string[],
): readonly string[] {
  const staying = config.groups.filter(({ id }) => !ids.includes(id));
  const paths = ids.map((id) => ["groups", id]);
  const removed: string[] = [];
  for (const { id, groups: patterns } of config.notify ?? []) {
    const kept = patterns.filter((pattern) => staying.some((group) => matchesGlob(pattern, group.id)));
    if (kept.length === patterns.length) continue;
    // An empty list would mean every group.
    if (kept.length === 0) removed.push(id);
    else yaml.setIn(["notify", id, "groups"], yaml.createNode(kept, { flow: true }));
  }
  paths.push(...removed.map((id) => ["notify", id]));
  inlineAliases(yaml, paths);
  for (const path of paths) yaml.deleteIn(path);
  const notify = yaml.get("notify");
  if (isMap(notify) && notify.items.length === 0) yaml.delete("notify");
  return removed;
}

/** Other groups may refer to an anchor in a part that is about to be deleted. */
function inlineAliases(yaml: Document, paths: readonly (readonly string[])[]): void {
  const doomed = new Set<unknown>();
  for (const path of paths) {
    const part = yaml.getIn(path, true);
    if (isNode(part)) visit(part, { Node: (_, node) => void doomed.add(node) });
  }
  visit(yaml, {
    Alias: (_, alias) => {
      const source = alias.resolve(yaml);
      if (source === undefined || !doomed.has(source) || doomed.has(alias)) return undefined;
      return yaml.createNode(source.toJS(yaml), { aliasDuplicateObjects: false });
    },
  });
}
