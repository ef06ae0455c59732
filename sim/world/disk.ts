/**
 * The contents of one disk, in the real storage format: the LevelDB rows, the mark, the two mirror slots and the
 * snapshot files. The production code (src/format) decides whether it can be used at the next start, and what was lost.
 * Only LevelDB's guarantee (batches are atomic) and the ways in which it can break are simulated.
 */
import { type LogIndex, logIndex, NO_NODE, term, type WitnessId } from "../../src/core/base/ids.js";
import { decodeState, encodeState } from "../../src/core/model/log/snapshot.js";
import type { Entry, HardState } from "../../src/core/raft/types.js";
import type { Adopted, StateSnapshot } from "../../src/core/witness/contract.js";
import { decodeEntryKey, encodeEntry, entryKey, NO_HASH } from "../../src/format/entry-codec.js";
import { encodeIdentity } from "../../src/format/identity.js";
import type { LogChange } from "../../src/format/log-end.js";
import { encodeMark, type Place } from "../../src/format/mark.js";
import { type Origin, readSnapshotBytes, SnapshotEncoder } from "../../src/format/snapshot-codec.js";
import { type StartupState, startupStateFrom } from "../../src/format/startup-state.js";
import { StorageError } from "../../src/format/storage-error.js";
import { NOWHERE, type Verification, verifyStorage } from "../../src/format/verify-storage.js";
import type { Dice } from "../dice.js";
import { Violation } from "../violation.js";

interface SnapshotFile extends Place {
  readonly origin: Origin;
  readonly snapshot: StateSnapshot;
  /** One bit of it is flipped. */
  isRotten: boolean;
}

/** The data needed to undo a batch. */
interface Undo {
  readonly rows: readonly (readonly [number, Uint8Array | undefined])[];
  readonly mark: Uint8Array;
}

/**
 * `entry`, `mark`, `slot`, `snapshot`: one bit of it. `swapped`: an entry's place holds another's bytes. `unreadable`:
 * reading the log ends with an error at an entry.
 */
export type Damage =
  "entry" | "mark" | "slot" | "snapshot" | "swapped" | "unreadable" | "batches" | "leveldb" | "both_slots";

/** Maximum number of batches that can be lost at once. */
const UNDO_MAX = 20;

export class Disk {
  /** The UUID that the directory was given. */
  readonly id: string;
  adopted: Adopted | null = null;
  /** False once it has lost durable data. */
  isSound = true;
  /** It has lost acknowledged data, and its witness is recovering that. */
  isRecovering = false;
  /** The newest durable state, for watchers. */
  hardState: HardState = { term: term(0), vote: NO_NODE, commit: logIndex(0) };
  base: Place = { index: logIndex(0), term: term(0) };
  entries: readonly Entry[] = [];
  readonly #owner: { readonly cluster: string; readonly witness: string };
  #rows: Map<number, Uint8Array> | null = new Map();
  #mark: Uint8Array;
  #slots: [Uint8Array, Uint8Array];
  #next: 0 | 1 = 0;
  /** Reading ends before this row. */
  #badRow = Number.POSITIVE_INFINITY;
  /** The damage done since its last start. */
  #damages = new Set<Damage>();
  #snapshots: readonly SnapshotFile[] = [];
  #undo: Undo[] = [];

  /** A new disk; `generation` counts the disks that this witness had. */
  constructor(cluster: string, witness: WitnessId, generation: number) {
    this.#owner = { cluster, witness };
    const name = [...witness].map((char) => char.charCodeAt(0).toString(16)).join("");
    this.id = `00000000-0000-4000-8000-${`${generation}${name.padStart(8, "0").slice(-8)}`.padStart(12, "0")}`;
    const nothing = {
      diskId: this.id,
      sequence: 0,
      hardState: this.hardState,
      base: NOWHERE,
      last: NOWHERE,
      recovering: null,
      previousDigest: NO_HASH,
      node: NO_NODE,
    };
    this.#mark = encodeMark(nothing);
    this.#slots = [this.#mark, this.#mark];
  }

  /** The index of the newest snapshot; 0 if there is none. */
  get snapshotIndex(): number {
    return this.#snapshots[0]?.index ?? 0;
  }

