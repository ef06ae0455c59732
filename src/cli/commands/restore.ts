/**
 * `pointsman restore --from FILE --config CONFIG --witness ID --data DIR`: a data directory from a backup, for a
 * witness of a new cluster.
 */

import { mkdir, readdir, realpath } from "node:fs/promises";
import type { Command } from "commander";
import { type Backup, readBackup } from "../../client/backup-file.js";
import { nodeId, term, witnessId } from "../../core/base/ids.js";
import { indexAfterRestore } from "../../core/state-machine/restore.js";
import type { Cli } from "../../text/terminal.js";
import { instant } from "../../text/words.js";
import { LEAVE_OUT_EPOCHS, loadNewConfig, makeDirectory, requireNewer } from "../recovery/new-directory.js";
import { giveToOwnerOf, withSudoHint } from "../recovery/owner.js";
import { recoveryError } from "../recovery/recovery-codes.js";

export interface RestoreOptions {
  /** The configuration of the new cluster. */
  readonly config: string;
  readonly witness: string;
  readonly data: string;
  readonly leaveOutEpochs: number;
}

export function registerRestore(program: Command, cli: Cli): void {
  program
    .command("restore")
    .description("create a data directory from a backup, to start a new cluster (offline)")
    .requiredOption("--from <file>", "the backup; use the same one for every witness")
    .requiredOption(
      "--config <file>",
      "configuration of the new cluster, with a new `cluster` name and a higher `version` than in the backup",
    )
    .requiredOption("--witness <id>", "which witness of the configuration the directory is for")
    .requiredOption(
      "--data <directory>",
      "the new directory; it must be empty or absent. The files get its owner",
    )
    .option(LEAVE_OUT_EPOCHS.flags, LEAVE_OUT_EPOCHS.text, LEAVE_OUT_EPOCHS.parse, LEAVE_OUT_EPOCHS.standard)
    .option("--json", "print machine-readable JSON", false)
    .action(async (options: RestoreOptions & { readonly from: string; readonly json: boolean }) => {
      const backup = await readBackup(options.from);
      await restore(backup, options);
      const { data, witness, json } = options;
      const { cluster, index, term, wallMs } = backup.header;
      if (json) return cli.json({ data, witness, index, term, sha256: backup.sha256 });
      cli.out(
        `${data}: data of witness ${witness}, with the state of cluster ${cluster} at ${instant(wallMs)} (log index ${index})`,
      );
      cli.note("Before you start any witness, restore all of them from this same backup.");
      cli.note(
        "Every group will be on hold. Compare each with the real world, switch over by hand if needed, then: pointsman resume GROUP",
      );
    });
}

/**
 * Creates a data directory from a backup, for one witness of a new cluster. Offline; run it for every witness of the
 * configuration, with the same backup.
 * Creates the directory; throws `CliError` if the backup, the configuration or the location is unsuitable.
 */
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
