/**
 * What the log may hold while members run different releases.
 *
 * All members read one log, and each entry has to give the same state in every one of them. So the replicated state has
 * a log version: it says which commands, fields and values the log may hold, and what they mean. A leader raises it by
 * the command `upgrade` once every member has reported that it can read a higher one (witness/members/upgrade.ts). A
 * witness can be downgraded until then, and not after.
 *
 * A new log begins at version 0, and a stored one may have any version. Every running witness reads that of
 * `PREVIOUS_RELEASE`, so a leader raises an older log at once. Only the state machine, which replays old entries, asks
 * about earlier versions.
 *
 * To put something new into the log, mark its shape with the version that the next release brings (`since` in shape.ts
 * and in the spec of a kind). The leader then writes it only when the log has that version. Until then, a request is
 * refused as `older_release`, and the leader's own writes wait. Where `apply` gives old entries a new meaning, it asks
 * `logVersionOf(state)`. Every path also has a line in test/core/model/log-ledger.txt, and a test compares the two.
 */

import { lookup } from "../group.js";
import type { State } from "../state.js";
import type { Command } from "./command.js";
import { entryPaths } from "./command-shape.js";

/**
 * The newest log version that changed behaviour beyond its new paths. Besides the changes named below:
 *
 *   5  changed records are written at once (state-machine/apply-config.ts)
 *   8  a switchover by policy counts as automatic (model/group.ts)
 *  10  a first ticket waits until no failsafe of an earlier cluster is in use (state-machine/apply-failsafe.ts)
 *  12  hosts that are declared off leave the tickets that no longer list them (state-machine/apply-agents.ts)
 *  13  former sources are remembered (state-machine/database/loss-claims.ts), and a resume that skips epochs no longer
 *      vouches for the synced sites (state-machine/apply-group.ts)
 *  16  leases allow for stock time services (model/agents/lease.ts)
 */
const BEHAVIOUR_VERSION = 16;

const ADDED = entryPaths().filter(({ since }) => since > 0);

/** The paths that came with version 1, with version 2, and so on. A field is in use unless it is absent. */
export const LOG_ADDITIONS: readonly (readonly string[])[] = Array.from(
  { length: Math.max(BEHAVIOUR_VERSION, ...ADDED.map(({ since }) => since)) },
  (_, at) => ADDED.filter(({ since }) => since === at + 1).map(({ path }) => path),
);

// The first log version with each feature. Stored logs depend on these numbers, so they never change.

/** A removed group with a name such as "constructor" keeps its epoch. */
export const OWN_GROUP_KEYS_VERSION = 1;
/** A new check has to pass once before it counts. */
export const NEW_CHECKS_VERSION = 2;
/** Each group keeps its last moves. */
export const MOVES_VERSION = 3;
/** The history names only the first groups and new checks of a configuration. */
export const SHORT_LISTS_VERSION = 4;
/** The state keeps former configurations. */
export const CONFIG_CHANGES_VERSION = 5;
/** Groups may use the failsafe. */
export const FAILSAFE_VERSION = 10;
/** Observations keep `wasDown`. */
export const WAS_DOWN_VERSION = 11;
/** A new agent gets a lease before its gate is in effect. */
export const BYPASS_VERSION = 11;
/** A primary that stays unknown is a critical event. */
export const PRIMARY_UNKNOWN_VERSION = 11;
/** Critical events go first, pagers' incidents are kept, and Retry-After counts. */
export const PAGING_VERSION = 11;
/** Witnesses can take over from a lost majority. */
export const TAKEOVER_VERSION = 11;
/** Members keep their `metrics` and `dashboard` addresses. */
export const MEMBER_SERVERS_VERSION = 11;
/** The state keeps the facts about agents that agent-faults.ts defines. */
export const AGENT_FAULTS_VERSION = 12;
/** Notices say if a takeover or an observed group is behind them. */
export const CIRCUMSTANCES_VERSION = 13;
/** A switch's loss has a basis, and rejoins correct it. */
export const SET_ASIDE_VERSION = 13;
/** The log may hold `reached` and `accept_restore`. */
export const REACHED_VERSION = 13;
/** A restored group that only observed has `observed.isRestored`. */
export const RESTORED_OBSERVED_VERSION = 15;
/** The history no longer says that a retired agent's host has stopped serving. */
export const RETIRED_TEXT_VERSION = 15;
/** A removed group keeps its source, and a leaving one the epochs that its agents are ahead by. */
export const REMOVED_GROUPS_VERSION = 15;
/** The notice of an outage overtakes other critical ones, and keeps the end of its text. */
export const OUTAGE_FIRST_VERSION = 15;
/** The end of an outage is paced like critical news, and a leave stays out of such messages. */
export const PROMPT_SERVED_VERSION = 15;
/** A move keeps its `outage`, and a group its `formerTtl`. */
export const OUTAGE_VERSION = 15;
/** A source's record says what was on disk. */
export const DURABLE_VERSION = 16;
/** Records have kinds of their own and fields, and a plan has a cause. */
export const FIELDS_VERSION = 16;
/** Checks without a `timeout` accept late answers, and `confirmCrash: true` is stored. */
export const LATE_ANSWERS_VERSION = 16;

