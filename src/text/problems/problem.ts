/** The one list of what can be wrong. find.ts makes it, causes.ts links it, and wording.ts words it. */
import type { GroupReport, StatusReport } from "../../core/model/admin.js";
import type { AgentFailsafe } from "../../core/model/agents/failsafe-status.js";
import type { Maintenance } from "../../core/model/maintenance.js";
import type { ReceiverReport } from "../../core/model/notify.js";
import type { Plan, StepRecord, WitnessRecord } from "../../core/model/state.js";
import type { ConditionCode, FactsOf, Severity } from "../../core/model/status/condition.js";
import type { DataPoint } from "../data.js";
import type { Cut } from "../reach.js";
import type { Unserved } from "../service.js";

/** Checks of one site that fail alike. */
export interface FailingChecks {
  readonly site: string;
  /** As the status names them, with their roles. */
  readonly checks: readonly string[];
  readonly verdict: string;
  /** The site is down without one of them. */
  readonly isRequired: boolean;
  /** The site cannot take over without one of them. */
  readonly isForPromotion: boolean;
  /** Null: no witness sees them fail. */
  readonly forMs: number | null;
  readonly answers: readonly { readonly text: string; readonly witnesses: readonly string[] }[];
}

type Message = { readonly message: string };
type OfWitness = { readonly witness: string; readonly forMs: number };

/** The facts of the problems that are not conditions of the core. */
interface Facts {
  readonly not_served: Unserved;
  /** `silent`, `alive`: the witnesses at that site. */
  readonly site_lost: {
    readonly site: string;
    readonly forMs: number;
    readonly silent: readonly string[];
    readonly alive: readonly string[];
  };
  readonly link_cut: Cut;
  /** What an agent reports of its own host. */
  readonly host_fault: {
    readonly site: string;
    readonly agent: string;
    readonly text: string;
    readonly forMs: number;
    readonly unit: string | undefined;
  };
  readonly agent_silent: { readonly site: string; readonly agent: string; readonly forMs: number };
  readonly check_fails: FailingChecks;
  readonly database: DataPoint;
  readonly agent_blocks: { readonly agent: string };
  readonly step_skipped: StepRecord;
  /** Why the running, failed or recent switch began. */
  readonly switch_reason: Plan;
  readonly unrecognized: null;

  readonly no_leader: Pick<StatusReport, "witness" | "leaderContactAgeMs"> & {
    readonly unheard: readonly string[];
    /** The other voters; empty if it is not known which are heard. */
    readonly heard: readonly string[];
    readonly voters: number;
    /** What keeps being served without a leader. */
    readonly serving: string | null;
  };
  readonly outdated: Message;
  readonly report_old: { readonly witness: string };
  readonly witness_silent: OfWitness & { readonly hasTls: boolean };
  readonly witness_paused: OfWitness;
  /** The leader has no direct contact with it. */
  readonly witness_unreached: { readonly witness: string; readonly forMs: number | null };
  readonly witness_disk: OfWitness;
  readonly witness_recovering: { readonly witness: string };
  readonly witness_no_vote: Message;
  readonly config_missing: null;
  readonly config_refused: Message;
  readonly config_edited: { readonly witness: string };
  readonly config_lone: { readonly witness: string; readonly path: string };
  readonly no_groups: null;
  readonly maintenance: Maintenance;
  readonly membership: Message;
  readonly receiver_fails: ReceiverReport & { readonly failing: NonNullable<ReceiverReport["failing"]> };
  readonly tls: Message;
  readonly fence_unstated: { readonly groups: readonly string[] };
}

/** The leader's notes only keep pagers' incidents open, and `checks_fail` is given in detail. */
export type ProblemCode =
  keyof Facts | Exclude<ConditionCode, `noted_${string}` | "no_switch_succeeded" | "checks_fail">;

export type ProblemFacts<Code extends ProblemCode> = Code extends keyof Facts ? Facts[Code] : FactsOf<Code>;

export type Problem<Code extends ProblemCode = ProblemCode> = {
  [One in Code]: {
    readonly code: One;
    /** A cause has the severity of its worst symptom. */
    severity: Severity;
    readonly facts: ProblemFacts<One>;
    /** Null: it concerns the cluster. */
    readonly report: GroupReport | null;
    /** The problem that explains this one, and that no other explains. */
    causedBy?: Problem;
  };
}[Code];

/** What a group's problems depend on, besides its report. */
export interface Surroundings {
  /** Cluster time. */
  readonly nowMs: number;
  readonly witnesses: readonly WitnessRecord[];
  readonly members: readonly { readonly witness: string; readonly site: string | null }[];
  /** What the answering witness hears from the group's agents. */
  readonly agentsOf: (group: string) => readonly Pick<AgentFailsafe, "agent" | "isShut" | "unit">[];
}

export function surroundingsOf({ clusterTimeMs, witnesses, members, agents }: StatusReport): Surroundings {
  const agentsOf: Surroundings["agentsOf"] = (id) =>
    agents.flatMap(({ agent, groups }) =>
      groups
        .filter(({ group }) => group === id)
        .map(({ serving, ungated, unit }) => ({
          agent,
          ...(serving === null && ungated !== true && { isShut: true as const }),
          ...(unit && { unit }),
        })),
    );
  return { nowMs: clusterTimeMs, witnesses, members: members.map(({ member }) => member), agentsOf };
}

export function problem<Code extends ProblemCode>(
  code: Code,
  severity: Severity,
  facts: ProblemFacts<Code>,
  report: GroupReport | null = null,
): Problem {
  return { code, severity, facts, report } as Problem;
}

export function allOf<Code extends ProblemCode>(problems: readonly Problem[], code: Code): Problem<Code>[] {
  return problems.filter((one) => one.code === code) as Problem<Code>[];
}

export function isRoot({ causedBy }: Problem): boolean {
  return causedBy === undefined;
}

/** Whether something has broken at a site, or between sites. */
export function isFault({ code }: Problem): boolean {
  return ["site_lost", "link_cut", "host_fault", "agent_silent", "check_fails"].includes(code);
}
