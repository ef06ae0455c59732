/** `agent check` for the `listen` port: whether the agent can have it, and whether other agents would trust it. */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { AgentConfig } from "../../config/agent-file.js";
import type { StructuredLog } from "../../io/log/levels.js";
import { CachedLookup, PEER_NAMES } from "../../io/net/cached-lookup.js";
import type { HostPort } from "../../io/net/host-port.js";
import type { TlsEndpoint } from "../../io/tls/certificate-policy.js";
import { clientOnlyWarning, isLoopback } from "../../io/tls/warnings.js";
import { parseAddress } from "../../protocol/transport/address.js";
import { linkToAgent } from "../../protocol/transport/direct-path.js";
import { directListenProblem } from "../../protocol/transport/errors.js";
import { RateLimitedLog } from "../../protocol/transport/log.js";
import { type HostFinding, warning } from "./finding.js";

/** Maximum wait for the answer of whatever has the port. Unit: ms. */
const ANSWER_MS = 3_000;

/** Only warnings: without the port, the failsafe still works through the witnesses. */
export async function checkListen(
  config: AgentConfig,
  tls: TlsEndpoint,
  log: StructuredLog,
): Promise<HostFinding[]> {
  const { listen } = config;
  if (listen === undefined) return [];
  const what = `listen ${listen}`;
  const untrusted = tls.files.current && clientOnlyWarning(tls.files.current);
  if (untrusted !== null) return [warning(what, untrusted)];
  const address = parseAddress(listen, "listen");
  const server = createServer((socket) => socket.destroy());
  try {
    await once(server.listen({ ...address, exclusive: true }), "listening");
    const bound = (server.address() as AddressInfo).address;
    server.close();
    return [warning(what, loopbackProblem(bound, config))];
  } catch (thrown) {
    const isTaken = (thrown as NodeJS.ErrnoException).code === "EADDRINUSE";
    const isRunning = isTaken && (await answersAsAgent(config, address, tls, log));
    return [warning(what, isRunning ? null : directListenProblem(listen, thrown))];
  }
}

/** Debian's /etc/hosts gives a host's own name the address 127.0.1.1. */
function loopbackProblem(bound: string, { witnesses }: AgentConfig): string | null {
  const hosts = witnesses.flatMap(({ addresses }) =>
    addresses.map((one) => parseAddress(one, "witnesses").host),
  );
  if (!isLoopback(bound) || hosts.every(isLoopback)) return null;
  return `on this host that is ${bound}, which other hosts cannot reach: write the host's own IP address`;
}

/** Whether this very agent has the port. No message is sent, so it is not disturbed. */
async function answersAsAgent(
  { cluster, agent, site }: AgentConfig,
  address: HostPort,
  tls: TlsEndpoint,
  log: StructuredLog,
): Promise<boolean> {
  const nowMs = (): number => performance.now();
  const context = {
    self: { cluster, agent, site, incarnation: 0 },
    nowMs,
    log,
    quiet: new RateLimitedLog(log, nowMs),
    lookup: new CachedLookup(PEER_NAMES).lookup,
    onReconnected: () => undefined,
  };
  const link = linkToAgent(context, agent, address, tls, () => undefined);
  for (const endMs = nowMs() + ANSWER_MS; nowMs() < endMs && !link.contact(nowMs()).isUp; await sleep(20))
    link.sweep(nowMs());
  link.close("the check is over");
  return link.contact(nowMs()).isUp;
}
