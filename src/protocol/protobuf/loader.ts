/**
 * Loads the package's `proto/` folder at startup, so that the server runs on the same files from which others generate
 * their clients.
 */
import { fileURLToPath } from "node:url";
import { loadSync, type Options, type PackageDefinition } from "@grpc/proto-loader";

/** The files' definitions, by full name. Their messages become the plain objects that codec.ts writes and reads. */
export function loadProto(
  files: string[],
  options: Required<Pick<Options, "longs" | "defaults">>,
): PackageDefinition {
  return loadSync(files, {
    // From dist/src/protocol/protobuf to the root of the package, in the repository as well as when installed.
    includeDirs: [fileURLToPath(new URL("../../../../proto", import.meta.url))],
    ...options,
    enums: String,
    oneofs: true,
  });
}
