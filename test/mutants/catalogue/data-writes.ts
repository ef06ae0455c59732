/** Family Z: a primary that takes no writes. Each names the scenario that catches it. */
import { agent, type Edit, health, type Mutant, witness } from "../mutant.js";

function bug(id: string, what: string, breaks: string, name: string, ...edits: Edit[]): Mutant {
  const scenario = { file: "sim/data-writes", name };
  return { id, what, from: "own", breaks, needs: "dataLoss", scenario, edits };
}

export const DATA_WRITES: readonly Mutant[] = [
  bug(
    "Z60",
    "a storage error moves nothing",
    "S4 FaultIsActedUpon",
    "a full disk is reported",
    agent("database/database", "return ofWrites;", "return null;"),
  ),
  bug(
    "Z61",
    "any failure of writes causes a failover",
    "S7 OnlyStorageErrorsMove",
    "a read-only primary",
    agent("database/writes", "failure?.isStorage && before?.isStorage", "failure && before"),
  ),
  bug(
    "Z62",
    "separate storage errors add up",
    "S7 OnlyStorageErrorsMove",
    "full for moments",
    agent("database/writes", "this.#storageMs + gapMs : 0", "this.#storageMs + gapMs : this.#storageMs"),
  ),
  bug(
    "Z63",
    "the first failed write is reported",
    "S7 NotServedIsTrue",
    "full for moments",
    witness("status/outage-timers", "storage: 3000", "storage: 0"),
  ),
  bug(
    "Z64",
    "a full primary gives way to a nearly full standby",
    "S12 DataRecovers",
    "a nearly full standby",
    health("database/fitness", "failureOfSource(evidence)?.isStorage === true", "false"),
  ),
  bug(
    "Z65",
    "a lost primary's full disk still keeps a nearly full standby out",
    "S4 FaultIsActedUpon",
    "a nearly full standby",
    health("database/fitness", " && heard.ageMs <= evidence.leaseMs", ""),
  ),
  bug(
    "Z66",
    "a standby with a full disk is fit",
    "S12 DataRecovers",
    "a full standby",
    health("database/fitness", "disk.hasFailed || ", ""),
  ),
  bug(
    "Z67",
    "a passing client check ends the report of failing writes",
    "S7 NotServedIsTold",
    "a read-only primary",
    witness("status/client-status", "(isChecked && isStoodInFor(one))", "isChecked"),
  ),
  bug(
    "Z68",
    "a stopped database counts as taking writes",
    "S7 NotServedIsTold",
    "a primary that dies",
    witness(
      "status/service-parts",
      'writes.state === "writable"',
      'writes.state === "writable" || claim.facts.role !== "primary"',
    ),
  ),
  bug(
    "Z69",
    "a spare hides its leader's full disk",
    "S4 FaultIsActedUpon",
    "a healthy spare",
    health("agent-watch", "if (shared)", "if (false)"),
  ),
  bug(
    "Z70",
    "a crash recovery counts as time spent writing",
    "S4 FaultIsActedUpon",
    "a crash recovery",
    agent("database/database", " && !facts.isRecovering", ""),
  ),
];
