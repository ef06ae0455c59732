/**
 * A witness's dealings with agents. Every witness takes their reports as evidence of health and relays them to the
 * leader. The leader grants leases, and logs what the reports say about the agents and their databases.
 */

import type { WitnessId } from "../../base/ids.js";
import type { DataWatch } from "../../health/health.js";
import type { AgentReport } from "../../model/agents/agent.js";
import { hostStatusOf } from "../../model/agents/agent-faults.js";
import type { GroupConfig } from "../../model/config.js";
import type { WitnessContext } from "../witness-context.js";
import { AgentFaults } from "./agent-faults.js";
import { AgentProcesses } from "./agent-processes.js";
import { repliesWithoutLeader, replyToCopy } from "./agent-reply.js";
import { DataRecords } from "./data-records.js";
import { FailsafeMembers } from "./failsafe-members.js";
import { GapRecords } from "./gap-records.js";
import { LeaseGrantor } from "./lease-grantor.js";
import { LeaveRecords } from "./leave-records.js";
import { PowerOff } from "./power-off.js";
import { Retirement } from "./retirement.js";

/** `isHeardDirectly`: the report was not relayed, and its agent is no stranger to this cluster. */
type HealthListener = (report: AgentReport, isHeardDirectly: boolean) => void;

export class Agents {
  readonly grantor: LeaseGrantor;
  readonly failsafeMembers: FailsafeMembers;
  readonly processes: AgentProcesses;
  readonly powerOff: PowerOff;
  readonly gaps: GapRecords;
  readonly #context: WitnessContext;
  readonly #faults: AgentFaults;
  readonly #retirement: Retirement;
  readonly #dataRecords: DataRecords;
  readonly #leaveRecords: LeaveRecords;
  readonly #onHealth: HealthListener;

  constructor(context: WitnessContext, data: DataWatch, onHealth: HealthListener) {
    this.#context = context;
    this.#onHealth = onHealth;
    this.grantor = new LeaseGrantor(context, (group) => data.forAgents(group));
    this.processes = new AgentProcesses(context, this.grantor);
    this.#faults = new AgentFaults(context, this.processes, this.grantor);
    this.failsafeMembers = new FailsafeMembers(context, this.grantor, {
      hasStray: (group) => this.#faults.hasStray(group),
      isCopyReporting: (name) => this.processes.isCopyReporting(name),
    });
    this.#retirement = new Retirement(context, this.grantor, this.failsafeMembers);
    this.#dataRecords = new DataRecords(context, data);
    this.#leaveRecords = new LeaveRecords(context);
    this.gaps = new GapRecords(context, this.grantor);
    this.powerOff = new PowerOff(context, this.failsafeMembers);
  }

  /** Called on the leader, with the groups that it has just evaluated. */
  propose(evaluated: readonly GroupConfig[]): void {
    this.processes.update();
    this.#faults.update();
    this.failsafeMembers.update();
    this.#dataRecords.proposeCompared();
    this.#dataRecords.proposeResumed();
    this.#dataRecords.proposeRestarted();
    this.#retirement.update();
    this.#dataRecords.proposeSynced();
    this.#dataRecords.proposeReached();
    this.powerOff.update(evaluated);
    this.gaps.propose();
  }

  /** Called on losing leadership. */
  end(): void {
    this.grantor.end();
    this.#retirement.end();
  }

  /**
   * `from` is the witness that relayed the report, if any. Returns true if this witness leads and the report is new.
   */
  onReport(from: WitnessId | null, report: AgentReport, arrivedAtMonoMs?: number): boolean {
    const { role, isLeader, state, monoMs, timings, isShortOfCpu } = this.#context;
    const { processes, grantor } = this;
    if (!processes.onReport(report)) return false;
    if (processes.showsHealth(report))
      this.#onHealth(report, from === null && !processes.isStranger(report.agent));
    if (hostStatusOf(state, report) === "counts" && !processes.isStranger(report.agent))
      this.gaps.onReport(report, from, arrivedAtMonoMs ?? monoMs + timings.tickMs);
    if (isLeader) return this.#asLeader(from, report);
    if (from !== null) return false;
    const relayed = isShortOfCpu ? { ...report, isRelayShortOfCpu: true } : report;
    if (role.leader !== null) this.#context.send(role.leader, { kind: "agent_report", report: relayed });
    const replies = role.leader === null ? repliesWithoutLeader(state, report) : [];
    if (replies.length > 0) grantor.answerAside(report, replies, null);
    return false;
  }

  #asLeader(from: WitnessId | null, report: AgentReport): boolean {
    const { state } = this.#context;
    const { processes, grantor } = this;
    const { agent, groups } = report;
    const hostStatus = hostStatusOf(state, report);
    if (hostStatus !== "counts") {
      this.#faults.onReport(report);
      // A host that may be about to take the name over keeps what it has.
      if (hostStatus !== "other" || processes.isBesideOriginal(report))
        grantor.answerAside(
          report,
          groups.map(({ group }) => replyToCopy(state, agent, group)),
          from,
        );
      return false;
    }
    const known = grantor.contactOf(agent)?.report;
    grantor.onReport(report, from);
    // Every witness relays a copy, which is no reason to evaluate the waiting groups again.
    if (grantor.contactOf(agent)?.report === known) return false;
    this.#faults.onReport(report);
    this.#leaveRecords.onReport(report);
    return true;
  }
}
