/**
 * What one claim of the primary's agent proves about clients' writes.
 *
 * A server that refuses its agent, as after a changed password or with a full pool, may or may not serve its clients.
 * So both answers need evidence, and everything else is unknown.
 */
import type { Epoch } from "../../base/ids.js";
import type { DataClaim } from "./data.js";

/** `why` is a clause about the database, such as "it is read-only". */
export type Writes =
  | { readonly state: "writable" }
  | { readonly state: "unwritable"; readonly why: string }
  | { readonly state: "unknown"; readonly why: string };

const NO_PRIMARY = { standby: "it is read-only", stopped: "it is not running", empty: "it is empty" };

/**
 * The answer holds for the moment of the claim: the caller checks its age, and for how long a failure has lasted.
 * `epoch`: the ticket's, or 0 for an observed group, whose database gets no test write.
 */
export function writesOf(claim: DataClaim, epoch: Epoch): Writes {
  const { role, member } = claim.facts;
  // Only a site's leading server can speak for it. If it refuses the other servers' agents, they see no leader.
  if (role !== "primary" && (member === "spare" || member === "leaderless"))
    return unknown("no agent reports on the server that leads its site");
  if (claim.unwritable !== undefined) return unwritable(claim.unwritable.why);
  if (role === "unknown") return unknown("it does not answer its agent");
  return role === "primary" ? writesOfPrimary(claim, epoch) : unwritable(NO_PRIMARY[role]);
}

function writesOfPrimary({ facts, verified }: DataClaim, epoch: Epoch): Writes {
  const { holdsCommits, awaitsStandby, problem, waitsFor = [], followers = [] } = facts;
  if (holdsCommits) return unwritable("its commits are held back");
  if (awaitsStandby) return unwritable("its commits wait for a standby");
  if (problem !== undefined) return unknown(problem);
  // An agent reports hanging commits only after a moment.
  const absent = waitsFor.find((site) => !followers.some((one) => one.site === site));
  if (absent !== undefined) return unknown(`its commits wait for site ${absent}, which is not streaming`);
  if (epoch === 0) return { state: "writable" };
  // Each process of an agent makes a test write under each epoch, and repeats it until it succeeds.
  if (verified?.epoch !== epoch) return unknown("its agent has not made a test write yet");
  return verified.outcome.kind === "done"
    ? { state: "writable" }
    : unknown(`its agent's test write failed: ${verified.outcome.message}`);
}

function unwritable(why: string): Writes {
  return { state: "unwritable", why };
}

function unknown(why: string): Writes {
  return { state: "unknown", why };
}
