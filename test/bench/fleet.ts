/**
 * `npm run bench -- scale GROUPS --agents`: many groups under agents, idle and when the primary site is cut off with
 * the leader. Three witnesses and two agents run as `pointsman init` sets them up; each group has its own virtual
 * address, and one check at each site. Needs root, `ip`, `nft` and `arping`.
 *
 *   --minutes N      of idle time (default 1)
 *   --interval TIME  between the probes of a target (default 5s)
 *   --checkout DIR   measures another checkout that is built
 *   --limit N        seconds after which a wait is given up, and the run with it (default 120)
 *   --profile DIR    CPU profiles of witnesses and agents
 *
 * POINTSMAN_E2E_KEEP names a directory for the logs. Prints one line of JSON. Exit code 1: two hosts served at once,
 * or the run did not reach its end. test/e2e/ordeals/fleet.slow.ts plays the same, and judges the rest.
 */
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { readOptions } from "../../sim/command-line.js";
import { PLACES, withDeployment } from "../e2e/harness/tickets/deployment.js";
import { HOSTS } from "../e2e/harness/tickets/network.js";
import { skipTickets } from "../e2e/harness/tickets/scene.js";
import { GROUPS_MAX } from "./fleet/groups.js";
import { playFleet, type Recorder } from "./fleet/play.js";
import { type FleetOptions, fleetOf } from "./fleet/scene.js";
import { refuse, say } from "./options.js";

const groups = /^\d+$/.test(process.argv[2] ?? "") ? Number(process.argv.splice(2, 1)[0]) : 0;
const values = readOptions(import.meta.url, {
  agents: { type: "boolean" },
  minutes: { type: "string", default: "1" },
  interval: { type: "string", default: "5s" },
  checkout: { type: "string", default: fileURLToPath(new URL("../../..", import.meta.url)) },
  limit: { type: "string", default: "120" },
  profile: { type: "string" },
});
const options: FleetOptions = {
  groups,
  interval: values.interval,
  root: resolve(values.checkout),
  profile: values.profile === undefined ? null : resolve(values.profile),
};
const minutes = Number(values.minutes);
const timeoutMs = 1000 * Number(values.limit);
if (groups < 1 || groups > GROUPS_MAX) refuse(`the first word is the number of groups, up to ${GROUPS_MAX}`);
if (!(minutes > 0 && timeoutMs > 0)) refuse("--minutes and --limit take numbers above 0");
const lack = skipTickets();
if (lack !== false) refuse(`cannot measure here: ${lack}`);

const figures: Record<string, object> = {};
const problems: string[] = [];

const record: Recorder = (phase, measured, faults) => {
  figures[phase] = { ...measured, ...faults };
  say(`${phase}: ${JSON.stringify(figures[phase])}`);
  if ((faults["overlapMs"] ?? 0) > 0) problems.push("two hosts served at once");
};

await withDeployment(fleetOf(options), async (on) => {
  try {
    await playFleet(on, { groups, minutes, timeoutMs }, record);
  } finally {
    // A process that is killed writes no profile.
    const units = [...HOSTS.map((host) => on.agent(host)), ...PLACES.map((place) => on.witness(place))];
    if (options.profile !== null) await Promise.allSettled(units.map((unit) => unit.stop()));
  }
}).catch((error: Error) => problems.push(error.message));
for (const problem of problems) console.error(`FAILED ${problem}`);
console.log(JSON.stringify({ ok: problems.length === 0, problems, groups, minutes, ...figures }));
process.exitCode = problems.length === 0 ? 0 : 1;
