/** An operator's all-clear for a group, and what the leader notes without acting. */

import { epoch } from "../base/ids.js";
import { findGroup, type GroupConfig } from "../model/config.js";
import { REJOIN_WAITS } from "../model/database/data.js";
import { grantEpoch, isLeased, lookup, runningPlan, workingMode } from "../model/group.js";
import type { CommandOf } from "../model/log/command.js";
import { logVersionOf, REACHED_VERSION, REMOVED_GROUPS_VERSION } from "../model/log/log-version.js";
import type { GroupState, State } from "../model/state.js";
import { blamedPart, failureText, outageText } from "../model/status/clients.js";
import { epochAhead, withFaults } from "./apply-agents.js";
import {
  type AuditEvent,
  auditEvent,
  type Change,
  refused,
  type Stamp,
  withFields,
  withGroup,
} from "./change.js";
import { doubtedSource } from "./database/apply-data.js";
import { withServiceAwaited } from "./new-checks.js";
import { stillObserved } from "./restore.js";

/** Whether a resume would change anything. `budget`: the configured budget. */
export function isResumable(group: GroupState, { budget }: Pick<GroupConfig, "budget">): boolean {
  if (group.leave !== undefined) return group.ticket.unconfirmed === true || epochAhead(group) !== null;
  const isSpent = budget !== undefined && (group.automaticAtMs ?? []).length >= budget.switches;
  const isRejected = group.proposal !== null && group.proposal.rejected !== null;
  if (group.failedServices !== undefined || epochAhead(group) !== null) return true;
  return group.mode === "hold" || group.failedSites.length > 0 || isRejected || isSpent;
}

/**
 * Allows decisions again, in the configured mode. Also readmits the sites excluded by a failed failover, clears a
 * rejected proposal, restores the group's full budget of automatic switches, and skips the epochs that its agents have
 * seen in another cluster.
 */
export function resume(state: State, command: CommandOf<"resume">): Change {
  const group = lookup(state.groups, command.group);
  const config = state.config === null ? undefined : findGroup(state.config, command.group);
  if (group === undefined || config === undefined) return refused(`no group ${command.group} is configured`);
  const skips = group.leave === undefined || logVersionOf(state) >= REMOVED_GROUPS_VERSION;
  if (!isResumable(skips ? group : withFaults(group, []), config))
    return refused(`${command.group} is not on hold and has no failed site`);
  const skipped = withEpochsSkipped(state, group);
  const { ticket, lastEpoch } = confirmed(skipped, config);
  if (group.leave !== undefined) {
    const message = `${group.id} stays at ${ticket.site}, and goes on leaving Pointsman (${command.by})`;
    return withGroup(
      state,
      { ...(skips ? skipped : group), ticket, lastEpoch },
      auditEvent("leave", group.id, message),
    );
  }
  const past = skipped === group ? "" : "; it now supersedes the cluster that its agents had followed";
  const failed = [...new Set([...group.failedSites, ...(group.failedServices ?? [])])];
  const admitted = failed.length === 0 ? "" : `; it may move to ${failed.join(", ")} again`;
  const mode = workingMode(config);
  const does = { approve: "proposes switches", automatic: "decides by itself", observe: "only observes" }[
    mode
  ];
  const {
    automaticAtMs: _,
    hold: _hold,
    takeover: _takeover,
    failedServices: _failed,
    ...rest
  } = withServiceAwaited(state, config, mode === "observe" ? stillObserved(skipped) : skipped);
  return withGroup(
    state,
    { ...rest, ticket, lastEpoch, mode, holdReason: null, proposal: null, failedSites: [] },
    auditEvent("resume", group.id, `${group.id} ${does} again (${command.by})${admitted}${past}`),
  );
}

/** The ticket's own agents may be among those that are ahead, so it needs a new epoch like a restored one. */
function withEpochsSkipped(state: State, group: GroupState): GroupState {
  const lastEpoch = epochAhead(group);
  if (lastEpoch === null || runningPlan(group) !== null) return group;
  const { ticket, agentFaults = [] } = group;
  const others = agentFaults.filter(({ seen }) => seen === undefined);
  const unconfirmed = ticket.status === "held" ? { ...ticket, unconfirmed: true } : ticket;
  const skipped = { ...withFaults(group, others), lastEpoch, ticket: unconfirmed };
  return logVersionOf(state) < REACHED_VERSION ? skipped : { ...skipped, ...doubtedSource(group) };
}

/**
 * A restored ticket continues under a new epoch: a decision made after the backup, and now lost, may have revoked the
 * old one, and agents that saw that decision obey no earlier epoch. A running plan supplies its own epoch.
 */
