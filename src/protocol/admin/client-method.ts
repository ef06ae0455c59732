/** The methods of admin.proto, as a client calls them. */
import type { Service } from "protobufjs";
import { assert } from "../../core/base/assert.js";
import type { WireObject } from "../protobuf/codec.js";
import { messageOf, readProto } from "../protobuf/messages.js";
import type { AdminMethodName } from "./methods.js";

export const ADMIN_FILE = "pointsman/v1/admin.proto";
/** Full name of the service; also its name for the health service. */
export const ADMIN_SERVICE = "pointsman.v1.Admin";
/** Callers get int64 as strings, and defaults for fields that were not sent. */
export const ADMIN_VALUES: { readonly longs: StringConstructor; readonly defaults: true } = {
  longs: String,
  defaults: true,
};

/** The first three arguments of a call with grpc-js. */
type ClientMethod = [
  path: string,
  serialize: (request: WireObject) => Buffer,
  deserialize: (response: Buffer) => WireObject,
];

let service: Service | null = null;

export function clientMethod(name: AdminMethodName): ClientMethod {
  service ??= readProto([ADMIN_FILE]).lookupService(ADMIN_SERVICE);
  const { resolvedRequestType, resolvedResponseType } = service.methods[name] ?? {};
  assert(
    resolvedRequestType != null && resolvedResponseType != null,
    `admin.proto defines no method ${name}`,
  );
  return [
    `/${ADMIN_SERVICE}/${name}`,
    messageOf<WireObject>(resolvedRequestType, ADMIN_VALUES).serialize,
    messageOf<WireObject>(resolvedResponseType, ADMIN_VALUES).deserialize,
  ];
}
