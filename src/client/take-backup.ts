/** Takes a backup from a witness: the replicated state, confirmed by a majority, written atomically to one file. */
import { createHash } from "node:crypto";
import { crc32c } from "../core/base/crc32c.js";
import type { Refusal } from "../core/model/admin.js";
import type { BackupStart } from "../protocol/admin/wire.js";
import { type BackupHeader, BackupWriter } from "./backup-file.js";
import type { AdminConnection } from "./connection.js";
import { AdminError } from "./error.js";

export interface BackupOptions {
  /** The file to write. */
  readonly out: string;
  /** Replace the file if it exists. */
  readonly force?: boolean;
  /** Called with the number of bytes written so far. */
  readonly onProgress?: (bytes: number) => void;
}

export interface Taken extends BackupHeader {
  readonly file: string;
  readonly bytes: number;
  readonly sha256: string;
}

/** Takes a backup over one connection, calling `onProgress` with the number of bytes written so far. */
export async function takeBackup(
  connection: AdminConnection,
  silenceMs: number,
  { out, force }: { readonly out: string; readonly force: boolean },
  onProgress: (bytes: number) => void,
): Promise<Taken | Refusal> {
  const broken = (what: string): AdminError =>
    new AdminError(
      "unreachable",
      "backup_broken",
      `the backup from ${connection.address} did not arrive intact (${what}); no file was written. Try again`,
    );
  const digest = createHash("sha256");
  let writer: BackupWriter | null = null;
  let start: BackupStart | null = null;
  let parts = 0;
  let isWhole = false;
  const chunks = connection.backup(silenceMs);
  try {
    for (;;) {
      const next = await chunks.next();
      if (next.done === true) {
        if (next.value !== null) return next.value;
        break;
      }
      const chunk = next.value;
      if (chunk.kind === "start") {
        start = chunk;
      } else if (chunk.kind === "part") {
        if (start === null) throw broken("a part came before the start");
        if (crc32c(chunk.data) !== chunk.crc) throw broken(`part ${parts + 1} is damaged`);
        const { kind: _, ...header } = start;
        writer ??= await BackupWriter.begin(out, force, header, chunk.data[0] ?? 0);
        digest.update(chunk.data);
        parts += 1;
        await writer.part(chunk.data);
        onProgress(writer.size);
      } else if (chunk.kind === "end") {
        if (chunk.parts !== parts || !digest.digest().equals(chunk.sha256))
          throw broken("parts are missing or damaged");
        isWhole = true;
      }
    }
    if (writer === null || start === null || !isWhole) throw broken("it has no end");
    const sha256 = await writer.end();
    const { cluster, witness, index, term, wallMs } = start;
    const { size } = writer;
    writer = null;
    return { file: out, cluster, witness, index, term, wallMs, bytes: size, sha256 };
  } finally {
    // After an error, the stream and its timer would keep the caller's process alive.
    await chunks.return(null);
    await writer?.abandon();
  }
}
