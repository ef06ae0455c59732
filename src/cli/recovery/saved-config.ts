/** The configuration in a backup, which may be its only copy once all witnesses are lost. */
import { readBackup } from "../../client/backup-file.js";
import { unpackText } from "../../config/stored-text.js";
import { configSourceOf } from "../../core/model/config-change.js";
import type { ConfigReport } from "../../protocol/admin/wire-config.js";
import { CliError, EXIT } from "../exit-codes.js";

/** What a witness with the backup's state would answer. Throws `CliError` if the text is not there. */
export async function savedConfig(file: string, version: number | undefined): Promise<ConfigReport> {
  const { state, header } = await readBackup(file);
  const current = state.config?.version ?? 0;
  const wanted = version ?? current;
  const document = unpackText(state.configVersions?.find((one) => one.version === wanted)?.text ?? null);
  if (document === null) {
    const message = `${file} lacks the text of version ${wanted}: a backup has only recent versions`;
    throw new CliError(EXIT.refused, "unknown_version", message);
  }
  return {
    witness: header.witness,
    version: current,
    source: configSourceOf(state),
    versions: [],
    witnesses: [],
    outdated: [],
    document,
    settings: JSON.stringify(state.config),
  };
}
