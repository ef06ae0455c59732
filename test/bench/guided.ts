/**
 * `npm run bench -- guided`: what a killed nginx and a lost site cost a customer of a virtual address. This build and
 * the latest release are each installed from their .deb on machines with systemd, and set up by their own guided
 * commands. They run one after the other. Needs what `.ci/long` installs.
 *
 *   --rounds N  of each fault (default 3)
 *
 * The last line is one JSON object.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { readOptions } from "../../sim/command-line.js";
import { VIP } from "../e2e/harness/lab/addresses.js";
import { releasedDeb } from "../e2e/harness/lab/debs.js";
import { protectAddress } from "../e2e/harness/lab/guided-address.js";
import { Lab, skipLab } from "../e2e/harness/lab/lab.js";
import type { Machine } from "../e2e/harness/lab/machine.js";
import { until } from "../support/until.js";
import { LATEST } from "../upgrade/released.js";
import { median } from "./failover/report.js";
import { count, refuse, say } from "./options.js";

const values = readOptions(import.meta.url, { rounds: { type: "string", default: "3" } });
const rounds = count("rounds", values.rounds);
if (skipLab() !== false) refuse(`cannot measure here: ${skipLab()}`);

/** Each resolves with what undoes it. */
const FAULTS: Readonly<Record<string, (host: Machine) => Promise<() => Promise<unknown>>>> = {
  serviceKilled: async (host) => {
    await host.run("systemctl kill --signal=KILL nginx");
    return () => host.run("systemctl start nginx");
  },
  siteLost: async (host) => {
    host.plug(false);
    return async () => host.plug(true);
  },
};

/** From the last answer of site a to the first of site b. Unit: ms. */
async function outageOf(lab: Lab, fault: (typeof FAULTS)[string]): Promise<number> {
  const c = lab.machine("c");
  const known = lab.customer.visits().length;
  const undo = await fault(lab.machine("web-a"));
  const fromB = () =>
    lab.customer
      .visits()
      .slice(known)
      .find(({ site }) => site === "b");
  const first = await until("site b answers", fromB, { everyMs: 2000 });
  const last = lab.customer.visits().findLast(({ site }) => site === "a");
  await undo();
  // A planned move, unlike a failover, starts no hold-down for the next round.
  await until("the group is back", () => c.run("pointsman switchover shop --to a --wait"), { everyMs: 2000 });
  await c.shows("status", /ready: would fail over to b/);
  return Date.parse(first.at) - Date.parse(last?.at ?? "");
}

const results: Record<string, Record<string, number[]>> = {};
for (const [build, deb] of [
  [LATEST.version, { deb: releasedDeb() }],
  ["this", {}],
] as const)
  await Lab.with({ service: VIP, machines: ["c"], everyMs: 20, ...deb }, async (lab) => {
    await protectAddress(lab, "--check /health");
    results[build] = {};
    for (const [name, fault] of Object.entries(FAULTS)) {
      const times: number[] = [];
      for (let round = 0; round < rounds; round++) {
        // Spreads the faults over the intervals of probes and renewals.
        await sleep(6000 + ((round * 618) % 1000));
        times.push(await outageOf(lab, fault));
      }
      results[build][name] = times;
      say(`${build}, ${name}: ${median(times)} ms (${times.join(", ")})`);
    }
  });
console.log(JSON.stringify(results));
process.exit();
