/**
 * What a witness requires of its files, beyond what it tolerates with data from an earlier release. An empty file in
 * the data directory says that the witness began under these rules.
 */
import { join } from "node:path";
import { groupsLackingFence } from "../../config/inherit.js";
import type { ClusterConfig, WitnessConfig } from "../../core/model/config.js";
import { storageError } from "../../format/storage-error.js";
import { exists, replaceFile } from "../../io/files.js";
import { hostsOf, isLoopback } from "../../io/tls/warnings.js";
import type { OwnConfig } from "./own-file.js";

const MARK = "tls-by-default";
const OFF = "Write `tls: off` only if anybody who reaches a witness may move your services";

export interface Start {
  readonly own: OwnConfig;
  /** What it would start with, and where it would listen; null if it lacks certificates. */
  readonly settings: { readonly config: ClusterConfig; readonly self: WitnessConfig } | null;
  /** Its data has no configuration yet. */
  readonly isNew: boolean;
  readonly dataDir: string;
}

/** Why it does not start, with the remedy; null: it may. Rejects with a StorageError. */
export async function startRefusal({ own, settings, isNew, dataDir }: Start): Promise<string | null> {
  const { path, statesTls } = own;
  const mark = join(dataDir, MARK);
  if (isNew)
    await replaceFile(mark, "").catch((thrown: unknown) =>
      Promise.reject(storageError(thrown, "write", mark)),
    );
  if (isNew && !statesTls && settings === null)
    return `${path} has no \`tls\`, so TLS is on: create the certificates with \`pointsman tls init ${path}\`. ${OFF}`;
  const isOpen =
    settings !== null && settings.config.tls === undefined && !hostsOf(settings.self).every(isLoopback);
  // Where the configuration itself has such addresses, somebody has applied `tls: off`.
  const isLocal = settings?.config.witnesses.flatMap(hostsOf).every(isLoopback) === true;
  if (!statesTls && isOpen && isLocal && (await exists(mark)))
    return `${path} has no \`tls\`, but the local file has this witness listen beyond loopback: first switch TLS on (docs/operate/tls.md). ${OFF}`;
  const [group] = isNew ? groupsLackingFence(own) : [];
  return group === undefined
    ? null
    : `${path} does not state groups.${group}.fence, which a new witness requires: write \`fence: agent\`, or \`fence: none\` if the service stores nothing`;
}
