/** Reads a data directory's identity file (see format/identity.ts). */
import { readFile } from "node:fs/promises";
import { type DiskIdentity, decodeIdentity, FORMAT } from "../../format/identity.js";
import { StorageError, storageError } from "../../format/storage-error.js";

/** The identity file at `path`, or null if there is none. Throws if it is damaged or has a newer format. */
export async function readIdentity(path: string): Promise<DiskIdentity | null> {
  let text: string;
  try {
    text = await readFile(path, "utf8");
  } catch (thrown) {
    if ((thrown as { code?: unknown }).code === "ENOENT") return null;
    throw storageError(thrown, "read the identity file", path);
  }
  const identity = decodeIdentity(text);
  if (identity === null) {
    throw new StorageError(
      "STORAGE_CORRUPT",
      `the identity file ${path} is damaged: restore it from a copy, or remove the whole data directory and run ` +
        "`pointsman members replace` for this witness",
    );
  }
  if (typeof identity === "number") {
    throw new StorageError(
      "STORAGE_NEWER_FORMAT",
      `${path} has format ${identity}, but this release reads up to format ${FORMAT}: run the newer release that wrote it`,
    );
  }
  return identity;
}
