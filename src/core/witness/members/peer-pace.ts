/**
 * How a leader tells a slow peer from a dead one: a slow peer responds but writes nothing, as when its disk stalls; a
 * dead one does not respond.
 *
 * Times are measured from the start of this leadership, and restart after each pause of this witness, since its peers
 * are not to blame for what it missed.
 */
import type { LogIndex, NodeId } from "../../base/ids.js";
import type { ProgressStatus } from "../../raft/types.js";

/** What is unusual about a peer; null: nothing is. Unit: ms. */
export interface PeerPace {
  /** The peer responds, but has acknowledged none of its missing entries for this long. */
  readonly slowMs: number | null;
  /** Time since the peer was last heard from. */
  readonly silentMs: number | null;
}

interface Known {
  match: LogIndex;
  /** When it was last up to date or made progress. */
  movedAtMonoMs: number;
  heardAtMonoMs: number;
}

export class PeerPaces {
  readonly #known = new Map<NodeId, Known>();

  /** Forgets everything, because this witness lost leadership or was paused. */
  clear(): void {
    this.#known.clear();
  }

  /** Records a Raft message from that node. */
  onHeard(node: NodeId, monoMs: number): void {
    const known = this.#known.get(node);
    if (known !== undefined) known.heardAtMonoMs = monoMs;
  }

  /** Checks every peer's progress, on each tick. A snapshot in flight shows no progress until it completes. */
  onTick(progress: readonly ProgressStatus[], lastIndex: LogIndex, monoMs: number): void {
    for (const { id, match, state } of progress) {
      const known = this.#known.get(id);
      if (known === undefined) {
        this.#known.set(id, { match, movedAtMonoMs: monoMs, heardAtMonoMs: monoMs });
      } else if (match !== known.match || match === lastIndex || state === "StateSnapshot") {
        known.match = match;
        known.movedAtMonoMs = monoMs;
      }
    }
  }

  /** Reports slowness or silence that has lasted longer than `timeoutMs`, an election timeout. */
  paceOf(node: NodeId, monoMs: number, timeoutMs: number): PeerPace {
    const known = this.#known.get(node);
    const silentMs = monoMs - (known?.heardAtMonoMs ?? monoMs);
    if (silentMs > timeoutMs) return { slowMs: null, silentMs };
    const slowMs = monoMs - (known?.movedAtMonoMs ?? monoMs);
    return { slowMs: slowMs > timeoutMs ? slowMs : null, silentMs: null };
  }
}
