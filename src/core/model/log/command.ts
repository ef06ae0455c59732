/**
 * The commands of the replicated log.
 *
 * A command records the leader's intent. Whether it still makes sense is decided again when it is applied
 * (compare-and-set on epoch, step and attempt), because a deposed leader's commands may be committed by its successor.
 */

import type { Epoch, LogIndex, NodeId, SiteId, WitnessId } from "../../base/ids.js";
import type { AccessCommand } from "../access.js";
import type { AgentCommand } from "../agents/agent-faults.js";
import type { FailsafeCommand } from "../agents/failsafe.js";
import type { GapCommand } from "../agents/gap.js";
import type { LeaveCommand } from "../agents/leave.js";
import type { RefusalCode } from "../code.js";
import type { ClusterConfig } from "../config.js";
import type { ConfigAdopt, ConfigChange } from "../config-change.js";
import type { DataCommand, DataLoss, RestartedCommand } from "../database/data.js";
import type { ResumedCommand } from "../database/resumed.js";
import type { ComparedCommand } from "../database/set-aside.js";
import type { MaintenanceCommand } from "../maintenance.js";
import type { MemberCommand } from "../members.js";
import type { NotifyCommand } from "../notify.js";
import type { Observation } from "../observation.js";
import type { PlanCause, PlanKind, SessionKey, StepKey, StepName, StepOutcome } from "../state.js";
import type { ClientsCommand } from "../status/clients.js";
import type { MoveOutage } from "../status/move-outage.js";
import type { Preflight } from "../status/readiness.js";

/**
 * Decided: revoke the ticket and run a plan. Applies only while `epoch` is the group's `lastEpoch` + 1 and
 * no plan runs.
 */
export interface DecideCommand {
  readonly kind: "decide";
  readonly group: string;
  readonly epoch: Epoch;
  readonly plan: PlanKind;
  readonly from: SiteId | null;
  readonly to: SiteId;
  readonly steps: readonly StepName[];
  readonly reason: string;
  readonly evidence: readonly string[];
  readonly by: string;
  /** The proposal that a person approved; absent: it needs none. */
  readonly approves?: LogIndex;
  /** As in the plan. */
  readonly leavesDownSite?: boolean;
  readonly isForShutdown?: boolean;
  readonly cause?: PlanCause;
  readonly acceptsLoss?: boolean;
  /** As in the command `hosts_off`; absent: none. */
  readonly hostsOff?: readonly string[];
}

