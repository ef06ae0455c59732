/** The data for all viewers, computed once a second for all of them together, and only while there are viewers. */
import { assert } from "../../core/base/assert.js";
import { lookup } from "../../core/model/group.js";
import type { AuditRecord } from "../../core/model/state.js";
import { type FrameBytes, type Reading, Renderer, type Topic } from "./renderer.js";

/** Unit: ms. */
const ROUND_MS = 1000;
/** The pause after a round is this multiple of its cost, capped so that the page never marks its data as stale. */
const PAUSE_FACTOR = 9;
const PAUSE_MAX_MS = 2000;

export interface Round extends FrameBytes {
  /** Counts from 1. */
  readonly number: number;
}

export class Feed {
  readonly #read: () => Promise<Reading>;
  readonly #renderer = new Renderer(() => this.#current());
  #reading: Reading | null = null;
  #last: Round | null = null;
  #next: Promise<Round> | null = null;
  #rounds = 0;
  #dueMs = 0;
  /** Of the last round, by topic. */
  readonly #details = new Map<string, string>();

  constructor(read: () => Promise<Reading>) {
    this.#read = read;
  }

  /** The newest round, or the next if it is old or is the round `after`. Rejects if the witness does not answer. */
  round(after = 0): Promise<Round> {
    const last = this.#last;
    if (last !== null && last.number > after && performance.now() < this.#dueMs) return Promise.resolve(last);
    this.#next ??= this.#compute().finally(() => {
      this.#next = null;
    });
    return this.#next;
  }

  /** The view of a group as JSON, computed once per round. Call `round` first. */
  detail(topic: Topic): string {
    const key = `${topic.epoch} ${topic.group}`;
    const known = this.#details.get(key) ?? this.#renderer.detail(topic);
    // Nonexistent topics are cheap to compute, and unbounded in number.
    if (lookup(this.#current().state.groups, topic.group) !== undefined) this.#details.set(key, known);
    return known;
  }

  /** The audit records of the newest round, oldest first. */
  async history(): Promise<readonly AuditRecord[]> {
    await this.round();
    return this.#current().state.history;
  }

  /** Waits for the next round, so that a move that has just ended is complete. */
  async move(topic: Topic): Promise<ReturnType<Renderer["move"]>> {
    await this.round(this.#rounds);
    return this.#renderer.move(topic);
  }

  #current(): Reading {
    assert(this.#reading !== null, "a round comes before anything is rendered");
    return this.#reading;
  }

  async #compute(): Promise<Round> {
    const waitMs = this.#dueMs - performance.now();
    if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs));
    const fromMs = performance.now();
    this.#dueMs = fromMs + ROUND_MS;
    // After a time without viewers it may be hours old, and must not pass for this round.
    this.#last = null;
    this.#reading = await this.#read();
    this.#details.clear();
    const readMs = performance.now();
    this.#last = { ...this.#renderer.frame(), number: ++this.#rounds };
    const pauseMs = Math.min(PAUSE_MAX_MS, PAUSE_FACTOR * (performance.now() - readMs));
    this.#dueMs = Math.max(this.#dueMs, fromMs + pauseMs);
    return this.#last;
  }
}
