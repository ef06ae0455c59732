/**
 * Whether a standby's servers would work once they are made ready.
 *
 * HAProxy checks no server in maintenance, so the witness connects to the addresses that HAProxy has. It may not see
 * the network as HAProxy does: it evaluates the standby only if it reaches the primary's servers, and only a refusal is
 * blocking.
 */
import type { SiteId } from "../../../core/base/ids.js";
import type { Fault } from "../../../core/model/status/readiness.js";
import { parseEndpoint } from "../../../io/dns-client/endpoint.js";
import { mapInBatches } from "../../../io/map-in-batches.js";
import { dial } from "../../../io/net/dial.js";
import { formatHostPort, type HostPort } from "../../../io/net/host-port.js";
import { isLoopback } from "../../../io/tls/warnings.js";
import { EXCHANGE_MS, mayStandbyBeClosed, ONE_ROUND, type PreflightContext } from "../preflight-context.js";
import type { HaproxyServer, HaproxyView } from "./api.js";
import type { HaproxyRoute } from "./spec.js";

type ConnectResult = "accepted" | "refused" | "silent";

interface Problem {
  /** What follows the server's name. */
  readonly text: string;
  readonly isCertain: boolean;
}

/** Never rejects for external failures. */
export async function checkStandby(
  socket: string,
  route: HaproxyRoute,
  site: SiteId,
  view: HaproxyView,
  context: PreflightContext,
): Promise<Fault[]> {
  const serversOf = (wanted: SiteId | null): [string, HaproxyServer][] =>
    [...view.servers].filter(([name]) =>
      route.servers.some((at) => at.site === wanted && at.names.includes(name)),
    );
  const isLocal = socket.startsWith("/") || isLoopback(parseEndpoint(socket).host);
  const addressOf = (server: HaproxyServer, kind: "address" | "checkAddress"): HostPort[] => {
    const address = server[kind];
    // The loopback address of another host cannot be tried from here.
    return address === null || (isLoopback(address.host) && !isLocal) ? [] : [address];
  };
  const problemOf = async (server: HaproxyServer): Promise<Problem | null> => {
    if (!server.hasWeight) return { text: "has weight 0", isCertain: true };
    const { status } = server;
    if (/^(DOWN|MAINT \((resolution|via ))/.test(status))
      return { text: `is ${status.replace(/ \d+\/\d+$/, "")}`, isCertain: true };
    const found = (["address", "checkAddress"] as const).flatMap((kind) => {
      const working = serversOf(context.primary).flatMap(([, other]) => addressOf(other, kind));
      return addressOf(server, kind).map((address) => tryAddress(address, working, context));
    });
    return (await Promise.all(found)).find((problem) => problem !== null) ?? null;
  };
  const servers = serversOf(site);
  const problems = await mapInBatches(servers, ([, server]) => problemOf(server));
  const isAll = !problems.includes(null);
  // While another server works, only one without health checks costs clients.
  const shown = servers.flatMap(([name, { checkAddress, tracked, hasWeight, address }], at) => {
    const problem = problems[at] ?? null;
    const getsClients = checkAddress === null && tracked === "" && hasWeight && address !== null;
    return problem !== null && (isAll || getsClients) ? [`${name} ${problem.text}`] : [];
  });
  if (shown.length === 0) return [];
  const isBlocking = problems.every((problem) => problem?.isCertain === true);
  const what = isBlocking ? "has no working server" : "may not reach every server";
  const message = `HAProxy at ${socket}, backend ${route.backend}, ${what} of site ${site} (${shown.join(", ")}): check those servers, and their lines in haproxy.cfg`;
  return [
    {
      step: "verify",
      site,
      stops: isBlocking ? "any_witness" : "nobody",
      code: "haproxy_not_ready",
      message,
    },
  ];
}

/** `working`: the addresses of the primary's servers. */
async function tryAddress(
  address: HostPort,
  working: readonly HostPort[],
  context: PreflightContext,
): Promise<Problem | null> {
  const { config, witness, primary } = context;
  const mayBeClosed = mayStandbyBeClosed(context);
  // A closed port is normal then, and only an unusual port number is worth a warning.
  if (working.length === 0 || (mayBeClosed && working.some(({ port }) => port === address.port))) return null;
  const answer = await connectTo(address, context);
  // A site's private network often admits only its own witness.
  const isAtPrimary = config.witnesses.some(({ id, site }) => id === witness && site === primary);
  if (answer === "accepted" || (answer === "silent" && isAtPrimary)) return null;
  if (!(await mapInBatches(working, (other) => connectTo(other, context))).includes("accepted")) return null;
  const text = `at ${formatHostPort(address)} ${answer === "refused" ? "refuses connections" : "does not answer"}`;
  return { text, isCertain: answer === "refused" && !mayBeClosed };
}

function connectTo(to: HostPort, { cache, maxAgeMs, signal }: PreflightContext): Promise<ConnectResult> {
  const timeoutMs = EXCHANGE_MS / 2;
  const connect = (resolve: (answer: ConnectResult) => void): void => {
    const end = (answer: ConnectResult): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", giveUp);
      stop();
      resolve(answer);
    };
    const giveUp = (): void => end("silent");
    const timer = setTimeout(giveUp, timeoutMs);
    signal.addEventListener("abort", giveUp);
    const stop = dial({ to, timeoutMs }, (result) => {
      if (result instanceof Error)
        return end((result as NodeJS.ErrnoException).code === "ECONNREFUSED" ? "refused" : "silent");
      result.destroy();
      end("accepted");
    });
  };
  return cache.recall<ConnectResult>(
    { key: ["connect", to], lifetime: ONE_ROUND, maxAgeMs, isFailure: (answer) => answer !== "accepted" },
    () => new Promise(connect),
  );
}
