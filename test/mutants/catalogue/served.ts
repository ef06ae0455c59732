/** Family NS: whether clients are served. Each names the scenario that catches it. */
import { type Edit, type Mutant, witness } from "../mutant.js";

function bug(id: string, what: string, breaks: string, name: string, ...edits: Edit[]): Mutant {
  const scenario = { file: "sim/served", name };
  return { id, what, from: "own", breaks, needs: "client", scenario, edits };
}

export const SERVED: readonly Mutant[] = [
  bug(
    "NS1",
    "a passing client check means served",
    "S7 ServedIsTrue",
    "the standby and the tie-breaker are off",
    witness(
      "status/client-status",
      "const isLocal = this.#isAlone;",
      'if (checked?.state === "served") return checked; const isLocal = this.#isAlone;',
    ),
  ),
  bug(
    "NS2",
    "an agent's last report counts for ever",
    "S7 ServedIsTrue",
    "neither says served nor pages",
    witness("status/service-parts", "monoMs - heard.atMonoMs <= leaseMs", "true"),
  ),
  bug(
    "NS3",
    "a database that accepts connections counts as writable",
    "S7 ServedIsTrue",
    "a read-only database",
    witness("status/service-parts", 'writes.state === "writable"', "true"),
  ),
  bug(
    "NS4",
    "a gate of which nothing is known counts as shut",
    "S7 NotServedIsTrue",
    "neither says served nor pages",
    witness(
      "status/service-parts",
      "claims.length < agents.length && !this.#haveLeasesExpired(place, agents)",
      "false",
    ),
  ),
  bug(
    "NS5",
    "an outage during a leave is expected",
    "S7 NotServedIsTold",
    "an unfinished leave",
    witness("status/client-status", "const isFirst =", 'if (state.leave) return "move"; const isFirst ='),
  ),
  bug(
    "NS6",
    "the hold of a restore excuses a read-only database",
    "S7 NotServedIsTold",
    "that a restore has shut",
    witness("status/client-status", "ticket.unconfirmed !== true && leave === undefined", "true"),
  ),
  bug(
    "NS7",
    "names that lead to another site do not matter",
    "S7 ServedIsTrue",
    "names lead to a shut gate",
    witness("status/misdirection", "if (isFound)", "if (false)"),
  ),
  bug(
    "NS8",
    "an alarm that this witness has not ended covers the next outage too",
    "S7 NotServedIsTold",
    "right after the first",
    witness("alerts/client-alarm", "sinceMonoMs > (raisedAtMonoMs.get(id) ?? sinceMonoMs)", "false"),
  ),
  bug(
    "NS9",
    "without a client check, a group is never called served",
    "S7 ServedIsTold",
    "with no client check",
    witness("status/client-status", 'state: "served", check,', 'state: "unknown", check,'),
  ),
  bug(
    "NS10",
    "a changed name matters only once the log has it",
    "S7 ServedIsTrue",
    "a name that was changed",
    witness("status/misdirection", "[...logged, this.#preflights.lastResultOf(id)]", "logged"),
  ),
  bug(
    "NS11",
    "without a leader, a site that serves has the traffic, although its plan has failed",
    "S7 NotServedIsTold",
    "could not move the name",
    witness("status/service-parts", "mayHaveMoved = runningPlan(state) !== null && (", "mayHaveMoved = ("),
  ),
  bug(
    "NS12",
    "a new epoch outdates the finding that a name leads elsewhere",
    "S7 ServedIsTrue",
    "known to lead elsewhere",
    witness("status/misdirection", "one.epoch >= writtenEpoch(state)", "one.epoch === state.lastEpoch"),
  ),
  bug(
    "NS13",
    "the names of a restored group count as checked",
    "S7 ServedIsTrue",
    "before its names have been checked",
    witness("status/misdirection", "known < doubted", "false"),
  ),
  bug(
    "NS14",
    "only a site that answers its checks can fail them",
    "S7 NotServedIsTold",
    "on a lossy path too",
    witness("status/service-parts", "if (failed !== undefined) {", "if (failed?.answer !== undefined) {"),
  ),
  bug(
    "NS15",
    "a resume turns the hold of a restore into an excuse",
    "S7 NotServedIsTold",
    "after the resume either",
    witness("status/client-status", 'else if (mode === "hold")', "else"),
  ),
];
