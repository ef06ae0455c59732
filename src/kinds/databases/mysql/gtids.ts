/**
 * Compares histories. MySQL lists every transaction (`uuid:1-5:7`). MariaDB lists each server's last one in each
 * domain (`0-1-5`), and in strict mode the highest of a domain stands for all before it.
 */

export interface Range {
  /** What is numbered in sequence: a domain, or a UUID with its tag. */
  readonly stream: string;
  /** The server that wrote it: its id, or its UUID. */
  readonly origin: string;
  readonly first: number;
  readonly last: number;
}

function parse(gtids: string): Range[] {
  const ranges: Range[] = [];
  for (const entry of new Set(gtids.match(/[\w:-]+/g))) {
    const [uuid = "", ...parts] = entry.split(":");
    const [domain = "", id = "", sequence] = entry.split("-");
    if (parts.length === 0) ranges.push({ stream: domain, origin: id, first: 1, last: Number(sequence) });
    let stream = uuid;
    for (const part of parts) {
      const [first = 0, last = first] = part.split("-").map(Number);
      if (/^\d/.test(part)) ranges.push({ stream, origin: uuid, first, last });
      else stream = `${uuid}:${part}`;
    }
  }
  return ranges;
}

/** The ranges of these GTIDs, except those that a later entry stands for. */
export function latest(gtids: string): Range[] {
  return parse(gtids).filter(
    (one, _, all) =>
      !all.some(({ stream, first, last }) => stream === one.stream && first === one.first && last > one.last),
  );
}

function shared(ours: string, theirs: string): Range[] {
  const others = parse(theirs);
  return parse(ours).flatMap((one) =>
    others
      .filter(({ stream, origin }) => stream === one.stream && origin === one.origin)
      .map(({ first, last }) => ({
        ...one,
        first: Math.max(first, one.first),
        last: Math.min(last, one.last),
      }))
      .filter(({ first, last }) => first <= last),
  );
}

/** The transactions that only `ours` has. */
export function surplus(ours: string, theirs: string): Range[] {
  let left = latest(ours);
  for (const cut of shared(ours, theirs))
    left = left.flatMap((one) => {
      if (one.stream !== cut.stream) return [one];
      // Two servers have used this number, for different transactions.
      const end = one.origin !== cut.origin && one.last === cut.last ? cut.last - 1 : cut.last;
      const before = { ...one, last: Math.min(one.last, cut.first - 1) };
      const after = { ...one, first: Math.max(one.first, end + 1) };
      return [before, after].filter(({ first, last }) => first <= last);
    });
  return left;
}

/** The rest of `ours`, in the order in which MariaDB needs it: a later entry replaces an earlier one. */
export function withoutSurplus(ours: string, theirs: string): string {
  const extra = surplus(ours, theirs);
  const earlier = parse(ours).filter((one) =>
    extra.every(({ stream, first }) => stream !== one.stream || one.last < first),
  );
  return [...earlier, ...shared(ours, theirs)]
    .sort((one, other) => one.last - other.last)
    .map(({ stream, origin, first, last }) =>
      ours.includes(":") ? `${stream}:${first}-${last}` : `${stream}-${origin}-${last}`,
    )
    .join();
}

export function writtenBy(gtids: string, server: string | undefined): string {
  return entriesWhere(gtids, ({ origin }) => origin === server);
}

/** `except`: a server whose own transactions do not count. */
export function isWithin(ours: string, theirs: string, except?: string): boolean {
  return surplus(ours, theirs).every(({ origin }) => origin === except);
}

export function count(ranges: readonly Range[]): number {
  return ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0);
}

/** False also if the server `self` has forgotten some of its own transactions: as a replica it would skip them. */
export function isComparable(ours: string, theirs: string, self: string): boolean {
  const isKnown = (one: Range): boolean =>
    parse(ours).some(({ stream, last }) => stream === one.stream && last >= one.last);
  return shared(ours, theirs).length > 0 && parse(theirs).every((one) => one.origin !== self || isKnown(one));
}

/** How many transactions each server has written; on MariaDB, with those before them. The entries may overlap. */
export function countByOrigin(gtids: string): Map<string, number> {
  const [counts, ends] = [new Map<string, number>(), new Map<string, number>()];
  for (const { stream, origin, first, last } of parse(gtids).sort((one, other) => one.first - other.first)) {
    const counted = Math.max(first - 1, ends.get(`${stream} ${origin}`) ?? 0);
    ends.set(`${stream} ${origin}`, Math.max(counted, last));
    counts.set(origin, (counts.get(origin) ?? 0) + Math.max(0, last - counted));
  }
  return counts;
}

/** MariaDB's entries in `source` that its replica has passed. A copy or a flashback forgets all but the latest. */
export function impliedBy(replica: string, source: string): string {
  const reached = parse(replica);
  const isPassed = (one: Range): boolean =>
    reached.some(({ stream, last }) => stream === one.stream && last > one.last);
  return source.includes(":") ? "" : entriesWhere(source, isPassed);
}

/** A replica skips transactions with its own id, but its `position` passes them. Its log shows which it really has. */
export function withoutSkipped(position: string, logged: string, self: string): string {
  const streams = parse(logged).map(({ stream }) => stream);
  return entriesWhere(position, ({ stream, origin }) => origin !== self || !streams.includes(stream));
}

function entriesWhere(gtids: string, holds: (range: Range) => boolean): string {
  return gtids
    .split(",")
    .filter((entry) => parse(entry).every(holds))
    .join();
}
