/**
 * Splits a large view into parts of bounded size: the groups that changed, plus a few of the others in rotation.
 *
 * Each group carries the sequence number of the transmission in which it last changed, and each part carries the sum of
 * these numbers over the whole view. A receiver's numbers are never higher than the sender's, so the two sums are equal
 * only if no group is missing or out of date. Until then the receiver uses none of the parts and requests the rest.
 *
 * While a witness abstains, the header alone says so, and its opinions stay as they were last sent. To withdraw and
 * restore thousands of them would keep every witness busy for long enough to make the next one abstain.
 *
 * Invariant: however parts are lost, duplicated or reordered, the receiver only ever holds a view that the sender had.
 */

import {
  type GroupView,
  isSameOpinion,
  type NumberedGroupView,
  type ViewContent,
  type ViewHeader,
  type ViewPart,
  type ViewRequest,
} from "../../model/observation.js";
import { isClientKey } from "../../model/status/clients.js";
import { isSamePreflight } from "../../model/status/readiness.js";

/** More groups than any configuration has. Groups beyond this limit are dropped. */
const GROUPS_MAX = 65_536;

/** Whether both views of one group lead to the same conclusions. Evidence changes with every probe, and is ignored. */
export function isSameContent(a: ViewContent, b: ViewContent): boolean {
  const isSameText = (one: readonly object[], other: readonly object[]): boolean =>
    one.length === other.length && (one.length === 0 || JSON.stringify(one) === JSON.stringify(other));
  return (
    a.observations.length === b.observations.length &&
    a.observations.every((one, at) => {
      const other = b.observations[at];
      return other?.target === one.target && isSameOpinion(other, one);
    }) &&
    isSameText(a.unheard, b.unheard) &&
    isSameText(a.looks, b.looks) &&
    isSamePreflight(a.preflights?.[0], b.preflights?.[0])
  );
}

/** The sender's side, for a list of groups that can only grow. */
export class ViewSplitter {
  #groups: readonly string[];
  readonly #viewOf: (group: string) => GroupView;
  /** Each group as it was when it last changed. */
  readonly #sent = new Map<string, NumberedGroupView>();
  readonly #reconfigured = new Set<string>();
  #firstSeq: number | null = null;
  #checksum = 0;
  /** Where in `groups` the next repetition begins. */
  #repeatAt = 0;

  constructor(groups: readonly string[], viewOf: (group: string) => GroupView) {
    this.#groups = groups;
    this.#viewOf = viewOf;
  }

  /**
   * Continues under a new configuration. `groups` must include all earlier groups, since no part can make a receiver
   * forget one. The `changed` groups go in the next transmission even if their opinions are the same, because their
   * evidence may come from different checks.
   */
  reconfigure(groups: readonly string[], changed: readonly string[]): void {
    this.#groups = groups;
    for (const group of changed) this.#reconfigured.add(group);
  }

