/**
 * The data of all viewers, computed once a second for all of them together, and not at all while nobody looks.
 * Raft's thread only reads the witness and sends what has changed to the dashboard's thread, which renders it.
 */
import type { AdminResponse, StatusFilter } from "../../core/model/admin.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { lookup } from "../../core/model/group.js";
import type { State } from "../../core/model/state.js";
import { NO_GROUPS } from "../../core/model/status-filter.js";
import type { Present } from "../../core/witness/policy-input.js";
import type { ClusterInput } from "./cluster-view.js";
import { RenderThread } from "./render-thread.js";
import type { Results } from "./render-worker.js";
import type { FrameBytes, Topic } from "./renderer.js";
import type { Slices, Work } from "./slices.js";

/** Unit: ms. */
const ROUND_MS = 1000;
/** The pause after a round is so many times its cost, but the page must hear of us before it calls its data old. */
const PAUSE_FACTOR = 9;
const PAUSE_MAX_MS = 2000;

/** The witness behind the dashboard. */
export interface Source {
  /** Its own file. */
  readonly config: ClusterConfig;
  readonly state: () => State;
  readonly present: () => Present;
  readonly status: (filter: StatusFilter) => Promise<AdminResponse>;
  readonly peers: () => ClusterInput["peers"];
}

export interface Round extends FrameBytes {
  /** Counts from 1. */
  readonly number: number;
}

export class Feed {
  readonly #source: Source;
  readonly #slices: Slices;
  readonly #about: { readonly version: string; readonly release: string };
  /** Started now: by the time of the first viewer, an upgrade may have replaced its files. */
  #thread = new RenderThread();
  #isClosed = false;
  #last: Round | null = null;
  #next: Promise<Round> | null = null;
  #dueMs = 0;
  /** Of the last round, by topic. */
  readonly #details = new Map<string, Promise<string>>();

  constructor(source: Source, slices: Slices, about: { readonly version: string; readonly release: string }) {
    this.#source = source;
    this.#slices = slices;
    this.#about = about;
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

  /** The view of a group as JSON, made once a round. Call `round` first. */
  detail(topic: Topic): Promise<string> {
    const key = `${topic.epoch} ${topic.group}`;
    const known = this.#details.get(key) ?? this.#thread.ask({ kind: "detail", topic });
    // Topics that do not exist cost little, and there is no end to them.
    if (lookup(this.#source.state().groups, topic.group) !== undefined) this.#details.set(key, known);
    return known;
  }

  /** Waits for the next round, so that a move that has just ended is complete. */
  async move(topic: Topic): Promise<Results["move"]> {
    await this.round(this.#last?.number);
    return this.#thread.ask({ kind: "move", topic });
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#thread.close();
  }

  async #compute(): Promise<Round> {
    const waitMs = this.#dueMs - performance.now();
    if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs).unref());
    const [fromMs, busyMs] = [performance.now(), this.#slices.busyMs];
    this.#dueMs = fromMs + ROUND_MS;
    const answer = await this.#source.status(NO_GROUPS);
    if (answer.kind !== "status")
      throw new Unanswered(answer.kind === "refused" ? answer.message : answer.kind);
    const { tookMs, ...bytes } = await this.#render(answer.status);
    const pauseMs = Math.min(PAUSE_MAX_MS, PAUSE_FACTOR * (this.#slices.busyMs - busyMs + tookMs));
    this.#dueMs = Math.max(this.#dueMs, fromMs + pauseMs);
    this.#details.clear();
    this.#last = { number: (this.#last?.number ?? 0) + 1, ...bytes };
    return this.#last;
  }

  async #render(status: ClusterInput["status"]): Promise<Results["frame"]> {
    try {
      await this.#slices.run(this.#send(status));
      return await this.#thread.ask({ kind: "frame" });
    } catch (error) {
      if (this.#isClosed) throw new Unanswered("the witness is stopping");
      // The error closes all streams, so their pages start afresh with the new thread.
      if (this.#thread.hasEnded) [this.#thread, this.#last] = [new RenderThread(), null];
      throw error;
    }
  }

  *#send(status: ClusterInput["status"]): Work<void> {
    const source = this.#source;
    const { version, release } = this.#about;
    const [state, present] = [source.state(), source.present()];
    const { witnesses, timings } = state.config ?? source.config;
    const cluster = { status, config: { witnesses, timings }, peers: source.peers(), version };
    const recordIndex = state.history.at(-1)?.index ?? 0;
    const now = { wallMs: Date.now(), clusterMs: present.nowMs, recordIndex, release };
    yield* this.#thread.send({ state, present, cluster, now });
  }
}

/** The witness is starting or stopping. */
export class Unanswered extends Error {}
