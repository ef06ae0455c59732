/** What the failsafe (model/agents/failsafe.ts) keeps from happening, and what an operator can do about it. */

import type { SiteId } from "../base/ids.js";
import { removedHolders, straysOf } from "../model/agents/agent-faults.js";
import {
  awaitedHolders,
  failsafeOf,
  hasUnknownFailsafe,
  PRIMARY_SILENT,
  unaidedHolders,
} from "../model/agents/failsafe.js";
import { agentTarget } from "../model/agents/lease.js";
import { targetKey } from "../model/config.js";
import type { PolicyInput } from "./candidates.js";
import { names } from "./evidence-text.js";

function primaryOffCommand({ group }: PolicyInput, to: SiteId): string {
  return `\`pointsman switchover ${group.id} --to ${to} --primary-off\``;
}

/**
 * Why the ticket cannot leave for `to`: a stray may be serving, or only silent holders could end `failsafe: always`.
 * Null if it can.
 */
export function whyPrimaryMayServe(input: PolicyInput, to: SiteId): string | null {
  const { state, isSilent = () => state.notedCode === PRIMARY_SILENT } = input;
  if (state.ticket.site === to) return null;
  const silent = unaidedHolders(state).filter(isSilent);
  if (silent.length === 0) return straysOf(state)[0]?.message ?? null;
  return `site ${state.ticket.site} may still be serving (\`failsafe: always\`), and nothing is heard from ${names(silent)}: if its hosts are really lost, make sure that they are powered off, then run ${primaryOffCommand(input, to)}`;
}

/**
 * Why a fence would not finish although the primary stopped, with the remedy; null: nothing is known to prevent it. A
 * planned move does not begin then, and leaves the primary serving.
 */
export function whyFenceWaits(input: PolicyInput): string | null {
  const why = (input.merged ?? [input]).flatMap((one) => whyOwnFenceWaits(one) ?? []);
  return why[0] ?? null;
}

function whyOwnFenceWaits(input: PolicyInput): string | null {
  const { group, state } = input;
  const awaited = awaitedHolders(state, (agent) => isMissing(input, agent));
  const { site } = state.ticket;
  if (awaited.length === 0 || site === null) return straysOf(state)[0]?.message ?? null;
  const removed = removedHolders(group, state).filter((agent) => awaited.includes(agent));
  return removed.length > 0
    ? `${names(removed)} may still be serving ${group.id} after its removal from site ${site}, and a switch would wait for that: make sure that its host is powered off, then run ${primaryOffCommand(input, site)}`
    : `nothing is heard from ${names(awaited)}, which may still be serving ${group.id} on the failsafe, and a switch would wait for that: start it, or remove it from the configuration`;
}

/** Silence takes a leader more than a lease to establish, and the status may call the agent lost before that. */
function isMissing({ group, state, verdicts, isSilent, isOverdue }: PolicyInput, agent: string): boolean {
  if (isSilent?.(agent) === true) return true;
  if (isOverdue?.(agent) !== true) return false;
  return (
    removedHolders(group, state).includes(agent) ||
    verdicts.some(({ site, targets }) => {
      const key = targetKey(group.id, site, agentTarget(agent));
      return targets.some(({ target, verdict }) => target === key && verdict === "down");
    })
  );
}

/** The former failsafe memberships that a fence or a first ticket is waiting for, with the remedy; null: none. */
export function whyPromisesRun(input: PolicyInput, to: SiteId): string | null {
  const { state } = input;
  const remedy = `make sure that the silent hosts are powered off, then run ${primaryOffCommand(input, to)}`;
  if (hasUnknownFailsafe(state))
    return `agents must first confirm that they do not serve on the failsafe of an earlier cluster or a removed group. If this lasts, see \`pointsman agents\`: start those that are missing, and stop and start those left from an earlier cluster; or ${remedy}`;
  const { former } = failsafeOf(state);
  if (former.length === 0) return null;
  const members = [...new Set(former.flatMap((one) => one.members ?? []))];
  const how = former.some((one) => one.members?.length === 0)
    ? "(`failsafe: always`)"
    : `with the consent of ${names(members)}`;
  return `site ${state.ticket.site} may still be serving ${how}. If this lasts, ${remedy}`;
}
