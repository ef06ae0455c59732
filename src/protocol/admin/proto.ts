/** Loads admin.proto for grpc-js. */
import type { MethodDefinition, ServiceDefinition } from "@grpc/grpc-js";
import type { PackageDefinition } from "@grpc/proto-loader";
import { assert } from "../../core/base/assert.js";
import type { WireObject } from "../protobuf/codec.js";
import { loadProto } from "../protobuf/loader.js";
import type { AdminMethodName } from "./methods.js";

/** Full name of the service; also its name for the health service. */
export const ADMIN_SERVICE = "pointsman.v1.Admin";

/** One method. It takes and returns the plain objects of protocol/protobuf/codec.ts. */
export type AdminMethod = MethodDefinition<WireObject, WireObject>;

let loaded: PackageDefinition | null = null;

/**
 * Everything that admin.proto defines, loaded once per process. Programs that call these methods directly get int64 as
 * strings, and defaults for fields that were not sent.
 */
export function adminPackage(): PackageDefinition {
  loaded ??= loadProto(["pointsman/v1/admin.proto"], { longs: String, defaults: true });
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
