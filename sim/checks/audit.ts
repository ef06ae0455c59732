/**
 * Gathers the audit records of the whole run and checks what they promise: one record has one place and one
 * wording at every witness; each incarnation of a witness publishes, from its first record on, every record once and
 * in order; on hold nothing is decided by itself. (What was on the disk of a witness and not applied when it
 * died, its next incarnation takes for old and does not publish; and a snapshot brings only the newest records.)
 */
import { type AuditRecord, HISTORY_MAX } from "../../src/core/model/state.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";

/** The decisions that only a program takes; a person's switchover and an owed rollback pass a hold. */
const AUTOMATIC = /^(initial|failover|failback) of /;

/** More records than one entry yields. */
const SEQS = 100_000;

const NAME = "S7 AuditIsWhole";

export class Audit {
  private readonly records = new Map<string, AuditRecord>();
  /** By incarnation: its first record and all of them. */
  private readonly published = new Map<string, { readonly from: number; readonly seen: Set<number> }>();
  /** What was looked at last of each witness: histories are never changed, only replaced. */
  private readonly gathered = new Map<Process, readonly AuditRecord[]>();
  private readonly lastOfIncarnation = new Map<string, number>();

  constructor(world: World) {
    world.watch({
      onState: (process) => this.gather(process),
      onDurable: (process, { snapshot }) => {
        if (snapshot !== null) this.onSnapshot(process, snapshot.data.history);
      },
      onEffect: (process, effect) => {
        if (effect.kind === "publish" && effect.event.kind === "audit")
          this.onPublished(process, effect.event.record);
      },
    });
  }

  /** All records, in the order of the log. */
  all(): AuditRecord[] {
    return [...this.records.values()].sort((a, b) => a.index - b.index || a.seq - b.seq);
  }

  /** To be called at the end. */
  finish(): void {
    const all = this.all();
    for (const [incarnation, { from, seen }] of this.published) {
      const missing = all.find(({ index, seq }) => {
        const order = index * SEQS + seq;
        return order > from && order < (this.lastOfIncarnation.get(incarnation) ?? 0) && !seen.has(order);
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

  /** What lies between the last record that was published and a full history counts as published. */
  private onSnapshot({ id, incarnation }: Process, history: readonly AuditRecord[]): void {
    const lived = this.published.get(`${id} ${incarnation}`);
    const [oldest] = history;
    if (lived === undefined || oldest === undefined || history.length < HISTORY_MAX) return;
    const last = this.lastOfIncarnation.get(`${id} ${incarnation}`) ?? 0;
    for (const { index, seq } of this.records.values()) {
      const order = index * SEQS + seq;
      if (order > last && order < oldest.index * SEQS + oldest.seq) lived.seen.add(order);
    }
  }

  private gather(process: Process): void {
    const history = process.witness?.state.history;
    const before = this.gathered.get(process);
    if (history === undefined || history === before) return;
    this.gathered.set(process, history);
    // What stood there at the last look was looked at.
    for (let i = history.length - 1; i >= 0 && history[i] !== before?.at(-1); i--) {
      const record = history[i];
      if (record !== undefined) this.keep(process, record);
    }
  }

  private keep(process: Process, record: AuditRecord): void {
    const place = `${record.index}.${record.seq}`;
    const known = this.records.get(place);
    if (known === undefined) this.records.set(place, record);
    else if (known !== record && JSON.stringify(known) !== JSON.stringify(record))
      throw new Violation(
        NAME,
        `${process.id} tells ${place} otherwise: ${record.message}, not ${known.message}`,
      );
  }

  private onPublished(process: Process, record: AuditRecord): void {
    this.keep(process, record);
    const incarnation = `${process.id} ${process.incarnation}`;
    const order = record.index * SEQS + record.seq;
    const last = this.lastOfIncarnation.get(incarnation) ?? -1;
    if (order <= last)
      throw new Violation(NAME, `${process.id} publishes index ${record.index} again, or late`);
    this.lastOfIncarnation.set(incarnation, order);
    const lived = this.published.get(incarnation) ?? { from: order, seen: new Set() };
    lived.seen.add(order);
    this.published.set(incarnation, lived);
  }
}
