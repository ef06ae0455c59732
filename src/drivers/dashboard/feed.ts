/**
 * The data of all viewers, computed once a second for all of them together, in slices, and not at all while nobody
 * looks. Each part is turned into JSON once; a viewer that has the round before gets only the parts that differ.
 */

import { memoize } from "../../core/base/memoize.js";
import {
  type AdminResponse,
  type Explanation,
  type StatusFilter,
  unknownGroupText,
} from "../../core/model/admin.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { NO_GROUPS } from "../../core/model/status-filter.js";
import { type ClusterInput, clusterView } from "./cluster-view.js";
import { groupView } from "./group-view.js";
import { overviewOf } from "./overview.js";
import { type GroupSource, Rows } from "./rows.js";
import { each, type Slices, type Work } from "./slices.js";
import type { GroupView, Now, Row } from "./view.js";

/** Unit: ms. */
const ROUND_MS = 1000;
/** The pause after a round is so many times its cost, but the page must hear of us before it calls its data old. */
const PAUSE_FACTOR = 9;
const PAUSE_MAX_MS = 2000;
/** So many parts are turned into bytes at a time. */
const PARTS_AT_ONCE = 100;

/** The witness behind the dashboard. */
export interface Source extends GroupSource {
  /** Its own file. */
  readonly config: ClusterConfig;
  readonly explain: (group: string) => Explanation | null;
  readonly status: (filter: StatusFilter) => Promise<AdminResponse>;
  readonly peers: () => ClusterInput["peers"];
}

/** Which group, and which of its moves, a viewer looks at. */
export interface Topic {
  readonly group: string;
  readonly epoch: number | null;
}

export interface Round {
  /** Counts from 1. */
  readonly number: number;
  readonly now: Now;
  /** When its data were read. Unit: ms, monotonic. */
  readonly readAtMs: number;
  /** The members of a `Frame` as JSON, without the braces: all of them, and those that differ from the round before. */
  readonly whole: Buffer;
  readonly changes: Buffer;
}

export class Feed {
  readonly #source: Source;
  readonly #slices: Slices;
  readonly #rows: Rows;
  readonly #about: { readonly version: string; readonly release: string };
  #parts = new Map<string, string>();
  #last: Round | null = null;
  #next: Promise<Round> | null = null;
  #dueMs = 0;
  /** Of the last round, by topic. */
  readonly #details = new Map<string, Promise<string>>();

  constructor(source: Source, slices: Slices, about: { readonly version: string; readonly release: string }) {
    this.#source = source;
    this.#slices = slices;
    this.#rows = new Rows(source);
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

  /** The view of a group as JSON, made once a round. */
  detail(topic: Topic, round: Round): Promise<string> {
    const key = `${topic.epoch} ${topic.group}`;
    const known = this.#details.get(key) ?? this.#slices.run(asJson(this.view(topic, round)));
    // Topics that do not exist cost little, and there is no end to them.
    if (this.#source.state().groups[topic.group] !== undefined) this.#details.set(key, known);
    return known;
  }

  /** A text: why there is none. */
  *view({ group, epoch }: Topic, { now, readAtMs }: Round): Work<GroupView | string> {
    const state = this.#source.state();
    const explanation = Object.hasOwn(state.groups, group) ? this.#source.explain(group) : null;
    if (explanation === null) return unknownGroupText(group, Object.keys(state.groups));
    const sinceMs = Math.round(performance.now() - readAtMs);
    return yield* groupView({
      state,
      explanation,
      epoch,
      nowMs: now.clusterMs + sinceMs,
      nowWallMs: now.wallMs + sinceMs,
    });
  }

  async #compute(): Promise<Round> {
    const waitMs = this.#dueMs - performance.now();
    if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs).unref());
    const [fromMs, busyMs] = [performance.now(), this.#slices.busyMs];
    this.#dueMs = fromMs + ROUND_MS;
    const answer = await this.#source.status(NO_GROUPS);
    if (answer.kind !== "status")
      throw new Unanswered(answer.kind === "refused" ? answer.message : answer.kind);
    const round = await this.#slices.run(this.#build(answer.status));
    const pauseMs = Math.min(PAUSE_MAX_MS, PAUSE_FACTOR * (this.#slices.busyMs - busyMs));
    this.#dueMs = Math.max(this.#dueMs, fromMs + pauseMs);
    this.#details.clear();
    this.#last = round;
    return round;
  }

  *#build(status: ClusterInput["status"]): Work<Round> {
    const source = this.#source;
    const { version, release } = this.#about;
    const { config } = source.state();
    const [readAtMs, wallMs, nowMs] = [performance.now(), Date.now(), status.clusterTimeMs];
    const cluster = clusterView({ status, config: config ?? source.config, peers: source.peers(), version });
    const parts = new Map<string, string>();
    const changed: string[] = [];
    const add = (name: string, text: string): void => {
      parts.set(name, text);
      if (this.#parts.get(name) !== text) changed.push(text);
    };
    yield;
    const facts = yield* this.#rows.all(nowMs);
    yield* each(facts, ({ row }) => {
      const { name, text } = rowPart(row);
      add(name, text);
    });
    const { history } = source.state();
    add("overview", member("overview", yield* overviewOf(cluster, facts, history, nowMs)));
    add("cluster", member("cluster", cluster));
    const now: Now = { wallMs, clusterMs: nowMs, recordIndex: history.at(-1)?.index ?? 0, release };
    // It differs each time, and so it tells the page that the stream is alive.
    add("now", member("now", now));
    for (const name of this.#parts.keys()) if (!parts.has(name)) changed.push(member(name, null));
    yield;
    const whole = yield* joined([...parts.values()]);
    const changes = yield* joined(changed);
    this.#parts = parts;
    return {
      number: (this.#last?.number ?? 0) + 1,
      now,
      readAtMs,
      whole,
      changes,
    };
  }
}

/** The witness is starting or stopping. */
export class Unanswered extends Error {}

function member(name: string, value: unknown): string {
  return `${JSON.stringify(name)}:${JSON.stringify(value)}`;
}

const rowPart = memoize((row: Row) => {
  const name = `row/${row.id}`;
  return { name, text: member(name, row) };
});

/** With commas between them. */
function* joined(texts: readonly string[]): Work<Buffer> {
  const blocks: Buffer[] = [];
  for (let at = 0; at < texts.length; at += PARTS_AT_ONCE) {
    blocks.push(Buffer.from((at === 0 ? "" : ",") + texts.slice(at, at + PARTS_AT_ONCE).join()));
    yield;
  }
  return Buffer.concat(blocks);
}

function* asJson(work: Work<unknown>): Work<string> {
  const value = yield* work;
  yield;
  return JSON.stringify(value);
}
