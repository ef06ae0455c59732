/** Turns what a witness knows into the JSON and Markdown that viewers get. It runs in the dashboard's thread. Pure. */
import { memoize } from "../../core/base/memoize.js";
import { unknownGroupText } from "../../core/model/admin.js";
import { lookup } from "../../core/model/group.js";
import type { State } from "../../core/model/state.js";
import type { Present } from "../../core/witness/policy-input.js";
import { explain, reportOf } from "../../core/witness/status/report.js";
import { type ClusterInput, clusterView } from "./cluster-view.js";
import { groupView } from "./group-view.js";
import { leaderlessFacts, leaderlessGroup, leaderlessOverview } from "./leaderless.js";
import { moveMarkdown } from "./move-markdown.js";
import { overviewOf } from "./overview.js";
import { Rows } from "./rows.js";
import type { GroupView, Now, Row } from "./view.js";

/** What a witness knows at one moment. */
export interface Reading {
  readonly state: State;
  readonly present: Present;
  readonly cluster: ClusterInput;
  readonly now: Now;
}

/** Which group, and which of its moves, a viewer looks at. */
export interface Topic {
  readonly group: string;
  readonly epoch: number | null;
}

/** The members of a `Frame` as JSON in UTF-8, without the braces. */
export interface FrameBytes {
  readonly whole: Uint8Array<ArrayBuffer>;
  /** Only those that differ from the frame before. */
  readonly changes: Uint8Array<ArrayBuffer>;
}

export class Renderer {
  readonly #read: () => Reading;
  readonly #rows: Rows;
  #parts = new Map<string, string>();

  constructor(read: () => Reading) {
    this.#read = read;
    this.#rows = new Rows({
      state: () => read().state,
      heard: (group) => lookup(read().present.liveStatus?.agents ?? {}, group),
      report: (group) => reportOf(read().state, group, read().present),
    });
  }

  frame(): FrameBytes {
    const { state, present, now } = this.#read();
    const cluster = clusterView(this.#read().cluster);
    const isLed = cluster.leader !== null;
    const groups = isLed ? [] : Object.keys(state.groups).flatMap((id) => reportOf(state, id, present) ?? []);
    const status = { ...this.#read().cluster.status, groups };
    const facts = isLed ? this.#rows.all(now.clusterMs) : groups.map((one) => leaderlessFacts(one, status));
    const overview = overviewOf(cluster, facts, state.history, now.clusterMs);
    const parts = new Map([
      ...facts.map(({ row }) => rowPart(row)),
      part("overview", isLed ? overview : leaderlessOverview(overview, cluster, status)),
      part("cluster", cluster),
      // It differs each time, and so it tells the page that the stream is alive.
      part("now", now),
    ]);
    const changed = [...parts].filter(([name, text]) => this.#parts.get(name) !== text);
    const removed = [...this.#parts.keys()].filter((name) => !parts.has(name));
    this.#parts = parts;
    return {
      whole: joined(parts),
      changes: joined([...changed, ...removed.map((name) => part(name, null))]),
    };
  }

  /** The view of a group as JSON, or a JSON string that says why there is none. */
  detail(topic: Topic): string {
    return JSON.stringify(this.#view(topic));
  }

  /** A move for the post-mortem, or why there is none. */
  move(topic: Topic): { readonly markdown: string } | { readonly refusal: string } {
    const view = this.#view(topic);
    if (typeof view === "string" || view.move === null) return { refusal: String(view) };
    return { markdown: moveMarkdown(view.move, this.#read().cluster.status.cluster) };
  }

  #view({ group, epoch }: Topic): GroupView | string {
    const { state, present, now } = this.#read();
    const explanation = explain(state, group, present, null);
    if (explanation === null) return unknownGroupText(group, Object.keys(state.groups));
    const { status } = this.#read().cluster;
    const { term } = status.raft;
    const heard = lookup(present.liveStatus?.agents ?? {}, group) ?? [];
    const view = groupView({
      state,
      explanation,
      epoch,
      term,
      heard,
      nowMs: now.clusterMs,
      nowWallMs: now.wallMs,
    });
    const cluster = clusterView(this.#read().cluster);
    if (typeof view === "string" || cluster.leader !== null) return view;
    return leaderlessGroup(view, explanation.report, cluster, status);
  }
}

/** The name of a member of a `Frame`, and the member as JSON. */
type Part = readonly [name: string, text: string];

function part(name: string, value: unknown): Part {
  return [name, `${JSON.stringify(name)}:${JSON.stringify(value)}`];
}

const rowPart = memoize((row: Row) => part(`row/${row.id}`, row));

function joined(parts: Iterable<Part>): Uint8Array<ArrayBuffer> {
  return new TextEncoder().encode(Array.from(parts, ([, text]) => text).join());
}
