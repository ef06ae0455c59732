/**
 * The page's single state, kept current by server-sent events, or by polling while those do not arrive.
 *
 * All data come from one witness. Their age is measured with the browser's monotonic clock, so a phone with a wrong
 * clock still shows the right times.
 */
import type { PlanPreview } from "../../core/model/admin.js";
import type { Act, Frame, RecordView, Refused, Row } from "../server/view.js";

/** Older data are greyed out, and actions are disabled. Unit: ms, as for all below. */
const OLD_MS = 6000;
/** Polling begins when the stream has been silent this long. */
const SILENT_MS = 4000;
const POLL_MS = 2000;
/** Used when the witness has refused the stream because it has too many viewers. */
const SLOW_POLL_MS = 4500;
const REOPEN_MS = 10_000;
/** A browser opens only six connections per host, so a hidden tab releases its connection after this time. */
const HIDDEN_MS = 30_000;
const REQUEST_MS = 12_000;

export type Data = Required<Pick<Frame, "now" | "viewer" | "cluster" | "overview">> &
  Pick<Frame, "detail"> & { readonly rows: readonly Row[] };

export interface Dialog {
  readonly kind: Act["kind"];
  readonly to: string | null;
  /** The group's epoch, as it was shown. */
  readonly epoch: number;
  /** The log index of the newest record at that time. */
  readonly index: number;
  readonly plan: PlanPreview | null;
  /** The reason. */
  readonly text: string;
  /** The group's name, as it was typed to confirm a move despite checks. */
  readonly typed: string;
  /** The operator has chosen to skip the drain of a primary that is down. */
  readonly primaryDown: boolean;
  /** How long a hold lasts; 0: until it is resumed. */
  readonly holdMinutes: number;
  readonly isBusy: boolean;
  readonly problem: string | null;
}

export interface Page {
  /** The parts of the address after the `#`. */
  readonly path: readonly string[];
  readonly query: URLSearchParams;
  readonly data: Data | null;
  /** Why the witness requires a login; null if it does not. */
  readonly denied: string | null;
  /** Set once the user has opened or sent the login form. */
  readonly login: { readonly isBusy: boolean; readonly problem: string | null } | null;
  /** How old the data are once they count as old; else null. */
  readonly oldMs: number | null;
  /** The records on the events page. */
  readonly records: readonly RecordView[] | null;
  readonly dialog: Dialog | null;
  /** What has just failed, outside a dialog. */
  readonly failure: string | null;
  readonly isLocalTime: boolean;
}

export const isWall = new URLSearchParams(location.search).has("wall");

export const page: Page = {
  ...address(),
  data: null,
  denied: null,
  login: null,
  oldMs: null,
  records: null,
  dialog: null,
  failure: null,
  isLocalTime: false,
};

let draw = (): void => {};

export function update(change: Partial<Page>): void {
  Object.assign(page, change);
  draw();
}

/** Sets or removes a filter in the address, without a new entry in the browser's history. */
export function setFilter(name: string, value: string): void {
  const query = new URLSearchParams(page.query);
  if (value === "") query.delete(name);
  else query.set(name, value);
  // The address changes a moment later, and a search box must not be drawn with its former text meanwhile.
  Object.assign(page, { query });
  location.replace(`#/${page.path.map(encodeURIComponent).join("/")}${query.size === 0 ? "" : `?${query}`}`);
}

/** Stands in where the browser forbids storage. */
const memory = new Map<string, string>();

/** Stores any `value` for this host and port alone, and returns what is stored; empty: nothing. */
export function stored(name: string, value?: string): string {
  if (value !== undefined) memory.set(name, value);
  try {
    if (value !== undefined) localStorage.setItem(`pointsman-${name}`, value);
    return localStorage.getItem(`pointsman-${name}`) ?? memory.get(name) ?? "";
  } catch {
    return memory.get(name) ?? "";
  }
}

/** The session's cookie works only together with this key (server/sessions.ts). */
function pageKey(): string {
  return stored("key") || stored("key", crypto.getRandomValues(new Uint32Array(4)).join("-"));
}

