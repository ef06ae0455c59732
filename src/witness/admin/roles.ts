/**
 * The role that each admin call requires, and the requester's name recorded in the history.
 *
 * The witness that receives a call checks the role before forwarding a write, as the leader only sees that witness.
 */

import type { CallerRole } from "../../core/model/access.js";
import { joinedNames } from "../../core/model/asked-by.js";
import { roleOfMethod } from "../../protocol/admin/methods.js";
import { ADMIN_SERVICE } from "../../protocol/admin/proto.js";
import { TEXT_MAX } from "../../protocol/admin/requests.js";

/** The role needed to call `path` (`/package.Service/Method`), or null if anybody may call it. */
export function roleFor(path: string): CallerRole | null {
  const [, service = "", method = ""] = path.split("/");
  // Load balancers have no certificate.
  if (service === "grpc.health.v1.Health") return null;
  if (service.startsWith("grpc.reflection.")) return "viewer";
  return service === ADMIN_SERVICE ? roleOfMethod(method) : "admin";
}

/** Names that could be mistaken for an automatic decision or an authenticated caller. */
const RESERVED = /^(policy(?![\w.-])|(viewer|operator|admin)\/|token |(local|root) at |unproven from )/i;

/**
 * The `by` of a write: the caller's name, followed by the name it claimed. A cluster without TLS has no authenticated
 * names, and its programs read back what they wrote, so there the claimed name is used alone unless it is reserved.
 */
export function askedBy(caller: string, claimed: string, hasTls: boolean): string {
  return !hasTls && !RESERVED.test(claimed) ? claimed : joinedNames(caller, claimed, TEXT_MAX);
}
