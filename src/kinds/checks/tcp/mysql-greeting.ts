/**
 * Answers the greeting of MySQL and MariaDB after a probe has its result. They count each connection that ends before
 * its login, and at `max_connect_errors` block its host, with the clients there. A login that fails does not count.
 *
 * The login has no password. If its account exists, it succeeds, and leaves no line in any server's log.
 */
import type { Socket } from "node:net";
import type { Attempt } from "../attempt.js";

const CHECK_USER = "pointsman_check";
/** CLIENT_LONG_PASSWORD, CLIENT_PROTOCOL_41, CLIENT_SECURE_CONNECTION and CLIENT_PLUGIN_AUTH. */
const CAPABILITIES = 0x0008_8201;
const UTF8 = 33;
const [OK, GREETING, AUTH_SWITCH] = [0x00, 0x0a, 0xfe];
const COM_QUIT = Buffer.from([1]);
const HEADER_BYTES = 4;
/** No packet of a login is longer, and no login has more. */
const PACKET_BYTES_MAX = 1024;
const PACKETS_MAX = 4;
/** By plugin: a wrong password that is well-formed, because any other counts as an error. Others take an empty one. */
const WRONG_PASSWORDS: ReadonlyMap<string, Buffer> = new Map([
  ["client_ed25519", Buffer.alloc(64)],
  ["sha256_password", Buffer.alloc(1)],
  ["dialog", Buffer.alloc(1)],
  ["mysql_clear_password", Buffer.alloc(1)],
]);

/** A server greets first, with packet number 0 and protocol version 10. */
export function isGreeting(bytes: Buffer): boolean {
  return (
    bytes.length > HEADER_BYTES &&
    bytes.readUInt32LE() <= PACKET_BYTES_MAX &&
    bytes[HEADER_BYTES] === GREETING
  );
}

/**
 * Takes over the socket until `waitMs` have passed at most, and then calls `onEnd` with whether the server has greeted.
 * `received`: what the server has sent so far.
 */
export function answerGreeting(
  self: Pick<Attempt, "on">,
  socket: Socket,
  received: Buffer,
  waitMs: number,
  onEnd: (hasGreeted: boolean) => void,
): void {
  let [unread, packets]: [Buffer, number] = [Buffer.alloc(0), 0];
  const timer = setTimeout(() => socket.destroy(), waitMs).unref();
  const onData = (chunk: Buffer): void => {
    unread = Buffer.concat([unread, chunk]);
    if (unread.length <= HEADER_BYTES || socket.writableEnded) return;
    const length = unread.readUIntLE(0, 3);
    if ((packets === 0 && !isGreeting(unread)) || length > PACKET_BYTES_MAX) return void socket.destroy();
    if (unread.length < HEADER_BYTES + length) return;
    const [number, payload] = [unread.readUInt8(3), unread.subarray(HEADER_BYTES, HEADER_BYTES + length)];
    unread = Buffer.alloc(0);
    if (++packets === 1) socket.write(packet(number + 1, loginOf(payload)));
    else if (payload[0] === OK) socket.end(packet(0, COM_QUIT), () => socket.destroy());
    else if (payload[0] === AUTH_SWITCH && packets < PACKETS_MAX) {
      const plugin = payload.toString("latin1", 1).split("\0")[0] ?? "";
      socket.write(packet(number + 1, WRONG_PASSWORDS.get(plugin) ?? Buffer.alloc(0)));
    } else socket.destroy();
  };
  self.on(socket.unref(), "data", onData);
  self.on(socket, "error", () => undefined);
  self.on(socket, "close", () => {
    clearTimeout(timer);
    onEnd(packets > 0);
  });
  onData(received);
}

/** HandshakeResponse41. It names the plugin with which the greeting ends, so that the server need not switch. */
function loginOf(greeting: Buffer): Buffer {
  const head = Buffer.alloc(32);
  head.writeUInt32LE(CAPABILITIES, 0);
  head.writeUInt32LE(PACKET_BYTES_MAX, 4);
  head.writeUInt8(UTF8, 8);
  const plugin = /\0(\w+)\0?$/.exec(greeting.toString("latin1"))?.[1] ?? "mysql_native_password";
  return Buffer.concat([head, Buffer.from(`${CHECK_USER}\0\0${plugin}\0`)]);
}

function packet(number: number, payload: Buffer): Buffer {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUIntLE(payload.length, 0, 3);
  header.writeUInt8(number & 0xff, 3);
  return Buffer.concat([header, payload]);
}

/** Where a greeting is worth waiting for. Most servers never speak first, and should not be kept busy. */
export class Greeters {
  readonly #greeted = new Set<string>();
  /** By address: the connections since its last failure. */
  readonly #connections = new Map<string, number>();

  hasGreeted(where: string): boolean {
    return this.#greeted.has(where);
  }

  onGreeted(where: string): void {
    this.#greeted.add(where);
  }

  /** Counts a connection to a server that has never greeted. It is tried at the first, second, fourth, and so on. */
  isDue(where: string): boolean {
    const count = (this.#connections.get(where) ?? 0) + 1;
    this.#connections.set(where, count);
    return Number.isInteger(Math.log2(count));
  }

  /** Another server may listen there next. */
  onFailed(where: string): void {
    this.#connections.delete(where);
  }
}
