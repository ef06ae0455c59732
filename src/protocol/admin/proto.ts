/** Loads admin.proto for a witness, with the descriptors that reflection serves. */
import type { MethodDefinition, ServiceDefinition } from "@grpc/grpc-js";
import type { PackageDefinition } from "@grpc/proto-loader";
import { assert } from "../../core/base/assert.js";
import type { WireObject } from "../protobuf/codec.js";
import { loadProto } from "../protobuf/loader.js";
import { ADMIN_FILE, ADMIN_SERVICE, ADMIN_VALUES } from "./client-method.js";
import type { AdminMethodName } from "./methods.js";

export { ADMIN_SERVICE };

/** One method. It takes and returns the plain objects of protocol/protobuf/codec.ts. */
export type AdminMethod = MethodDefinition<WireObject, WireObject>;

let loaded: PackageDefinition | null = null;

/** Everything that admin.proto defines, loaded once per process. */
export function adminPackage(): PackageDefinition {
  loaded ??= loadProto([ADMIN_FILE], ADMIN_VALUES);
  return loaded;
}

/** The service definition for grpc-js. */
export function adminService(): ServiceDefinition {
  const definition = adminPackage()[ADMIN_SERVICE];
  // A message or enum definition carries `format`; a service does not.
  assert(
    definition !== undefined && !("format" in definition),
    `admin.proto defines no service ${ADMIN_SERVICE}`,
  );
  return definition as ServiceDefinition;
}

/** One method of the service. */
export function adminMethod(name: AdminMethodName): AdminMethod {
  const method = adminService()[name];
  assert(method !== undefined, `admin.proto defines no method ${name}`);
  return method as AdminMethod;
}
