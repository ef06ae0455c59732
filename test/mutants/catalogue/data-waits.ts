/** Family Z: strict mode, waiting commits and readers. Each names the scenario that catches it. */
import { agent, type Edit, type Mutant, stateMachine } from "../mutant.js";

function bug(id: string, what: string, breaks: string, name: string, ...edits: Edit[]): Mutant {
  const scenario = { file: "sim/data-waits", name };
  return { id, what, from: "own", breaks, needs: "dataLoss", scenario, edits };
}

export const DATA_WAITS: readonly Mutant[] = [
  bug(
    "Z80",
    "strict mode lets a new primary commit alone",
    "S12 StrictNeedsStandby",
    "a new primary waits",
    agent("database/synced-sites", "isStrict && sites.length === 0 &&", "isStrict && sites.length < 0 &&"),
  ),
  bug(
    "Z81",
    "strict mode drops the last standby, which has every write",
    "S4 FaultIsActedUpon",
    "may still take over",
    agent("database/synced-sites", "isStrict && live.length === 0", "false"),
  ),
  bug(
    "Z82",
    "strict mode keeps a standby that has gone back in time",
    "S12 SyncedHasAll",
    "comes back older",
    agent("database/synced-sites", "isStrict && followers.hasGoneBack(site)", "false"),
  ),
  bug(
    "Z83",
    "strict mode never replaces a lost standby by another",
    "S12 DataRecovers",
    "either of two",
    agent("database/synced-sites", " && !this.#latest?.synced.includes(site)", ""),
  ),
  bug(
    "Z84",
    "acknowledged writes are set aside as waiting commits",
    "S12 DiscardNeedsConsent",
    "still needs consent",
    agent("database/database", " && covers.includes(this.#self.site)", ""),
  ),
  bug(
    "Z85",
    "a third site's waiting commits need a person",
    "S12 DataRecovers",
    "many waiting commits",
    stateMachine("database/loss-claims", "...source.synced, ", ""),
  ),
  bug(
    "Z86",
    "readers are ended while the primary serves",
    "S12 DataRecovers",
    "and not before",
    agent("database/chores", "coming !== null || isSourceLost", "true"),
  ),
  bug(
    "Z87",
    "a reader keeps the standby from replacing a lost primary",
    "S4 FaultIsActedUpon",
    "made the standby unfit",
    agent("database/chores", " || isSourceLost", ""),
  ),
  bug(
    "Z88",
    "a database is changed before it is managed",
    "S12 FirstIsWhereDataIs",
    "only a managed database",
    agent("database/database", 'this.#state.kind === "unmanaged" || this.#reply', "this.#reply"),
  ),
];
