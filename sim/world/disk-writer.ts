/**
 * The writes of one incarnation of a witness on their way to its disk, modelled on the real writer: one write at a
 * time, and whatever is submitted in the meantime becomes the next (group commit). Each group is a LevelDB batch, then
 * a mirror slot, then the acknowledgement; a power cut may come between any two of these. `LogEnd`, the last check
 * before the disk, is the real one, with all its assertions.
 */
import type { LogIndex, Term } from "../../src/core/base/ids.js";
import type { Entry } from "../../src/core/raft/types.js";
import type { Adopted, Effect, StateSnapshot } from "../../src/core/witness/contract.js";
import { type LogChange, LogEnd, type MarkedState } from "../../src/format/log-end.js";
import { digestOf, encodeMark, type Mark } from "../../src/format/mark.js";
import type { StartupState } from "../../src/format/startup-state.js";
import type { Verification } from "../../src/format/verify-storage.js";
import type { Dice } from "../dice.js";
import type { Agenda } from "./agenda.js";
import type { Disk } from "./disk.js";

type Persist = Extract<Effect, { kind: "persist" }>;
type Compact = Extract<Effect, { kind: "compact" }>;

interface Pending {
  readonly changes: readonly LogChange[];
  readonly after: MarkedState;
  /** The log after it. */
  readonly entries: readonly Entry[];
  /** Must be written to a file before the batch. Starts a new group. */
  readonly received: StateSnapshot | null;
  /** A commit index alone is no reason to sync. */
  readonly isEmpty: boolean;
  readonly done: () => void;
}

export interface WriterWorld {
  readonly agenda: Agenda;
  readonly dice: Dice;
  /** The current write latency, minimum and maximum. */
  readonly latencyMs: () => readonly [number, number];
  /** Runs a disk operation now, or when a stalled disk recovers. */
  readonly atDisk: (work: () => void) => void;
  /** Called before each write; true: the disk is full, and the process exits. */
  readonly fails: () => boolean;
}

/** Idle time after which the writer tidies up. */
const SETTLE_MS = 20;

export class DiskWriter {
  readonly #disk: Disk;
  readonly #world: WriterWorld;
  readonly #log: LogEnd;
  #mark: Mark;
  #markBytes: Uint8Array;
  #entries: readonly Entry[];
  #queue: Pending[] = [];
  #inFlight: readonly Pending[] = [];
  #isOver = false;
  #isSettling = false;

  constructor(disk: Disk, verification: Verification, restored: StartupState, world: WriterWorld) {
    this.#disk = disk;
    this.#world = world;
    this.#mark = verification.mark;
    this.#markBytes = encodeMark(verification.mark);
    this.#log = new LogEnd(verification.mark, verification.log, restored.hardState.commit);
    this.#entries = restored.entries;
  }

  /** The start of the submitted log, which is ahead of the disk: a snapshot covers everything before this index. */
  get holdsFrom(): LogIndex {
    return this.#log.state.base.index;
  }

  /** The term of an entry in the submitted log; null if it is not there. */
  termAt(index: LogIndex): Term | null {
    return this.#log.termAt(index);
  }

  append({ hardState, entries, snapshot }: Persist, done: () => void): void {
    const before = this.#log.state;
    const removed = snapshot === null ? [] : this.#log.takeSnapshot(snapshot);
    const changes = [...removed, ...this.#log.takeEntries(entries)];
    this.#log.takeHardState(hardState);
    const after = this.#log.state;
    const first = entries[0];
    if (snapshot !== null) this.#entries = [];
    if (first !== undefined)
      this.#entries = [...this.#entries.slice(0, first.index - after.base.index - 1), ...entries];
    const isEmpty = changes.length === 0 && snapshot === null && isSameButCommit(before, after);
    this.#handIn({ changes, after, entries: this.#entries, received: snapshot, isEmpty, done });
  }

  /** Takes effect at once: later writes depend on it, and a crash during it is equivalent to one before it. */
  adopt(adopted: Adopted): void {
    this.#disk.adopted = adopted;
    this.#log.takeNode(adopted.node);
  }

  /** Writes the snapshot to a file, then drops the log before `keepFrom`; `done` gets the new start of the log. */
  compact({ snapshot, keepFrom }: Compact, done: (base: LogIndex) => void): void {
    const finish = (): void => {
      this.#disk.pruneSnapshots(this.#disk.base.index);
      done(this.#disk.base.index);
    };
    this.#world.agenda.in(this.#world.dice.between(5, 50), () => {
      this.#world.atDisk(() => {
        if (this.#isOver) return;
        // An install has overtaken it.
        if (snapshot.index < this.#log.state.base.index) return finish();
        if (this.#world.fails()) return;
        this.#disk.writeSnapshot(snapshot, "taken");
        if (keepFrom - 1 <= this.#log.state.base.index) return finish();
        const changes = this.#log.cut(keepFrom, Number.MAX_SAFE_INTEGER);
        this.#entries = this.#entries.filter(({ index }) => index >= keepFrom);
        const { state: after } = this.#log;
        this.#handIn({
          changes,
          after,
          entries: this.#entries,
          received: null,
          isEmpty: false,
          done: finish,
        });
      });
    });
  }

