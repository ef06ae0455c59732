/**
 * The end of a connection over which an order went out and no answer came back.
 */
import type { Socket } from "node:net";

/**
 * Closes the connection and throws away what the kernel has not delivered. A plain close would let it go on sending:
 * after a cut line has healed, minutes later, an order from the past would arrive.
 */
export function dropSocket(socket: Socket): void {
  const isTcp = socket.remoteAddress !== undefined;
  // A reset of a connection that is not made yet would wait for it to be made.
  if (isTcp && !socket.connecting) socket.resetAndDestroy();
  else socket.destroy();
}
