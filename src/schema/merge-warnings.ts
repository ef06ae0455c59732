/**
 * Merges warnings shared by many groups: a thousand similar groups have the same warnings.
 */

/** Maximum number of similar warnings shown individually. */
const SIMILAR_SHOWN_MAX = 3;
/** Lines for the warnings of one code, where their messages differ. */
const CODE_LINES_MAX = 10;

/** Sets of the items that have the same key, in the order of their first items; a few that are alike stay apart. */
export function alike<T>(items: readonly T[], keyOf: (item: T) => string): [T, ...T[]][] {
  const sets = new Map<string, [T, ...T[]]>();
  const placed = items.map((item) => {
    const key = keyOf(item);
    const known = sets.get(key);
    known?.push(item);
    const set = known ?? [item];
    sets.set(key, set);
    return { item, set, isFirst: known === undefined };
  });
  return placed.flatMap(({ item, set, isFirst }): [T, ...T[]][] => {
    if (set.length <= SIMILAR_SHOWN_MAX) return [[item]];
    return isFirst ? [set] : [];
  });
}

/** The warnings to show; `more`: what follows the path of one that stands for others too, else empty. */
export function mergeWarnings<W extends { readonly code: string; readonly message: string }>(
  warnings: readonly W[],
): { readonly warning: W; readonly more: string }[] {
  const lines: { readonly warning: W; readonly same: number; similar: number }[] = [];
  const byCode = new Map<string, typeof lines>();
  for (const [warning, ...same] of alike(warnings, ({ code, message }) => `${code} ${message}`)) {
    const own = byCode.get(warning.code) ?? [];
    byCode.set(warning.code, own);
    const last = own[CODE_LINES_MAX - 1];
    if (last === undefined) {
      const line = { warning, same: same.length, similar: 0 };
      own.push(line);
      lines.push(line);
    } else last.similar += 1 + same.length;
  }
  return lines.map(({ warning, same, similar }) => {
    if (similar > 0) return { warning, more: ` (and ${same + similar} more of this kind)` };
    return { warning, more: same > 0 ? ` (and ${same} more places)` : "" };
  });
}
