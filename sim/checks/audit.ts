/**
 * Collects the audit records of the whole run and checks their guarantees: a record has the same position and text at
 * every witness; each incarnation of a witness publishes every record once and in order, starting from its first; a
 * group on hold gets no automatic decisions. (Entries that were on disk but not applied when a witness died count as
 * old in its next incarnation and are not published, and a snapshot carries only the newest records.)
 */
import { type AuditRecord, HISTORY_MAX } from "../../src/core/model/state.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";

/** Automatic decisions only; a manual switchover and a pending rollback are allowed during a hold. */
const AUTOMATIC = /^(initial|failover|failback) of /;

/** More records than one entry yields. */
const SEQS = 100_000;

const NAME = "S7 AuditIsWhole";

export class Audit {
  readonly #records = new Map<string, AuditRecord>();
  /** By incarnation: its first record and all of them. */
  readonly #published = new Map<string, { readonly from: number; readonly seen: Set<number> }>();
  /** The last history seen of each witness: histories are immutable. */
  readonly #gathered = new Map<Process, readonly AuditRecord[]>();
  readonly #lastOfIncarnation = new Map<string, number>();

  constructor(world: World) {
    world.watch({
      onState: (process) => this.#gather(process),
      onDurable: (process, { snapshot }) => {
        if (snapshot !== null) this.#onSnapshot(process, snapshot.data.history);
      },
      onEffect: (process, effect) => {
        if (effect.kind === "publish" && effect.event.kind === "audit")
          this.#onPublished(process, effect.event.record);
      },
    });
  }

  /** All records, in the order of the log. */
  all(): AuditRecord[] {
    return [...this.#records.values()].sort((a, b) => a.index - b.index || a.seq - b.seq);
  }

  /** To be called at the end. */
  finish(): void {
    const all = this.all();
    for (const [incarnation, { from, seen }] of this.#published) {
      const missing = all.find(({ index, seq }) => {
        const order = index * SEQS + seq;
        return order > from && order < (this.#lastOfIncarnation.get(incarnation) ?? 0) && !seen.has(order);
      });
      if (missing !== undefined)
        throw new Violation(NAME, `${incarnation} never published ${missing.index}: ${missing.message}`);
    }
    const held = new Set<string>();
    for (const { group, kind, message, index } of all) {
      if (group === null) continue;
      if (kind === "hold") held.add(group);
      if (kind === "resume") held.delete(group);
      if (kind === "decision" && held.has(group) && AUTOMATIC.test(message))
        throw new Violation("S5 HoldIsKept", `index ${index}, on hold: ${message}`);
    }
  }

  /** Records between the last published one and the start of a full history count as published. */
  #onSnapshot({ id, incarnation }: Process, history: readonly AuditRecord[]): void {
    const lived = this.#published.get(`${id} ${incarnation}`);
    const [oldest] = history;
    if (lived === undefined || oldest === undefined || history.length < HISTORY_MAX) return;
    const last = this.#lastOfIncarnation.get(`${id} ${incarnation}`) ?? 0;
    for (const { index, seq } of this.#records.values()) {
      const order = index * SEQS + seq;
      if (order > last && order < oldest.index * SEQS + oldest.seq) lived.seen.add(order);
    }
  }

  #gather(process: Process): void {
    const history = process.witness?.state.history;
    const before = this.#gathered.get(process);
    if (history === undefined || history === before) return;
    this.#gathered.set(process, history);
    // Stop at the records that were already there last time.
    for (let i = history.length - 1; i >= 0 && history[i] !== before?.at(-1); i--) {
      const record = history[i];
      if (record !== undefined) this.#keep(process, record);
    }
  }

  #keep(process: Process, record: AuditRecord): void {
    const place = `${record.index}.${record.seq}`;
    const known = this.#records.get(place);
    if (known === undefined) this.#records.set(place, record);
    else if (known !== record && JSON.stringify(known) !== JSON.stringify(record))
      throw new Violation(
        NAME,
        `${process.id} has a different record at ${place}: ${record.message}, not ${known.message}`,
      );
  }

  #onPublished(process: Process, record: AuditRecord): void {
    this.#keep(process, record);
    const incarnation = `${process.id} ${process.incarnation}`;
    const order = record.index * SEQS + record.seq;
    const last = this.#lastOfIncarnation.get(incarnation) ?? -1;
    if (order <= last)
      throw new Violation(NAME, `${process.id} publishes index ${record.index} again, or late`);
    this.#lastOfIncarnation.set(incarnation, order);
    const lived = this.#published.get(incarnation) ?? { from: order, seen: new Set() };
    lived.seen.add(order);
    this.#published.set(incarnation, lived);
  }
}
