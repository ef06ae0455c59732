/** Measures what a server contains: one branch for each server that has written any of it. */
import { BRANCHES_MAX, type DataHistory } from "../../../core/model/database/history.js";
import { count, countByOrigin, impliedBy, latest } from "./gtids.js";
import type { Mark } from "./server.js";
import type { State } from "./state.js";

function lengthsOf({ executed, upstream }: State, source: Mark["source"]): Map<string, number> {
  return countByOrigin(
    [executed, upstream?.received ?? "", impliedBy(executed, source?.executed ?? "")].join(),
  );
}

/** Whether a replica lacks transactions that it once wrote itself, as after a restore. Replication skips those. */
export function lacksOwn(replica: State, { source }: Mark, theirs: State): boolean {
  const written = countByOrigin(theirs.executed).get(replica.origin) ?? 0;
  return written > (lengthsOf(replica, source).get(replica.origin) ?? 0);
}

export function historyOf(state: State, mark: Mark): DataHistory {
  const { origin, upstream, isWritable } = state;
  const source = mark.source ?? mark.predecessor;
  const lengths = lengthsOf(state, source);
  const own = mark.restore?.serverId ?? origin;
  const isReplica = upstream !== null && !isWritable;
  if (!isReplica && !lengths.has(own)) lengths.set(own, 0);
  // GTIDs do not say in which order the others wrote.
  const newest = isReplica ? [own, source?.origin] : [source?.origin, own];
  const branches = [...lengths]
    .map(([id, length]) => ({ id, length }))
    .sort((one, other) => newest.indexOf(one.id) - newest.indexOf(other.id) || one.length - other.length);
  return { branches: branches.slice(-BRANCHES_MAX), isCounted: true };
}

export function activityOf({ executed }: State, { testWrite }: Mark): string {
  const transactions = count(latest(executed));
  if (testWrite === undefined) return `${transactions}`;
  const isIdle = transactions === testWrite.after || transactions === testWrite.after + 1;
  return isIdle ? testWrite.activity : `${transactions}`;
}

/** The mark with which the next transaction is no activity. */
export function beforeTestWrite(state: State, mark: Mark): Mark {
  return { ...mark, testWrite: { after: count(latest(state.executed)), activity: activityOf(state, mark) } };
}
