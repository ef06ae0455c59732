/** Asks an HTTP proxy for a tunnel (RFC 9110, section 9.3.6). The proxy resolves the server's name. */
import { request } from "node:http";
import type { Socket } from "node:net";
import { HEADER_BYTES_MAX } from "../limits/http.js";
import { formatHostPort, type HostPort } from "./host-port.js";
import { type HttpProxy, ProxyError } from "./proxy-settings.js";

/** Only the status is reported, because the proxy's own words might repeat the login. */
export class ProxyRefusal extends ProxyError {
  readonly status: number;

  constructor({ variable }: HttpProxy, status: number) {
    const remedy =
      status === 407 || status === 401
        ? `check the user and password in ${variable}`
        : "let the proxy reach this host and port, or list the host in NO_PROXY";
    super(`the proxy answered ${status}; ${remedy}`);
    this.status = status;
  }
}

/** Resolves when `socket`, which is connected to the proxy, leads to `to`. Destroying the socket cancels it. */
export function openTunnel(socket: Socket, proxy: HttpProxy, to: HostPort): Promise<void> {
  return new Promise((resolve, reject) => {
    const path = formatHostPort(to);
    const headers = { host: path, "user-agent": "pointsman", connection: "keep-alive", ...proxy.headers };
    request({
      method: "CONNECT",
      path,
      headers,
      maxHeaderSize: HEADER_BYTES_MAX,
      createConnection: () => socket,
    })
      .on("connect", ({ statusCode = 0 }) =>
        statusCode >= 200 && statusCode < 300 ? resolve() : reject(new ProxyRefusal(proxy, statusCode)),
      )
      .on("error", reject)
      .end();
  });
}
