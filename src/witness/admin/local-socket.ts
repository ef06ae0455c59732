/**
 * The unix socket in a witness's data directory: the way in that needs no certificate, token or clock.
 *
 * Node cannot tell which user connected, so the file's mode is the lock: the witness's own user and root get in.
 */
import { once } from "node:events";
import { rm } from "node:fs/promises";
import { createServer, type Server, type Socket } from "node:net";

/** Linux cuts longer paths short. Unit: bytes. */
const PATH_BYTES_MAX = 107;

/** Listens at `path`, in a directory that this process has locked. Rejects when it cannot. */
export async function listenLocally(path: string, serve: (socket: Socket) => void): Promise<Server> {
  if (Buffer.byteLength(path) > PATH_BYTES_MAX)
    throw new Error(`the path is longer than ${PATH_BYTES_MAX} bytes`);
  // A witness that was killed leaves it behind.
  await rm(path, { force: true });
  const server = createServer((socket) => serve(socket.on("error", () => {})));
  // A chmod afterwards would leave it open for a moment, and an older data directory may let everybody in.
  const umask = process.umask(0o077);
  try {
    server.listen(path);
  } finally {
    process.umask(umask);
  }
  await once(server, "listening");
  return server.on("error", () => {});
}
