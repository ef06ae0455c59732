/**
 * The Unix socket in a witness's data directory, which gives access without a certificate, token or correct clock.
 *
 * Node cannot tell which user connected, so the file mode controls access: only the witness's user and root get in.
 */
import { once } from "node:events";
import { rm } from "node:fs/promises";
import { createServer, type Server, type Socket } from "node:net";

/** Linux truncates longer paths. Unit: bytes. */
const PATH_BYTES_MAX = 107;

/** Listens at `path`, in a directory that this process has locked. Rejects when it cannot. */
export async function listenLocally(path: string, serve: (socket: Socket) => void): Promise<Server> {
  if (Buffer.byteLength(path) > PATH_BYTES_MAX)
    throw new Error(`the path is longer than ${PATH_BYTES_MAX} bytes`);
  // A witness that was killed leaves it behind.
  await rm(path, { force: true });
  const server = createServer((socket) => serve(socket.on("error", () => {})));
  // A later chmod would leave it briefly open, and an older data directory may be accessible to everyone.
  const umask = process.umask(0o077);
  try {
    server.listen(path);
  } finally {
    process.umask(umask);
  }
  await once(server, "listening");
  return server.on("error", () => {});
}
