/**
 * Gives AWS's client our connections, so that it uses the environment's proxy. The client also uses them for STS, but
 * not for instance or container metadata.
 */
import { Agent as HttpAgent } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import type { Socket } from "node:net";
import { formatHostPort, type HostPort } from "../../../io/net/host-port.js";
import { httpConnection } from "../../../io/net/http-connection.js";
import { proxyFor, viaText } from "../../../io/net/proxy-settings.js";

/** The client gives up connecting after `timeoutMs`. `onDial` gets the `viaText` of each new connection. */
export function agentsOf(
  timeoutMs: number,
  onDial: (via: string) => void,
): Record<"httpAgent" | "httpsAgent", HttpAgent> {
  const adapted = (agent: HttpAgent, scheme: string): HttpAgent =>
    Object.assign(agent, {
      createConnection(to: HostPort, done: (error: Error | null, socket?: Socket) => void): void {
        const url = new URL(`${scheme}://${formatHostPort(to)}`);
        const proxy = proxyFor(url);
        onDial(viaText(proxy));
        const connection = httpConnection({ url, caFile: null, timeoutMs, proxy, alwaysTunnel: true });
        const timer = setTimeout(connection.stop, timeoutMs).unref();
        connection
          .open()
          .finally(() => clearTimeout(timer))
          .then((socket) => done(null, socket), done);
      },
    });
  return {
    httpAgent: adapted(new HttpAgent({ keepAlive: true }), "http"),
    httpsAgent: adapted(new HttpsAgent({ keepAlive: true }), "https"),
  };
}
