/**
 * Runs in place of the agent, in its unit: plays a core that renews the leases of the groups in /run/primary, and never
 * stops doing so. A test posts `[method, ...arguments]` of `Departures` to port 9000.
 */
import { existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { LinuxHost } from "../../../src/agent/host/host.js";
import { Departures } from "../../../src/agent/leave/departures.js";
import { freedGroups, withoutLeft } from "../../../src/agent/leave/record.js";
import { loadAgentConfig } from "../../../src/config/agent-file.js";
import { epoch } from "../../../src/core/base/ids.js";
import { createLog } from "../../../src/io/log/log.js";

const FILE = "/etc/pointsman/agent.yaml";
const LEASE_MS = 4000;

const loaded = await loadAgentConfig(FILE, "start");
if (loaded.kind === "refused") process.exit(78);
const config = withoutLeft({ ...loaded.config, file: FILE });
const log = createLog({ witness: null, level: "info", format: "auto", output: 1 });
const host = new LinuxHost(config, (_, error) => log.warn({}, error.message));
await host.start(freedGroups(config));
const departures = new Departures(config, host, new Map(), log);

async function hold(group: string): Promise<void> {
  for (let turn = 0; ; turn++) {
    const slot = turn % 2 === 0 ? 0 : 1;
    await host.arm({ group, slot, forMs: LEASE_MS });
    await host.runServices({ kind: "deadline", group, untilMonoMs: performance.now() + LEASE_MS });
    await host.open({ group, slot, epoch: epoch(1), fresh: turn === 0 });
    if (turn === 0) void host.runServices({ kind: "start", op: turn, group, refusal: null });
    await sleep(200);
  }
}

if (existsSync("/run/primary"))
  for (const group of readFileSync("/run/primary", "utf8").match(/\S+/g) ?? []) void hold(group);
process.on("SIGTERM", () => void host.stop().then(() => process.exit(0)));
createServer(async (request, response) => {
  const [method, group, together] = (await json(request)) as ["describe" | "release" | "finish", string, []];
  const answer =
    method === "release" ? departures.release({ group, together }) : departures[method](group, together);
  response.end(JSON.stringify((await answer) ?? null));
}).listen(9000, "127.0.0.1");
