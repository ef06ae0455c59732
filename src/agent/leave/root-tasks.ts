/** The parts of a departure or a reload that need root's view of the host. They run in a process of their own. */
import type { AgentConfig } from "../../config/agent-file.js";
import type { GroupResources } from "../../config/host-config.js";
import { openBalancer } from "../../kinds/balancers/drivers.js";
import { reloadUnits } from "../units.js";
import { groupsOf, joinPlans, type LeavePlan, type Leaving } from "./contract.js";
import { describeDatabase, releaseDatabase } from "./database.js";
import { removeEntries } from "./file-entry.js";
import { describeNetwork, requireNoAddress } from "./network.js";
import { block } from "./network-files.js";
import { describePrograms, stopPrograms } from "./programs.js";
import { leftGroups, withoutLeft } from "./record.js";
import { describeRetirement, retire } from "./retire.js";
import { describeServices, releaseServices } from "./services.js";
import { describeSetAside } from "./set-aside.js";
import { findShutPorts, keepShut, notTakenBy, removeStrayTables } from "./shut-ports.js";

/** A remark travels in every report, so it names only this many places. */
const REMARK_PATHS_MAX = 3;

interface Supervised {
  /** The supplied unit runs this agent. */
  readonly isAgentUnit: boolean;
}

function resourcesOf({ config, group }: Leaving): GroupResources | undefined {
  return config.groups.find((one) => one.group === group);
}

async function describe(leaving: Leaving & Supervised): Promise<LeavePlan> {
  const { config, group, together } = leaving;
  const resources = resourcesOf(leaving);
  const parts = [describeNetwork, describePrograms, describeServices, describeDatabase, describeHooks];
  const isLast = groupsOf(config).every((name) => together.some((one) => one.group === name));
  return joinPlans([
    ...(resources === undefined ? [] : await Promise.all(parts.map((part) => part(leaving, resources)))),
    describeBalancer(leaving),
    { warnings: await describeSetAside(leaving, resources) },
    {
      steps:
        isLast && !leaving.isAgentUnit ? [] : [`remove ${group} from ${config.file ?? "the agent's file"}`],
    },
    isLast ? await describeRetirement(leaving.isAgentUnit) : {},
  ]);
}

function describeHooks({ role }: Leaving, { hooks }: GroupResources): Partial<LeavePlan> {
  if (hooks.promote === null || role === "observed") return {};
  const warning =
    role === "primary"
      ? "the `promote` hook will not run again: make sure that what it sets up also comes back after a reboot"
      : "Pointsman cannot see what the hooks start: make sure that none of it runs here, or starts at boot";
  return { warnings: [warning] };
}

function describeBalancer({ config, group }: Leaving): Partial<LeavePlan> {
  const balancer = config.balancers?.find((one) => one.group === group);
  if (balancer === undefined) return {};
  const command = openBalancer(balancer).volatileSettings;
  const heading =
    "A reboot resets the balancer. Put the weights that this prints where its servers are set up:";
  return {
    steps: ["leave the balancer pointing where it does"],
    settings: command === null ? [] : [block(heading, [command])],
  };
}

/** Resolves with what stays on this host, in the operator's words. */
async function release(leaving: Leaving): Promise<string[]> {
  const resources = resourcesOf(leaving);
  if (resources === undefined) return [];
  await releaseServices(leaving, resources);
  await releaseDatabase(leaving, resources);
  const setAside = await describeSetAside(leaving, resources, REMARK_PATHS_MAX);
  if (leaving.role !== "standby") return setAside;
  const shut = await stopPrograms(leaving, resources);
  await requireNoAddress(resources);
  return [...shut, ...setAside];
}

/** Leaves to the gate of `taker` what an earlier departure has kept shut. */
async function reclaim({
  config,
  taker,
}: {
  readonly config: AgentConfig;
  readonly taker: GroupResources;
}): Promise<null> {
  for (const shut of findShutPorts(config)) {
    const ports = notTakenBy(config, taker, shut.name, shut.fence.ports);
    await keepShut({ ...shut, fence: { ...shut.fence, ports } });
  }
  return null;
}

/** A task, so that it waits for a release that is shutting ports. */
async function sweep({ config }: { readonly config: AgentConfig }): Promise<null> {
  await removeStrayTables(config);
  return null;
}

/** Resolves with warnings. The units go first, because they cannot start with a file that has no group. */
async function finish({
  config,
  isAgentUnit,
}: { readonly config: AgentConfig } & Supervised): Promise<string[]> {
  const isLast = groupsOf(withoutLeft(config)).length === 0;
  if (isLast) await retire(config, isAgentUnit);
  // Whatever else starts this agent, such as a witness, must still be able to.
  if (isLast && !isAgentUnit) return [];
  const gone = [...leftGroups(config)].flatMap(([group, { isDone }]) => (isDone ? group : []));
  if (config.file === undefined) return [];
  return removeEntries(config.file, gone).then(
    () => [],
    (error: Error) => [`remove ${gone.join(", ")} from ${config.file} yourself: ${error.message}`],
  );
}

export const ROOT_TASKS: {
  readonly describe: typeof describe;
  readonly release: typeof release;
  readonly finish: typeof finish;
  readonly reclaim: typeof reclaim;
  readonly sweep: typeof sweep;
  readonly units: typeof reloadUnits;
} = { describe, release, finish, reclaim, sweep, units: reloadUnits };
