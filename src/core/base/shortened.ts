/** The first `max` names, and how many are omitted: "a, b, c and 7 more". */
export function shortened(names: readonly string[], max: number): string {
  const left = names.length - max;
  return `${names.slice(0, max).join(", ")}${left > 0 ? ` and ${left} more` : ""}`;
}
