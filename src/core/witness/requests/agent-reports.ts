/** Decides what becomes of an agent's report: whose health it shows, whether it counts, and who answers it. */

import type { WitnessId } from "../../base/ids.js";
import type { DataWatch, Detector } from "../../health/health.js";
import type { AgentReport } from "../../model/agent.js";
import { standingOf } from "../../model/agent-faults.js";
import type { LeaderAlarm } from "../alerts/leader-alarm.js";
import type { AgentFaults } from "../leases/agent-faults.js";
import type { AgentProcesses } from "../leases/agent-processes.js";
import { repliesWithoutLeader, replyToCopy } from "../leases/agent-reply.js";
import type { Tickets } from "../leases/lease-grantor.js";
import type { RollCall } from "../takeover/reachability-check.js";
import type { WitnessContext } from "../witness-context.js";

interface Parts {
  readonly processes: AgentProcesses;
  readonly faults: Pick<AgentFaults, "onReport">;
  readonly tickets: Pick<Tickets, "onReport" | "contactOf" | "answerAside">;
  readonly detector: Pick<Detector, "onAgentReport">;
  readonly data: Pick<DataWatch, "onReport">;
  readonly leaderAlarm: Pick<LeaderAlarm, "onAgentReport">;
  readonly rollCall: Pick<RollCall, "onAgentReport">;
}

export class AgentReports {
  private readonly context: WitnessContext;
  private readonly parts: Parts;

  constructor(context: WitnessContext, parts: Parts) {
    this.context = context;
    this.parts = parts;
  }

  /** `from`: the witness that relayed it; null: none. Returns whether it is news to this witness as the leader. */
  onReport(from: WitnessId | null, report: AgentReport): boolean {
    const { role, isLeader, state } = this.context;
    const { processes, tickets } = this.parts;
    if (!processes.onReport(report)) return false;
    if (processes.showsHealth(report)) this.observe(from, report);
    if (isLeader) return this.asLeader(from, report);
    if (from !== null) return false;
    if (role.leader !== null) this.context.send(role.leader, { kind: "agent_report", report });
    const replies = role.leader === null ? repliesWithoutLeader(state, report) : [];
    if (replies.length > 0) tickets.answerAside(report, replies, null);
    return false;
  }

  private observe(from: WitnessId | null, report: AgentReport): void {
    const { processes, data, detector, leaderAlarm, rollCall } = this.parts;
    data.onReport(report);
    if (from === null && !processes.isStranger(report.agent))
      detector.onAgentReport(report, this.context.monoMs);
    leaderAlarm.onAgentReport(report);
    rollCall.onAgentReport(report);
  }

  private asLeader(from: WitnessId | null, report: AgentReport): boolean {
    const { state } = this.context;
    const { processes, faults, tickets } = this.parts;
    const { agent, groups } = report;
    const standing = standingOf(state, report);
    if (standing !== "counts") {
      faults.onReport(report);
      // A host that may be about to take the name over keeps what it has.
      if (standing === "copy" || processes.isBesideOriginal(report))
        tickets.answerAside(
          report,
          groups.map(({ group }) => replyToCopy(state, agent, group)),
          from,
        );
      return false;
    }
    const known = tickets.contactOf(agent)?.report;
    tickets.onReport(report, from);
    // Every witness relays a copy, which is no reason to evaluate the waiting groups again.
    if (tickets.contactOf(agent)?.report === known) return false;
    faults.onReport(report);
    return true;
  }
}
