/** Removes groups from the agent's file, and leaves every other line as it was written. */
import { readFile, realpath } from "node:fs/promises";
import { isDeepStrictEqual } from "node:util";
import { isMap, isNode, isScalar, parseDocument, type YAMLMap } from "yaml";
import { rewriteFile } from "../../io/files.js";

export async function removeEntries(file: string, groups: readonly string[]): Promise<void> {
  const path = await realpath(file);
  const before = await readFile(path, "utf8");
  const after = withoutEntries(before, groups);
  if (after !== before) await rewriteFile(path, after);
}

/** A section goes with its last entry. Throws if the rest would change its meaning, as when it refers to an anchor. */
export function withoutEntries(original: string, groups: readonly string[]): string {
  let text = original;
  for (const section of ["groups", "balancers"])
    for (const group of groups) {
      const document = parseDocument(text, { merge: true });
      const entries = document.get(section);
      if (!isMap(entries) || !entries.has(group)) continue;
      const expected = document.toJS();
      const isLast = entries.items.length === 1;
      const [map, key] = isLast ? [document.contents as YAMLMap, section] : [entries, group];
      delete (isLast ? expected : expected[section])[key];
      if (map.flow) {
        map.delete(key);
        text = document.toString({ lineWidth: 0 });
      } else text = withoutLines(text, map, key);
      if (!isDeepStrictEqual(parseDocument(text, { merge: true }).toJS(), expected))
        throw new Error(`other entries depend on that of ${group}`);
    }
  return text;
}

/** The entry's lines are its key's, and those after it that are indented further. */
function withoutLines(text: string, map: YAMLMap, key: string): string {
  const pair = map.items.find((one) => isScalar(one.key) && one.key.value === key);
  const keyAt = (isNode(pair?.key) && pair.key.range?.[0]) || 0;
  const start = text.lastIndexOf("\n", keyAt) + 1;
  const lines = text.slice(start).split(/(?<=\n)/);
  const isInside = (line: string): boolean => line.search(/\S/) > keyAt - start || /^\s*[}\]]/.test(line);
  const next = lines.findIndex((line, at) => at > 0 && !isInside(line) && !/^\s*(#|$)/.test(line));
  const last = lines.slice(0, next < 0 ? undefined : next).findLastIndex(isInside);
  return text.slice(0, start) + lines.slice(Math.max(last, 0) + 1).join("");
}
