/**
 * How node's HTTP client gets its connection from us: dialled like every other one (dial.ts), and for https with the
 * authorities that we trust (trust.ts). A proxy is used only if the caller passes one, which checks never do.
 */
import { once } from "node:events";
import type { RequestOptions } from "node:http";
import { isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { type DialOptions, dial } from "./dial.js";
import { type HostPort, hostPortOf } from "./host-port.js";
import { type HttpProxy, ProxyError } from "./proxy-settings.js";
import { openTunnel } from "./proxy-tunnel.js";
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
  /** What `proxyFor` returned. Default: none. */
  readonly proxy?: HttpProxy | ProxyError | null;
  /** Default: only https gets a tunnel, and the caller addresses an http request to the proxy. */
  readonly alwaysTunnel?: boolean;
  /** TCP is up, and so is any tunnel; for https its handshake comes next. */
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
  const { url, caFile, verify = true, proxy = null, alwaysTunnel = false, onTcp } = options;
  const to = hostPortOf(url);
  const isTls = url.protocol === "https:";
  let isOver = false;
  let stop = (): void => {};
  const connect = (address: HostPort): Promise<Socket> =>
    new Promise((resolve, reject) => {
      if (isOver) return;
      stop = dial({ to: address, ...options }, (end) => (end instanceof Error ? reject(end) : resolve(end)));
    });
  const connectDirectly = async (): Promise<Socket> => {
    const socket = await connect(to);
    onTcp?.(socket);
    return socket;
  };
  const connectThrough = async (proxy: HttpProxy): Promise<Socket> => {
    try {
      const secureContext = proxy.isTls ? await trustOf(null) : null;
      const tcp = await connect(proxy.address);
      const socket =
        secureContext === null
          ? tcp
          : connectTls({ socket: tcp, secureContext, ...namesOf(proxy.address.host) });
      // An abandoned socket may still emit errors.
      socket.on("error", () => {});
      stop = () => socket.destroy();
      if (proxy.isTls) await once(socket, "secureConnect");
      if (isTls || alwaysTunnel) await openTunnel(socket, proxy, to);
      // The caller owns it now, and may want to reset it.
      stop = () => {};
      onTcp?.(tcp);
      return socket;
    } catch (error) {
      stop();
      if (error instanceof ProxyError) throw error;
      const why = isOver ? "no answer in time" : (error as NodeJS.ErrnoException).code;
      throw new ProxyError(
        `the connection to the proxy failed (${why}); check the proxy and ${proxy.variable}`,
      );
    }
  };
  /** The request reports anything thrown here as its error. */
  const open = async (): Promise<Socket> => {
    const secureContext = isTls ? await trustOf(caFile) : null;
    if (proxy instanceof ProxyError) throw proxy;
    const socket = await (proxy === null ? connectDirectly() : connectThrough(proxy));
    if (secureContext === null) return socket;
    const names = namesOf(options.serverName ?? to.host);
    const offered = options.alpn === undefined ? {} : { ALPNProtocols: options.alpn };
    return connectTls({ socket, ...names, secureContext, rejectUnauthorized: verify, ...offered });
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

/** An IP address is not valid for SNI (RFC 6066), but may appear in certificates. */
function namesOf(host: string): Record<"host" | "servername", string> {
  return { host, servername: isIP(host) === 0 ? host : "" };
}
