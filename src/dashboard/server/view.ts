/**
 * What the witness sends to the dashboard's page, as JSON. The witness evaluates and words it; the page only renders.
 *
 * Times that end in `WallMs` count from 1970, and the page shows them in the viewer's zone. The others are cluster time
 * or durations. All of this may change between releases, so programs should use the admin API.
 */
import type { Role } from "../../core/model/access.js";
import type { Opinion } from "../../core/model/observation.js";
import type { AuditRecord, SessionKey } from "../../core/model/state.js";
import type { Readiness } from "../../core/model/status/readiness.js";

/** One message. The first has every part; later ones have those that changed, and null for those that are gone. */
export interface Frame {
  readonly now: Now;
  readonly viewer?: Viewer;
  readonly cluster?: ClusterView;
  readonly overview?: Overview;
  /** The requested group, or a string that says why there is none. */
  readonly detail?: GroupView | string;
  readonly [row: `row/${string}`]: Row | null;
}

/** When the data were read. */
export interface Now {
  readonly wallMs: number;
  readonly clusterMs: number;
  /** Log index of the newest audit record. */
  readonly recordIndex: number;
  /** Changes with the page's files. */
  readonly release: string;
}

export interface Viewer {
  /** Null: nobody has logged in. */
  readonly name: string | null;
  readonly role: Role;
  /** The cluster has TLS, and so it has tokens. */
  readonly canLogIn: boolean;
  readonly canLogOut: boolean;
}

/** Each has a colour and a shape. */
export type Tone = "down" | "care" | "hold" | "move" | "fine" | "unknown" | "wait";

/** One statement in a list. */
export interface Point {
  readonly tone: Tone;
  readonly text: string;
  readonly notes: readonly string[];
}

export interface ClusterView {
  readonly name: string;
  /** The witness that answers. */
  readonly witness: string;
  readonly version: string;
  readonly configVersion: number | null;
  readonly leader: string | null;
  /** Why this witness's view may be stale, or why it is not ready. */
  readonly doubts: readonly string[];
  readonly witnesses: readonly WitnessView[];
  /** The size of a majority. */
  readonly needed: number;
  /** As `pointsman status` words them. */
  readonly warnings: readonly string[];
}

export interface WitnessView {
  readonly id: string;
  readonly site: string | null;
  readonly votes: boolean;
  readonly responds: boolean;
  readonly tone: Tone;
  readonly text: string;
  /** How much of the log it has; empty: only the leader knows. */
  readonly log: string;
  /** `host:port`, or null. */
  readonly dashboard: string | null;
}

/** The most urgent first. */
export const GROUP_STATES = ["down", "approval", "moving", "warning", "hold", "fine"] as const;
export type GroupCondition = (typeof GROUP_STATES)[number];

/** One group in the table. It does not change while the group is at rest. */
export interface Row {
  readonly id: string;
  readonly state: GroupCondition;
  /** Its primary, the site that it moves to, or the one that it had last. */
  readonly site: string | null;
  readonly withoutService: boolean;
  /** True for every group on hold, even if `state` shows something more urgent. */
  readonly onHold: boolean;
  /** It is in mode `observe`. */
  readonly isObserved?: true;
  /** It came to its site a few minutes ago. */
  readonly justMoved: boolean;
  readonly status: string;
  /** Whether it could fail over now; null while it moves. */
  readonly readiness: {
    readonly state: Readiness["state"];
    readonly text: string;
    readonly problems: readonly string[];
  } | null;
  readonly lastMoveAtMs: number | null;
}

/** Is anything wrong, and is anything being done about it? */
export interface Summary {
  readonly tone: Tone;
  /** For the browser's tab. */
  readonly title: string;
  readonly headline: string;
  readonly text: string;
}

export interface Attention extends Point {
  /** What a person has to do; null: nothing. */
  readonly advice: string | null;
  readonly progress: Progress | null;
  /** The link to the details (the part after `#`), and the label of its button. */
  readonly link: string;
  readonly label: string;
}

export interface Progress {
  readonly done: number;
  readonly count: number;
  readonly text: string;
}

export interface Overview {
  readonly answer: Summary;
  readonly attention: readonly Attention[];
  /** What to do, in order; only without a leader. */
  readonly nextSteps?: readonly { readonly text: string; readonly commands: readonly string[] }[];
  readonly sites: readonly { readonly site: string; readonly tone: Tone; readonly text: string }[];
  readonly latest: readonly RecordView[];
  readonly agents: readonly AgentView[];
}

export interface AgentView {
  readonly name: string;
  readonly site: string;
  readonly tone: Tone;
  readonly text: string;
  /** Groups whose lease its site holds. */
  readonly leases: number;
}

export interface RecordView
  extends Pick<AuditRecord, "seq" | "wallMs" | "kind" | "group" | "message" | "detail"> {
  readonly index: number;
}

