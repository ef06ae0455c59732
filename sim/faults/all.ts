/** Every kind of fault with what it does. */

import { CLIENTS } from "./clients.js";
import { CONFIG } from "./config.js";
import { DISKS } from "./disks.js";
import type { Family, Fault, FaultContext, FaultKind, FaultOf, FaultTargets } from "./faults.js";
import { HOSTILE } from "./hostile.js";
import { HOSTS } from "./hosts.js";
import { MACHINES } from "./machines.js";
import { LINES } from "./network.js";
import { OUTSIDE } from "./outside.js";
import { RELEASES } from "./releases.js";
import { TOGETHER } from "./together.js";

export const FAULTS: Family<FaultKind> = {
  ...MACHINES,
  ...DISKS,
  ...LINES,
  ...OUTSIDE,
  ...CLIENTS,
  ...HOSTS,
  ...HOSTILE,
  ...RELEASES,
  ...CONFIG,
  ...TOGETHER,
};

export const FAULT_KINDS = Object.keys(FAULTS) as readonly FaultKind[];

/** What those can do who may only be answered, or who only answer. */
export const HOSTILE_KINDS = Object.keys(HOSTILE) as readonly FaultKind[];

/** With what happens on any day, for which a cluster is there. */
export const OUTSIDER_KINDS: readonly FaultKind[] = [...HOSTILE_KINDS, "service", "ask"];

/** What else can go wrong in that scene: nothing happens to agents where there are none. */
export function kindsIn({ agents }: FaultTargets): readonly FaultKind[] {
  const isHosts = (kind: FaultKind): boolean => Object.hasOwn(HOSTS, kind);
  // A witness's clock that is wrong beyond the limit would end a lease before its time: then nothing is promised.
  const isDrawnApart = (kind: FaultKind): boolean =>
    [
      "release",
      "means",
      "apply",
      "names_edited",
      "host_unable",
      "process_ends",
      "bursts",
      "group_hook",
      "maintenance",
    ].includes(kind);
  const kinds = FAULT_KINDS.filter((kind) => !HOSTILE_KINDS.includes(kind) && !isDrawnApart(kind));
  return kinds.filter((kind) => (agents.length === 0 ? !isHosts(kind) : kind !== "clock_rate"));
}

/** Begins a fault; returns what ends it, if it has a length. */
export function begin(context: FaultContext, fault: Fault): (() => void) | undefined {
  const one = <K extends FaultKind>(of: FaultOf<K>): (() => void) | undefined =>
    FAULTS[of.kind].begin(context, of);
  return one(fault);
}
