/**
 * The identity of a data directory: cluster, witness, and a disk id generated once, on the first start.
 *
 * The file is written last when a directory is created, so its presence means that creation completed and that the
 * mirror and the log must exist. LevelDB holds a copy, so a directory assembled from two others is detected. The
 * cluster identifies a member by its disk id: a witness whose disk was wiped returns with the same name but a new disk
 * id, and must not be mistaken for the member that acknowledged writes. The member's Raft identity (`adopted`; a
 * re-added disk gets a higher node id) is stored here before anything that depends on it is written. The mark repeats
 * the node id, so an older copy of this file is detected.
 */
import { crc32c } from "../core/base/crc32c.js";
import { isCount, nodeId, witnessId } from "../core/base/ids.js";
import { encodeUtf8 } from "../core/base/utf8.js";
import type { Adopted } from "../core/witness/contract.js";
import { StorageError } from "./storage-error.js";

/** The names that the operator gave. */
export interface StorageIdentity {
  readonly cluster: string;
  readonly witness: string;
}

/** The identity of a directory. */
export interface DiskIdentity extends StorageIdentity {
  /** A random UUID. */
  readonly diskId: string;
  /** Null until it is decided, and in directories of format 1. */
  readonly adopted: Adopted | null;
}

/**
 * Layout of the directory as a whole. A directory with a higher number is refused. 2: logs may begin after a
 * snapshot, and the identity says who was adopted.
 */
export const FORMAT = 2;

/** The text of the identity file, also the value in LevelDB. */
export function encodeIdentity(identity: DiskIdentity): string {
  const { adopted } = identity;
  const fields = {
    format: FORMAT,
    cluster: identity.cluster,
    witness: identity.witness,
    diskId: identity.diskId,
    adopted:
      adopted === null
        ? null
        : { node: adopted.node, bootstrap: [...adopted.bootstrap], founders: adopted.founders },
  };
  return `${JSON.stringify({ ...fields, checksum: checksum(fields) }, null, 2)}\n`;
}

/** The identity in `text`; null if it is damaged; the format number if that is newer. */
export function decodeIdentity(text: string): DiskIdentity | number | null {
  let value: Record<string, unknown>;
  try {
    value = JSON.parse(text) as Record<string, unknown>;
  } catch {
    return null;
  }
  if (typeof value !== "object" || value === null) return null;
  const { format, cluster, witness, diskId } = value as { [name: string]: unknown };
  if (typeof format === "number" && Number.isInteger(format) && format > FORMAT) return format;
  if (typeof cluster !== "string" || typeof witness !== "string" || typeof diskId !== "string") return null;
  if (format === 1) {
    if (value["checksum"] !== checksum({ format, cluster, witness, diskId })) return null;
    return { cluster, witness, diskId, adopted: null };
  }
  const adopted = adoptedOf(value["adopted"]);
  if (adopted === undefined) return null;
  if (value["checksum"] !== checksum({ format, cluster, witness, diskId, adopted: value["adopted"] }))
    return null;
  return { cluster, witness, diskId, adopted };
}

/** Undefined if the value is neither null nor an adoption. Earlier releases bootstrapped without recording founders. */
function adoptedOf(value: unknown): Adopted | null | undefined {
  if (value === null) return null;
  if (typeof value !== "object") return undefined;
  const { node, bootstrap, founders = [] } = value as { [name: string]: unknown };
  if (!isCount(node) || !isStringArray(bootstrap) || !(founders === null || isStringArray(founders)))
    return undefined;
  return { node: nodeId(node), bootstrap: bootstrap.map(witnessId), founders };
}

function isStringArray(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((each) => typeof each === "string");
}

/** True if the two adoptions are equal. */
export function isSameAdoption(a: Adopted, b: Adopted): boolean {
  return (
    a.node === b.node &&
    isSameList(a.bootstrap, b.bootstrap) &&
    (a.founders === null) === (b.founders === null) &&
    isSameList(a.founders ?? [], b.founders ?? [])
  );
}

function isSameList(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((each, i) => each === b[i]);
}

/** Refuses a directory of another cluster or another witness. `where` names what was read. */
export function checkIdentity(found: StorageIdentity, wanted: StorageIdentity, where: string): void {
  if (found.cluster !== wanted.cluster) {
    throw new StorageError(
      "STORAGE_OTHER_CLUSTER",
      `${where} belongs to cluster "${found.cluster}", the configuration says "${wanted.cluster}"; correct the cluster ` +
        "name or the data directory in the configuration",
    );
  }
  if (found.witness !== wanted.witness) {
    throw new StorageError(
      "STORAGE_OTHER_WITNESS",
      `${where} belongs to witness "${found.witness}", the configuration says "${wanted.witness}"; correct the witness ` +
        "name or the data directory in the configuration",
    );
  }
}

function checksum(fields: Record<string, unknown>): string {
  return crc32c(encodeUtf8(JSON.stringify(fields)))
    .toString(16)
    .padStart(8, "0");
}
