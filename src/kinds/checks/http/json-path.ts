/**
 * A small subset of JSONPath (RFC 9535): names and indexes, one value. `$.checks[0].status`, `checks.db`,
 * `$["odd.name"]`. No wildcards, no filters: a probe asks one question.
 */

/** The steps of a path, or null if it is not one. */
export function parseJsonPath(path: string): readonly (string | number)[] | null {
  const steps: (string | number)[] = [];
  let rest = path.startsWith("$") ? path.slice(1) : /^[[.]/.test(path) || path === "" ? path : `.${path}`;
  while (rest !== "") {
    const match = /^\.([^.[\]]+)|^\[(\d+)\]|^\["([^"]*)"\]|^\['([^']*)'\]/.exec(rest);
    if (match === null) return null;
    const index = match[2];
    steps.push(index === undefined ? (match[1] ?? match[3] ?? match[4] ?? "") : Number(index));
    rest = rest.slice(match[0].length);
  }
  return steps;
}
