/** The questions of the guided `init` about the first witness: its site, and its address. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer, isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { formatHostPort } from "../../io/net/host-port.js";
import { listed } from "../../text/words.js";
import { PORTS, type Setup, type Site } from "./guided-file.js";
import { parseHost } from "./options.js";
import { type Prompter, refuse } from "./prompt.js";
import { type InitOptions, needsTieBreaker, QUESTIONS } from "./questions.js";

export async function askWitness(
  talk: { readonly move: string; readonly options: InitOptions; readonly prompter: Prompter },
  sites: readonly Site[],
): Promise<Setup["witnesses"][number]> {
  const { move, options, prompter } = talk;
  const isFixed = (host: string): boolean => ![move.replace(/\/.*/, ""), "0.0.0.0", "::"].includes(host);
  const own = (await ownAddresses(sites[1]?.hosts[0] ?? "")).filter(isFixed);
  const ids = sites.map(({ id }) => id);
  const mayBreakTies = needsTieBreaker(ids);
  const choice = mayBreakTies ? `${ids.join(", ")}, or none for the tie-breaker` : `one of ${ids.join(", ")}`;
  const site = await prompter.ask(
    {
      ...QUESTIONS.site,
      text: `Site of this machine: ${choice}?`,
      parse: (text) =>
        ids.includes(text) ? text : text === "none" && mayBreakTies ? undefined : refuse(`Give ${choice}.`),
    },
    sites.find(({ hosts }) => hosts.some((host) => own.includes(host)))?.id ?? ids[0],
    options.site,
  );
  const parse = async (text: string): Promise<string> => {
    const host = parseHost(text);
    if (!isFixed(host)) refuse("Give a fixed address at which the other witnesses reach this machine.");
    await requireFreePorts(host);
    return host;
  };
  const text = `Address of this machine for the other witnesses? It has ${listed(own) || "none"}.`;
  const given = options.host ?? (own.length === 1 ? own[0] : undefined);
  return { site, host: await prompter.ask({ ...QUESTIONS.host, text, parse }, own[0], given) };
}

/** This machine's address on the way to `host`, followed by its others of that family. Sends nothing. */
async function ownAddresses(host: string): Promise<string[]> {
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
async function requireFreePorts(host: string): Promise<void> {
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
