/** Family T, continued: groups that leave (L1 to L4). */
import { agent, type Edit, type Mutant, model, policy, stateMachine, witness } from "../mutant.js";

const ONE = "S1 OnePrimary";
const ORDER = "S1 LeaveKeepsItsOrder";
const NO_GAP = "S4 LeaveLeavesNoGap";

const BUGS: readonly (readonly [what: string, breaks: string, scenario: string, ...edits: Edit[]])[] = [
  [
    "the primary is freed without waiting for the standbys",
    ORDER,
    "serves throughout",
    model("agents/leave", 'mustWait ? "wait"', 'false ? "wait"'),
  ],
  [
    "a standby counts as gone as soon as it has begun to leave",
    ORDER,
    "cannot be declared off",
    witness("leases/leave-records", "!isDone || ", ""),
  ],
  [
    "a standby that reports can be declared off",
    ORDER,
    "cannot be declared off",
    witness("requests/validate-leave", "heard !== undefined", "false"),
  ],
  [
    "a leaving group can be switched over",
    ORDER,
    "nothing moves",
    policy("requests", "state.leave !== undefined", "false"),
    stateMachine("apply-plan", "group.leave !== undefined", "false"),
  ],
  [
    "a primary is freed although it does not serve",
    NO_GAP,
    "waits until it serves",
    agent("agent", "(gate.isSteady(monoMs) || gate.isBypassed)", "true"),
  ],
  [
    "an agent goes on managing a group that it has let go of",
    NO_GAP,
    "serves throughout",
    agent("agent", "this.#groups = this.#groups.filter((one) => one !== group);", ""),
  ],
  [
    "a restarted agent forgets that it has begun to leave",
    NO_GAP,
    "killed in the middle",
    agent("agent", "restored.left ?? []", "[]"),
  ],
  [
    "a standby that was off since its group was observed keeps its bypass",
    "S1 BypassEnds",
    "since the group was observed",
    agent("agent", 'order.role === "standby" && group.gate.isBypassed', "false"),
  ],
  [
    "a rollback brings a group back that has left",
    ORDER,
    "returns only as",
    stateMachine("apply-config", 'if (next.mode === "observe")\n                continue;', "continue;"),
  ],
  [
    "the primary's agent ends while a standby that was off can still take a lease",
    ONE,
    "from before the leave",
    model("agents/leave", "mustReport || ", ""),
  ],
  [
    "a restored cluster overlooks a primary that has left",
    ONE,
    "from before the leave",
    witness("leases/agent-faults", "this.#isFreed(report, state))", "false)"),
  ],
  [
    "nobody hears why a standby that was off cannot leave",
    "S4 LeaveTellsItsObstacle",
    "people hear once",
    witness("leases/leave-records", "!leave.off.includes(agent)", "true"),
  ],
  [
    "a leave does not skip the epochs that a standby has seen",
    "Stuck",
    "higher epoch leaves too",
    stateMachine("apply-leave", "withStandbysEpochsSkipped(state, before, after)", "before"),
  ],
  [
    "a leave hides an agent that is ahead",
    "Stuck",
    "a-1 has seen epoch 2002",
    witness(
      "leases/agent-faults",
      "if (group === undefined || (reporting",
      "if (group === undefined || current.leave || (reporting",
    ),
  ],
  [
    "a standby that never returns keeps the primary's agent from cleaning up",
    "Stuck",
    "never returns",
    agent("leaving", '(doesGroupStay && role === "primary")', "false"),
  ],
  [
    "a group that returns to a restored cluster opens its gates",
    "S1 ShutStaysShut",
    "between a leave and an add",
    stateMachine("apply-config", "mayHaveReturned(old) &&", "false &&"),
  ],
  [
    "adding a group that left before a restore shuts its gates",
    "S4 AddLeavesNoGap",
    "added again without an interruption",
    witness("leases/lease-grantor", "keepingBypass(state, own)", "own"),
  ],
  [
    "the agents of a renamed cluster forget that a group was enabled",
    "S1 ShutStaysShut",
    "from before the add opens no gate",
    agent("bypass", "=> !mayStartBypassed(one)", "=> false"),
  ],
  [
    "an interrupted departure promotes its database without the check",
    "S12 NeverGoesBack",
    "an older copy stays read-only in mid-leave",
    agent(
      "database/database",
      "this.#isSpare || this.#check.passes(",
      "this.#leave !== null || this.#isSpare || this.#check.passes(",
    ),
  ],
  [
    "a departure records nothing of what its database had",
    "S12 NeverGoesBack",
    "an older copy stays read-only in mid-leave",
    agent("database/leave", "longest(reached, last?.branches ?? [])", "[]"),
  ],
  [
    "a restarted leader's older record replaces a departure's baseline",
    "S12 NeverGoesBack",
    "an older copy stays read-only in mid-leave",
    agent("database/leave", "known.expected?.reached ?? []", "[]"),
  ],
  [
    "an interrupted departure needs a leader to promote its database",
    NO_GAP,
    "a database resumes after a reboot in mid-leave",
    agent("agent", "beginLeave(monoMs, baseline)", "beginLeave(monoMs)"),
  ],
  [
    "a departure is completed before its database is released",
    NO_GAP,
    "a database resumes after a reboot in mid-leave",
    agent("leaving", "database?.leave?.isReleased === false ? database.leave : null", "null"),
  ],
  [
    "a database that crashes after its release stays down",
    NO_GAP,
    "crashes while its departure keeps failing",
    agent("leaving", "database?.onLeaveFailed();", ";"),
  ],
  [
    "a database is released before its departure is on the disk",
    ORDER,
    "a database resumes after a reboot in mid-leave",
    agent("leaving", "updateLeave(monoMs, departure.isRecorded)", "updateLeave(monoMs, true)"),
  ],
];

export const LEAVE: readonly Mutant[] = BUGS.map(([what, breaks, name, ...edits], at) => ({
  id: `TL${at + 1}`,
  what,
  from: "own",
  breaks,
  edits,
  scenario: { file: "sim/leave", name },
}));
