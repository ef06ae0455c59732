/**
 * The admin API client for programs and the `pointsman` command, with one method per RPC in admin.proto.
 *
 * A client holds no connection between calls, so there is nothing to close. Each call goes to the first witness that
 * can answer it. A write is retried while no leader responds, and the cluster applies it once.
 * Every failure is an `AdminError`.
 */

import { randomBytes } from "node:crypto";
import { isCount } from "../core/base/ids.js";
import type { AccessReport, Token } from "../core/model/access.js";
import type {
  AdminRequest,
  AdminResponse,
  Explanation,
  MembersReport,
  MovesReport,
  PlanPreview,
  Refusal,
  StatusReport,
  WriteRequest,
} from "../core/model/admin.js";
import type { NotifyTestReport } from "../core/model/notify.js";
import type { TakeoverReport } from "../core/model/takeover.js";
import { CALL_TIMEOUT_MS } from "../io/limits/tcp-ports.js";
import type { Deadline } from "../io/net/deadline.js";
import { readRequest, writeRequest } from "../protocol/admin/methods.js";
import {
  beatQuery,
  historyQuery,
  isRefusal,
  type NotifyTestQuery,
  notifyTestQuery,
  type Place,
  readQuery,
  watchQuery,
} from "../protocol/admin/requests.js";
import type { AcceptedResponse, HistoryPage, WatchMessage } from "../protocol/admin/wire.js";
import {
  type ConfigProposal,
  type ConfigQuery,
  type ConfigReport,
  type ConfigTrial,
  configProposal,
  configQuery,
} from "../protocol/admin/wire-config.js";
import type { JoinDelivery, JoinRequest, RelayJoinRequest } from "../protocol/admin/wire-join.js";
import { type LeavePreview, leaveQuery, type PlanLeaveQuery } from "../protocol/admin/wire-leave.js";
import type { MessageCodec } from "../protocol/protobuf/codec.js";
import { type Answered, type AnswerOf, ask, expectKind } from "./ask.js";
import { type BeatResult, sendBeat } from "./beat.js";
import type { AdminConnection, ExerciseAnswer } from "./connection.js";
import { AdminError, errorOfRefusal, usage } from "./error.js";
import { newSession, retryCall } from "./retry-write.js";
import { type AdminClientOptions, type Settings, settingsOf } from "./settings.js";
import { type BackupOptions, type Taken, takeBackup } from "./take-backup.js";
import { type SwitchResult, type WaitOptions, waitForSwitch } from "./wait-for-switch.js";
import { type Since, type WatchOptions, watchEvents } from "./watch.js";

type Kind = AdminRequest["kind"];
type Fields<K extends Kind> = Omit<Extract<AdminRequest, { readonly kind: K }>, "kind">;
/** Names of sites and witnesses are plain strings to a caller, and epochs plain numbers. */
type Plain<T> = T extends { readonly length: number } & string
  ? keyof T extends keyof string
    ? T
    : string
  : T extends number
    ? number
    : T;

/** The fields of a request. `by` and those in `Optional` may be left out. */
export type RequestOf<K extends Kind, Optional extends keyof Fields<K> = never> = {
  readonly [F in keyof Fields<K> as F extends Optional | "by" ? never : F]: Plain<Fields<K>[F]>;
} & { readonly [F in keyof Fields<K> as F extends Optional | "by" ? F : never]?: Plain<Fields<K>[F]> };

export interface HistoryOptions {
  readonly group?: string | null;
  readonly since?: Since | null;
  readonly limit?: number;
}

/** `T` with only the fields in `Needed` required. */
type Given<T, Needed extends keyof T = never> = Pick<T, Needed> & {
  readonly [F in keyof T]?: T[F] | undefined;
};

type WitnessWork<T> = (witness: AdminConnection, deadline: Deadline) => Promise<T | Refusal>;

const TOKEN_LIFETIME_MS = 365 * 24 * 3_600_000;
/** Longer than a witness waits for any receiver. Unit: ms. */
const NOTIFY_TEST_MS = 65_000;
/** Longer than a witness waits for its agents. Unit: ms. */
const PLAN_LEAVE_MS = 40_000;

export class AdminClient {
  readonly #settings: Settings;

