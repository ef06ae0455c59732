/** Judges one case by the writers' own records, against what the databases hold and what Pointsman reported. */
import { isDeepStrictEqual } from "node:util";
import { type DataLoss, DISCARD_MAX } from "../../../../src/core/model/database/data.js";
import type { HostName } from "../tickets/network.js";
import type { Contents } from "./kind.js";

/** `outside` uses the virtual address; the others run on a site's host and bypass the gate. */
export type Writer = HostName | "outside";

export interface Ack {
  readonly id: number;
  readonly writer: Writer;
  /** The database that acknowledged it. */
  readonly site: HostName;
  /** Shared by the rows that one connection wrote without a refusal between them. */
  readonly streak: number;
  readonly sentMs: number;
  readonly atMs: number;
}

export interface Evidence {
  /** Each writer's are in order. */
  readonly acks: readonly Ack[];
  readonly contents: Readonly<Record<HostName, Contents>>;
  /** Null: `loss: none`. */
  readonly lossBytes: number | null;
  readonly rowBytes: number;
  /** Absent: every move was planned. */
  readonly failover?:
    | {
        readonly loss: DataLoss | undefined;
        /** What the rejoin found only at the old primary. */
        readonly counted: number;
        /** It waited for `rejoin --discard`. */
        readonly hasAsked: boolean;
      }
    | undefined;
}

export interface Judgement {
  readonly lost: readonly Ack[];
  /** The broken promises, in words. */
  readonly broken: readonly string[];
}

export function judge(evidence: Evidence): Judgement {
  const { acks, contents } = evidence;
  const kept = new Set(contents.a.ids);
  const lost = acks.filter(({ id }) => !kept.has(id));
  const broken = [...lossFaults(evidence, lost)];
  if (acks.length === 0) broken.push("no write was acknowledged");
  if (overlapsMs(acks).length > 0) broken.push("both databases acknowledged writes at the same time");
  if (!areEqual(contents)) broken.push("the sites' data differs");
  return { lost, broken };
}

export function areEqual(contents: Evidence["contents"]): boolean {
  return Object.values(contents).every((one) => isDeepStrictEqual(one, contents.a));
}

function* lossFaults({ lossBytes, rowBytes, failover }: Evidence, lost: readonly Ack[]): Generator<string> {
  if (lossBytes === null || failover === undefined) {
    if (lost.length > 0) yield `${lost.length} acknowledged rows are lost, first ${JSON.stringify(lost[0])}`;
    return;
  }
  const { loss, counted, hasAsked } = failover;
  if (counted < lost.length)
    yield `the rejoin counted ${counted} transactions, but ${lost.length} rows are lost`;
  if (counted > DISCARD_MAX && !hasAsked) yield `the rejoin discarded ${counted} transactions without asking`;
  const { behindBytes = null, unseenMs = null } = loss ?? {};
  if (behindBytes === null || unseenMs === null) return yield "the report lacks the lag or the unseen time";
  if (behindBytes > lossBytes) yield `a standby was promoted ${behindBytes} bytes behind`;
  // Rows from before the unseen time must fit into the lag. The standby may have most of the first one.
  const endMs = Math.max(...lost.map(({ sentMs }) => sentMs));
  const seen = lost.filter(({ atMs }) => unseenMs === 0 || atMs < endMs - unseenMs);
  if ((seen.length - 1) * rowBytes >= behindBytes)
    yield `${behindBytes} bytes and ${unseenMs} ms do not cover the loss: ${seen.length} lost rows are older`;
}

/** How long each streak met one of the other site. A database was writable throughout each streak, so none may. */
export function overlapsMs(acks: readonly Ack[]): number[] {
  const streaks = new Map<number, { site: HostName; fromMs: number; toMs: number }>();
  for (const { streak, site, writer, sentMs, atMs } of acks) {
    // A cut can delay an acknowledgement on its way out of the site.
    const toMs = writer === "outside" ? sentMs : atMs;
    streaks.set(streak, { site, fromMs: streaks.get(streak)?.fromMs ?? atMs, toMs });
  }
  const all = [...streaks.values()];
  return all.flatMap((x) =>
    all
      .filter((y) => x.site < y.site && x.fromMs < y.toMs && y.fromMs < x.toMs)
      .map((y) => Math.min(x.toMs, y.toMs) - Math.max(x.fromMs, y.fromMs)),
  );
}

/** The longest time after `fromMs` that the writer outside waited for its next acknowledgement. */
export function outageMs(acks: readonly Ack[], fromMs: number): number {
  const times = acks
    .filter(({ writer, atMs }) => writer === "outside" && atMs > fromMs)
    .map(({ atMs }) => atMs);
  return Math.round(times.reduce((most, atMs, at) => Math.max(most, atMs - (times[at - 1] ?? fromMs)), 0));
}