  /**
   * The parts of one transmission; at least one. `touched`: every group that may have changed since the last one.
   * `afterSeq`: also include the groups that changed after that sequence number. `repeat`: also include this many
   * observations from other groups, in rotation. `size`: a part takes no more groups once it has this many
   * observations.
   */
  split(
    header: ViewHeader,
    what: {
      readonly touched: Iterable<string>;
      readonly afterSeq: number | null;
      readonly repeat: number;
      readonly size: number;
    },
  ): ViewPart[] {
    const chosen = new Map<string, NumberedGroupView>();
    const viewOf = (group: string): GroupView =>
      header.abstaining && !this.#reconfigured.has(group)
        ? withSuspended(this.#viewOf(group), this.#sent.get(group))
        : this.#viewOf(group);
    for (const group of this.#firstSeq === null ? this.#groups : [...this.#reconfigured, ...what.touched]) {
      const [before, now] = [this.#sent.get(group), viewOf(group)];
      if (!this.#reconfigured.delete(group) && before !== undefined && isSameContent(before, now)) continue;
      const numbered = { ...now, changedSeq: header.seq };
      this.#checksum += header.seq - (before?.changedSeq ?? 0);
      this.#sent.set(group, numbered);
      chosen.set(group, numbered);
    }
    this.#firstSeq ??= header.seq;
    const again = (group: string): number => {
      const view = chosen.get(group) ?? {
        ...viewOf(group),
        changedSeq: this.#sent.get(group)?.changedSeq ?? 0,
      };
      chosen.set(group, view);
      return view.observations.length;
    };
    if (what.afterSeq !== null)
      for (const { group, changedSeq } of this.#sent.values()) if (changedSeq > what.afterSeq) again(group);
    for (let left = what.repeat, turns = this.#groups.length; left > 0 && turns > 0; turns--) {
      left -= again(this.#groups[this.#repeatAt] ?? "");
      this.#repeatAt = (this.#repeatAt + 1) % this.#groups.length;
    }
    const firstSeq = this.#firstSeq;
    const checksum = this.#checksum;
    return inBatches(chosen.values(), what.size).map((groups) => ({ ...header, firstSeq, checksum, groups }));
  }
}

/** The view with each opinion that a stall has suspended as it was `before`. Client checks count despite the header. */
function withSuspended(view: GroupView, before: GroupView | undefined): GroupView {
  const observations = view.observations.map((one, at) => {
    const sent = before?.observations[at];
    return one.evidence.kind === "stall" && sent?.target === one.target && !isClientKey(one.target)
      ? sent
      : one;
  });
  return { ...view, observations };
}

function inBatches(groups: Iterable<NumberedGroupView>, size: number): NumberedGroupView[][] {
  const batches: NumberedGroupView[][] = [[]];
  let count = 0;
  for (const group of groups) {
    if (count >= size) {
      batches.push([]);
      count = 0;
    }
    batches.at(-1)?.push(group);
    count += group.observations.length;
  }
  return batches;
}

/** A view that is complete again. */
export interface JoinedView {
  readonly header: ViewHeader;
  /** The groups that arrived since it was last complete. */
  readonly groups: readonly GroupView[];
  /** True the first time: these are all groups. */
  readonly isWhole: boolean;
  /** When the first part of that transmission arrived. */
  readonly atMonoMs: number;
}

/** The receiver's side, for the parts of one incarnation that have the same `firstSeq`. */
export class ViewJoiner {
  readonly firstSeq: number;
  readonly #changedSeqs = new Map<string, number>();
  #checksum = 0;
  readonly #arrived = new Map<string, GroupView>();
  /** A part of the latest transmission. */
  #latest: { readonly part: ViewPart; readonly atMonoMs: number };
  /** The last complete transmission; 0: none. */
  #completeSeq = 0;
  /** When the view was first found incomplete since the last request; null if it has not been. */
  #missingSinceMonoMs: number | null = null;

  constructor(part: ViewPart, monoMs: number) {
    this.firstSeq = part.firstSeq;
    this.#latest = { part, atMonoMs: monoMs };
  }

  /** Adds a part. Returns the view if the part completes a newer one. */
  add(part: ViewPart, monoMs: number): JoinedView | null {
    if (part.seq <= this.#completeSeq) return null;
    if (part.seq > this.#latest.part.seq) this.#latest = { part, atMonoMs: monoMs };
    for (const view of part.groups) {
      const before = this.#changedSeqs.get(view.group) ?? 0;
      if (view.changedSeq < before || this.#changedSeqs.size >= GROUPS_MAX) continue;
      this.#checksum += view.changedSeq - before;
      this.#changedSeqs.set(view.group, view.changedSeq);
      this.#arrived.set(view.group, view);
    }
    const { part: header, atMonoMs } = this.#latest;
    if (this.#checksum !== header.checksum) {
      this.#missingSinceMonoMs ??= monoMs;
      return null;
    }
    const joined = {
      header,
      groups: [...this.#arrived.values()],
      isWhole: this.#completeSeq === 0,
      atMonoMs,
    };
    this.#arrived.clear();
    this.#completeSeq = header.seq;
    this.#missingSinceMonoMs = null;
    return joined;
  }

  /** What to ask the sender for, if something has been missing since `byMonoMs`; once, until another part comes. */
  takeRequest(byMonoMs: number): ViewRequest | null {
    if (this.#missingSinceMonoMs === null || this.#missingSinceMonoMs > byMonoMs) return null;
    this.#missingSinceMonoMs = null;
    const { witness, incarnation } = this.#latest.part;
    return { witness, incarnation, afterSeq: this.#completeSeq };
  }
}
