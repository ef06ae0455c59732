/** What `pointsman leave` asks of one host, and what the host answers. */
import type { AgentConfig } from "../../config/agent-file.js";
import type { DataFacts } from "../../core/model/database/data.js";

/** `observed`: Pointsman has never taken the group over, so nothing is started, stopped or promoted. */
export type LeaveRole = "primary" | "standby" | "observed";

export interface Departure {
  readonly group: string;
  readonly role: LeaveRole;
}

/** In the operator's words. */
export interface LeavePlan {
  readonly steps: readonly string[];
  /** What the operator must add to the host's own configuration. Each has several lines, to be printed as they are. */
  readonly settings: readonly string[];
  readonly warnings: readonly string[];
  /** Why the group cannot leave, each with its remedy. */
  readonly obstacles: readonly string[];
}

/** One group's departure from this host. */
export interface Leaving extends Departure {
  /** Without the groups that have left already. */
  readonly config: AgentConfig;
  /** All that leave this host with the same command, including this one. */
  readonly together: readonly Departure[];
  /** For a description: the agent's reading of the group's database. */
  readonly facts?: DataFacts | undefined;
}

export function joinPlans(parts: readonly Partial<LeavePlan>[]): LeavePlan {
  const all = (key: keyof LeavePlan): string[] => [...new Set(parts.flatMap((part) => part[key] ?? []))];
  return {
    steps: all("steps"),
    settings: all("settings"),
    warnings: all("warnings"),
    obstacles: all("obstacles"),
  };
}

/** The groups that the file names, under `groups` or `balancers`. */
export function groupsOf({ groups, balancers = [] }: AgentConfig): string[] {
  return [...new Set([...groups, ...balancers].map(({ group }) => group))];
}
