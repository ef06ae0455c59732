/**
 * When a new agent leaves a group's traffic as it found it, so that a live service notices nothing
 * (docs/internals/protocol.md, H6). Its gate is then *bypassed*, until the first lease opens a door or another site is
 * primary.
 *
 * Invariant: once a host has heard of a ticket and its gate has taken effect, that gate is never bypassed again.
 */
import type { SiteId } from "../base/ids.js";
import type { AgentGroupReply } from "../model/agent.js";
import type { GroupMemory } from "./contract.js";

/** How long a new agent waits for the leader's word. Its disk may be a lost one's replacement, at a standby. */
export const FIRST_WORD_MS = 5000;

/** Whether a process that finds no gate in effect may start without one. */
export function mayStartBypassed(memory: GroupMemory | undefined): boolean {
  return memory === undefined || (memory.ungated ?? memory.seen === 0);
}

/** Whether the gate is bypassed after this reply. `memory`: from before it. */
export function isBypassedAfter(
  reply: AgentGroupReply,
  site: SiteId,
  memory: GroupMemory,
  isBypassed: boolean,
): boolean {
  const isAllowed = reply.ungated === true;
  // An agent that was started before the witnesses has shut its gate meanwhile.
  if (!isBypassed) return isAllowed && isBeforeTicket(reply) && memory.seen === 0 && memory.ungated !== false;
  // Taking the group or this agent out of the configuration again must not cut off a host that was never fenced.
  const isUnconcerned = isBeforeTicket(reply) || (reply.primary === site && reply.held === null);
  return (isAllowed && (reply.primary ?? site) === site) || (memory.ungated === true && isUnconcerned);
}

/** The memory with `ungated` up to date. `reply`: the leader's last; null if there was none. */
export function withBypass(
  memory: GroupMemory,
  isBypassed: boolean,
  reply: Pick<AgentGroupReply, "over" | "primary"> | null,
): GroupMemory {
  // The usual case, for each group after every input.
  if (!isBypassed && memory.ungated === (memory.seen === 0 ? false : undefined)) return memory;
  const { ungated, ...epochs } = memory;
  if (isBypassed) return reply === null || ungated === true ? memory : { ...epochs, ungated: true };
  const knowsTicket = ungated === false || (reply !== null && !isBeforeTicket(reply));
  return knowsTicket && epochs.seen === 0 ? { ...epochs, ungated: false } : epochs;
}

/** As far as this reply tells, the group has never had a primary. */
export function isBeforeTicket({ over, primary }: Pick<AgentGroupReply, "over" | "primary">): boolean {
  return over === 0 && primary === null;
}
