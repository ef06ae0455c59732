/**
 * How node's HTTP client gets its connection from us: dialled like every other one (dial.ts), and for https with the
 * authorities that we trust (trust.ts).
 */
import type { RequestOptions } from "node:http";
import { isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { type DialOptions, dial } from "./dial.js";
import { hostPortOf } from "./host-port.js";
import { trustOf } from "./trust.js";

export interface HttpConnectionOptions extends Pick<DialOptions, "lookup" | "timeoutMs"> {
  /** `http:` or `https:`. */
  readonly url: URL;
  /** The CA file to trust; null: the system's authorities. */
  readonly caFile: string | null;
  /** The name expected in the certificate. Default: the URL's host. */
  readonly serverName?: string;
  /** False: any certificate will do. Default true. */
  readonly verify?: boolean;
  /** The protocols offered in the TLS handshake. Default: none. */
  readonly alpn?: string[] | undefined;
  /** TCP is up; for https its handshake comes next. */
  readonly onTcp?: (socket: Socket) => void;
}

export interface HttpConnection {
  /** For `http.request` and `https.request`, without an `agent`: otherwise node ignores them. */
  readonly options: Pick<RequestOptions, "createConnection" | "defaultPort">;
  /** The same without a request; for https the handshake has only begun. */
  open(): Promise<Socket>;
  /** Ends a dial that is under way. */
  stop(): void;
}

export function httpConnection(options: HttpConnectionOptions): HttpConnection {
  const { url, caFile, verify = true, onTcp } = options;
  const to = hostPortOf(url);
  const isTls = url.protocol === "https:";
  let isOver = false;
  let stop = (): void => {};
  /** The request reports anything thrown here as its error. */
  const open = async (): Promise<Socket> => {
    const secureContext = isTls ? await trustOf(caFile) : null;
    const socket = await new Promise<Socket>((resolve, reject) => {
      if (isOver) return;
      stop = dial({ to, ...options }, (end) => (end instanceof Error ? reject(end) : resolve(end)));
    });
    onTcp?.(socket);
    if (secureContext === null) return socket;
    const host = options.serverName ?? to.host;
    // An IP address is not valid for SNI (RFC 6066), but may appear in certificates.
    const servername = isIP(host) === 0 ? host : "";
    const offered = options.alpn === undefined ? {} : { ALPNProtocols: options.alpn };
    return connectTls({ socket, host, servername, secureContext, rejectUnauthorized: verify, ...offered });
  };
  return {
    options: {
      defaultPort: isTls ? 443 : 80,
      createConnection: (_options, done) => {
        open().then(
          (socket) => done(null, socket),
          (error: Error) => done(error, null as never),
        );
        return undefined;
      },
    },
    open,
    stop: () => {
      isOver = true;
      stop();
    },
  };
}