  /** The process dies or the power fails: part of the group in flight may reach the disk. */
  crash(isStalled: boolean): void {
    const group = this.#inFlight;
    this.#isOver = true;
    this.#queue = [];
    this.#inFlight = [];
    if (isStalled || group.every(({ isEmpty }) => isEmpty)) return;
    const got = this.#world.dice.between(0, 4);
    if (got >= 1) this.#writeFile(group);
    if (got >= 2) this.#writeBatch(group);
    if (got >= 3) this.#disk.writeSlot(this.#markBytes, got === 3);
  }

  #handIn(pending: Pending): void {
    this.#queue.push(pending);
    if (this.#inFlight.length === 0) this.#begin();
  }

  #begin(): void {
    const next = this.#queue.findIndex(({ received }, i) => i > 0 && received !== null);
    const group = this.#queue.splice(0, next < 0 ? this.#queue.length : next);
    this.#inFlight = group;
    const isEmpty = group.every((pending) => pending.isEmpty);
    const tookMs = isEmpty ? 0 : this.#world.dice.between(...this.#world.latencyMs());
    this.#world.agenda.in(tookMs, () => this.#world.atDisk(() => this.#finish(group, isEmpty)));
  }

  #finish(group: readonly Pending[], isEmpty: boolean): void {
    if (this.#isOver) return;
    if (!isEmpty) {
      if (this.#world.fails()) return;
      this.#writeFile(group);
      this.#writeBatch(group);
      this.#disk.writeSlot(this.#markBytes);
    }
    this.#inFlight = [];
    if (this.#queue.length > 0) this.#begin();
    else this.#settleSoon();
    for (const { done } of group) if (!this.#isOver) done();
  }

  #settleSoon(): void {
    if (this.#isSettling) return;
    this.#isSettling = true;
    this.#world.agenda.in(SETTLE_MS, () => this.#world.atDisk(() => this.#settle()));
  }

  /** Writes a commit index that no other write has carried, and copies the newest mark to the other slot. */
  #settle(): void {
    this.#isSettling = false;
    if (this.#isOver || this.#inFlight.length > 0 || this.#world.fails()) return;
    const { state } = this.#log;
    if (this.#mark.hardState.commit < state.hardState.commit) {
      this.#writeMarked([], state, this.#entries);
      this.#disk.writeSlot(this.#markBytes);
    }
    this.#disk.writeSlot(this.#markBytes);
  }

  #writeFile(group: readonly Pending[]): void {
    const received = group[0]?.received ?? null;
    if (received !== null) this.#disk.writeSnapshot(received, "received");
  }

  #writeBatch(group: readonly Pending[]): void {
    const last = group.at(-1);
    if (last === undefined) return;
    this.#writeMarked(
      group.flatMap(({ changes }) => changes),
      last.after,
      last.entries,
    );
  }

  #writeMarked(changes: readonly LogChange[], after: MarkedState, entries: readonly Entry[]): void {
    const sequence = this.#mark.sequence + 1;
    this.#mark = { ...this.#mark, ...after, sequence, previousDigest: digestOf(this.#markBytes) };
    this.#markBytes = encodeMark(this.#mark);
    this.#disk.writeBatch(changes, this.#markBytes);
    this.#disk.see(after.hardState, after.base, entries);
  }
}

/** True when a write changed nothing of the marked state, or its commit index alone. */
function isSameButCommit(before: MarkedState, after: MarkedState): boolean {
  const [a, b] = [before.hardState, after.hardState];
  const same = after.base === before.base && after.last === before.last && after.node === before.node;
  return same && after.recovering === before.recovering && a.term === b.term && a.vote === b.vote;
}
