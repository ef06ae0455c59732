/**
 * When a new agent leaves a group's traffic as it found it, so that a live service notices nothing
 * (docs/internals/protocol.md, H6). Its gate is then *bypassed*, until the first lease opens it or another site is
 * primary.
 *
 * Invariant: once a host has heard of a ticket and its gate has taken effect, that gate is never bypassed again.
 */
import { epoch, type SiteId } from "../base/ids.js";
import type { AgentGroupReply } from "../model/agents/agent.js";
import type { GroupMemory, Memory } from "./contract.js";

/** How long a new agent waits for the leader's word. Its disk may be a lost one's replacement, at a standby. */
export const FIRST_WORD_MS = 5000;

/** Whether a process that finds no gate in effect may start without one. */
export function mayStartBypassed(memory: GroupMemory | undefined): boolean {
  return memory === undefined || (memory.ungated ?? memory.seen === 0);
}

/**
 * What an agent keeps when it or its cluster is renamed. The epochs may start again, but a restored cluster may not
 * know that a group was enabled, so a gate that has taken effect stays in effect.
 */
export function afterRenaming(memory: Memory): Memory {
  const gated = Object.entries(memory).filter(([, one]) => !mayStartBypassed(one));
  return Object.fromEntries(
    gated.map(([group]) => [group, { seen: epoch(0), own: epoch(0), ungated: false }]),
  );
}

/** Whether the reply neither allows a bypass nor rules it out, as when a new cluster has no configuration yet. */
export function isUndecided(reply: AgentGroupReply): boolean {
  return isBeforeTicket(reply) && reply.coming === null && reply.ungated !== true;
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
  reply: Pick<AgentGroupReply, "over" | "primary" | "gated" | "peers"> | null,
): GroupMemory {
  // The usual case, for each group after every input.
  if (!isBypassed && memory.ungated === (memory.seen === 0 ? false : undefined)) return memory;
  const { ungated, peers: _, ...epochs } = memory;
  if (isBypassed && reply === null) return memory;
  if (isBypassed) {
    const peers = peersAfter(memory.peers, reply?.peers);
    return ungated === true && peers === memory.peers
      ? memory
      : { ...epochs, ungated: true, ...(peers && { peers }) };
  }
  const knowsTicket = ungated === false || (reply !== null && !isBeforeTicket(reply));
  return knowsTicket && epochs.seen === 0 ? { ...epochs, ungated: false } : epochs;
}

/** `known` itself unless something has changed. A new leader may not have heard every address yet. */
function peersAfter(known: GroupMemory["peers"], heard: GroupMemory["peers"]): GroupMemory["peers"] {
  const peers = heard?.map(
    (one) => (one.address === undefined && known?.find(({ agent }) => agent === one.agent)) || one,
  );
  return peers === undefined || JSON.stringify(peers) === JSON.stringify(known) ? known : peers;
}

/** Whether this host knows that an agent of another site must not bypass its gate. `reply`: the leader's last. */
export function endsOthersBypass(
  site: SiteId,
  memory: GroupMemory,
  reply: Pick<AgentGroupReply, "gated" | "primary"> | null,
): boolean {
  // The first primary's own agents stay bypassed until their first lease.
  return reply === null ? !mayStartBypassed(memory) : reply.gated === true || reply.primary === site;
}

/** As far as this reply tells, the group has never had a primary. */
export function isBeforeTicket({
  over,
  primary,
  gated,
}: Pick<AgentGroupReply, "over" | "primary" | "gated">): boolean {
  return over === 0 && primary === null && gated !== true;
}