export interface GroupView {
  readonly id: string;
  /** Sent back with every action. */
  readonly epoch: number;
  readonly answer: Summary;
  readonly advice: string | null;
  /** The output of a failed step. */
  readonly output: readonly string[];
  /** What clients ask for, and where it leads. */
  readonly entry: { readonly names: readonly string[]; readonly text: string };
  /** The result of its `client` check; null: it has none. */
  readonly clients: Point | null;
  /** Empty: it has no `data`. */
  readonly data: readonly Point[];
  readonly sites: readonly SiteView[];
  readonly actions: Actions;
  readonly why: { readonly title: string; readonly points: readonly Point[] };
  readonly readiness: readonly Point[];
  readonly witnesses: readonly string[];
  /** The newest first. */
  readonly moves: readonly MoveLine[];
  /** The maximum duration of a move's steps, as text. */
  readonly longest: string | null;
  /** The move that was asked for; else the one that runs or has failed. */
  readonly move: MoveView | null;
  readonly lanes: readonly Lane[];
  /** Older records were dropped; null: none were. */
  readonly completeSinceWallMs: number | null;
  readonly records: readonly RecordView[];
}

export interface SiteView {
  readonly site: string;
  readonly verdict: Opinion;
  readonly track: "held" | "move" | "down" | "off";
  readonly badge: string;
  readonly text: string;
  /** For each target, each witness's opinion, in the order of `GroupView.witnesses`. */
  readonly targets: readonly {
    readonly name: string;
    readonly opinions: readonly (Opinion | "no contact" | "paused" | "not probed")[];
  }[];
}

/** What can be done now, each with what would follow; null: not now. */
export interface Actions {
  readonly moveTo: readonly string[];
  /** What clients notice of a planned move. */
  readonly moveEffect: string;
  readonly hold: string | null;
  /** What it would end, and what would follow. */
  readonly resume: readonly string[] | null;
  readonly abort: { readonly isPossible: boolean; readonly text: string } | null;
  readonly proposal: {
    readonly to: string;
    readonly text: string;
    readonly evidence: readonly string[];
    /** The old site works, and is drained first. */
    readonly isPlanned: boolean;
    readonly ifRejected: string;
    /** Who has rejected it, when and why. */
    readonly rejection: string | null;
  } | null;
}

export interface MoveLine {
  readonly epoch: number;
  readonly tone: Tone;
  readonly wallMs: number;
  readonly text: string;
}

export interface MoveView extends MoveLine {
  readonly group: string;
  readonly isRunning: boolean;
  /** How long clients were without service, and what data may be lost, as sentences. */
  readonly outage: string;
  /** How long it took, and how long it usually takes. */
  readonly timing: string;
  readonly by: string;
  readonly reason: string;
  readonly endReason: string | null;
  readonly evidence: readonly string[];
  /** Where the axis begins: at the first failure, or else at the decision. */
  readonly zeroWallMs: number;
  /** From there until the end, or until now. */
  readonly lengthMs: number;
  readonly bars: readonly Bar[];
  readonly seen: readonly Sighting[];
  /** Oldest first. */
  readonly records: readonly RecordView[];
  /** False: some of its records are gone, or left out. */
  readonly isComplete: boolean;
}

/** A step on the axis of its move. */
export interface Bar {
  readonly name: string;
  readonly state: "seen" | "done" | "running" | "failed" | "waits" | "skipped";
  readonly fromMs: number;
  readonly lengthMs: number;
  /** The duration of its last attempt, as in `pointsman history --moves`; empty if it never began. */
  readonly took: string;
  readonly usual: string;
  readonly text: string;
}

/** One witness changed its opinion of one target. */
export interface Sighting {
  readonly atMs: number;
  readonly wallMs: number;
  readonly witness: string;
  readonly site: string;
  readonly target: string;
  readonly opinion: Opinion;
  readonly evidence: string;
}

export interface Lane {
  readonly name: string;
  /** Each lasts until the next. `atMs` is wall time; tone `gap`: nothing is drawn. */
  readonly changes: readonly {
    readonly atMs: number;
    readonly tone: "held" | "up" | "down" | "none" | "move" | "gap";
    readonly text: string;
  }[];
}

/** The body of `POST api/act`. */
export interface Act {
  readonly kind: "switchover" | "approve" | "reject" | "hold" | "resume" | "abort";
  readonly group: string;
  readonly ifEpoch: number;
  /** The newest record when the dialog was opened. */
  readonly ifIndex: number;
  readonly to?: string;
  /** How long a hold lasts; absent: until it is resumed. */
  readonly forMs?: number;
  readonly reason: string;
  readonly despiteChecks: boolean;
  readonly primaryDown: boolean;
  readonly session: SessionKey;
}

/** The response to a refused request. */
export interface Refused {
  readonly kind: "refused";
  readonly code: string;
  readonly message: string;
  /** Nothing was done, and the same request may succeed a moment later. */
  readonly isPassing: boolean;
}
