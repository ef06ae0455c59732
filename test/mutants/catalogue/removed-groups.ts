/** Family ZR: groups with a database that are removed and come back. */
import { type Edit, health, type Mutant, policy, stateMachine } from "../mutant.js";

const NEWEST = "S12 NewestServes";
const REMEDY = "S4 RemedyWorks";

const dropsSource = stateMachine("apply-config", "keepsSource ?", "false ?");
const namesNoSite = health("database/watch", "unpromotedOf(evidence);", "undefined;");
const refusesOwnSite = policy("requests", "despiteChecks && isLeftReadOnly(input, to)", "false");

const BUGS: readonly (readonly [what: string, breaks: string, scenario: string, ...edits: Edit[]])[] = [
  [
    "a removed group loses its source, and nothing says how to serve again",
    REMEDY,
    "serves again by itself",
    dropsSource,
    namesNoSite,
    refusesOwnSite,
  ],
  ["the primary's own site cannot be named as the source", REMEDY, "names site a", refusesOwnSite],
  [
    "a group that comes back trusts its former source",
    NEWEST,
    "was promoted meanwhile",
    stateMachine("database/apply-data", "...doubtedSource(group), reached", "reached"),
  ],
  [
    "a group that comes back does not wait for a site that cannot be read",
    NEWEST,
    "cannot be read",
    health("database/expected", "(hasMissedSwitch || isUnwatched)", "hasMissedSwitch"),
  ],
];

export const REMOVED_GROUPS: readonly Mutant[] = BUGS.map(([what, breaks, name, ...edits], at) => ({
  id: `ZR${at + 1}`,
  what,
  from: "own",
  breaks,
  edits,
  needs: "year",
  scenario: { file: "sim/removed-groups", name },
}));
