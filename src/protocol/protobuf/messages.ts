/**
 * Loads the package's `proto/` folder at startup, so that we run on the same files from which others generate their
 * clients. This is the part of proto-loader that converts messages. The rest builds descriptors, which only the admin
 * server's reflection needs, and which would take a seventh of the start of a command or an agent.
 */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import protobuf, { type IConversionOptions, type Root, type Type } from "protobufjs";

/** From dist/src/protocol/protobuf to the root of the package, in the repository as well as when installed. */
export const PROTO_FOLDER: string = fileURLToPath(new URL("../../../../proto", import.meta.url));

/** With these, messages become the plain objects that codec.ts writes and reads. */
export const PLAIN: IConversionOptions = { enums: String, oneofs: true };

export interface MessageType<T extends object = object> {
  readonly type: Type;
  readonly serialize: (message: T) => Buffer;
  readonly deserialize: (bytes: Buffer) => T;
}

export function readProto(files: string[]): Root {
  const root = new protobuf.Root();
  root.resolvePath = (_importer, file) => join(PROTO_FOLDER, file);
  root.loadSync(files).resolveAll();
  return root;
}

export function messageOf<T extends object>(type: Type, options: IConversionOptions): MessageType<T> {
  const conversion = { ...PLAIN, ...options };
  return {
    type,
    serialize: (message) => type.encode(type.fromObject(message)).finish() as Buffer,
    deserialize: (bytes) => type.toObject(type.decode(bytes), conversion) as T,
  };
}
