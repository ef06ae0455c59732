/**
 * The admin API, with one row for each RPC of admin.proto.
 *
 * The server's handlers (witness/admin/calls.ts), its role check (witness/admin/roles.ts) and the client's calls
 * (client/connection.ts) are all derived from this table, so the two sides cannot disagree about a method.
 */

import { assert } from "../../core/base/assert.js";
import type { CallerRole } from "../../core/model/access.js";
import type { AdminRequest, Refusal, WriteRequest } from "../../core/model/admin.js";
import { type MessageCodec, message, type WireObject } from "../protobuf/codec.js";
import { beatReceipt } from "./beat.js";
import {
  beatQuery,
  historyQuery,
  notifyTestQuery,
  type RequestKind,
  readQuery,
  requestCodec,
  watchQuery,
} from "./requests.js";
import { type Answer, answerCodec, backupChunk, historyPage, watchMessage } from "./wire.js";
import { configProposal, configQuery, configReport, configTrial } from "./wire-config.js";
import { joinDelivery, joinRequest, relayJoinRequest } from "./wire-join.js";
import { leavePreview, leaveQuery } from "./wire-leave.js";
import { notifyTestReport } from "./wire-notify.js";

interface Method<Request, Response> {
  /** The role that the caller needs, or null if anybody may call. */
  readonly role: CallerRole | null;
  /** Whether the call changes the cluster, so that a lost response leaves its outcome unknown. */
  readonly isWrite: boolean;
  readonly request: MessageCodec<Request>;
  readonly response: MessageCodec<Response>;
}

type CoreMethod<Kind> = Method<AdminRequest, Answer> & { readonly kind: Kind };

/** The methods that carry an `AdminRequest` to the core. They all share one handler. */
const CORE_METHODS = {
  Status: coreRead("viewer", "status"),
  Explain: coreRead("viewer", "explain"),
  Moves: coreRead("viewer", "moves"),
  Plan: coreRead("viewer", "plan"),
  Members: coreRead("viewer", "members"),
  Switchover: coreWrite("operator", "switchover"),
  Hold: coreWrite("operator", "hold"),
  HoldFor: coreWrite("operator", "hold"),
  Resume: coreWrite("operator", "resume"),
  Rejoin: coreWrite("operator", "rejoin"),
  SetMaintenance: coreWrite("operator", "maintenance"),
  Approve: coreWrite("operator", "approve"),
  Reject: coreWrite("operator", "reject"),
  Abort: coreWrite("operator", "abort"),
  TransferLeader: coreWrite("operator", "transfer"),
  // A takeover is not forwarded to a leader, and is answered with a report, so it travels like a read.
  Takeover: coreRead("admin", "takeover"),
  Leave: coreWrite("admin", "leave"),
  AddMember: coreWrite("admin", "member_add"),
  PromoteMember: coreWrite("admin", "member_promote"),
  RemoveMember: coreWrite("admin", "member_remove"),
  ReplaceMember: coreWrite("admin", "member_replace"),
  ListAccess: coreRead("admin", "access"),
  GrantAccess: coreWrite("admin", "access_grant"),
  RevokeAccess: coreWrite("admin", "access_revoke"),
  RecordInvitation: coreWrite("admin", "access_invite"),
};

const ROWS = {
  ...CORE_METHODS,
  History: read("viewer", historyQuery, historyPage),
  Watch: read("viewer", watchQuery, watchMessage),
  // A nightly backup job must not need a role that can move traffic.
  Backup: read("viewer", message<object>({}), backupChunk),
  // A test message pages people.
  TestNotify: read("operator", notifyTestQuery, notifyTestReport),
  Beat: read("heartbeat", beatQuery, beatReceipt),
  GetConfig: read("viewer", configQuery, configReport),
  TryConfig: read("admin", configProposal, configTrial),
  ApplyConfig: write("admin", configProposal),
  PlanLeave: read("admin", leaveQuery, leavePreview),
  RelayJoin: read("admin", relayJoinRequest, joinDelivery),
  // The caller has no certificate yet; witness/admin/join-relay.ts checks its invitation.
  Join: read(null, joinRequest, joinDelivery),
  // Both sides use the protobuf messages of this stream directly.
  Exercise: { role: "admin" },
} as const;

type Rows = typeof ROWS;
export type AdminMethodName = keyof Rows;
export type CoreMethodName = keyof typeof CORE_METHODS;
export type CodecMethodName = Exclude<AdminMethodName, "Exercise">;
export type MethodRequest<Name extends CodecMethodName> = ReturnType<Rows[Name]["request"]["decode"]>;
export type MethodResponse<Name extends CodecMethodName> = ReturnType<Rows[Name]["response"]["decode"]>;

/** The rows that have codecs. The mapped type lets generic code relate a method's name to its messages. */
export const METHODS: {
  readonly [Name in CodecMethodName]: Method<MethodRequest<Name>, MethodResponse<Name>>;
} = ROWS;

export const CORE_METHOD_NAMES = Object.keys(CORE_METHODS) as readonly CoreMethodName[];

/** Keyed by the kinds that have a row, so that `methodFor` does not compile if a row is missing. */
const METHOD_BY_KIND = Object.fromEntries(CORE_METHOD_NAMES.map((name) => [ROWS[name].kind, name])) as Record<
  Rows[CoreMethodName]["kind"],
  CoreMethodName
>;

/** Encodes a request for the core, and selects the method that carries it. */
export function writeRequest(request: AdminRequest): { method: CoreMethodName; wire: WireObject } {
  const method = methodFor(request);
  return { method, wire: METHODS[method].request.encode(request) };
}

/** The method that carries the request. */
export function methodFor(request: AdminRequest): CoreMethodName {
  const { kind } = request;
  assert(kind !== "config_apply" && kind !== "config_adopt", "only witnesses make this request");
  if (kind === "hold") return request.forMs === undefined ? "Hold" : "HoldFor";
  return METHOD_BY_KIND[kind];
}

/** Decodes and validates a request for the core. */
export function readRequest(method: CoreMethodName, wire: WireObject): AdminRequest | Refusal {
  return readQuery(METHODS[method].request, wire);
}

/** The role that a method needs, or null if anybody may call it. An unknown method needs the highest role. */
export function roleOfMethod(name: string): CallerRole | null {
  return Object.hasOwn(ROWS, name) ? ROWS[name as AdminMethodName].role : "admin";
}

function read<Request, Response>(
  role: CallerRole | null,
  request: MessageCodec<Request>,
  response: MessageCodec<Response>,
): Method<Request, Response> {
  return { role, isWrite: false, request, response };
}

function write<Request>(role: CallerRole, request: MessageCodec<Request>): Method<Request, Answer> {
  return { role, isWrite: true, request, response: answerCodec("accepted") };
}

function coreRead<Kind extends RequestKind & Answer["kind"]>(role: CallerRole, kind: Kind): CoreMethod<Kind> {
  return { kind, ...read(role, requestCodec(kind), answerCodec(kind)) };
}

function coreWrite<Kind extends RequestKind & WriteRequest["kind"]>(
  role: CallerRole,
  kind: Kind,
): CoreMethod<Kind> {
  return { kind, ...write(role, requestCodec(kind)) };
}
