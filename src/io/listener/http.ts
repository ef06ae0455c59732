/** An HTTP/1.1 server behind a listener: what the metrics port and the dashboard's port share. */
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from "node:http";
import { FIRST_REQUEST_MS, IGNORED_BODY_BYTES } from "../limits/tcp-ports.js";
import type { AcceptorOptions } from "../tls/acceptor.js";
import { TcpListener, type TcpListenerOptions } from "./listener.js";

export interface HttpListenerOptions extends Pick<TcpListenerOptions, "port" | "connectionsMax" | "log"> {
  /** Undefined: the port has no TLS. */
  readonly tlsFiles: AcceptorOptions["files"] | undefined;
  /** A connection that neither sends nor reads for this long is closed; absent: never. Unit: ms. */
  readonly idleMs?: number;
}

/** A listener that passes each request to `answer`, once it listens. */
export function httpListener(options: HttpListenerOptions, answer: RequestListener): TcpListener {
  const { port, connectionsMax, log, tlsFiles: files, idleMs = 0 } = options;
  const server = createServer((request, response) => {
    listener.identified(remoteOf(request));
    answer(request, response);
  });
  server.timeout = idleMs;
  const listener = new TcpListener({
    port,
    connectionsMax,
    authTimeoutMs: FIRST_REQUEST_MS,
    // Anybody can make a request.
    remembers: false,
    log,
    nowMs: () => performance.now(),
    tls: files && { files, protocol: "http/1.1", minVersion: "TLSv1.2" },
    serve: (socket) => void server.emit("connection", socket),
  });
  return listener;
}

/** The `address:port` by which the listener identifies a request's connection. */
export function remoteOf({ socket }: IncomingMessage): string {
  return `${socket.remoteAddress}:${socket.remotePort}`;
}

/**
 * Ends the connection after this response if the request's body may be long. To keep the connection, node:http would
 * read all of a body that nobody wants. Call it before the headers are sent.
 */
export function closeIfBodyIsLong(response: ServerResponse): void {
  const { headers } = response.req;
  if (headers["transfer-encoding"] !== undefined || Number(headers["content-length"]) > IGNORED_BODY_BYTES)
    response.setHeader("connection", "close");
}
