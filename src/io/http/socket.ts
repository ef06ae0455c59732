/** Closes a connection on which a command was sent but not answered. */
import type { Socket } from "node:net";

/**
 * Closes the connection and throws away what the kernel has not delivered. A plain close would let it go on sending: a
 * stale command could arrive minutes later, when a broken link recovers.
 */
export function dropSocket(socket: Socket): void {
  const isTcp = socket.remoteAddress !== undefined;
  // A reset of a connection that is not established yet would wait until it is.
  if (isTcp && !socket.connecting) socket.resetAndDestroy();
  else socket.destroy();
}
