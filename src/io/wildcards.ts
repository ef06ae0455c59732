/** Names with `*` and `?`. Node.js 20 has no `glob`. */
import { readdirSync } from "node:fs";
import { join } from "node:path";

export function matchesWildcard(name: string, pattern: string): boolean {
  const source = pattern
    .replace(/[^\w*?]/g, "\\$&")
    .replaceAll("*", ".*")
    .replaceAll("?", ".");
  return new RegExp(`^${source}$`).test(name);
}

/** The paths below `folder` that match. Folders that cannot be listed are skipped. */
export function findPaths(folder: string, pattern: string): string[] {
  const [first = "", ...rest] = pattern.split("/");
  let names: string[];
  try {
    names = readdirSync(folder).filter((name) => matchesWildcard(name, first));
  } catch {
    return [];
  }
  const paths = names.sort().map((name) => join(folder, name));
  return rest.length === 0 ? paths : paths.flatMap((path) => findPaths(path, rest.join("/")));
}