  /** Reads the disk at startup. Null: the directory must not be used, and the witness does not come up. */
  open(): { readonly verification: Verification; readonly restored: StartupState } | null {
    this.#damages.clear();
    const identity = { ...this.#owner, diskId: this.id, adopted: this.adopted };
    const rows = [...(this.#rows ?? [])].filter(([index]) => index < this.#badRow).sort(([a], [b]) => a - b);
    const log = {
      identity: encodeIdentity(identity),
      mark: this.#mark,
      rows: rows.map(([index, value]) => [entryKey(logIndex(index)), value] as const),
      problem: this.#badRow < Number.POSITIVE_INFINITY ? `row ${this.#badRow} cannot be read` : null,
    };
    const files = this.#snapshots.flatMap((file) => {
      const snapshot = this.#read(file);
      return snapshot === null ? [] : [{ ...file, snapshot }];
    });
    let verification: Verification;
    try {
      verification = verifyStorage({
        identity,
        slots: this.#slots,
        log: this.#rows === null ? null : log,
        logProblem: "the LevelDB directory is gone",
        snapshots: files,
      });
    } catch (thrown) {
      if (!(thrown instanceof StorageError)) throw thrown;
      if (this.isSound) throw new Violation("S2 CrashIsNoLoss", `${this.#owner.witness}: ${thrown.message}`);
      return null;
    }
    if (verification.kind !== "sound") this.#rebuild(verification);
    const place = verification.snapshot;
    const snapshot = files.find(({ index }) => index === place?.index)?.snapshot ?? null;
    const restored = startupStateFrom(verification, {
      snapshot,
      adopted: this.adopted,
      fresh: false,
      notices: [],
    });
    this.#mark = encodeMark(verification.mark);
    this.#slots = [this.#mark, this.#mark];
    this.#snapshots = this.#snapshots.filter(({ index }) => index <= (place?.index ?? 0));
    this.isRecovering = restored.recovering !== null;
    this.see(verification.mark.hardState, restored.base, restored.entries);
    return { verification, restored };
  }

  #rebuild({ mark, log, reason }: Verification): void {
    if (this.isSound) throw new Violation("S2 CrashIsNoLoss", `${this.#owner.witness}: ${reason}`);
    this.#undo = [];
    this.#badRow = Number.POSITIVE_INFINITY;
    this.#rows = new Map(
      log.entries.map((entry, i) => [entry.index, encodeEntry(entry, log.hashes[i - 1] ?? mark.base.hash)]),
    );
  }

  /** Records what is now on the disk, in decoded form. */
  see(hardState: HardState, base: Place, entries: readonly Entry[]): void {
    this.hardState = hardState;
    this.base = { index: base.index, term: base.term };
    this.entries = entries;
  }

  /** A synced, atomic LevelDB batch. */
  writeBatch(changes: readonly LogChange[], mark: Uint8Array): void {
    const rows = this.#rows ?? new Map<number, Uint8Array>();
    const before = new Map<number, Uint8Array | undefined>();
    const set = (index: number, value: Uint8Array | undefined): void => {
      if (!before.has(index)) before.set(index, rows.get(index));
      if (value === undefined) rows.delete(index);
      else rows.set(index, value);
    };
    for (const change of changes) {
      if (change.kind === "put") set(decodeEntryKey(change.key) ?? 0, change.value);
      else for (let index: number = change.from; index <= change.to; index++) set(index, undefined);
    }
    this.#rows = rows;
    this.#undo = [...this.#undo, { rows: [...before], mark: this.#mark }].slice(-UNDO_MAX);
    this.#mark = mark;
  }

  /** Writes the mark to the next slot; `isTorn`: the power fails in the middle of the write. */
  writeSlot(mark: Uint8Array, isTorn = false): void {
    const before = this.#slots[this.#next];
    this.#slots[this.#next] = isTorn
      ? Uint8Array.from([...mark.subarray(0, 100), ...before.subarray(100)])
      : mark;
    this.#next = this.#next === 0 ? 1 : 0;
  }

  writeSnapshot(snapshot: StateSnapshot, origin: Origin): void {
    const { index, term: inTerm } = snapshot;
    const others = this.#snapshots.filter((file) => file.index !== index);
    this.#snapshots = [{ index, term: inTerm, origin, snapshot, isRotten: false }, ...others].sort(
      (a, b) => b.index - a.index,
    );
  }

  /** Keeps only the newest two, once one of them covers everything before the log. */
  pruneSnapshots(base: LogIndex): void {
    const kept = this.#snapshots.slice(0, 2);
    if (base === 0 || kept.some(({ index }) => index >= base)) this.#snapshots = kept;
  }

  /**
   * Damages the disk while its witness is down. Losing both the newest slot and the log's tail between two starts is
   * more than the storage guarantees to detect (claim 4 of verify-storage.ts), so the second of these is skipped.
   */
  damage(damage: Damage, dice: Dice): void {
    const other = damage === "slot" ? "batches" : damage === "batches" ? "slot" : null;
    if (other !== null && this.#damages.has(other)) return;
    this.#damages.add(damage);
    this.isSound = false;
    const rows = [...(this.#rows ?? [])];
    switch (damage) {
      case "entry":
      case "swapped": {
        if (rows.length === 0) return;
        const [index, value] = dice.pick(rows);
        this.#rows?.set(index, damage === "entry" ? flipped(value, dice) : dice.pick(rows)[1]);
        return;
      }
      case "unreadable":
        if (rows.length > 0) [this.#badRow] = dice.pick(rows);
        return;
      case "mark":
        this.#mark = flipped(this.#mark, dice);
        return;
      case "slot":
      case "both_slots":
        for (const slot of damage === "slot" ? [dice.pick([0, 1] as const)] : ([0, 1] as const))
          this.#slots[slot] = flipped(this.#slots[slot], dice);
        return;
      case "snapshot":
        for (const file of this.#snapshots.slice(0, 1)) file.isRotten = true;
        return;
      case "batches":
        for (let count = dice.between(1, UNDO_MAX); count > 0; count--) this.#takeBack(this.#undo.pop());
        return;
      case "leveldb":
        this.#rows = null;
        return;
    }
  }

  /** Copies the current contents; the returned function restores the copy. */
  copied(): () => void {
    const rows = this.#rows === null ? null : new Map(this.#rows);
    const [mark, slots, next, badRow] = [this.#mark, [...this.#slots] as const, this.#next, this.#badRow];
    const [snapshots, adopted] = [this.#snapshots.map((file) => ({ ...file })), this.adopted];
    const { hardState, base, entries } = this;
    return () => {
      this.isSound = false;
      this.#undo = [];
      this.#rows = rows;
      [this.#mark, this.#slots, this.#next, this.#badRow] = [mark, [...slots], next, badRow];
      [this.#snapshots, this.adopted] = [snapshots, adopted];
      this.see(hardState, base, entries);
    };
  }

  #takeBack(undo: Undo | undefined): void {
    if (undo === undefined) return;
    for (const [index, value] of undo.rows) {
      if (value === undefined) this.#rows?.delete(index);
      else this.#rows?.set(index, value);
    }
    this.#mark = undo.mark;
  }

  /** A round trip through the file format; null if the file is damaged. */
  #read({ snapshot, origin, isRotten }: SnapshotFile): StateSnapshot | null {
    const encoder = new SnapshotEncoder();
    const { index, term: inTerm, confState, data } = snapshot;
    const header = { cluster: this.#owner.cluster, diskId: this.id, index, term: inTerm, confState, origin };
    const chunks = [encoder.header(header)];
    for (const part of encodeState(data)) chunks.push(encoder.part(part));
    const file = Buffer.concat([...chunks, encoder.trailer()]);
    if (isRotten) file[file.length >> 1] = (file[file.length >> 1] ?? 0) ^ 1;
    const read = readSnapshotBytes(file);
    if (read.kind !== "whole") return null;
    const state = decodeState(read.parts);
    if ("error" in state) return null;
    return { index, term: inTerm, confState: read.header.confState, data: state };
  }
}

function flipped(bytes: Uint8Array, dice: Dice): Uint8Array {
  const changed = Uint8Array.from(bytes);
  const at = dice.between(0, bytes.length - 1);
  changed[at] = (changed[at] ?? 0) ^ (1 << dice.between(0, 7));
  return changed;
}
