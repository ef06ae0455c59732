/**
 * What a `rejoin` job does with this site's data. Following the source may start a full sync, which replaces all of it.
 * The facts come in rounds, because data can be compared only once the server runs and has stopped replicating.
 */
import type { SiteId } from "../../../core/base/ids.js";
import type { Marker, Point } from "./marker.js";

export const AOF_FAILS = "the server cannot write its append-only file: see its log";

/** The server does not start, and a part of its append-only file is missing. */
interface Unloadable {
  readonly round: "unloadable";
}

interface Running {
  readonly round: "running";
  /** It replicates with TLS, and the agent's file has no `tls`. */
  readonly lacksTls: boolean;
  readonly hasWriteError: boolean;
  /** It already streams or copies from the source, and the source lists it. */
  readonly isAttached: boolean;
}

interface Detached {
  readonly round: "detached";
  /** The replication offsets prove that the source has all its writes. */
  readonly sourceHasAll: boolean;
  readonly isEmpty: boolean;
  /** The source's agent has promoted the process that answers there, so its markers describe its data. */
  readonly isSourceMarked: boolean;
  /** The transactions that the source may lack. They are counted only if the facts above leave the decision open. */
  readonly ownTransactions: number | "unknown";
}

export type RejoinFacts = { readonly from: SiteId; readonly isSourcePrimary: boolean } & (
  | Unloadable
  | Running
  | Detached
);

export type RejoinDecision = { readonly why: string } & (
  | { readonly kind: "refuse" }
  | { readonly kind: "refuse_tls" }
  /** Wait for consent, copy all files, remove the append-only file, start the server, and decide again. */
  | { readonly kind: "keep_files_and_empty" }
  /** Stop replicating, and decide again. */
  | { readonly kind: "detach" }
  | { readonly kind: "follow" }
  /** Copy the snapshot file, if there is one. */
  | { readonly kind: "keep_snapshot_and_follow" }
  /** Save its own transactions. More than `DISCARD_MAX` then wait for consent. */
  | { readonly kind: "keep_tail_and_follow" }
  /** Wait for consent, and then save a snapshot of everything. */
  | { readonly kind: "keep_all_and_follow" }
);

export function decideRejoin(facts: RejoinFacts): RejoinDecision {
  const { from } = facts;
  if (!facts.isSourcePrimary) return { kind: "refuse", why: `site ${from} does not answer as a primary` };
  switch (facts.round) {
    case "unloadable":
      return { kind: "keep_files_and_empty", why: "a part of its append-only file is missing" };
    case "running":
      if (facts.lacksTls) return { kind: "refuse_tls", why: "the server replicates with TLS" };
      // A replica in that state crashes at the first write that it receives.
      if (facts.hasWriteError) return { kind: "refuse", why: AOF_FAILS };
      if (facts.isAttached) return { kind: "follow", why: `it already replicates from site ${from}` };
      return { kind: "detach", why: "its data has to be compared" };
    case "detached":
      if (facts.sourceHasAll) return { kind: "follow", why: `site ${from} has all its writes` };
      if (facts.isEmpty) return { kind: "keep_snapshot_and_follow", why: "it is empty" };
      if (!facts.isSourceMarked)
        return { kind: "refuse", why: `the agent at site ${from} has not taken charge of its server yet` };
      if (facts.ownTransactions === "unknown")
        return { kind: "keep_all_and_follow", why: "its own writes cannot be counted" };
      if (facts.ownTransactions === 0) return { kind: "follow", why: "it has no writes of its own" };
      return { kind: "keep_tail_and_follow", why: `site ${from} may lack its last writes` };
  }
}

type Position = Pick<Marker, "branch" | "beat">;

/** Whether the source has this server's last marker too. `common` is the last point that both histories share. */
export function sharesMarker(ours: Position, [branch, beat]: Point): boolean {
  return branch === ours.branch && beat >= ours.beat;
}

/**
 * The point after which this server's writes are its own. `wasWritable`: somebody has promoted it by hand since its
 * last marker. That matters only if the source shares the marker.
 */
export function startOfOwnWrites(
  ours: Position,
  common: Point,
  wasWritable: boolean | "unknown",
): Point | "none" {
  if (!sharesMarker(ours, common)) return common;
  if (wasWritable !== false) return [ours.branch, ours.beat, 0];
  return common[1] > ours.beat ? "none" : common;
}
