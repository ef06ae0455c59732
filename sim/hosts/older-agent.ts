/** What a release without the failsafe makes of messages: it knows none of the failsafe's fields. */
import type { AgentReply, AgentReport } from "../../src/core/model/agents/agent.js";
import type { PeerMessage } from "../../src/core/witness/contract.js";

export function olderReport({
  failsafe: _,
  address: __,
  host: _host,
  machineIds: _ids,
  heardIndex: _index,
  clockMs: _clock,
  canLeave: _canLeave,
  shutdown: _shutdown,
  ...report
}: AgentReport): AgentReport {
  return report;
}

export function olderReply(reply: AgentReply): AgentReply {
  return {
    ...reply,
    groups: reply.groups.map(({ floor: _, panel: __, requestsMs: ___, ...group }) => ({
      ...group,
      orders: group.orders.map(({ isSole: _isSole, leavesDownSite: _isDown, ...order }) => order),
    })),
  };
}

export function olderMessage(message: PeerMessage): PeerMessage {
  return message.kind === "raft" ? { kind: "raft", message: message.message } : message;
}
