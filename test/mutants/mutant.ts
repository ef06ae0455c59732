/**
 * A mutant: a bug planted on purpose, to see whether the simulator finds it.
 *
 * It is a change of the compiled code, made to a copy of it (copy.ts) and never to the code that runs anywhere
 * else. Most are mechanisms that another Raft or another failover tool has had, said in one sentence and with the place
 * where it was found. A find that does not stand exactly once in its file is an error, so that a mutant cannot
 * quietly turn into unchanged code when its source moves on.
 */

/** In `file`, a path below `dist`, the one place that reads `find` becomes `replace`. */
export interface Edit {
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

export interface Mutant {
  /** Family and number; A to F are those of the catalogue of Raft bugs, the others are this program's own. */
  readonly id: string;
  /** The mechanism in one sentence. */
  readonly what: string;
  /** Who had it, or where the idea is from. */
  readonly from: string;
  /** The invariant or promise that it breaks. */
  readonly breaks: string;
  readonly edits: readonly Edit[];
  /** It can show only in simulated runs that have this key or fault, so other seeds are skipped. */
  readonly needs?:
    | "client"
    | "clockError"
    | "cold"
    | "requests"
    | "shutdown"
    | "together"
    | "takeover"
    | "year"
    | "window"
    | "confirmMs"
    | "stopMs"
    | "dataLoss"
    | "heartbeats"
    | "weights"
    | "process_ends";
  /** The written test to try first: its file below `test`, without its ending, and words of its name. */
  readonly scenario?: { readonly file: string; readonly name: string };
}

/** The families by their letters, in the order of the table. */
export const FAMILIES: Readonly<Record<string, string>> = {
  A: "Elections, votes, terms",
  B: "Replication and commit",
  C: "Membership",
  D: "Snapshots and compaction",
  E: "Reads and leases",
  F: "Storage and process",
  P: "Detection, decisions and plans",
  PA: "Restarts, slow sites and blips",
  W: "The new site of a plan",
  DR: "The drain of requests",
  SH: "Orderly shutdowns",
  J: "Cold standbys",
  Y: "Readiness",
  T: "Tickets and agents",
  TM: "Agents that are added, removed, restored or cloned",
  TL: "Leaving",
  S: "The failsafe",
  X: "Services under the lease",
  GP: "Gaps in a primary's service",
  Z: "Databases",
  ZR: "Groups with a database that are removed and come back",
  I: "Observed groups, and new agents on a live service",
  ES: "Estimates of the failover time",
  O: "Takeovers",
  H: "Hostile services, name servers, strangers and clients",
  U: "Upgrades, and members of two releases",
  G: "Many groups: what an event costs, views in parts, switches that wait for their server",
  R: "Tokens and revoked certificates",
  K: "Changes of the configuration while the cluster runs",
  N: "Notifications",
  NS: "Whether clients are served",
  M: "Groups that move together, windows and maintenance",
  Q: "Quick confirmation of failures",
  V: "Heartbeats, degraded sites, and processes that agents watch",
  L: "Holds that end by themselves",
};

export const familyOf = (id: string): string => id.replace(/\d.*/, "");

const edit =
  (folder: string) =>
  (file: string, find: string, replace: string): Edit => ({ file: `${folder}/${file}.js`, find, replace });

/** An edit of a file of the core, named without its extension. */
export const raft = edit("src/core/raft");
export const witness = edit("src/core/witness");
export const model = edit("src/core/model");
export const stateMachine = edit("src/core/state-machine");
export const health = edit("src/core/health");
export const policy = edit("src/core/policy");
export const plan = edit("src/core/plan");
export const agent = edit("src/core/agent");

/** `text` of `file` with those of `edits` that are for it; throws when one does not fit. */
export function edited(file: string, text: string, edits: readonly Edit[]): string {
  let result = text;
  for (const { file: at, find, replace } of edits) {
    if (at !== file) continue;
    const places = result.split(find).length - 1;
    if (places !== 1) throw new Error(`${file} holds «${find}» ${places} times, not once`);
    result = result.replace(find, () => replace);
  }
  return result;
}