  /** Does not connect yet. Throws `AdminError` for an invalid option. */
  constructor(options: AdminClientOptions = {}) {
    this.#settings = settingsOf(options);
  }

  /** The cluster as the responding witness sees it; with `linearizable`, confirmed by a majority. */
  async status(request: RequestOf<"status", "linearizable"> = {}): Promise<StatusReport> {
    return (await this.read(checked("status", { linearizable: false }, request), "status")).status;
  }

  /** Why a group stays or moves, and what would have to change. */
  async explain(request: RequestOf<"explain">): Promise<Explanation> {
    return (await this.read(checked("explain", {}, request), "explain")).explanation;
  }

  /** Audit records, oldest first: at most `limit` (100) of them, those after `since` or else the latest. */
  async history(request: HistoryOptions = {}): Promise<HistoryPage> {
    const { group = null, since = null, limit = 100 } = fieldsOf("history", request);
    const query = valid(
      readQuery(historyQuery, historyQuery.encode({ group, since: placeOf(since), limit })),
    );
    return this.#ask((witness, { leftMs }) => witness.history(query, leftMs));
  }

  /** The last moves of a group. */
  async moves(request: RequestOf<"moves">): Promise<MovesReport> {
    return (await this.read(checked("moves", {}, request), "moves")).report;
  }

