/** What must hold for groups that move together (`after`, `with`). */
import type { GroupConfig } from "../core/model/config.js";
import { setsOf, TOGETHER_MAX } from "../core/model/together.js";
import type { Draft, Find } from "../schema/draft.js";
import { listNames, nearest, type Path, repeated } from "../schema/problem.js";

const KEYS = ["after", "with"] as const;

export function checkTogether({ groups, groupNames }: Draft, find: Find): void {
  const known = new Set(groupNames);
  for (const group of groups) for (const key of KEYS) checkNames(group, key, known, find);
  for (const set of new Set(setsOf(groups).values())) {
    const [first] = set;
    if (first === undefined) continue;
    if (set.length > TOGETHER_MAX) {
      const message = `moves together with ${set.length - 1} other groups`;
      const remedy = `Link at most ${TOGETHER_MAX} groups; \`pointsman drain-site\` moves all groups of a site.`;
      find("out_of_range", ["groups", first.id], message, remedy);
      continue;
    }
    checkCycle(set, find);
    for (const group of set.slice(1)) checkSameSettings(group, first, find);
  }
}

function checkNames(
  group: GroupConfig,
  key: (typeof KEYS)[number],
  known: ReadonlySet<string>,
  find: Find,
): void {
  const names = group[key] ?? [];
  const placeOf = (at: number): Path => ["groups", group.id, key, at];
  for (const [at, name] of repeated(names))
    find("duplicate", placeOf(at), "appears twice", "Name each group once.", name);
  for (const [at, name] of names.entries()) {
    if (name === group.id)
      find("contradiction", placeOf(at), "is the group itself", "Name only other groups.", name);
    if (known.has(name)) continue;
    const near = known.size > 100 ? null : nearest(name, [...known]);
    const remedy = near === null ? "Name a group of this configuration." : `Did you mean ${near}?`;
    find("unknown_reference", placeOf(at), "is not a configured group", remedy, name);
  }
}

function checkCycle(set: readonly GroupConfig[], find: Find): void {
  const earlierOf = (group: GroupConfig, among: readonly GroupConfig[]): GroupConfig | undefined =>
    among.find((other) => other !== group && group.after?.includes(other.id));
  // Whatever remains after removing the groups that wait for no other leads into a cycle.
  let left = set;
  for (const _ of set) left = left.filter((group, _at, among) => earlierOf(group, among) !== undefined);
  const path: GroupConfig[] = [];
  let next = left[0];
  for (; next !== undefined && !path.includes(next); next = earlierOf(next, left)) path.push(next);
  if (next === undefined) return;
  const cycle = [...path.slice(path.indexOf(next)), next].map(({ id }) => id).join(" after ");
  const remedy = "Remove one of these, or write `with` for groups that move at the same time.";
  find("contradiction", ["groups", next.id, "after"], `makes a cycle: ${cycle}`, remedy);
}

/** A set has one primary, so its groups must agree on where it may be and when it returns. */
function checkSameSettings(group: GroupConfig, first: GroupConfig, find: Find): void {
  const sitesOf = ({ sites }: GroupConfig): string[] => sites.map(({ site }) => site);
  const other = `${first.id}, which it moves together with`;
  if (sitesOf(group).join() !== sitesOf(first).join()) {
    const remedy = `Give both the same sites in the same order: ${listNames(sitesOf(first))}.`;
    find("contradiction", ["groups", group.id, "sites"], `differs from the sites of ${other}`, remedy);
  }
  if ((group.mode === "observe") !== (first.mode === "observe")) {
    const remedy = "Write `mode: observe` for both, or link them only once both are enabled.";
    find("contradiction", ["groups", group.id, "mode"], `differs from that of ${other}`, remedy, group.mode);
  }
  if (JSON.stringify(group.failback) !== JSON.stringify(first.failback))
    find(
      "contradiction",
      ["groups", group.id, "failback"],
      `differs from that of ${other}`,
      "Write the same for both.",
    );
}