/** For requests that cannot carry the key in a header. */
export function withKey(path: string): string {
  return `${path}${path.includes("?") ? "&" : "?"}key=${pageKey()}`;
}

/** The response or refusal; null if none arrived, in which case a change may or may not have been made. */
export async function ask<T>(
  path: string,
  change?: { readonly method: string; readonly body: object },
): Promise<T | Refused | null> {
  const options = {
    ...(change && { method: change.method, body: JSON.stringify(change.body) }),
    headers: { "content-type": "application/json", "pointsman-key": pageKey() },
  };
  try {
    const response = await fetch(`api/${path}`, { ...options, signal: AbortSignal.timeout(REQUEST_MS) });
    const answer = (await response.json()) as T & object;
    return response.ok || isRefused(answer) ? answer : null;
  } catch {
    return null;
  }
}

export function isRefused(answer: object): answer is Refused {
  return "kind" in answer && answer.kind === "refused";
}

const link = {
  /** Counts the connections, so that an answer to an earlier one is dropped. */
  number: 0,
  topic: "",
  stream: null as EventSource | null,
  streamHeardMs: 0,
  polledMs: 0,
  polls: 0,
  /** The lowest seen difference of the browser's monotonic time and the witness's wall time. Any excess is delay. */
  offsetMs: Number.POSITIVE_INFINITY,
  /**
   * When the data were current, by the monotonic clock and by the wall clock, which keeps running while a phone sleeps.
   */
  freshMs: 0,
  freshWallMs: 0,
  hiddenSinceMs: null as number | null,
  release: null as string | null,
  recordsKey: "",
};

/** Begins to follow the witness; `render` is called after each change. */
export function start(render: () => void): void {
  draw = render;
  addEventListener("hashchange", () => {
    const before = page.path.join("/");
    Object.assign(page, address());
    if (page.path.join("/") !== before) {
      Object.assign(page, { dialog: null, failure: null, login: null, records: null });
      link.recordsKey = "";
      scrollTo(0, 0);
    }
    if (topic() !== link.topic) connect();
    void loadRecords();
    draw();
  });
  document.addEventListener("visibilitychange", watch);
  setInterval(watch, 250);
  connect();
}

/** Reconnects and fetches the full state. */
export function connect(): void {
  link.number++;
  link.stream?.close();
  if (topic() !== link.topic && page.data !== null) {
    const { detail: _, ...data } = page.data;
    Object.assign(page, { data });
  }
  Object.assign(link, { topic: topic(), stream: null, streamHeardMs: Number.NEGATIVE_INFINITY });
  void poll();
  draw();
}

function address(): Pick<Page, "path" | "query"> {
  const [, path = "", query = ""] = /^#?([^?]*)\??(.*)$/.exec(location.hash) ?? [];
  const decoded = (part: string): string =>
    new URLSearchParams(`part=${part.replaceAll("&", "%26")}`).get("part") ?? "";
  return {
    path: path
      .split("/")
      .filter((part) => part !== "")
      .map(decoded),
    query: new URLSearchParams(query),
  };
}

/** The group whose page is open. The front page of a cluster with one group is that group's. */
export function shownGroup(): string | undefined {
  const [first, group] = page.path;
  if (first === undefined && page.data?.rows.length === 1) return page.data.rows[0]?.id;
  return first === "groups" ? group : undefined;
}

function topic(): string {
  const [group, move] = [shownGroup(), page.path[3]];
  return group === undefined ? "" : `?${new URLSearchParams({ group, ...(move && { move }) })}`;
}

async function poll(): Promise<void> {
  const { number } = link;
  link.polledMs = performance.now();
  link.polls++;
  const answer = await ask<Frame>(`state${link.topic}`);
  link.polls--;
  if (answer === null || number !== link.number) return;
  if (isRefused(answer)) {
    if (!["no_identity", "tls_required", "not_allowed"].includes(answer.code)) return;
    link.stream?.close();
    // A wall display is unattended, so it logs in again by itself. The next poll uses the new session.
    const token = isWall ? stored("wall") : "";
    if (token !== "") {
      const login = await ask<object>("session", { method: "POST", body: { token } });
      if (login === null || !isRefused(login) || login.isPassing) return;
    }
    return update({ denied: answer.message, data: null, oldMs: null, dialog: null });
  }
  // The witness's clock may have been set, or another witness may answer under the same name.
  link.offsetMs = performance.now() - answer.now.wallMs;
  show(answer);
  if (performance.now() - link.streamHeardMs > REOPEN_MS) listen();
}

