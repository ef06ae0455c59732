/** Family GP: the record of the times in which a primary's gate was shut. Each names the scenario that catches it. */
import { agent, type Edit, type Mutant, model, stateMachine, witness } from "../mutant.js";

function bug(id: string, what: string, name: string, ...edits: Edit[]): Mutant {
  return {
    id,
    what,
    from: "own",
    breaks: "S7 GapsAreRecorded",
    scenario: { file: "sim/gaps", name },
    edits,
  };
}

function wrongFigure(id: string, what: string, name: string, ...edits: Edit[]): Mutant {
  const scenario = { file: "sim/move-outage", name };
  return { id, what, from: "own", breaks: "S7 OutageBoundHolds", scenario, edits };
}

export const GAPS: readonly Mutant[] = [
  bug(
    "GP1",
    "a gap begins when the agent notices it",
    "the agent was paused",
    agent("gaps", "Math.min(nowMs, this.#open.untilMs)", "nowMs"),
  ),
  bug(
    "GP2",
    "any reply counts as the record of a gap",
    "no witness could hear",
    agent("gaps", "number > recordedGaps", "false"),
  ),
  bug(
    "GP3",
    "a suspended host counts as serving until its lease ends",
    "was suspended",
    agent("agent", "gaps.onSlept()", "void gaps"),
  ),
  bug(
    "GP4",
    "a jump of the wall clock goes unnoticed",
    "set forward",
    agent("gate", "this.#context.clock.wallJumpMs - open.wallJumpMs", "0"),
  ),
  bug(
    "GP5",
    "the state forgets which gaps it has",
    "no leader renewed",
    stateMachine("apply-gap", ".slice(-AGENTS_MAX)", ".slice(0, 0)"),
  ),
  bug(
    "GP6",
    "the time of a switch counts as a gap",
    "a switch ends",
    stateMachine("apply-gap", "command.isEpochOver ?", "false ?"),
  ),
  bug(
    "GP7",
    "a restart's gap begins with the new process",
    "was not running",
    witness("leases/gap-records", "!gap.isFromStart", "true"),
  ),
  bug(
    "GP8",
    "every gap is sent at once",
    "many make one message",
    stateMachine("flapping", 'gate_gap: "gap",', ""),
  ),
  bug(
    "GP9",
    "a switch's gap compares two agents' clocks",
    "no gate was open",
    witness("leases/gap-records", "null : run.startedAtMonoMs + atMs", "null : atMs"),
  ),
  wrongFigure(
    "GP10",
    "a failover's time without service counts from the decision",
    "a killed service",
    witness("switching/outage-meter", "leavesFailedSite(plan) ? signs : failing", "[]"),
  ),
  wrongFigure(
    "GP11",
    "a rollback's time without service leaves out the move that failed",
    "without agents, a rollback's figure",
    witness(
      "switching/outage-meter",
      'moves.slice(moves.findLastIndex(({ status }) => status === "done") + 1)',
      "[]",
    ),
  ),
  wrongFigure(
    "GP12",
    "caches forget a TTL as soon as it is lowered",
    "a TTL that was lowered",
    witness("switching/outage-meter", "formerTtlLeftMs(state.formerTtl, nowMs)", "0"),
  ),
  {
    ...wrongFigure(
      "GP13",
      "the list of moves loses the figure that the plan has",
      "a planned move",
      model("move", "...(outage && { outage }),", ""),
    ),
    breaks: "S7 OutageNeverChanges",
  },
  wrongFigure(
    "GP14",
    "a group's time without service leaves out the failure of one that it depends on",
    "chain, shop fails",
    witness("switching/outage-meter", "comesAfter(config, plan.group, id)", "false"),
  ),
  wrongFigure(
    "GP15",
    "a leader that was paused cannot date the failure",
    "a leader that was paused",
    witness("switching/outage-meter", "=> isFailing || isOverdue", "=> isFailing"),
  ),
  wrongFigure(
    "GP16",
    "the leader does not ask the followers when a failure began",
    "the followers date a failure",
    witness("switching/outage-meter", "starts.length === 0", "true"),
  ),
  wrongFigure(
    "GP17",
    "a drain hook that stops the service counts for nothing",
    "from when it stops the service",
    witness("switching/outage-meter", "Math.max(start.actsAtMonoMs, atMonoMs)", "actsAtMonoMs"),
  ),
];
