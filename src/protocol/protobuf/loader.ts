/**
 * Reads the package's `proto/` folder when the process starts, so that what others generate their clients from is what
 * runs here.
 */
import { fileURLToPath } from "node:url";
import { loadSync, type Options, type PackageDefinition } from "@grpc/proto-loader";

/** What the files define, by full name; their messages become the plain objects that codec.ts writes and reads. */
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
