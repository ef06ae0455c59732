/** Loads the files of messages.ts with their descriptors, which a server's reflection needs. */
import { loadSync, type Options, type PackageDefinition } from "@grpc/proto-loader";
import { PLAIN, PROTO_FOLDER } from "./messages.js";

/** The files' definitions, by full name. */
export function loadProto(
  files: string[],
  options: Required<Pick<Options, "longs" | "defaults">>,
): PackageDefinition {
  return loadSync(files, { includeDirs: [PROTO_FOLDER], ...PLAIN, ...options });
}
