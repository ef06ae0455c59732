/**
 * A fault plan: everything that makes one run differ from another. Faults and requests form a timed list, so that a
 * failing run can be shrunk by removing entries, written to a file, read by a person, and replayed.
 */

import type { ClusterShape } from "./document.js";
import { planError } from "./fault-plan-check.js";
import type { Fault } from "./faults/faults.js";
import type { Means } from "./world/outside.js";
import type { Act } from "./year/acts.js";

export interface Plan {
  readonly format: 1;
  /** Seeds all random choices during the run: packet loss and every duration. */
  readonly seed: number;
  readonly cluster: ClusterShape;
  /** Share of packets lost everywhere, 0 to 1. */
  readonly loss: number;
  /** Packet delay, minimum and maximum. */
  readonly delayMs: readonly [number, number];
  /** Write latency, minimum and maximum. */
  readonly diskMs: readonly [number, number];
  /** Peer messages and disk completions wait up to this long and are processed together; absent: one by one. */
  readonly turnMs?: number;
  /** Faults happen in this time; then comes the ending. */
  readonly stormMs: number;
  /** Sorted by time. */
  readonly faults: readonly Fault[];
  readonly ending: Ending;
  /** The site that all groups' names point to before the first switch; absent: there are no names yet. */
  readonly served?: string;
  /** The ending includes a long outage (outage-rounds.ts). */
  readonly longOutage?: boolean;
}

export type Ending =
  /**
   * A majority is healed: the first witnesses of `core` whose disks are intact. Faults of the others, or between them
   * and the core, are permanent. Then the primary `fails` in the given way, and the group must move in time.
   */
  | {
      readonly kind: "heal";
      readonly core: readonly string[];
      readonly fails: "refused" | "silent";
      /** The primary's agents are frozen when it fails, so that its lease has to expire. */
      readonly frozenAgents?: boolean;
      /** Its services are healthy, but its agents' gates open too slowly to serve any traffic. */
      readonly slowGates?: boolean;
      /** Before that, one cause takes the same service down at all sites at once. */
      readonly sharedCause?: boolean;
      /** The leader dies with it, and comes back a moment later. */
      readonly lostLeader?: boolean;
      /** The leader lacks this when the primary fails, and all others have it. */
      readonly lacks?: Means;
      /** The primary's other services can no longer be evaluated, nor can any standby service at one witness. */
      readonly unjudged?: boolean;
    }
  /** A minority is healed and all others are gone: nothing may be decided any more. */
  | { readonly kind: "starve"; readonly alive: readonly string[] }
  /** Everything is healed, and readiness is put to the test (readiness-rounds.ts). */
  | { readonly kind: "readiness"; readonly rounds: readonly ReadinessRound[] }
  /** A majority is lost, an operator takes over, and the lost machines return (takeover-rounds.ts). */
  | { readonly kind: "takeover" }
  /** All witnesses are replaced from a backup (restore-rounds.ts). */
  | { readonly kind: "restore" }
  /** A live service gets agents, and is enabled (enable-rounds.ts). */
  | { readonly kind: "enable"; readonly from: "observe" | "unfenced" }
  /** Everything is healed, and the databases must recover (data-rounds.ts). */
  | { readonly kind: "data" }
  /** An operator changes the machines during the storm, and readiness is put to the test (year/year.ts). */
  | { readonly kind: "year"; readonly acts: readonly Act[]; readonly isObserved?: boolean }
  /** Everything is healed, and the group must move when waiting will not help, and only then (patience-rounds.ts). */
  | { readonly kind: "patience"; readonly rounds: readonly PatienceRound[] }
  /** It ends with the storm. */
  | { readonly kind: "none" };

export const PATIENCE_ROUNDS = [
  ...["restart", "deployment", "endless restart", "lying agent", "stop", "crash", "restart and lost agent"],
  ...["slow site", "blip", "lost site", "late return"],
] as const;
export type PatienceRound = (typeof PATIENCE_ROUNDS)[number];

export interface ReadinessRound {
  /** They last for the whole round; their times are ignored. */
  readonly faults: readonly Fault[];
  /** What fails at the primary, if the group is still ready. */
  readonly fails: "service" | "site";
}

/** The plan in file format: one fault per line. */
export function planText(plan: Plan): string {
  const { faults, ...rest } = plan;
  const fields = Object.entries(rest).map(([name, value]) => `  ${JSON.stringify(name)}: ${line(value)}`);
  const lines = faults.map((fault) => `    ${line(fault)}`);
  return `{\n${fields.join(",\n")},\n  "faults": [\n${lines.join(",\n")}\n  ]\n}\n`;
}

/** JSON on one line, with spaces. */
function line(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(line).join(", ")}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const fields = Object.entries(value).map(([name, part]) => `${JSON.stringify(name)}: ${line(part)}`);
  return fields.length === 0 ? "{}" : `{ ${fields.join(", ")} }`;
}

/** Parses the text of a plan file; throws an error that says what is wrong with it. */
export function parsePlan(text: string): Plan {
  const value = JSON.parse(text) as Partial<Plan> | null;
  if (value === null || typeof value !== "object" || value.format !== 1)
    throw new Error(`not a plan of faults: "format" is ${JSON.stringify(value?.format)}, but must be 1`);
  for (const name of ["seed", "cluster", "loss", "delayMs", "diskMs", "stormMs", "faults", "ending"] as const)
    if (value[name] === undefined) throw new Error(`a plan of faults needs "${name}"`);
  const wrong = planError(value);
  if (wrong !== null) throw new Error(wrong);
  return value as Plan;
}
