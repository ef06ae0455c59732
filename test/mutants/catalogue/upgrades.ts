/** Family U: members that run different releases, and what the log may hold meanwhile. */
import { type Mutant, witness } from "../mutant.js";

const OWN = "own";
const ASKED = "readers.map((reader) => this.#versionOf(reader) ?? 0)";

export const UPGRADES: readonly Mutant[] = [
  {
    id: "U1",
    what: "the leader raises the log version when all voters can read it, and forgets learners",
    from: OWN,
    breaks: "S9 AllCanRead",
    edits: [
      witness(
        "members/upgrade",
        ASKED,
        ASKED.replace(
          "readers",
          'readers.filter(({ node }) => state.members.some((one) => one.node === node && one.role === "voter"))',
        ),
      ),
    ],
  },
  {
    id: "U2",
    what: "a member that is down does not hold the upgrade up, and comes back with its former release",
    from: OWN,
    breaks: "S9 AllCanRead",
    edits: [witness("members/upgrade", ASKED, ASKED.replace("?? 0", "?? release.logVersion"))],
  },
  {
    id: "U3",
    what: "what a member once said that it can read is believed for ever",
    from: OWN,
    breaks: "S9 AllCanRead",
    edits: [
      witness(
        "members/upgrade",
        "return this.#context.monoMs - atMonoMs <= this.#context.timings.viewTimeoutMs;",
        "return true;",
      ),
    ],
  },
  {
    id: "U4",
    what: "the log version is raised as soon as a majority can read it",
    from: OWN,
    breaks: "S9 AllCanRead",
    edits: [
      witness(
        "members/upgrade",
        `Math.min(...${ASKED})`,
        `${ASKED}.sort((a, b) => b - a)[Math.floor(readers.length / 2)]`,
      ),
    ],
  },
  {
    id: "U5",
    what: "a leader goes on deciding while it raises an outdated log",
    from: OWN,
    breaks: "S9 LogIsRaisedFirst",
    edits: [
      witness(
        "leader",
        "return membership.upgrade.raiseOutdatedLog();",
        "membership.upgrade.raiseOutdatedLog();",
      ),
    ],
  },
];
