/** The address at which the first witness listens. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer, isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { formatHostPort } from "../../io/net/host-port.js";
import { PORTS } from "./guided-file.js";
import { refuse } from "./prompt.js";

/** This machine's address on the way to `host`, followed by its others of that family. Sends nothing. */
export async function ownAddresses(host: string): Promise<string[]> {
  const socket = createSocket(isIPv6(host) ? "udp6" : "udp4");
  socket.connect(PORTS.peer, host);
  const routed = await once(socket, "connect").then(
    () => [socket.address().address],
    () => [],
  );
  socket.close();
  const others = Object.values(networkInterfaces())
    .flatMap((all) => all ?? [])
    .filter((one) => !one.internal && !one.scopeid && isIPv6(one.address) === isIPv6(host));
  return [...new Set([...routed, ...others.map(({ address }) => address)])];
}

/** Fails with `refuse` unless a witness could listen there. */
export async function requireFreePorts(host: string): Promise<void> {
  for (const port of Object.values(PORTS)) {
    const server = createServer().listen(port, host);
    await once(server, "listening").catch(({ code }: NodeJS.ErrnoException) =>
      refuse(
        code === "EADDRINUSE"
          ? `${formatHostPort({ host, port })} is in use: stop what listens there, or give another address.`
          : `${host} is not an address of this machine (${code}).`,
      ),
    );
    await once(server.close(), "close");
  }
}
