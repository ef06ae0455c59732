/** Do the routing daemons take orders, and do their routes end without the agent? */
import { constants } from "node:fs";
import { access } from "node:fs/promises";
import { askBird } from "../../drivers/host/bird.js";
import type { GroupResources } from "../../drivers/host/contract.js";
import { finding, type HostFinding, warning } from "./finding.js";

export async function checkRoutes({
  routes,
  addresses,
}: Pick<GroupResources, "routes" | "addresses">): Promise<HostFinding[]> {
  const findings = await Promise.all(
    routes.map(async (route) => {
      const socket = await finding(`socket ${route.socket}`, () => canOrder(route.socket));
      if (socket.problem !== null || route.kind !== "bird") return [socket];
      return [socket, await checkProtocol(route.socket, route.protocol, addresses.length > 0)];
    }),
  );
  return findings.flat();
}

async function canOrder(path: string): Promise<void> {
  const otherwise = "this user cannot write to it: does the routing daemon run, with this socket?";
  await access(path, constants.W_OK).catch(() => Promise.reject(new Error(otherwise)));
}

/** Only a protocol of kind `direct` loses its route with the address, when nobody is left to disable it. */
async function checkProtocol(socket: string, protocol: string, hasAddress: boolean): Promise<HostFinding> {
  const what = `BIRD's protocol ${protocol}`;
  let kind: string | undefined;
  const found = await finding(what, async () => {
    const answer = await askBird(socket, `show protocols ${protocol}`);
    kind = /^1002-\S+\s+(\S+)/m.exec(answer)?.[1];
    if (kind === undefined) throw new Error("BIRD has no such protocol: `birdc show protocols` lists them");
  });
  if (found.problem !== null) return found;
  if (!hasAddress)
    return warning(
      what,
      "its group has no `addresses`, so the route stays when the agent dies: let the agent add the address",
    );
  if (kind === "Direct") return found;
  const problem = `it is of kind ${kind}, so its route stays when the agent dies: use a protocol of kind \`direct\` on the address's interface`;
  return warning(what, problem);
}
