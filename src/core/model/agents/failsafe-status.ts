/** A group's failsafe (failsafe.ts) as it is shown to operators. No decision depends on any of this. */

import type { DataStatus } from "../database/data.js";
import type { OwnProbe } from "../observation.js";
import type { ClientStatus } from "../status/clients.js";
import type { FailsafeReport, MemberAnswer } from "./failsafe.js";

/**
 * `available`: the primary would keep serving without a leader. `in_use`: it does so now. `pending`: not yet, and
 * nothing needs repair. `waiting`: no site may serve until some agents have reported, as after a restore.
 */
export const FAILSAFE_STATES = ["available", "in_use", "pending", "unavailable", "waiting", "off"] as const;

export interface FailsafeStatus {
  readonly state: (typeof FAILSAFE_STATES)[number];
  /** The agents whose promises the primary needs; none with `failsafe: always`. */
  readonly promises: readonly PromiseStatus[];
  /** One sentence without a full stop, with the remedy if there is one. */
  readonly message: string;
}

export interface PromiseStatus {
  readonly agent: string;
  /** The member's worst path to the primary's agents. `unknown`: they have not reported to the answering witness. */
  readonly path: MemberAnswer["path"] | "unknown";
}

/** An agent's recent report on one group, sent directly to this witness and so known without a leader too. */
export interface AgentFailsafe {
  readonly agent: string;
  /** As in its report. */
  readonly unit?: string;
  readonly isServing: boolean;
  /** Its gate blocks the traffic. An agent that neither serves nor blocks lets traffic pass without a lease. */
  readonly isShut?: true;
  readonly isInWitness: boolean;
  /** `missing`: the group is not in its file. */
  readonly claim: Pick<FailsafeReport, "floor" | "isInUse" | "answers"> | "missing";
}

/** What one witness hears besides the log. */
export interface LiveStatus {
  /** By group. A list stays the same object while nothing in it changes. */
  readonly agents: Readonly<Record<string, readonly AgentFailsafe[]>>;
  /** By group, for those that have `data`. */
  readonly data?: Readonly<Record<string, DataStatus | undefined>>;
  /** By target: see `TargetVerdict.failingForMs`. */
  readonly failingForMs?: Readonly<Record<string, number>>;
  /** See `PolicyInput.waits`. */
  readonly waits?: Readonly<Record<string, string>>;
  /** By group: the results of probes that are not in the log. */
  readonly live?: Readonly<
    Record<string, { readonly clients?: ClientStatus; readonly ownProbes?: readonly OwnProbe[] }>
  >;
}
