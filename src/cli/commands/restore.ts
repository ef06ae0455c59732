/**
 * `pointsman restore --from FILE --config CONFIG --witness ID --data DIR`: a data directory from a backup, for a
 * witness of a new cluster.
 */
import type { Command } from "commander";
import { readBackup } from "../../client/backup-file.js";
import type { Cli } from "../../text/terminal.js";
import { instant } from "../../text/words.js";
import { LEAVE_OUT_EPOCHS } from "../recovery/new-directory.js";
import { type RestoreOptions, restore } from "../recovery/restore.js";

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
