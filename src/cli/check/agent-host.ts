/** The host checks of `pointsman agent check`: can it hold the resources in the agent's file? */
import { constants } from "node:fs";
import { access, readFile } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { epochPath } from "../../agent/epoch-file.js";
import { directoryFault, hookFault, keepalivedFault, writeFault } from "../../agent/host/checks.js";
import type { AgentConfig } from "../../config/agent-file.js";
import { ownAddresses } from "../../config/host-config.js";
import { LEASE_DEFAULTS } from "../../core/model/lease.js";
import { pathExists } from "../path-exists.js";
import { checkAddresses } from "./agent-addresses.js";
import { checkGate } from "./agent-gate.js";
import { checkRoutes } from "./agent-routes.js";
import { chronySlewPpm, timesyncdSlewPpm } from "./clock-rate.js";
import { finding, findingOf, type HostFinding, warning } from "./finding.js";
import { checkLeftovers } from "./leftovers.js";

/** The time that docs/guides/services.md recommends for a watchdog. Unit: s. */
const WATCHDOG_S = 5;

export async function checkHost(config: AgentConfig): Promise<HostFinding[]> {
  const { groups, dataDir, watchdog } = config;
  const hooks = groups.flatMap((group) =>
    Object.values(group.hooks).flatMap((hook) => hook?.command[0] ?? []),
  );
  const findings = await Promise.all([
    ...(groups.length === 0 ? [] : [checkGate(groups), checkClock()]),
    checkAddresses(groups.flatMap(ownAddresses)),
    checkDirectory(dataDir),
    checkLeftovers(),
    ...hooks.map(async (program) => findingOf(`hook ${program}`, await hookFault(program))),
    ...groups.map(checkRoutes),
    ...groups
      .flatMap(({ keepalived }) => keepalived ?? [])
      .map(async (file) => findingOf(`file ${file}`, await keepalivedFault(file))),
    watchdog === null ? [] : checkWatchdog(watchdog),
  ]);
  return findings.flat();
}

async function checkClock(): Promise<HostFinding> {
  const allowedPpm = LEASE_DEFAULTS.wan.maxClockDrift * 1e6;
  const keepers = [
    { name: "chrony", ppm: await chronySlewPpm(), remedy: `Put "maxslewrate 1000" into its configuration` },
    {
      name: "systemd-timesyncd",
      ppm: await timesyncdSlewPpm(),
      remedy: `Put "PollIntervalMinSec=256" under [Time] in /etc/systemd/timesyncd.conf, or use chrony with "maxslewrate 1000"`,
    },
  ];
  const fast = keepers.find(({ ppm }) => ppm !== null && ppm >= allowedPpm);
  const problem =
    fast === undefined
      ? null
      : `while ${fast.name} corrects the time, it may make the clock run ${Math.round((fast.ppm ?? 0) / 1e3) / 10} % fast or slow; leases allow ${allowedPpm / 1e4} %. ${fast.remedy}`;
  return warning("clock rate", problem);
}

async function checkWatchdog(device: string): Promise<HostFinding> {
  const what = `watchdog ${device}`;
  const missing =
    "this user cannot write to it: run as root, and load a driver, for example with `modprobe softdog`";
  const { problem, ...found } = await finding(what, () => canWrite(device, missing));
  if (problem !== null) return { problem, ...found };
  const name = basename(device) === "watchdog" ? "watchdog0" : basename(device);
  const seconds = Number(await readFile(`/sys/class/watchdog/${name}/timeout`, "utf8").catch(() => "0"));
  return warning(
    what,
    seconds <= WATCHDOG_S
      ? null
      : `it resets this host only after ${seconds} s, and another site may serve long before. Set ${WATCHDOG_S} s, for example with \`modprobe softdog soft_margin=${WATCHDOG_S}\``,
  );
}

async function canWrite(path: string, otherwise: string): Promise<void> {
  await access(path, constants.W_OK).catch(() => Promise.reject(new Error(otherwise)));
}

/** Checks the directory, or the one in which it will be created. */
async function checkDirectory(directory: string): Promise<HostFinding> {
  const place = (await pathExists(directory)) ? directory : dirname(directory);
  const file = place === directory ? epochPath(directory) : directory;
  const fault = (await directoryFault(place)) ?? (await writeFault("hands_data_unwritable", file));
  return findingOf(`directory ${directory}`, fault);
}