function listen(): void {
  link.stream?.close();
  const stream = new EventSource(withKey(`api/events${link.topic}`));
  Object.assign(link, { stream, streamHeardMs: performance.now() });
  let known: Frame | null = null;
  const onEvent = ({ type, data }: MessageEvent<string>): void => {
    known = { ...(type === "change" ? known : null), ...(JSON.parse(data) as Frame) };
    // A buffering proxy delivers stale data.
    if (known.now.wallMs < (page.data?.now.wallMs ?? 0)) return;
    link.streamHeardMs = performance.now();
    show(known);
  };
  stream.addEventListener("state", onEvent);
  stream.addEventListener("change", onEvent);
}

function show(frame: Frame): void {
  const { now, viewer, cluster, overview, detail } = frame;
  if (viewer === undefined || cluster === undefined || overview === undefined) return;
  link.release ??= now.release;
  if (link.release !== now.release && page.dialog === null && page.login === null) return location.reload();
  link.offsetMs = Math.min(link.offsetMs, performance.now() - now.wallMs);
  link.freshMs = now.wallMs + link.offsetMs;
  link.freshWallMs = Date.now();
  const rows = Object.entries(frame).flatMap(([name, row]) =>
    name.startsWith("row/") && row !== null ? [row as Row] : [],
  );
  update({
    data: { now, viewer, cluster, overview, rows, ...(detail && { detail }) },
    denied: null,
    oldMs: oldMs(),
    // Another tab may have logged in as somebody else.
    ...(viewer.name !== page.data?.viewer.name && { dialog: null }),
  });
  if (topic() !== link.topic) connect();
  void loadRecords();
}

function ageMs(): number {
  return Math.max(performance.now() - link.freshMs, Date.now() - link.freshWallMs);
}

/** In whole seconds, so that the page is drawn once a second. */
function oldMs(): number | null {
  return ageMs() < OLD_MS ? null : Math.floor(ageMs() / 1000) * 1000;
}

function watch(): void {
  const nowMs = performance.now();
  link.hiddenSinceMs = document.hidden ? (link.hiddenSinceMs ?? nowMs) : null;
  if (page.data !== null && oldMs() !== page.oldMs) update({ oldMs: oldMs() });
  const isResting = link.hiddenSinceMs !== null && nowMs - link.hiddenSinceMs > HIDDEN_MS;
  if (isResting) link.stream?.close();
  const isStreaming =
    link.stream?.readyState === EventSource.OPEN &&
    nowMs - link.streamHeardMs < SILENT_MS &&
    ageMs() < SILENT_MS;
  const isRefusedStream = link.stream?.readyState === EventSource.CLOSED && page.oldMs === null;
  // A hidden tab keeps polling, because its title and icon are still visible.
  const everyMs = isResting || isRefusedStream ? SLOW_POLL_MS : POLL_MS;
  if (isStreaming || page.denied !== null || link.polls > 2 || nowMs - link.polledMs < everyMs) return;
  if (isResting) link.streamHeardMs = nowMs;
  void poll();
}

async function loadRecords(): Promise<void> {
  if (page.path[0] !== "events" || page.data === null) return;
  const query = new URLSearchParams({ group: page.query.get("group") ?? "", limit: "300" });
  const key = `${query} ${page.data.now.recordIndex}`;
  if (key === link.recordsKey) return;
  link.recordsKey = key;
  const answer = await ask<{ readonly records: readonly RecordView[] }>(`history?${query}`);
  if (key !== link.recordsKey) return;
  if (answer === null) link.recordsKey = "";
  else update({ records: isRefused(answer) ? [] : answer.records.toReversed() });
}
