/**
 * Runs one witness's bootstrap (bootstrap.ts): it messages the others until this disk may vote, either because the
 * cluster has formed or because the log lists the disk as a member. It also ensures that the disk's identity is written
 * before anything else.
 */
import type { WitnessId } from "../../base/ids.js";
import type { Adopted, Effect } from "../contract.js";
import type { WitnessContext } from "../witness-context.js";
import { Bootstrap, type BootstrapMessage, type Founder } from "./bootstrap.js";

/** Grace period before the first warning: witnesses started together need a moment to find each other. */
const GRACE_MS = 5_000;
/** Interval between repeated warnings. */
const REPEAT_MS = 10_000;

export class BootstrapDriver {
  readonly #context: WitnessContext;
  /** Null: this disk may vote, or was not read yet. */
  #bootstrap: Bootstrap | null = null;
  /** The disk's identity is written. */
  #isAdopted = false;
  #sentAtMonoMs = Number.NEGATIVE_INFINITY;
  #warnAtMonoMs = Number.POSITIVE_INFINITY;

  constructor(context: WitnessContext) {
    this.#context = context;
  }

  /** Called once the disk has been read. `isAdopted`: its identity is already stored. */
  begin(isAdopted: boolean): void {
    const { raft, self, monoMs } = this.#context;
    this.#isAdopted = isAdopted;
    if (raft.mayVote) return;
    this.#bootstrap = new Bootstrap({ witness: self, disk: raft.disk }, raft.adopted.bootstrap);
    this.#warnAtMonoMs = monoMs + GRACE_MS;
    this.#endWhenComplete(this.#bootstrap, null);
  }

  /** Human-readable reason why this disk may not vote; null if it may. */
  get whyNotVoting(): string | null {
    return this.#bootstrap?.whyNotVoting() ?? null;
  }

  /** The disks that founded the cluster, by witness; empty if this disk was given its node later. */
  get founders(): readonly Founder[] {
    const { bootstrap, founders } = this.#context.raft.adopted;
    return (founders ?? []).flatMap((disk, at) => {
      const witness = bootstrap[at];
      return witness === undefined ? [] : [{ witness, disk }];
    });
  }

  /** Persists this identity before any later write. A disk that got its identity from a leader may vote. */
  adopt(adopted: Adopted): void {
    this.#isAdopted = true;
    this.#bootstrap = null;
    this.#context.emit({ kind: "adopt", adopted });
  }

  /** The first write makes the disk's identity final: until then a blank disk may still get another one. */
  beforeWrites(effects: readonly Effect[]): void {
    if (this.#isAdopted || !effects.some(({ kind }) => kind === "persist")) return;
    this.#isAdopted = true;
    this.#context.emit({ kind: "adopt", adopted: this.#context.raft.adopted });
  }

  /** The log may have bound this disk to its node: from then on it may vote. */
  onApplied(): void {
    const { raft } = this.#context;
    if (this.#bootstrap !== null && raft.isBound) this.adopt(raft.allowVoting([]));
  }

  /** Handles a message from a witness that may not vote yet, or that reports that the cluster has formed. */
  onMessage(from: WitnessId, disk: string, message: BootstrapMessage): void {
    const bootstrap = this.#bootstrap;
    if (bootstrap === null) {
      if (!message.founded) this.#context.send(from, { kind: "muster", founded: true, disks: this.founders });
      return;
    }
    const isNew = bootstrap.onMessage(from, disk, message);
    this.#endWhenComplete(bootstrap, message);
    if (isNew && this.#bootstrap !== null) this.#sendToAll(bootstrap.message(this.#context.raft.isBlank));
  }

  /** Resends at a fixed interval, since messages get lost, and warns periodically. */
  onTick(): void {
    const bootstrap = this.#bootstrap;
    if (bootstrap === null) return;
    const { monoMs, timings, raft } = this.#context;
    if (monoMs - this.#sentAtMonoMs >= timings.heartbeatMs) this.#sendToAll(bootstrap.message(raft.isBlank));
    if (monoMs < this.#warnAtMonoMs) return;
    this.#warnAtMonoMs = monoMs + REPEAT_MS;
    this.#context.warn("no_voice", bootstrap.whyNotVoting());
  }

  #endWhenComplete(bootstrap: Bootstrap, message: BootstrapMessage | null): void {
    const { raft } = this.#context;
    const founders = bootstrap.founders(raft.isBlank, message);
    if (founders === null) return;
    this.adopt(raft.allowVoting(founders));
    this.#sendToAll({ kind: "muster", founded: true, disks: this.founders });
  }

  #sendToAll(message: BootstrapMessage): void {
    this.#sentAtMonoMs = this.#context.monoMs;
    for (const witness of this.#context.raft.adopted.bootstrap)
      if (witness !== this.#context.self) this.#context.send(witness, message);
  }
}