  /**
   * Yields events as they happen, until the loop exits or `signal` aborts. If its witness fails, it resumes on another
   * without losing or repeating an audit record. Each connection starts with a `started` event.
   */
  async *watch(options: WatchOptions = {}): AsyncGenerator<WatchMessage, void, undefined> {
    const { group = null, since = null, signal } = fieldsOf("watch", options);
    const query = valid(readQuery(watchQuery, watchQuery.encode({ group, since: placeOf(since) })));
    yield* watchEvents(this.#settings, query, signal);
  }

  /** Saves the replicated state as a file that `pointsman restore` reads. */
  async backup(options: BackupOptions): Promise<Taken> {
    const { out, force = false, onProgress = () => undefined } = fieldsOf("backup", options);
    if (typeof out !== "string" || out === "")
      throw usage("out is missing: give the path of the file to write");
    return this.#ask<Taken>((witness, { leftMs }) => takeBackup(witness, leftMs, { out, force }, onProgress));
  }

  /** What a switchover would do now, and why it would be refused, if it would. Changes nothing. */
  async plan(request: RequestOf<"plan">): Promise<PlanPreview> {
    return (await this.read(checked("plan", {}, request), "plan")).preview;
  }

  /** Starts moving a group to another site. Resolves once that is committed; `waitForSwitch` waits for the end. */
  async switchover(request: RequestOf<"switchover", "reason">): Promise<AcceptedResponse> {
    return this.#change("switchover", { reason: "" }, request);
  }

  /** Waits for a switch started by `switchover` or `approve` to end, even if a witness fails meanwhile. */
  async waitForSwitch(
    group: string,
    accepted: AcceptedResponse,
    options: WaitOptions = {},
  ): Promise<SwitchResult> {
    return waitForSwitch(this.#settings, group, accepted, options);
  }

  /**
   * One round of a takeover, which carries on without a lost majority. Give the client a single address. Repeat the
   * call until the stage is `ready`, and then with the report's `confirmation` as `confirmed` until it is `ended`.
   */
  async takeover(request: RequestOf<"takeover">): Promise<TakeoverReport> {
    return (await this.read(checked("takeover", { by: this.#settings.by }, request), "takeover")).report;
  }

  /** Stops automatic switches of a group, until `resume` or for `forMs`. */
  async hold(request: RequestOf<"hold">): Promise<AcceptedResponse> {
    return this.#change("hold", {}, request);
  }

  /** Like `hold`, but a missing `forMs` is an error instead of a hold without an end. */
  async holdFor(request: RequestOf<"hold"> & { readonly forMs: number }): Promise<AcceptedResponse> {
    return this.#change("hold", { forMs: 0 }, request);
  }

  /** Allows automatic switches again. */
  async resume(request: RequestOf<"resume">): Promise<AcceptedResponse> {
    return this.#change("resume", {}, request);
  }

  /** Retries the rejoin of a site's database. `discard` gives up the writes that only that site has. */
  async rejoin(request: RequestOf<"rejoin">): Promise<AcceptedResponse> {
    return this.#change("rejoin", {}, request);
  }

  /** Starts (`active`) or ends maintenance of a site, during which no group is moved to it automatically. */
  async setMaintenance(request: RequestOf<"maintenance", "reason">): Promise<AcceptedResponse> {
    return this.#change("maintenance", { reason: "" }, request);
  }

  /** Starts the switch that is awaiting approval; with `to`, only if it goes to that site. */
  async approve(request: RequestOf<"approve", "to" | "reason">): Promise<AcceptedResponse> {
    return this.#change("approve", { to: null, reason: "" }, request);
  }

  /** Rejects the switch that is awaiting approval. */
  async reject(request: RequestOf<"reject">): Promise<AcceptedResponse> {
    return this.#change("reject", {}, request);
  }

  /** Aborts the running switch, if it can still be undone. */
  async abort(request: RequestOf<"abort", "reason">): Promise<AcceptedResponse> {
    return this.#change("abort", { reason: "" }, request);
  }

  /** Asks each agent what leaving would do on its host. Without `groups`, for all groups. Changes nothing. */
  async planLeave(request: Partial<PlanLeaveQuery> = {}): Promise<LeavePreview> {
    const { groups = [] } = fieldsOf("planLeave", request);
    if (!Array.isArray(groups)) throw usage("groups is not an array of names");
    const query = valid(readQuery(leaveQuery, leaveQuery.encode({ groups })));
    return this.#ask((witness) => witness.planLeave(query, PLAN_LEAVE_MS));
  }

  /** Begins to take the `groups` of a preview out of Pointsman. It cannot be undone. */
  async leave(request: RequestOf<"leave", "off">): Promise<AcceptedResponse> {
    return this.#change("leave", { off: [] }, request);
  }

  /** Makes another witness the leader. Moves no group. */
  async transferLeader(request: RequestOf<"transfer">): Promise<AcceptedResponse> {
    return this.write(checked("transfer", {}, request));
  }

  /** Has one witness send a test message to these receivers, or to all. Takes as long as the slowest of them. */
  async testNotify(request: Partial<NotifyTestQuery> = {}): Promise<NotifyTestReport> {
    const { receivers = [], by = this.#settings.by, everyWitness } = fieldsOf("testNotify", request);
    if (!Array.isArray(receivers)) throw usage("receivers is not an array of names");
    const query = valid(readQuery(notifyTestQuery, notifyTestQuery.encode({ receivers, by, everyWitness })));
    return this.#ask((witness) => witness.testNotify(query, NOTIFY_TEST_MS));
  }

  /** Sends one beat of a heartbeat to all addresses at once. Fails only if none of them accepts it. */
  async beat(request: { readonly name: string }): Promise<BeatResult> {
    const { name } = fieldsOf("beat", request);
    return sendBeat(this.#settings, valid(readQuery(beatQuery, { name })).name);
  }

  /** The witnesses that replicate the log. */
  async members(): Promise<MembersReport> {
    return (await this.read({ kind: "members" }, "members")).report;
  }

  /** Adds a witness as a learner. */
  async addMember(request: RequestOf<"member_add", "site" | "dns">): Promise<AcceptedResponse> {
    return this.#change("member_add", { site: null, dns: null }, request);
  }

  /** Makes a learner that has caught up a voter. */
  async promoteMember(request: RequestOf<"member_promote">): Promise<AcceptedResponse> {
    return this.#change("member_promote", {}, request);
  }

  async removeMember(request: RequestOf<"member_remove", "force">): Promise<AcceptedResponse> {
    return this.#change("member_remove", { force: false }, request);
  }

  /** Replaces a voter with a new member. Omitted fields are inherited from the voter. */
  async replaceMember(
    request: RequestOf<"member_replace", "successor" | "site" | "peers" | "admin" | "dns" | "force">,
  ): Promise<AcceptedResponse> {
    const unchanged = { successor: null, site: null, peers: [], admin: null, dns: null, force: false };
    return this.#change("member_replace", unchanged, request);
  }

  /** The active version and the recent ones; `withDocument` adds the text of one of them. */
  async getConfig(request: Given<ConfigQuery> = {}): Promise<ConfigReport> {
    const query = filled(configQuery, { version: null, withDocument: false, linearizable: false }, request);
    return this.#ask((witness, { leftMs }) => witness.getConfig(query, leftMs));
  }

  /** Previews `applyConfig`: the differences, their effects on the services, and each witness's trial results. */
  async tryConfig(request: Given<ConfigProposal, "document">): Promise<ConfigTrial> {
    const proposal = this.#proposal(request);
    return this.#withTrial((witness) => witness.tryConfig(proposal, CALL_TIMEOUT_MS));
  }

  /** Tests a configuration and activates it as the version after `baseVersion`. */
  async applyConfig(request: Given<ConfigProposal, "document">): Promise<AcceptedResponse> {
    const proposal = { session: newSession(), ...this.#proposal(request) };
    const answer = await this.#withTrial((witness) => witness.applyConfig(proposal, CALL_TIMEOUT_MS));
    return expectKind(answer, "accepted");
  }

  /** The tokens, and the revoked certificates. */
  async listAccess(): Promise<AccessReport> {
    return (await this.read({ kind: "access" }, "access")).report;
  }

  /** Creates a token, by default a one-year viewer token. Only its hash is stored, so it cannot be shown again. */
  async grantAccess(
    request: Omit<RequestOf<"access_grant", "role" | "expiresWallMs">, "sha256" | "session">,
  ): Promise<AcceptedResponse & { readonly token: string }> {
    if ("session" in fieldsOf("grantAccess", request))
      throw usage("grantAccess takes no session: each call makes a new token");
    const { hashToken } = await import("../io/tls/logins.js");
    // Generated here, so that a retry grants the same token.
    const token = `pm_${randomBytes(32).toString("base64url")}`;
    const defaults: Omit<Token, "name"> = {
      role: "viewer",
      expiresWallMs: Date.now() + TOKEN_LIFETIME_MS,
      sha256: hashToken(token),
    };
    return { ...(await this.#change("access_grant", defaults, request)), token };
  }

  /**
   * Revokes a token, or the certificates of `KIND/NAME` issued up to `untilWallMs` (default: now). Needs `force` if
   * that would take a witness or a site down.
   */
  async revokeAccess(request: RequestOf<"access_revoke", "untilWallMs">): Promise<AcceptedResponse> {
    return this.#change("access_revoke", { untilWallMs: Date.now(), force: false }, request);
  }

  /** For `pointsman invite`: opens an invitation, or records its next stage. */
  async recordInvitation(request: RequestOf<"access_invite">): Promise<AcceptedResponse> {
    return this.#change("access_invite", {}, request);
  }

  /** For `pointsman invite`: waits a second for a message from `join`, or answers one. Use a single address. */
  async relayJoin(request: RelayJoinRequest): Promise<JoinDelivery> {
    return this.#ask((witness) => witness.relayJoin(request, CALL_TIMEOUT_MS));
  }

  /** Sends a message to the `pointsman invite` that waits at this witness, as `pointsman join` does. */
  async join(request: JoinRequest): Promise<JoinDelivery> {
    return this.#ask((witness) => witness.join(request, CALL_TIMEOUT_MS));
  }

  /**
   * Writes no-op entries of at most 16 KiB each to the log, to benchmark it or check that it accepts writes. The leader
   * must be among the addresses. Returns one result per entry, in order.
   */
  async exercise(entries: readonly Uint8Array[]): Promise<readonly ExerciseAnswer[]> {
    if (!Array.isArray(entries) || !entries.every((entry) => entry instanceof Uint8Array))
      throw usage("exercise takes an array of Uint8Array");
    return this.#ask((witness, { leftMs }) => witness.exercise(entries, leftMs));
  }

  /** Any read, as plain data; `kind` is the expected kind of response. */
  async read<K extends AdminResponse["kind"]>(request: AdminRequest, kind: K): Promise<AnswerOf<K>> {
    const answer = await this.#ask<AdminResponse>((witness, { leftMs }) => witness.request(request, leftMs));
    return expectKind(answer, kind);
  }

  /** Any write, as plain data. */
  async write(request: WriteRequest): Promise<AcceptedResponse> {
    const settings = this.#settings;
    if (settings.patience === 0) return this.read(request, "accepted");
    const keyed = { ...request, session: request.session ?? newSession() };
    const { answer } = await retryCall(settings, (witness, timeoutMs) => witness.request(keyed, timeoutMs));
    return expectKind(answer, "accepted");
  }

  /** Makes several calls to one witness. If `work` returns a refusal that is safe to retry, tries the next witness. */
  withWitness<T extends object>(work: WitnessWork<T>): Promise<Answered<T>> {
    return ask(this.#settings, work);
  }

  async #ask<T extends object>(work: WitnessWork<T>): Promise<T> {
    return (await this.withWitness(work)).answer;
  }

  #proposal(request: Given<ConfigProposal, "document">): ConfigProposal {
    const { document } = fieldsOf("a configuration", request);
    if (typeof document !== "string") throw usage("document is missing: give its text");
    const defaults = {
      baseVersion: null,
      despiteTrial: false,
      allowInterruption: false,
      by: this.#settings.by,
      reason: "",
    };
    return { ...filled(configProposal, defaults, request), document };
  }

  /** A trial takes as long as the checks and hooks that it runs, so the timeout is only for the connection. */
  async #withTrial<T extends object>(send: (witness: AdminConnection) => Promise<T | Refusal>): Promise<T> {
    const settings = this.#settings;
    return settings.patience === 0 ? this.#ask(send) : (await retryCall(settings, send)).answer;
  }

  #change(kind: WriteRequest["kind"], defaults: object, request: object): Promise<AcceptedResponse> {
    return this.write(checked(kind, { by: this.#settings.by, ...defaults }, request));
  }
}

/** Validates the request as a witness would. Otherwise a protobuf encoding error would look like a lost connection. */
function checked<K extends Kind>(
  kind: K,
  defaults: object,
  given: object,
): Extract<AdminRequest, { kind: K }> {
  const fields = Object.entries(fieldsOf(kind, given)).filter(([, value]) => value !== undefined);
  const request = { ...defaults, ...Object.fromEntries(fields), kind } as Extract<AdminRequest, { kind: K }>;
  try {
    const { method, wire } = writeRequest(request);
    const sent = valid(readRequest(method, wire));
    // A misspelt condition must not be dropped. Defaults are not sent either, and a filter may consist of them.
    const [lost] =
      fields.find(
        ([key, value]) => !(key in sent || key === "filter" || value === false || value === null),
      ) ?? [];
    if (lost !== undefined)
      throw usage(`${lost} is not a field of ${kind}: docs/reference/client.md lists the fields`);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    const message = `a field of ${JSON.stringify(given)} is missing or of a wrong type: docs/reference/client.md lists the fields`;
    throw new AdminError("refused", "invalid", message);
  }
  return request;
}

function placeOf(since: Since | null): Place | null {
  if (since === null) return null;
  if (typeof since.index === "number") return { index: since.index, seq: since.seq ?? null };
  throw usage(`since is ${JSON.stringify(since)}: give a place, such as { index: 4711 }`);
}

/** Fills in the defaults, and validates the fields as a witness would. */
function filled<T extends object>(codec: MessageCodec<T>, defaults: T, given: object): T {
  const fields = Object.entries(fieldsOf("a configuration", given)).filter(
    ([, value]) => value !== undefined,
  );
  const { version, baseVersion } = given as Record<string, unknown>;
  const number = version ?? baseVersion ?? 0;
  if (!isCount(number)) throw usage(`the version is ${JSON.stringify(number)}: give a whole number`);
  return valid(readQuery(codec, codec.encode({ ...defaults, ...Object.fromEntries(fields) })));
}

function fieldsOf<T>(what: string, given: T): T {
  if (typeof given === "object" && given !== null) return given;
  const message = `the request of ${what} is ${JSON.stringify(given)}: give an object, such as { group: "web" }`;
  throw usage(message);
}

function valid<T extends object>(read: T | Refusal): T {
  if (isRefusal(read)) throw errorOfRefusal(read);
  return read;
}
