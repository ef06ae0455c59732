/**
 * `pointsman backup --out FILE`: the replicated state as one file.
 */
import { type Command, Option } from "commander";
import { type Cli, printable } from "../../text/terminal.js";
import { withClient } from "../request/ask.js";
import { type ClientOptions, withClientOptions } from "../request/options.js";

interface BackupOptions extends ClientOptions {
  readonly out: string;
  readonly force: boolean;
}

const PROGRESS_EVERY_MS = 500;

export function registerBackup(program: Command, cli: Cli): void {
  const command = program
    .command("backup")
    .description("save the replicated state (tickets, epochs, holds, history) to a file")
    .addOption(new Option("-o, --out <file>", "output file").makeOptionMandatory())
    .option("--force", "replace the file if it exists", false);
  withClientOptions(command).action(async (options: BackupOptions) => {
    const answer = await withClient(options, cli.note, (client) =>
      client.backup({ out: options.out, force: options.force, onProgress: progressOn(cli, options) }),
    );
    if (options.json) return cli.json(answer);
    const { file, cluster, index, bytes, sha256 } = answer;
    cli.out(
      `${printable(file)}: state of cluster ${printable(cluster)} at log index ${index}, ${bytes} bytes, sha256 ${sha256}`,
    );
  });
}

/** Reports the bytes received, at a limited rate and only on a terminal. */
function progressOn(cli: Cli, { json, out }: BackupOptions): (bytes: number) => void {
  let reportedAtMs = Date.now();
  return (bytes) => {
    if (json || Date.now() - reportedAtMs < PROGRESS_EVERY_MS) return;
    reportedAtMs = Date.now();
    cli.progress(`${printable(out)}: ${(bytes / 1e6).toFixed(1)} MB written`);
  };
}