export type Command =
  | MaintenanceCommand
  | MemberCommand
  | AccessCommand
  | NotifyCommand
  | FailsafeCommand
  | DataCommand
  | ComparedCommand
  | ResumedCommand
  | RestartedCommand
  | GapCommand
  | AgentCommand
  | LeaveCommand
  | ConfigAdopt
  /** The leader's configuration, or one that a person applied, replaces an older version. */
  | {
      readonly kind: "configure";
      readonly config: ClusterConfig;
      readonly hash: string;
      /**
       * First configuration only: the disks that its witnesses started on, in the same order; absent or empty: not
       * known.
       */
      readonly disks?: readonly string[];
      /** Absent: it is the leader's file. */
      readonly change?: ConfigChange;
    }
  /** Begins (under the next epoch) or ends the update of a group's changed records (state-machine/apply-records.ts). */
  | { readonly kind: "records_begin"; readonly group: string; readonly epoch: Epoch }
  | {
      readonly kind: "records_finish";
      readonly group: string;
      readonly epoch: Epoch;
      readonly outcome: StepOutcome;
    }
  /** What changed in one witness's view. */
  | {
      readonly kind: "observe";
      readonly witness: WitnessId;
      readonly abstaining: boolean;
      readonly observations: readonly Observation[];
      /** Absent: none has changed. */
      readonly preflights?: readonly Preflight[];
    }
  /** A witness has not been heard from for `viewTimeoutMs`. */
  | { readonly kind: "stale"; readonly witness: WitnessId }
  | DecideCommand
  /** The plans of groups that move together (together.ts): all are decided, or none is. */
  | { readonly kind: "decide_together"; readonly decisions: readonly DecideCommand[] }
  /** Policy wants a switch that a person has to approve; it replaces an older proposal. */
  | {
      readonly kind: "propose";
      readonly group: string;
      /** The group's `lastEpoch`, so that a command from before a later plan is a no-op. */
      readonly after: Epoch;
      readonly plan: PlanKind;
      readonly from: SiteId | null;
      readonly to: SiteId;
      readonly reason: string;
      readonly evidence: readonly string[];
    }
  /** The cause of a proposal is gone. */
  | {
      readonly kind: "withdraw";
      readonly group: string;
      readonly proposal: LogIndex;
      readonly reason: string;
    }
  /** A person rejects a proposal. */
  | {
      readonly kind: "reject";
      readonly group: string;
      readonly proposal: LogIndex;
      readonly by: string;
      readonly reason: string;
    }
  /** A person stops the running plan, where that is still safe (state-machine/abort.ts). */
  | {
      readonly kind: "abort";
      readonly group: string;
      readonly epoch: Epoch;
      readonly by: string;
      readonly reason: string;
    }
  | { readonly kind: "begin"; readonly key: StepKey; readonly leader: WitnessId }
  /** `next`: this outcome lets the plan go on to the next step. */
  | { readonly kind: "finish"; readonly key: StepKey; readonly outcome: StepOutcome; readonly next: boolean }
  /** The agents of the site that holds the ticket hold it as a lease from now on (state-machine/apply-lease.ts). */
  | {
      readonly kind: "lease";
      readonly group: string;
      readonly epoch: Epoch;
      /** The agents that were heard from. */
      readonly agents: readonly string[];
    }
  /** The ticket of `epoch` goes to the plan's target. */
  | {
      readonly kind: "grant";
      readonly group: string;
      readonly epoch: Epoch;
      readonly site: SiteId;
      readonly loss?: Pick<DataLoss, "behindBytes" | "unseenMs">;
    }
  | {
      readonly kind: "close";
      readonly group: string;
      readonly epoch: Epoch;
      readonly status: "done" | "failed" | "rolled_back";
      readonly reason: string;
      /** A person is needed: the group is put on hold with this reason; null leaves the mode alone. */
      readonly hold: string | null;
      /** It ends because the plan of this other group did, so its own target is not to blame. */
      readonly because?: string;
      /** As in the plan. */
      readonly gapMs?: number;
      readonly outage?: MoveOutage;
    }
  | {
      readonly kind: "hold";
      readonly group: string;
      readonly by: string;
      readonly reason: string;
      /** It ends by itself after this long; absent: never. */
      readonly forMs?: number;
    }
  /** Does whatever is due for the group's hold at this entry's time (state-machine/apply-hold.ts). */
  | { readonly kind: "hold_timer"; readonly group: string }
  | { readonly kind: "resume"; readonly group: string; readonly by: string }
  /** Why nothing is done although something is wrong; audit only. */
  | {
      readonly kind: "note";
      readonly group: string;
      /** Null: the noted condition has ended. */
      readonly code: string | null;
      readonly message: string;
      readonly evidence: readonly string[];
      /** The failover that mode `observe` leaves undone. */
      readonly withheld?: { readonly from: SiteId; readonly to: SiteId };
    }
  /** An observed group is served by this site now. `signs`: how that is known. */
  | { readonly kind: "serving"; readonly group: string; readonly site: SiteId; readonly signs: string }
  /**
   * The group is not ready for a failover (`code` and `message` of the worst obstacle), or is ready again (`code` is
   * null). Its audit record is a `note`, because released clients refuse a kind that they do not know.
   */
  | {
      readonly kind: "readiness";
      readonly group: string;
      readonly code: string | null;
      readonly message: string;
    }
  | ClientsCommand
  /** Replicated like any other and without effect: exercises the log (model/admin.ts, `ExerciseRequest`). */
  | { readonly kind: "noop"; readonly data: string }
  /** All these members can read that log version: the log has it from now on (state-machine/apply-upgrade.ts). */
  | { readonly kind: "upgrade"; readonly version: number; readonly nodes: readonly NodeId[] }
  /** The leader refused a write with a session key: changes nothing, but fixes the answer for that key. */
  | { readonly kind: "refuse"; readonly code: RefusalCode; readonly message: string };

/** Whether the command is one of those that change who takes part in the log. */
export function isMemberCommand(command: Command): command is MemberCommand {
  return command.kind.startsWith("member_");
}

/** The content of a log entry: the command, the leader's stamp, and who waits for it. */
export interface Envelope {
  /** Cluster time (docs/internals/decisions.md, "Cluster time"). Unit: ms. */
  readonly atMs: number;
  /** Wall clock of the leader, for people. Unit: ms since 1970. */
  readonly wallMs: number;
  readonly leader: WitnessId;
  /** Id of the request that this answers, or null. */
  readonly request: string | null;
  /** The client's idempotency key for this write; absent if it gave none (state-machine/sessions.ts). */
  readonly session?: SessionKey;
  readonly command: Command;
}

const NAMES_GROUP: ReadonlySet<string> = new Set<Extract<Command, { readonly group: string }>["kind"]>([
  "decide",
  "propose",
  "withdraw",
  "reject",
  "abort",
  "lease",
  "synced",
  "reached",
  "accept_restore",
  "rejoin",
  "panel",
  "panel_end",
  "agent_faults",
  "retire",
  "compared",
  "resumed",
  "restarted",
  "gap",
  "grant",
  "close",
  "hold",
  "hold_timer",
  "resume",
  "note",
  "serving",
  "readiness",
  "clients",
  "records_begin",
  "records_finish",
]);

/**
 * The one group that the command reads and changes; null: it is about no single group. Total: a command from the log
 * may lack fields, or have some that its kind does not know.
 */
export function groupOfCommand(command: Command): string | null {
  const { kind, group, key } = command as { kind: string; group?: unknown; key?: { group?: unknown } | null };
  // Hosts that are off concern all of their groups.
  if (command.kind === "decide" && command.hostsOff !== undefined) return null;
  const named = kind === "begin" || kind === "finish" ? key?.group : NAMES_GROUP.has(kind) ? group : null;
  return typeof named === "string" ? named : null;
}

export type CommandOf<Kind extends Command["kind"]> = Extract<Command, { kind: Kind }>;
