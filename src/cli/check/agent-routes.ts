/** Checks that the routing daemons accept commands, and that their routes are withdrawn if the agent dies. */
import { birdProtocol, birdSessionFault, socketFault } from "../../agent/host/checks.js";
import type { GroupResources } from "../../config/host-config.js";
import { messageOf } from "../../runtime/failure.js";
import { findingOf, type HostFinding, warning } from "./finding.js";

export async function checkRoutes({
  routes,
  addresses,
}: Pick<GroupResources, "routes" | "addresses">): Promise<HostFinding[]> {
  const findings = await Promise.all(
    routes.map(async (route) => {
      const socket = findingOf(`socket ${route.socket}`, await socketFault(route));
      if (socket.problem !== null || route.kind !== "bird") return [socket];
      return [socket, await checkProtocol(route.socket, route.protocol, addresses.length > 0)];
    }),
  );
  return findings.flat();
}

/** Only a `direct` protocol withdraws its route along with the address when no agent is left to disable it. */
async function checkProtocol(socket: string, protocol: string, hasAddress: boolean): Promise<HostFinding> {
  const what = `BIRD's protocol ${protocol}`;
  const kind = await birdProtocol(socket, protocol).catch((thrown: unknown) => new Error(messageOf(thrown)));
  if (typeof kind !== "string") return { what, problem: kind.message, isNeeded: true };
  if (!hasAddress)
    return warning(
      what,
      "its group has no `addresses`, so the route stays when the agent dies: let the agent add the address",
    );
  if (kind === "Direct") return findingOf(what, await birdSessionFault(socket));
  const problem = `it is of kind ${kind}, so its route stays when the agent dies: use a protocol of kind \`direct\` on the address's interface`;
  return warning(what, problem);
}
