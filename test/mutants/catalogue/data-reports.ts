/** Family Z: what people are shown about lost data. Each names the scenario that catches it. */
import { agent, type Edit, type Mutant, model, stateMachine, witness } from "../mutant.js";

const TOLD = "S12 SetAsideIsTold";

function bug(id: string, what: string, breaks: string, name: string, ...edits: Edit[]): Mutant {
  const scenario = { file: "sim/data-reports", name };
  return { id, what, from: "own", breaks, needs: "dataLoss", scenario, edits };
}

function restartBug(id: string, what: string, breaks: string, name: string, edit: Edit): Mutant {
  return { ...bug(id, what, breaks, name, edit), scenario: { file: "sim/data-restarts", name } };
}

export const DATA_REPORTS: readonly Mutant[] = [
  bug(
    "Z50",
    "only a rejoin that needs consent is reported",
    TOLD,
    "a few transactions",
    model("database/set-aside", "found.transactions !== 0", "found.isWaiting"),
  ),
  bug(
    "Z51",
    "the state forgets which findings were told",
    "S12 SetAsideToldOnce",
    "a few transactions",
    stateMachine("database/loss-claims", "toldFindings: reported", "toldFindings: group.toldFindings"),
  ),
  bug(
    "Z52",
    "only a site's first finding is reported",
    TOLD,
    "and so is the next one",
    model("database/set-aside", " && one.id === id", ""),
  ),
  bug(
    "Z53",
    "a correction goes only to receivers that list its event",
    "S7 PeopleAreTold",
    "a few transactions",
    stateMachine("notices", 'event === "data_set_aside"', "false"),
  ),
  bug(
    "Z54",
    "a finding corrects the latest switch, whichever site that left",
    TOLD,
    "a late rejoin",
    stateMachine("database/loss-claims", "replacedIn(before, site)", "before.source?.epoch"),
  ),
  bug(
    "Z55",
    "a switch is blamed for what turns up after a clean rejoin",
    TOLD,
    "blames no switch",
    witness("leases/data-records", " || hasRejoined", ""),
  ),
  bug(
    "Z56",
    "a source that is promoted again within `loss` leaves no record",
    "S12 ResumeIsTold",
    "resumes within",
    agent("database/promotion-check", "if (hasAbandoned)", "if (false)"),
  ),
  bug(
    "Z57",
    "a source that is started writable within `loss` leaves no record",
    "S12 ResumeIsTold",
    "resumes within",
    agent("database/promotion-check", 'if (role === "primary")', "if (false)"),
  ),
  bug(
    "Z58",
    "a source's loss is recorded with every report",
    "S12 ResumeToldOnce",
    "resumes within",
    stateMachine(
      "database/loss-claims",
      "toldFindings: findingsWith(config, group, { site, id })",
      "toldFindings: []",
    ),
  ),
  bug(
    "Z92",
    "a copy onto an empty disk passes for proof that a failover lost nothing",
    TOLD,
    "proves nothing",
    witness("leases/data-records", "return isKept || ", "return true || "),
  ),
  restartBug(
    "Z93",
    "a database's restart is recorded with every report",
    "S12 RestartToldOnce",
    "in the history once",
    stateMachine("database/apply-restart", "[...recordedRestarts, id]", "[]"),
  ),
  restartBug(
    "Z94",
    "a server that the agent has stopped itself counts as restarted",
    "S12 RestartToldOnce",
    "in the history once",
    agent("database/restarts", "isByOthers || ", "true || "),
  ),
  restartBug(
    "Z95",
    "commits that hang because a job fails are blamed on the witnesses",
    "S7 NotServedIsTrue",
    "not on the witnesses",
    agent("database/writes", "syncFailure !== undefined", "false"),
  ),
];
