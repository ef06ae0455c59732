/**
 * The `Backup` stream: the replicated state at one log position, sent in parts.
 *
 * A majority first confirms that the state includes everything committed before the request. States are immutable, so
 * the captured one can be written part by part at the reader's pace while the witness keeps running, and only the parts
 * in flight are held in memory. The end message carries the overall digest; without it the reader has no backup.
 */

import { createHash, type Hash } from "node:crypto";
import type { ServerWritableStream } from "@grpc/grpc-js";
import { crc32c } from "../../core/base/crc32c.js";
import type { Work } from "../../core/base/work.js";
import { type AdminResponse, refuse } from "../../core/model/admin.js";
import { encodeState } from "../../core/model/log/snapshot.js";
import type { State } from "../../core/model/state.js";
import { reads } from "../../io/slices.js";
import { toGrpcStatus } from "../../protocol/admin/grpc-status.js";
import { type BackupChunk, backupChunk } from "../../protocol/admin/wire.js";
import type { WireObject } from "../../protocol/protobuf/codec.js";

const PIECE_BYTES = 64 * 1024;

/** Adds the part to the digest, and returns its own checksum. The first part holds all groups, and may be large. */
function* checksum(part: Uint8Array, digest: Hash): Work<number> {
  let crc = 0;
  for (let at = 0; at < part.length; at += PIECE_BYTES) {
    const piece = part.subarray(at, at + PIECE_BYTES);
    digest.update(piece);
    crc = crc32c(piece, crc);
    yield;
  }
  return crc;
}

/** Serves one backup; resolves when the stream has ended, successfully or not. */
export async function serveBackup(
  call: ServerWritableStream<WireObject, WireObject>,
  confirm: () => Promise<AdminResponse>,
  source: { state(): State },
  gone: AbortSignal,
): Promise<void> {
  const confirmed = await confirm();
  const state = source.state();
  if (confirmed.kind !== "status" || state.config === null) {
    const refusal =
      confirmed.kind === "refused"
        ? confirmed
        : refuse("not_ready", "no configuration is replicated yet: there is nothing to back up");
    call.emit("error", toGrpcStatus(refusal));
    return;
  }
  async function write(chunk: BackupChunk): Promise<void> {
    if (gone.aborted) return;
    if (call.write(backupChunk.encode(chunk))) return;
    await new Promise<void>((resolve) => {
      call.once("drain", resolve);
      gone.addEventListener("abort", () => resolve(), { once: true });
    });
  }
  const digest = createHash("sha256");
  const { appliedIndex: index, appliedTerm: term } = state;
  const { witness } = confirmed.status;
  await write({ kind: "start", cluster: state.config.cluster, witness, index, term, wallMs: Date.now() });
  let parts = 0;
  for (const data of encodeState(state)) {
    if (gone.aborted) return;
    const crc = await reads.run(checksum(data, digest));
    parts += 1;
    await write({ kind: "part", data, crc });
  }
  await write({ kind: "end", parts, sha256: digest.digest() });
  call.end();
}
