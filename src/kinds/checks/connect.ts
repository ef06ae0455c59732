/** How a non-HTTP probe reaches its target: a connection, optionally with TLS, or just an address. */
import { ADDRCONFIG, type LookupAddress } from "node:dns";
import { isIP, type LookupFunction, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { dial } from "../../io/net/dial.js";
import { formatHostPort, type HostPort } from "../../io/net/host-port.js";
import { httpConnection } from "../../io/net/http-connection.js";
import type { Attempt, ProbeOptions } from "./attempt.js";
import { classify } from "./classify.js";
import type { ProbeTls } from "./spec.js";

/** Where to connect. `alpn`: the protocols offered with TLS. */
interface Endpoint extends HostPort {
  readonly tls?: ProbeTls | null;
  readonly alpn?: string[];
}

/**
 * Calls `then` with a socket that is ready for data, or ends the attempt. A later error of the socket ends it too, and
 * the socket is closed when the attempt ends, unless `takesOver` then says that it has taken a plain one.
 */
export function connect(
  self: Attempt,
  { host, port, tls, alpn }: Endpoint,
  { timeoutMs, lookup, onTls, closesCleanly }: ProbeOptions,
  then: (socket: Socket) => void,
  takesOver?: (socket: Socket) => boolean,
): void {
  const where = formatHostPort({ host, port });
  const fail = (error: unknown): void => self.end(classify(error, where, self.elapsedMs()));
  if (tls === undefined || tls === null) {
    const onDialled = self.guard((end: Socket | Error) => {
      if (end instanceof Error) return fail(end);
      // A reset, so that neither side keeps the connection in TIME_WAIT ten times a second. Node.js cannot reset a
      // socket that is being shut down, and would never close it.
      self.onEnd(() => {
        const isOver = end.destroyed || end.writableEnded;
        if (!isOver && takesOver?.(end) === true) return;
        if (closesCleanly || isOver) end.destroy();
        else end.resetAndDestroy();
      });
      self.on(end, "error", fail);
      // Linux lets a connect to a closed local port meet itself, if the kernel happens to choose that very port.
      const isSelfConnection = end.localPort === end.remotePort && end.localAddress === end.remoteAddress;
      if (!isSelfConnection) return then(end);
      self.end({ kind: "definite", rttMs: self.elapsedMs(), text: `nothing listens at ${where}` });
    });
    self.onEnd(dial({ to: { host, port }, lookup, timeoutMs }, onDialled));
    return;
  }
  const url = new URL(`https://${where}`);
  const connection = httpConnection({
    ...tls,
    url,
    serverName: tls.serverName ?? host,
    alpn,
    timeoutMs,
    lookup,
  });
  self.onEnd(() => connection.stop());
  const onOpen = self.guard((socket: Socket) => {
    self.on(socket, "error", fail);
    self.on(socket, "secureConnect", () => {
      onTls?.(socket as TLSSocket, where);
      then(socket);
    });
    self.onEnd(() => socket.destroy());
  });
  connection.open().then(onOpen, fail);
}

/** Calls `then` with the host's first address, or ends the attempt. */
export function resolve(
  self: Attempt,
  host: string,
  lookup: LookupFunction,
  then: (address: string) => void,
): void {
  if (isIP(host) !== 0) {
    then(host);
    return;
  }
  const onFound = (error: Error | null, found: string | LookupAddress[]): void => {
    const address = error !== null ? undefined : typeof found === "string" ? found : found[0]?.address;
    if (address === undefined) self.end(classify(error, host, self.elapsedMs()));
    else if (!self.ended) then(address);
  };
  lookup(host, { all: true, hints: ADDRCONFIG }, self.guard(onFound));
}
