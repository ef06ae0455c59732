/**
 * Agents on machines that were replaced, restored or cloned: which host speaks for an agent's name, and what the leader
 * has found wrong in agents' reports. docs/internals/protocol.md has the rules (M1 to M5).
 */
import type { Epoch } from "../../base/ids.js";
import type { GroupConfig } from "../config.js";
import { lookup } from "../group.js";
import type { GroupState, State } from "../state.js";
import type { AgentReport } from "./agent.js";
import { holdersOf } from "./lease.js";

/** The worst first. They are also codes of readiness, which says what each means. */
export const AGENT_FAULT_CODES = ["agent_stray", "agent_twice", "agent_ahead", "agent_refused"] as const;

export interface AgentFault {
  /** For a stray on a host that does not speak for the agent, this is `copyName`. */
  readonly agent: string;
  readonly code: (typeof AGENT_FAULT_CODES)[number];
  /** One sentence without a full stop, with the remedy. */
  readonly message: string;
  /** The epoch that `resume` moves the group past. Absent: that would not help. */
  readonly seen?: Epoch;
}

/** The hosts that have reported under one agent's name. */
export interface AgentHosts {
  /** The only one whose reports count. Absent after a restore or a takeover, until the leader has chosen one. */
  readonly host?: string;
  /** Those that reported at the same time as it, oldest first. They never count. */
  readonly copies: readonly string[];
  /** As the named host has reported them. They outlast a restore and a takeover. Absent: unknown. */
  readonly machineIds?: readonly string[];
}

export const MACHINE_IDS_MAX = 16;

/** What accepting a new machine leaves to do. */
export const NEW_ADDRESS_TEXT =
  "If its address has changed, also update the site's checks, `hosts` in every agent's file, its own `listen`, and the databases' access rules, or replication stops and the site counts as down";

export type AgentCommand =
  /** Replaces the group's faults. */
  | { readonly kind: "agent_faults"; readonly group: string; readonly faults: readonly AgentFault[] }
  | {
      readonly kind: "agent_host";
      readonly agent: string;
      readonly host: string;
      readonly copies: readonly string[];
      readonly machineIds?: readonly string[];
      /** The operator who has accepted the host. Absent: the leader has chosen it. */
      readonly by?: string;
    }
  /** These removed agents can no longer serve under the ticket, unless it or the configuration has changed. */
  | {
      readonly kind: "retire";
      readonly group: string;
      readonly epoch: Epoch;
      readonly configVersion: number;
      readonly agents: readonly string[];
    };

/** Two hosts may be serving, so the fault pages. */
export function isCriticalFault({ code }: { readonly code: string }): boolean {
  return code === "agent_stray" || code === "agent_twice";
}

export function isSameFault(one: AgentFault, other: AgentFault): boolean {
  return one.agent === other.agent && one.code === other.code;
}

/** The agents that were heard serving without this cluster's lease, and are not known to have stopped. */
export function straysOf({ agentFaults = [] }: GroupState): readonly AgentFault[] {
  return agentFaults.filter(({ code }) => code === "agent_stray");
}

/** The agents that the ticket still waits for, although the configuration no longer lists them at its site. */
export function removedHolders(group: GroupConfig, { ticket }: GroupState): readonly string[] {
  const listed = holdersOf(group, ticket);
  return ticket.lease?.agents.filter((agent) => !listed.includes(agent)) ?? [];
}

/**
 * `other`: a rebooted or replaced host, or a copy; only time can tell. `unconfirmed`: another machine with a database,
 * for which only a person can tell. An agent that cannot name its host counts.
 */
export function hostStatusOf(
  { agentHosts = {} }: Pick<State, "agentHosts">,
  report: AgentReport,
): "counts" | "other" | "unconfirmed" | "copy" {
  const { agent, host, groups } = report;
  const known = lookup(agentHosts, agent);
  if (host === undefined || known === undefined) return "counts";
  if (known.copies.includes(host)) return "copy";
  if (known.host === host) return "counts";
  if (sharedIds(known, report) === 0 && groups.some(({ data }) => data !== undefined)) return "unconfirmed";
  return known.host === undefined ? "counts" : "other";
}

/** How many identifiers the reporting machine shares with the named one. Null: either has none to compare. */
export function sharedIds(known: AgentHosts | undefined, { machineIds }: AgentReport): number | null {
  const named = known?.machineIds;
  if (named === undefined || machineIds === undefined) return null;
  return machineIds.filter((id) => named.includes(id)).length;
}

/** Differs from the agent's name, so that a statement about the copy says nothing about the original. */
export function copyName({ agent, host }: Pick<AgentReport, "agent" | "host">): string {
  return `${agent}@${host}`;
}
