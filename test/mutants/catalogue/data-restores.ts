/** Family Z, continued: restored databases and impostors (docs/internals/protocol.md, C8 and C9). */
import { agent, type Edit, health, type Mutant, model, policy, stateMachine, witness } from "../mutant.js";

const BACK = "S12 NeverGoesBack";
const CONFIRMED = "S12 ConfirmedIsThere";
const RECOVERS = "S12 DataRecovers";

function bug(id: string, what: string, breaks: string, name: string, ...edits: Edit[]): Mutant {
  const scenario = { file: "sim/data-restores", name };
  return { id, what, from: "own", breaks, needs: "dataLoss", scenario, edits };
}

export const DATA_RESTORES: readonly Mutant[] = [
  bug(
    "Z25",
    "C8: the source resumes without a comparison",
    BACK,
    "pages while the standby is away",
    agent("database/database", "this.#isSpare || this.#check.passes(this.#known)", "true"),
  ),
  bug(
    "Z26",
    "C8: the log keeps only the first record of a branch",
    BACK,
    "the log alone",
    witness("leases/data-records", "nowMs - reached.atMs >= RECORD_EVERY_MS", "false"),
  ),
  bug(
    "Z27",
    "C8: a restarted leader does not wait for the standby's report",
    BACK,
    "wait for the standby's report",
    health("database/expected", "others.some(isAwaited)", "false"),
  ),
  bug(
    "Z28",
    "C8: a shortfall within the limit resumes although a fit standby has more",
    BACK,
    "gives way",
    health("database/expected", "others.filter(mayTakeOver)", "[]"),
  ),
  bug(
    "Z29",
    "C8: a reloaded agent expects nothing of its database",
    BACK,
    "a reloaded agent",
    agent("handover-state", "isPending: true", "isPending: false"),
  ),
  bug(
    "Z30",
    "C8: a restore between two readings goes unnoticed",
    BACK,
    "starts writable",
    agent("database/database", "this.#check.hasShrunk(facts)", "false"),
  ),
  bug(
    "Z31",
    "C8: an unknown history passes",
    BACK,
    "history is unknown",
    agent(
      "database/promotion-check",
      'this.isWronglyWritable = role === "primary" && this.#wasDown && !this.#hasPassed',
      "this.#hasPassed = true",
    ),
  ),
  bug(
    "Z32",
    "C8: every shortfall needs a person",
    RECOVERS,
    "needs no person",
    model("database/history", "missing > lossBytes", "missing > 0"),
  ),
  bug(
    "Z33",
    "C8: an accepted restore covers every later one",
    BACK,
    "covers no older",
    stateMachine("database/apply-data", "stamp.nowMs, abandons }", "stamp.nowMs, abandons, branches: [] }"),
  ),
  bug(
    "Z34",
    "C8: a standby stays synced with a restored source",
    "S12 SyncedHasAll",
    "one command accepts",
    stateMachine(
      "database/apply-data",
      "epoch: lastEpoch, synced: []",
      "epoch: lastEpoch, synced: group.source.synced",
    ),
  ),
  bug(
    "Z35",
    "C8: restored witnesses trust their log about the source",
    BACK,
    "overtakes the agents",
    model("database/data", "source.token === 0 ||", ""),
  ),
  bug(
    "Z36",
    "C8: restored witnesses take a silent site for one without later writes",
    BACK,
    "take silence",
    health("database/expected", "(hasMissedSwitch || isUnwatched)", "isUnwatched"),
  ),
  bug(
    "Z37",
    "C8: a checkpoint counts as a write",
    RECOVERS,
    "an idle one none",
    witness("leases/data-records", "activity !== reached.activity", "true"),
  ),
  bug(
    "Z38",
    "C9: a site stays synced beside its impostor",
    CONFIRMED,
    "the impostor is named",
    agent("database/followers", "this.#impersonated.set(site, monoMs)", ""),
  ),
  bug(
    "Z39",
    "C9: what an impostor has confirmed is forgotten",
    CONFIRMED,
    "while no witness runs",
    agent("database/followers", "[...followers, ...impostors]", "followers"),
  ),
  bug(
    "Z40",
    "C9: the primary's word about a standby counts more than the standby's",
    CONFIRMED,
    "deceives the primary",
    health("database/fitness", "heard?.claim.disputes === true", "false"),
  ),
  bug(
    "Z41",
    "C9: a standby is promoted without a last comparison",
    CONFIRMED,
    "after the grant",
    agent("database/promotion-check", "!isShortOf(compared, confirmed?.position ?? 0)", "true"),
  ),
  bug(
    "Z125",
    "C9: a standby that somebody has made writable is not compared",
    CONFIRMED,
    "by hand does not get it past",
    agent("database/promotion-check", "return !isShortOf(", 'return facts.role === "primary" || !isShortOf('),
  ),
  bug(
    "Z42",
    "C8: a standby is rebuilt from a source that nobody has checked",
    "S12 NothingLost",
    "without its agent",
    agent("database/database", " || !this.#upstream.isSourceRead(this.reading(monoMs), monoMs)", ""),
  ),
  bug(
    "Z43",
    "C8: a reading of the right length passes without a look at the fingerprints",
    BACK,
    "has outgrown",
    agent("database/promotion-check", "mayBeRewritten && ", "false && "),
  ),
  bug(
    "Z44",
    "C8: other writes may stand in for the lost ones",
    BACK,
    "has outgrown",
    model("database/history", "isRewritten === true", "false"),
  ),
  bug(
    "Z45",
    "C5: the time for which the source was stopped counts as unread",
    RECOVERS,
    "slow to answer as it resumes",
    agent(
      "database/database",
      'if (role !== "primary") {',
      'if (role !== "primary") { return this.#endPrimary();',
    ),
  ),
  bug(
    "Z46",
    "C6: a source resumes with whatever its settings say",
    "S12 SyncedHasAll",
    "restored settings",
    agent("database/database", "this.#synced.required(this.#data?.source)", "[]"),
  ),
  bug(
    "Z47",
    "C8: a new source begins without a record",
    BACK,
    "no reading of it",
    witness("leases/data-records", ", ...record", ""),
  ),
  bug(
    "Z48",
    "C9: a restored standby that has the ticket is tried for ever",
    RECOVERS,
    "gives it back",
    policy("failover", "back !== null", "false"),
  ),
  bug(
    "Z49",
    "C8: a restarted server that does not answer passes for the primary",
    BACK,
    "only briefly",
    agent("database/downtime", " && this.#restartingAtMonoMs === null", ""),
  ),
  bug(
    "Z89",
    "C8: the source is compared only with what the leader has heard from the standby",
    BACK,
    "before the standby's report arrives",
    agent("database/promotion-check", ", confirmedByAll(expected, reading)", ""),
  ),
  bug(
    "Z90",
    "C8: a server that restarts between two readings, and is then slow, passes for the primary",
    BACK,
    "directory that is slow",
    agent(
      "database/downtime",
      "this.#staysReadOnly = false;",
      'this.#staysReadOnly = false; } else if (role === "standby") {',
    ),
  ),
  bug(
    "Z91",
    "C8: a server that the agent has stopped passes for the primary once it is silent for long",
    BACK,
    "host that is slow",
    agent("database/downtime", "!this.#staysReadOnly && ", ""),
  ),
  bug(
    "Z126",
    "C8: a restore within `loss` passes for a crash",
    "S12 ResumesOnlyAfterCrash",
    "does not pass for a crash",
    agent("database/promotion-check", "isElected ? [] : durable", "[]"),
  ),
  bug(
    "Z127",
    "C8: a record is not renewed when its last writes reach the disk",
    "S12 ResumesOnlyAfterCrash",
    "remembers what was on disk",
    witness("leases/data-records", "hasReachedDisk(reached, durable, moment.nowMs)", "false"),
  ),
];