/** The oldest release that may run beside this one. */
export const PREVIOUS_RELEASE = { version: "0.5.0", logVersion: 15 } as const;

/** The newest log version that this release can read and apply. */
export const LOG_VERSION = LOG_ADDITIONS.length;

/** The log version that is in force. */
export function logVersionOf({ logVersion }: Pick<State, "logVersion">): number {
  return logVersion ?? 0;
}

/** What a release supports in the log. */
export interface Release {
  /** The newest log version that it can read and apply. */
  readonly logVersion: number;
  /** The log version that a witness must read to run beside it. */
  readonly oldestLogVersion: number;
  /**
   * The log version from which the command may be written. Additions up to version `known` are not searched for, which
   * saves many walks through a large configuration.
   */
  readonly versionOf: (command: Command, known?: number) => number;
}

/** This release. Tests and the simulator let a witness play another one. */
export const THIS_RELEASE: Release = releaseWith(LOG_ADDITIONS);

interface Addition {
  readonly version: number;
  readonly path: readonly string[];
  /** Null: whatever the value is. */
  readonly value: string | null;
}

/** A release that knows these additions; its `versionOf` is total. */
export function releaseWith(newWords: typeof LOG_ADDITIONS): Release {
  const byKind = new Map<string, Addition[]>();
  for (const [at, texts] of newWords.entries()) {
    for (const text of texts) {
      const [place = "", value = null] = text.split("=");
      const [kind = "", ...path] = place.replaceAll(/\[\]|:/g, ".$&").split(".");
      byKind.set(kind, [...(byKind.get(kind) ?? []), { version: at + 1, path, value }]);
    }
  }
  const versionOf = (command: Command, known = 0): number => {
    // Whoever reads it has to know what follows.
    if (command.kind === "upgrade" && typeof command.version === "number") return command.version;
    const used = (byKind.get(command.kind) ?? []).filter(
      ({ version, path, value }) => version > known && isUsed(command, path, value),
    );
    return Math.max(0, ...used.map(({ version }) => version));
  };
  return { logVersion: newWords.length, oldestLogVersion: PREVIOUS_RELEASE.logVersion, versionOf };
}

function isUsed(at: unknown, path: readonly string[], value: string | null): boolean {
  const [step, ...rest] = path;
  if (step === undefined) return value === null ? at !== undefined : at === value;
  if (step === "[]") return Array.isArray(at) && at.some((item) => isUsed(item, rest, value));
  if (typeof at !== "object" || at === null) return false;
  const fields = at as Readonly<Record<string, unknown>>;
  if (step.startsWith(":")) return fields["kind"] === step.slice(1) && isUsed(at, rest, value);
  return isUsed(lookup(fields, step), rest, value);
}
