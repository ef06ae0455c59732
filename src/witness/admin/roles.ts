/**
 * The role that each admin call requires, and the requester's name recorded in the history.
 *
 * The witness that receives a call checks the role before forwarding a write, as the leader only sees that witness.
 */
import type { CallerRole } from "../../core/model/access.js";
import { ADMIN_SERVICE, type AdminMethodName } from "../../protocol/admin/proto.js";
import { TEXT_MAX } from "../../protocol/admin/requests.js";

const NEEDED: Readonly<Record<AdminMethodName, CallerRole | null>> = {
  Status: "viewer",
  Explain: "viewer",
  History: "viewer",
  Moves: "viewer",
  Watch: "viewer",
  Plan: "viewer",
  Members: "viewer",
  // A nightly job must not be able to move traffic.
  Backup: "viewer",
  Switchover: "operator",
  Hold: "operator",
  HoldFor: "operator",
  Resume: "operator",
  Rejoin: "operator",
  SetMaintenance: "operator",
  Approve: "operator",
  Reject: "operator",
  Abort: "operator",
  TransferLeader: "operator",
  // It pages people.
  TestNotify: "operator",
  Beat: "heartbeat",
  Takeover: "admin",
  AddMember: "admin",
  PromoteMember: "admin",
  RemoveMember: "admin",
  ReplaceMember: "admin",
  Exercise: "admin",
  GetConfig: "viewer",
  TryConfig: "admin",
  ApplyConfig: "admin",
  AdoptConfig: "admin",
  ListAccess: "admin",
  GrantAccess: "admin",
  RevokeAccess: "admin",
  RecordInvitation: "admin",
  RelayJoin: "admin",
  // The caller has no certificate yet; join-relay.ts checks its invitation.
  Join: null,
};

/** `path`: `/package.Service/Method`. Null: anybody may call it. */
export function roleFor(path: string): CallerRole | null {
  const [, service = "", method] = path.split("/");
  // Load balancers have no certificate.
  if (service === "grpc.health.v1.Health") return null;
  if (service.startsWith("grpc.reflection.")) return "viewer";
  const needed = service === ADMIN_SERVICE ? NEEDED[method as AdminMethodName] : undefined;
  return needed === undefined ? "admin" : needed;
}

/** Names that could be mistaken for an automatic decision or an authenticated caller. */
const RESERVED = /^(policy(?![\w.-])|(viewer|operator|admin)\/|token |local at |unproven from )/i;

/**
 * The `by` of a write: the caller's name, followed by the name it claimed. A cluster without TLS has no authenticated
 * names, and its programs read back what they wrote, so there the claimed name is used alone unless it is reserved.
 */
export function askedBy(caller: string, claimed: string, hasTls: boolean): string {
  if (!hasTls && !RESERVED.test(claimed)) return claimed;
  if (caller.endsWith(`/${claimed}`)) return caller;
  const room = TEXT_MAX - `${caller} (says: )`.length;
  return `${caller} (says: ${claimed.slice(0, room).replace(/\p{Surrogate}$/u, "")})`;
}
