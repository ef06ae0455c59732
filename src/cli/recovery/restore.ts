/**
 * Creates a data directory from a backup, for one witness of a new cluster. Offline; run it for every witness of the
 * configuration, with the same backup.
 */
import { mkdir, readdir, realpath } from "node:fs/promises";
import type { Backup } from "../../client/backup-file.js";
import { nodeId, term, witnessId } from "../../core/base/ids.js";
import { indexAfterRestore } from "../../core/state-machine/restore.js";
import { instant } from "../../text/words.js";
import { loadNewConfig, makeDirectory, requireNewer } from "./new-directory.js";
import { giveToOwnerOf, withSudoHint } from "./owner.js";
import { recoveryError } from "./recovery-codes.js";

export interface RestoreOptions {
  /** The configuration of the new cluster. */
  readonly config: string;
  readonly witness: string;
  readonly data: string;
  readonly leaveOutEpochs: number;
}

/** Creates the directory; throws `CliError` if the backup, the configuration or the location is unsuitable. */
export async function restore({ state, header }: Backup, options: RestoreOptions): Promise<void> {
  const { config, position } = await loadNewConfig(options.config, options.witness);
  if (config.cluster === header.cluster) {
    throw recoveryError(
      "restore_cluster",
      `${options.config} names the cluster ${config.cluster}, as the backup does: give it a new name, so that witnesses of ` +
        "the old cluster that come back are refused",
    );
  }
  requireNewer(options.config, config, state, "the backup", "`pointsman config show --from BACKUP`");
  await requireEmpty(options.data);
  const nodes = config.witnesses.map((_, at) => nodeId(at + 1));
  await makeDirectory(options.data, position, state, {
    config,
    nodes,
    nextNode: nodeId(nodes.length + 1),
    index: indexAfterRestore(state),
    term: term(header.term + 1),
    // The same for every witness, whenever it is run.
    by: witnessId(header.witness),
    wallMs: header.wallMs,
    skippedEpochs: options.leaveOutEpochs,
    what: `restored from the backup of ${header.cluster} at log index ${header.index}, of ${instant(header.wallMs)}`,
  });
  await giveToOwnerOf(options.data, await realpath(options.data));
}

async function requireEmpty(directory: string): Promise<void> {
  const names = await mkdir(directory, { recursive: true })
    .then(() => readdir(directory))
    .catch((error: Error) => {
      throw recoveryError("restore_directory", `cannot use ${directory}: ${withSudoHint(error)}`);
    });
  if (names.length > 0) {
    throw recoveryError(
      "restore_not_empty",
      `${directory} is not empty (${names.slice(0, 3).join(", ")}): give a new directory with --data`,
    );
  }
}
