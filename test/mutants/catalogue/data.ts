/** Family Z: databases (docs/internals/protocol.md, C1 to C7). Each names the scenario that catches it. */
import { agent, type Edit, health, type Mutant, plan, policy, stateMachine } from "../mutant.js";

const LOST = "S12 NothingLost";
const SYNCED = "S12 SyncedHasAll";
const ONE = "S12 OneWriter";
const BOUNDED = "S12 LossIsBounded";

function bug(id: string, what: string, breaks: string, name: string, ...edits: Edit[]): Mutant {
  const file = what.startsWith("C7") ? "sim/data-members" : "sim/data";
  return { id, what, from: "own", breaks, needs: "dataLoss", scenario: { file, name }, edits };
}

export const DATA: readonly Mutant[] = [
  bug(
    "Z1",
    "C1: the first primary is the first site in order",
    "S12 FirstIsWhereDataIs",
    "even at the second site",
    policy("placement", "(group.data !== undefined", "(false"),
    health("database/fitness", "all.every(({ isAsNeeded }) => isAsNeeded)", "true"),
  ),
  bug(
    "Z2",
    "C2: a rejoin gives itself consent",
    "S12 DiscardNeedsConsent",
    "keeps many lost writes",
    agent("database/database", "data.rejoin?.discard ?? null", "facts.diverged?.id ?? null"),
  ),
  {
    ...bug(
      "Z3",
      "C2: a site is rebuilt from whichever holds the ticket",
      LOST,
      "merely holds",
      agent("database/upstream", " || reply.primary !== reply.data?.source?.site", ""),
    ),
    scenario: { file: "core/agent/upstream", name: "merely holds" },
  },
  bug(
    "Z4",
    "C2: a promotion sets a deadline during a rebuild",
    "S12 RebuildIsSpared",
    "waits for a rebuild",
    agent("database/database", ' && this.#jobs.running?.kind !== "rejoin"', ""),
  ),
  bug(
    "Z5",
    "C3: only the agent stops a database whose lease has ended",
    ONE,
    "the host of a frozen agent",
    agent(
      "database/database",
      "group: this.#self.group, untilMonoMs }",
      "group: this.#self.group, untilMonoMs: 1e12 }",
    ),
  ),
  bug(
    "Z6",
    "C3: the agent releases before its database has stopped",
    ONE,
    "a slow stop",
    agent("database/database", "return !needsStop(this.#state);", "return true;"),
  ),
  bug(
    "Z7",
    "C4: the gate does not wait for the database",
    "S12 OpensWritable",
    "after a reboot",
    agent("gate", "this.#open === null && this.#isBlocked()", "false"),
  ),
  bug(
    "Z8",
    "C4: a new primary does not hold its commits",
    SYNCED,
    "succeeded unseen",
    agent("database/database", "...job, isOrdered", "...job, holdCommits: false, isOrdered"),
  ),
  bug(
    "Z9",
    "C4: a rollback does not drain the source",
    LOST,
    "has taken writes gives up",
    plan("plan", "source?.site === from", "false"),
  ),
  bug(
    "Z10",
    "C5: a standby is fit whatever its lag",
    BOUNDED,
    "b was slow",
    health("database/fitness", "behind <= lossBytes", "true"),
  ),
  bug(
    "Z11",
    "C5: requests for promises carry no reading",
    BOUNDED,
    "during the fence calls",
    agent("promise-exchange", "database?.reading(monoMs)", "undefined"),
  ),
  bug(
    "Z12",
    "C5: the lag is not evaluated again after the fence",
    BOUNDED,
    "during the fence calls",
    plan("plan", "excess === null", "true"),
  ),
  {
    id: "Z13",
    what: "C5: a reading counts as new when it arrives",
    from: "own",
    breaks: "S12 LossIsTold",
    needs: "dataLoss",
    scenario: { file: "core/agent/database", name: "a reading that waited" },
    edits: [agent("database/database", "(this.#readAtMonoMs ?? monoMs)", "monoMs")],
  },
  bug(
    "Z14",
    "C6.1: the log accepts a plan to a site that is no longer synced",
    LOST,
    "the request is first",
    stateMachine("apply-plan", "isUnsynced(config, group, command.to)", "false"),
  ),
  bug(
    "Z15",
    "C6.1: a plan's new site is dropped from the synced ones",
    LOST,
    "the decision is first",
    stateMachine("database/apply-data", "return isDropped ?", "return false ?"),
  ),
  bug(
    "Z16",
    "C6.2: a site is synced as soon as commits wait for it",
    SYNCED,
    "close, but behind",
    agent("database/synced-sites", "[site, position]", "[site, 0]"),
  ),
  bug(
    "Z17",
    "C6.3: commits stop waiting before the request is committed",
    SYNCED,
    "hears no leader",
    agent("database/synced-sites", " || !this.#isCommitted", ""),
  ),
  bug(
    "Z18",
    "C6.4: a request replaces any record",
    SYNCED,
    "a late request",
    stateMachine("database/apply-data", "after !== (source?.token ?? 0)", "false"),
  ),
  bug(
    "Z19",
    "C6.5: a restore keeps the synced sites",
    SYNCED,
    "vouches for no standby",
    stateMachine(
      "database/apply-data",
      "source.epoch, synced: [], token: 0",
      "source.epoch, synced: source.synced, token: 0",
    ),
  ),
  bug(
    "Z20",
    "C7: any member vouches for a drain",
    LOST,
    "does not vouch for the drain",
    agent("database/database", '(this.#facts.member ?? "leader") !== "leader"', "false"),
  ),
  bug(
    "Z21",
    "C7: any promotion undoes a drain",
    LOST,
    "has not heard of the drain",
    agent("database/database", "holdCommits, synced,", "holdCommits, synced, isOrdered: true,"),
  ),
  bug(
    "Z22",
    "C7: a read-only member counts as fenced without a stop",
    ONE,
    "right to be elected",
    agent(
      "database/database",
      "return !needsStop(this.#state);",
      'return !needsStop(this.#state) || this.#facts.role === "standby";',
    ),
    agent(
      "database/database",
      "|| this.#isStopDue(",
      '|| this.#facts.role !== "standby" && this.#isStopDue(',
    ),
  ),
  bug(
    "Z23",
    "C7: a silent leader goes on speaking for its site",
    "S12 DataRecovers",
    "leader's agent",
    health("database/watch", "latestMs - atMonoMs <= silentMs", "true"),
  ),
  bug(
    "Z24",
    "C7: whichever server leads by then is promoted",
    LOST,
    "in the middle of a move",
    agent("database/database", "this.#spareIn === key.epoch", "this.#isSpare"),
  ),
];