function confirmed(group: GroupState, { fence }: GroupConfig): Pick<GroupState, "ticket" | "lastEpoch"> {
  const { unconfirmed, ...ticket } = group.ticket;
  if (unconfirmed !== true || runningPlan(group) !== null) return group;
  if (fence.kind !== "agent" && !isLeased(ticket)) return { ticket, lastEpoch: group.lastEpoch };
  const next = epoch(group.lastEpoch + 1);
  return { ticket: { ...ticket, epoch: next, grantEpoch: grantEpoch(ticket) }, lastEpoch: next };
}

/** Records the current reason for not acting, once. */
export function note(state: State, command: CommandOf<"note">): Change {
  const group = lookup(state.groups, command.group);
  if (group === undefined) return refused(`no group ${command.group} is configured`);
  if (group.notedCode === command.code) return refused(`${command.code ?? "nothing"} is noted already`);
  const over = command.code === null ? `no longer ${group.notedCode}; ` : "";
  return withGroup(
    state,
    { ...group, notedCode: command.code },
    withFields(auditEvent("policy", group.id, `${group.id}: ${over}${command.message}`, command.evidence), {
      code: command.code ?? group.notedCode ?? "",
      result: command.code === null ? "ended" : "begun",
    }),
  );
}

/** Records which site serves a group that has no ticket yet. */
export function serving(state: State, { group: id, site, signs }: CommandOf<"serving">): Change {
  const group = lookup(state.groups, id);
  const config = state.config === null ? undefined : findGroup(state.config, id);
  if (group?.observed === undefined) return refused(`${id} is not observed`);
  if (!config?.sites.some((at) => at.site === site)) return refused(`${id} has no site ${site}`);
  if (group.observed.site === site) return refused("that is noted already");
  const event = auditEvent("observation", group.id, `${id} is served by site ${site}: ${signs}`);
  return withGroup(state, { ...group, observed: { ...group.observed, site } }, event);
}

/** Records, once, that the group is not ready for a failover, or is ready again. */
export function readiness(state: State, { group: id, code, message }: CommandOf<"readiness">): Change {
  const group = lookup(state.groups, id);
  if (group === undefined) return refused(`no group ${id} is configured`);
  const { notReady = null, ...rest } = group;
  if (notReady === code) return refused(`${code ?? "ready"} is noted already`);
  return code === null
    ? withGroup(
        state,
        rest,
        withFields(auditEvent("readiness", group.id, `${id} is ready for a failover again: ${message}`), {
          result: "ready",
        }),
      )
    : withGroup(
        state,
        { ...rest, notReady: code },
        withFields(auditEvent("readiness", group.id, notReadyText(id, code, message)), {
          result: "not_ready",
          code,
        }),
      );
}

export function notReadyText(id: string, code: string, message: string): string {
  return `${id} ${code === REJOIN_WAITS ? "lacks one of its standbys" : "is not ready for a failover"}: ${message} [${code}]`;
}

/** Records, once, that clients are not served, or are served again. */
export function clients(state: State, { nowMs }: Stamp, command: CommandOf<"clients">): Change {
  const { group: id, isServed, witnesses, text, forMs, database, part } = command;
  const group = lookup(state.groups, id);
  if (group === undefined || state.config === null) return refused(`no group ${id} is configured`);
  const { notServed, ...rest } = group;
  if (isServed === (notServed === undefined)) return refused("that is noted already");
  const sinceMs = Math.max(0, nowMs - forMs);
  const event = (result: "served" | "not_served" | "unchecked", message: string): AuditEvent =>
    withFields(auditEvent("clients", id, message), { result });
  if (notServed === undefined) {
    const isSourceless = group.source === undefined && logVersionOf(state) >= REMOVED_GROUPS_VERSION;
    const outage = { sinceMs, witnesses, text, ...(database && { database }), ...(part && { part }) };
    const why = blamedPart(outage) ? outageText(outage, isSourceless) : failureText(witnesses, text);
    const message = `${id} is NOT SERVED: ${why}`;
    return withGroup(state, { ...rest, notServed: outage }, event("not_served", message));
  }
  if (notServed.part !== undefined)
    return withGroup(state, rest, event("served", `${id} is served again: ${text}`));
  const config = findGroup(state.config, id);
  if (notServed.database !== undefined)
    return withGroup(
      state,
      rest,
      config?.data === undefined
        ? event("unchecked", `${id} no longer has a managed database`)
        : event(
            "served",
            `${id} is served again: the primary database at ${group.source?.site} takes writes`,
          ),
    );
  return withGroup(
    state,
    rest,
    config?.client === undefined
      ? event("unchecked", `${id} no longer has a client check`)
      : event(
          "served",
          `${id} is served again: the client check passes at ${witnesses.join(", ")} (${text})`,
        ),
  );
}
