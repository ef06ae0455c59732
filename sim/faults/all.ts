/** Every kind of fault with what it does. */

import { CLIENTS } from "./clients.js";
import { CONFIG } from "./config.js";
import { DATA } from "./data.js";
import { DISKS } from "./disks.js";
import { FAILSAFE } from "./failsafe.js";
import type { Family, Fault, FaultContext, FaultKind, FaultOf, FaultTargets } from "./faults.js";
import { HOSTILE } from "./hostile.js";
import { HOSTS } from "./hosts.js";
import { MACHINES } from "./machines.js";
import { LINKS } from "./network.js";
import { OUTSIDE } from "./outside.js";
import { RELEASES } from "./releases.js";
import { SERVICES } from "./services.js";
import { SHUTDOWNS } from "./shutdowns.js";
import { TOGETHER } from "./together.js";

export const FAULTS: Family<FaultKind> = {
  ...MACHINES,
  ...DISKS,
  ...LINKS,
  ...OUTSIDE,
  ...CLIENTS,
  ...HOSTS,
  ...FAILSAFE,
  ...HOSTILE,
  ...RELEASES,
  ...CONFIG,
  ...TOGETHER,
  ...SERVICES,
  ...DATA,
  ...SHUTDOWNS,
};

export const FAULT_KINDS = Object.keys(FAULTS) as readonly FaultKind[];

/** The faults that outsiders can cause, merely by sending requests or answers. */
export const HOSTILE_KINDS = Object.keys(HOSTILE) as readonly FaultKind[];

export const DATA_KINDS = Object.keys(DATA) as readonly FaultKind[];

export const FAILSAFE_KINDS = Object.keys(FAILSAFE) as readonly FaultKind[];

/** The same plus the routine events that a cluster exists to handle. */
export const OUTSIDER_KINDS: readonly FaultKind[] = [...HOSTILE_KINDS, "service", "ask"];

/** The other faults that apply to this cluster: agent faults only if it has agents. */
export function kindsIn({ agents }: FaultTargets): readonly FaultKind[] {
  const isHostFault = (kind: FaultKind): boolean => Object.hasOwn(HOSTS, kind);
  // A witness clock that drifts beyond the limit would end a lease early, and then no guarantee holds.
  const isDrawnApart = (kind: FaultKind): boolean =>
    [
      "release",
      "means",
      "apply",
      "names_edited",
      "route_misread",
      "host_unable",
      "host_refuses",
      "host_unfenced",
      "process_ends",
      "bursts",
      "group_hook",
      "maintenance",
      "shutdown",
      ...FAILSAFE_KINDS,
      ...Object.keys(SERVICES),
      ...DATA_KINDS,
    ].includes(kind);
  const kinds = FAULT_KINDS.filter((kind) => !HOSTILE_KINDS.includes(kind) && !isDrawnApart(kind));
  return kinds.filter((kind) => (agents.length === 0 ? !isHostFault(kind) : kind !== "clock_rate"));
}

/** Begins a fault; returns a function that ends it, if it has a duration. */
export function begin(context: FaultContext, fault: Fault): (() => void) | undefined {
  const one = <K extends FaultKind>(of: FaultOf<K>): (() => void) | undefined =>
    FAULTS[of.kind].begin(context, of);
  return one(fault);
}
