/** Family Z: crashes and freezes of a primary, and a standby's look at its processes. */
import { agent, type Edit, health, type Mutant } from "../mutant.js";

function bug(id: string, what: string, breaks: string, name: string, ...edits: Edit[]): Mutant {
  const scenario = { file: "sim/data-breakdowns", name };
  return { id, what, from: "own", breaks, needs: "dataLoss", scenario, edits };
}

function ofLook(id: string, what: string, breaks: string, name: string, ...edits: Edit[]): Mutant {
  return { id, what, from: "own", breaks, scenario: { file: "sim/quick-failover", name }, edits };
}

export const BREAKDOWNS: readonly Mutant[] = [
  bug(
    "Z110",
    "a reported crash waits for the next probe",
    "S4 FaultIsActedUpon",
    "a reported crash",
    health("health", "this.askAgain(check, nowMs);", ";"),
  ),
  bug(
    "Z111",
    "every stop of a server counts as a crash",
    "S5 CrashIsReal",
    "and a clean stop",
    agent("database/database", "this.#facts.hasCrashed === true", 'this.#facts.role === "stopped"'),
  ),
  bug(
    "Z112",
    "a crash under a hold does not wait for `confirm`",
    "S5 CrashIsReal",
    "under a hold",
    agent("database/database", " && !this.#data?.isOnHold;", ";"),
  ),
  bug(
    "Z113",
    "a crash or a freeze counts without a synced standby",
    "S5 BreakdownNeedsSynced",
    "without a synced standby",
    agent("database/database", " && this.#data.source?.synced.length !== 0", ""),
  ),
  bug(
    "Z114",
    "a witness believes in a crash without a refusal",
    "S5 CrashIsConfirmed",
    "no check confirms",
    health("agent-watch", "this.#listeners.isRefusing?.(check)", "check"),
  ),
  bug(
    "Z115",
    "`confirmCrash: true` is ignored",
    "S5 CrashIsConfirmed",
    "with `confirmCrash`",
    health("agent-watch", "group.data?.confirmsCrash || ", ""),
  ),
  bug(
    "Z116",
    "a frozen primary never gives way",
    "S4 FaultIsActedUpon",
    "gives way to a synced standby",
    agent("database/database", "facts.isSilent === true", "false"),
  ),
  bug(
    "Z117",
    "a primary that refuses its agent counts as frozen",
    "S5 FreezeLasts",
    "separate freezes",
    agent("database/database", "facts.isSilent === true", 'facts.role === "unknown"'),
  ),
  bug(
    "Z118",
    "separate freezes add up",
    "S5 FreezeLasts",
    "separate freezes",
    agent("database/writes", "!isSilent ? null", "!isSilent ? this.#silentMs"),
  ),
  bug(
    "Z119",
    "a frozen primary gives way to an asynchronous standby",
    "S5 BreakdownNeedsSynced",
    "is asynchronous",
    agent("database/writes", "hasSynced && ", ""),
  ),
  bug(
    "Z120",
    "an agent's own pause counts as its server's silence",
    "S5 FreezeLasts",
    "an agent was paused",
    agent("database/writes", "GAP_MAX_MS = 1000", "GAP_MAX_MS = 60_000"),
  ),
  ofLook(
    "Z121",
    "a standby's look saves no time",
    "S4 StandbyIsAsked",
    "looks at its process when asked",
    health("unheard", " && lookedMs <= lookAfterMs", ""),
  ),
  ofLook(
    "Z122",
    "an agent vouches for a process that it has not seen",
    "S5 LookIsTrue",
    "a look finds the end",
    agent("watches", "running.includes(watch)", "true"),
  ),
  ofLook(
    "Z123",
    "any report of an agent that has ever looked counts as a look",
    "S5 OneCauseMovesNothing",
    "a look from before",
    health("agent-watch", "looks > (this.claimOf(report.agent, group)?.looks ?? 0)", "looks > 0"),
  ),
  ofLook(
    "Z124",
    "a standby that cannot look is not asked again",
    "S4 StandbyIsAsked",
    "looks at its process when asked",
    health("agent-watch", "[failure.lookAfterMs, failure.sinceMs]", "[failure.lookAfterMs]"),
  ),
];
