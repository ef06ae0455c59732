/**
 * What the log may hold while members run different releases.
 *
 * All members read one log, and each entry has to give the same state in every one of them. So the replicated state has
 * a log version: it says which commands, fields and values the log may hold, and what they mean. It begins at 0, which
 * the first release reads, and a leader raises it by the command `upgrade` once every member has told that it can read
 * more (witness/upgrade.ts). A witness can go back to its former release until then, and not after.
 *
 * To put something new into the log, name it in `LOG_ADDITIONS` under the version that the next release brings. The
 * leader then writes it only when the log has that version. Until then what a person asks for is refused as
 * `older_release`, and what a leader does by itself waits. Where `apply` gives what the log already held a new
 * meaning, it asks `logVersionOf(state)`. Every path that the log may hold (command-shape.ts) also has a line with its
 * version in test/core/model/log-ledger.txt, and a test compares the three.
 */
import type { Command } from "./command.js";
import { lookup } from "./group.js";
import type { State } from "./state.js";

/**
 * What came with version 1, with version 2, and so on: the kind of a command, `kind.field` or `kind.field=value`. A
 * field is used unless it is absent. `[]` stands for the items of a list, and `:kind` for what has that kind, such as
 * `configure.config.groups[].route[]:haproxy`. A list stays as it was released.
 */
export const LOG_ADDITIONS: readonly (readonly string[])[] = [
  // 1: also groups named like a property of every object keep their epochs (state-machine/apply-config.ts).
  ["upgrade", "refuse.code=older_release"],
  // 2: also a document's new checks have to pass once before they count (state-machine/new-checks.ts).
  ["configure.config.groups[].sites[].targets[].probe:exec.alsoExpectExit"],
  // 3: also each group keeps its last moves (state-machine/moves.ts).
  [
    "configure.config.groups[].sites[].targets[].passesAt",
    "configure.config.groups[].route[]:powerdns.caFile",
    "configure.config.groups[].route[]:webhook.caFile",
    "configure.config.groups[].announce[]:webhook.caFile",
    "configure.config.groups[].announce[]:webhook.failures",
    "configure.config.groups[].announce[]:exec.failures",
    "configure.config.groups[].priority",
    "configure.config.groups[].route[]:rfc2136.concurrency",
    "configure.config.groups[].route[]:haproxy.concurrency",
    "configure.config.groups[].route[]:powerdns.concurrency",
    "configure.config.groups[].route[]:cloudflare.concurrency",
    "configure.config.groups[].route[]:route53.concurrency",
    "configure.config.groups[].route[]:webhook.concurrency",
    "configure.config.groups[].route[]:exec.concurrency",
    "configure.config.tls",
    "access_grant",
    "access_revoke",
    "refuse.code=no_identity",
    "refuse.code=not_allowed",
    "refuse.code=tls_required",
    "refuse.code=token_exists",
    "refuse.code=unknown_token",
  ],
  // 4: the history names only the first groups and new checks of a large document (state-machine/apply-config.ts).
  [],
  // 5: also former configurations are kept, and changed records are written at once (state-machine/apply-config.ts).
  [
    "observe.preflights",
    "readiness",
    "configure.config.witnesses[].dashboard",
    "member_add.witness.dashboard",
    "configure.config.groups[].fence:exec.hook.rehearse",
    "configure.config.groups[].drain.rehearse",
    "configure.config.groups[].promote.rehearse",
    "configure.config.groups[].route[]:exec.rehearse",
    "configure.config.groups[].announce[]:exec.hook.rehearse",
    "config_adopt",
    "configure.change",
    "configure.config.groups[].adoptRecords",
    "records_begin",
    "records_finish",
    "refuse.code=config_changed",
    "refuse.code=config_conflict",
    "refuse.code=config_forbidden",
    "refuse.code=config_in_files",
    "configure.config.groups[].sites[].records[].isWildcard",
    "configure.config.groups[].sites[].records[].isAbsent",
    "configure.config.dns.zones[].records[].isWildcard",
    "configure.config.dns.zones[].records[].isAbsent",
    "configure.config.notify",
    "notify_claim",
    "notify_result",
    "notify_warn",
    "refuse.code=trial_failed",
    "configure.config.groups[].sites[].targets[].probe:tcp.send",
    "configure.config.groups[].sites[].targets[].probe:tcp.expect",
    "configure.config.groups[].sites[].targets[].probe:tcp.tls",
    "configure.config.groups[].sites[].targets[].probe:grpc",
    "configure.config.groups[].sites[].targets[].probe:dns",
    "configure.config.groups[].sites[].targets[].probe:icmp",
    "configure.config.groups[].sites[].targets[].probe:prometheus",
    "configure.config.groups[].sites[].targets[].probe:alertmanager",
    "configure.config.groups[].verify.probe:tcp.send",
    "configure.config.groups[].verify.probe:tcp.expect",
    "configure.config.groups[].verify.probe:tcp.tls",
  ],
  [
    "decide_together",
    "close.because",
    "maintenance",
    "configure.config.groups[].after",
    "configure.config.groups[].with",
    "configure.config.groups[].failback:automatic.within",
    "configure.config.groups[].sites[].anyAgent",
    "configure.config.groups[].route[]:balancer",
  ],
  // 7: also witnesses ask each other to probe again (witness/first-refusals.ts).
  [
    "configure.config.groups[].sites[].targets[].confirmMs",
    "configure.config.groups[].sites[].targets[].probe:combined",
  ],
  // 8: also witnesses pass beats on, and a switchover by policy counts as automatic (model/group.ts).
  [
    "configure.config.groups[].sites[].targets[].probe:heartbeat",
    "configure.config.groups[].sites[].targets[].weight",
    "access_grant.role=heartbeat",
  ],
  // 9: also a step that keeps failing is noted, which notifies people (witness/conductor.ts).
  ["decide.leavesDownSite", "decide_together.decisions[]:decide.leavesDownSite"],
];

/** The log version that brought `leavesDownSite`. */
export const DOWN_SITE_VERSION = 9;
/** The log version that brought the note `step_retried`. */
export const RETRY_NOTE_VERSION = 9;

/** The newest log version that this release can read and apply. */
export const LOG_VERSION = LOG_ADDITIONS.length;

/** The log version that is in force. */
export function logVersionOf({ logVersion }: Pick<State, "logVersion">): number {
  return logVersion ?? 0;
}

/** What a release makes of the log. */
export interface Release {
  /** The newest log version that it can read and apply. */
  readonly logVersion: number;
  /**
   * The log version from which on the command may be written. What came with versions up to `known` is not looked
   * for, which saves many walks through a large document.
   */
  readonly versionOf: (command: Command, known?: number) => number;
}

/** This release. Tests and the simulator let a witness play another one: `{ ...THIS_RELEASE, logVersion: 0 }`. */
export const THIS_RELEASE: Release = releaseWith(LOG_ADDITIONS);

interface Addition {
  readonly version: number;
  readonly path: readonly string[];
  /** Null: whatever the value is. */
  readonly value: string | null;
}

/** A release that knows these words; its `versionOf` is total. */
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
  return { logVersion: newWords.length, versionOf };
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
