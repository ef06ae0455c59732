/**
 * Linearizability of one register: can the overlapping reads and writes be ordered, each between its call and its
 * answer, so that every answer is correct? (Wing and Gong 1993, with the memoization of Lowe 2017: a combination of
 * completed operations and register value is tried only once.)
 *
 * Two rules keep the search small when dozens of clients wait at once. A read that is valid now can be taken now, since
 * it affects no other operation. Among writes of the same value, only the one answered first needs to be tried, since
 * they are interchangeable.
 */
export interface Operation<T> {
  readonly calledMs: number;
  /** Infinity: the outcome is unknown; it may have happened at any time after the call, or never. */
  readonly answeredMs: number;
  /** A read returned `value`; a write stored it. Values are compared with `===`. */
  readonly kind: "read" | "write";
  readonly value: T;
}

export function isLinearizable<T>(initial: T, operations: readonly Operation<T>[]): boolean {
  const seen = [...new Set(operations.filter(({ kind }) => kind === "read").map(({ value }) => value))];
  /** All values that are never read are equivalent. */
  const nameOf = (value: T): number => seen.indexOf(value);
  const all = operations
    // An unanswered write that nobody read explains nothing.
    .filter(({ answeredMs, value }) => answeredMs !== Number.POSITIVE_INFINITY || nameOf(value) !== -1)
    .sort((a, b) => a.calledMs - b.calledMs);
  const tried = new Set<string>();

  const search = (done: ReadonlySet<number>, register: T): boolean => {
    const left = all.flatMap((operation, i) => (done.has(i) ? [] : [{ ...operation, i }]));
    const firstAnswerMs = Math.min(...left.map(({ answeredMs }) => answeredMs));
    // The remaining operations may never have happened.
    if (firstAnswerMs === Number.POSITIVE_INFINITY) return true;
    const memory = `${left.map(({ i }) => i).join()} ${nameOf(register)}`;
    if (tried.has(memory)) return false;
    tried.add(memory);
    const open = left.filter(({ calledMs }) => calledMs <= firstAnswerMs);
    const right = open.filter(({ kind, value }) => kind === "read" && value === register);
    if (right.length > 0) return search(new Set([...done, ...right.map(({ i }) => i)]), register);
    const firsts = new Map<number, (typeof open)[number]>();
    for (const write of open.filter(({ kind }) => kind === "write")) {
      const first = firsts.get(nameOf(write.value)) ?? write;
      firsts.set(nameOf(write.value), write.answeredMs < first.answeredMs ? write : first);
    }
    return [...firsts.values()].some(({ i, value }) => search(new Set([...done, i]), value));
  };
  return search(new Set(), initial);
}
