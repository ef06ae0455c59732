/**
 * What a configuration costs each witness, estimated from figures that `npm run bench -- scale` measures. Every witness
 * probes every target, so more witnesses do not share the cost.
 */

import { type ClusterConfig, isSingleProbe, type ProbeSpec } from "../core/model/config.js";
import { MOVE_MS } from "../core/witness/status/failover-bound.js";
import { checkSpecOf } from "../kinds/checks/specs.js";
import { singleProbes } from "./single-probes.js";

/** On a virtual machine with two cores (docs/reference/performance.md). */
export const COSTS = {
  /** Of one core, without groups. */
  idleCores: 0.015,
  /** Processor time of one probe over TCP or HTTP. Unit: ms. */
  probeMs: 0.32,
  /** The same for starting a program, without what the program itself takes. Unit: ms. */
  execProbeMs: 2,
  idleBytes: 80e6,
  targetBytes: 35e3,
  moveMs: MOVE_MS,
} as const;

/** A witness decides in one thread, and needs the rest of it when a site is lost. Unit: cores. */
export const CORES_ADVISED_MAX = 0.5;
/** What a small virtual machine can spare. Unit: bytes. */
export const MEMORY_ADVISED_MAX = 512e6;

/** The work of one witness at rest. */
export interface WitnessCost {
  readonly targets: number;
  readonly probesPerSecond: number;
  /** 1: all of one core. */
  readonly cpuCores: number;
  readonly memoryBytes: number;
}

export function witnessCost({ groups }: Pick<ClusterConfig, "groups">): WitnessCost {
  const targets = groups.flatMap(({ sites }) => sites.flatMap((at) => at.targets));
  let [probesPerSecond, cpuCores]: [number, number] = [0, COSTS.idleCores];
  for (const { probe: spec, intervalMs } of [...targets, ...groups.flatMap(({ client }) => client ?? [])])
    for (const { probe } of singleProbes(spec)) {
      probesPerSecond += 1000 / intervalMs;
      cpuCores += (startsProgram(probe) ? COSTS.execProbeMs : COSTS.probeMs) / intervalMs;
    }
  return {
    targets: targets.length,
    probesPerSecond: Math.round(probesPerSecond * 100) / 100,
    cpuCores: Math.round(cpuCores * 1000) / 1000,
    memoryBytes: COSTS.idleBytes + targets.length * COSTS.targetBytes,
  };
}

/** Whether each run of the probe is a process of its own. */
function startsProgram(probe: ProbeSpec): boolean {
  return isSingleProbe(probe) && checkSpecOf(probe).startsProcess;
}
