/** Starts the servers of a case in the test's namespace, runs the check beside them, and prints its faults. */
import { execSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer, type ListenOptions } from "node:net";
import { ListeningCheck } from "../../../src/agent/listening/check.js";
import type { GroupPorts } from "../../../src/config/endpoints.js";
import type { GroupResources } from "../../../src/config/host-config.js";

export interface Case {
  readonly group: GroupResources;
  readonly checked: GroupPorts;
  readonly servers: readonly (ListenOptions & { readonly isUdp?: true })[];
  /** A shell line that runs between a first check and the one that is printed. */
  readonly between?: string;
}

const { group, checked, servers, between }: Case = JSON.parse(process.argv[2] ?? "");
process.title = "server";
for (const { isUdp, ...at } of servers)
  await once(isUdp ? createSocket("udp4").bind(at.port, at.host) : createServer().listen(at), "listening");
const check = new ListeningCheck({ site: "b", groups: [group] });
check.onPorts([checked]);
if (between !== undefined) {
  await check.faults();
  execSync(between);
}
process.stdout.write(JSON.stringify(await check.faults()), () => process.exit());
