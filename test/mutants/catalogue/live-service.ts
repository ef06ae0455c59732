/** Family I: mode `observe`, and new agents on a live service (docs/internals/protocol.md, H6 and G6). */
import { agent, type Edit, type Mutant, plan, policy, stateMachine, witness } from "../mutant.js";

const IN_EFFECT = "S1 GateInEffect";
const NOTHING = "S5 ObservingChangesNothing";
const ONE = "S1 OnePrimary";

function bug(id: string, what: string, breaks: string, name: string, ...edits: Edit[]): Mutant {
  return {
    id,
    what,
    from: "own",
    breaks,
    scenario: { file: "sim/live-service", name },
    edits,
  };
}

export const LIVE_SERVICE: readonly Mutant[] = [
  bug(
    "I1",
    "an observed group is treated as automatic",
    NOTHING,
    "leaves undone",
    policy("decide", "return observing(input, wanted);", "return wantedOf(input);"),
    stateMachine("apply-plan", 'config.mode === "observe"', "false"),
  ),
  bug(
    "I2",
    "G6: any lease request shows that the gate is in effect",
    IN_EFFECT,
    "never got a lease",
    witness("leases/lease-adoption", "?.ungated !== true", "!== null"),
  ),
  bug(
    "I3",
    "G6: the first ticket of an observed group relies on its agents at once",
    IN_EFFECT,
    "through restarts",
    stateMachine("apply-plan", "ticket.ungated : first", "ticket.ungated : undefined"),
  ),
  bug(
    "I4",
    "H6: a stopping agent shuts a bypassed gate",
    NOTHING,
    "through restarts",
    agent("agent", "gate.dropLeases(reason)", "gate.close(reason)"),
  ),
  bug(
    "I5",
    "an observed site that is down loses the group without a fence",
    ONE,
    "not passed over",
    policy("placement", 'group.fence.kind !== "none"', "false"),
  ),
  bug(
    "I6",
    "H6: a standby forgets that there has been a primary",
    ONE,
    "never bypasses",
    agent("bypass", " && memory.ungated !== false", ""),
  ),
  bug(
    "I7",
    "H6: a new agent waits for the leader for ever",
    "Stuck",
    "hears no leader",
    agent("agent", ">= FIRST_WORD_MS", ">= Infinity"),
  ),
  bug(
    "I8",
    "G6: a new agent is not told to leave the primary's traffic alone",
    "Outage",
    "one by one",
    witness("leases/agent-reply", " || isNewHolder", ""),
  ),
  bug(
    "I9",
    "a failed first switch is tried again without a person",
    "Stuck",
    "first switch that fails",
    plan("failure", "if (plan.isOfLiveService)", "if (false)"),
  ),
  bug(
    "I10",
    "enabling trusts what was looked up before",
    "Outage",
    "a moment before",
    policy("placement", "? 0 : config.version", "? 0 : 0"),
  ),
  bug(
    "I11",
    "H6: an agent that starts before the witnesses of a new cluster shuts an observed gate",
    NOTHING,
    "before the witnesses",
    agent("agent", "if (group.awaitsConsent && gate.isBypassed)", "if (false)"),
  ),
  bug(
    "I12",
    "H6: the copy of a new cluster's file outlasts word of a ticket",
    ONE,
    "does not outlast",
    agent("agent", "gate.isBypassed && isUndecided(reply)", "gate.isBypassed"),
  ),
];
