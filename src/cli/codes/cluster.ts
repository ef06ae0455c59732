/** The codes with which a cluster, or the command itself, answers a request. */
import { status } from "@grpc/grpc-js";
import { ADMIN_CLIENT_CODES } from "../../client/connection.js";
import { REFUSAL_CODES, type RefusalCode } from "../../core/model/code.js";
import { READINESS_CODES } from "../../core/model/readiness.js";
import { POLICY_CODES } from "../../core/policy/policy.js";
import { GRPC_STATUS } from "../../protocol/admin/grpc-status.js";
import { type CodeTable, MEANING, REMEDY, rowsOf } from "../../text/codes/table.js";
import { EXIT, exitOfRefusal } from "../exit-codes.js";
import { RECOVERY_CODES, type RecoveryCode } from "../recovery/recovery-codes.js";

const REFUSAL_REMEDIES: Readonly<Record<RefusalCode, string>> = {
  no_leader: "wait for an election; if it persists, check which witnesses are running and connected",
  not_leader: "retry; any witness forwards requests to the leader",
  unknown_outcome:
    "the command retries for `--patience`; after that, check `pointsman status` before retrying",
  not_ready: "try again in a moment",
  unknown_group: "the message lists the names",
  unknown_site: "the message lists the names",
  unknown_witness: "the message lists the names",
  already_primary: "nothing",
  plan_running: "`pointsman watch GROUP`",
  not_eligible: "the message says what is missing; `pointsman explain GROUP` has details",
  not_held: "nothing",
  not_proposed: "`pointsman explain GROUP`; a manual switchover needs no proposal",
  outdated: "check `pointsman status`, and repeat the command if you still want it",
  no_plan: "nothing",
  too_late: "wait until it ends, then `pointsman switchover GROUP --to SITE`",
  invalid: "the message names field, value and remedy",
  busy: "try again; an interrupted watch resumes at `pointsman-resume-index`",
  member_exists: "`pointsman members` lists them; use `members replace` for a lost witness",
  not_learner: "nothing",
  not_caught_up: "`pointsman members` shows its progress; was it started with an empty directory?",
  member_active: "stop it first; `--force` if it only seems alive",
  change_running: "the message says which; wait, or cancel it",
  last_voter: "add another witness first",
  would_lose_quorum: "bring another witness back first, or remove the dead one instead",
  older_release:
    "the message names the members: upgrade them, or remove one that is permanently lost (`pointsman members remove`)",
  recovering: "ask another witness; check this one's disk",
  stopping: "ask another witness",
  session_expired: "`pointsman status` and `history`, then retry with a new session",
  session_stale: "`pointsman history`",
  no_identity: "give `--identity` or `--token-file`; on a witness's machine `sudo pointsman` needs neither",
  not_allowed: "the message names the [role](security.md#roles) that is needed",
  tls_required: "give `--identity`; revoke a token that was sent without TLS",
  token_exists: "revoke it first, or choose another name",
  unknown_token: "`pointsman access list`",
  config_changed: "read `pointsman config history` and `config diff FILE`, then apply again",
  config_conflict: "the message says what has to be done first",
  config_forbidden: "list it in the [local file](changing.md#the-local-file) of that witness",
  trial_failed: "correct the configuration or what it names; `--despite-trial` if the failure is expected",
  config_in_files:
    "change the files, or run [`pointsman config adopt`](changing.md#from-files-to-config-apply)",
};

const RECOVERY_REMEDIES: Readonly<Record<RecoveryCode, string>> = {
  backup_exists: "choose another `--out`, or give `--force`",
  backup_unwritable: "the message includes the system error",
  backup_broken: "try again",
  backup_unreadable: "correct `--from`",
  backup_damaged: "use another backup",
  backup_newer: "use that release",
  restore_cluster:
    "give `cluster` a new name, so that witnesses of the old one are refused if they come back",
  restore_version: "raise `version`",
  restore_directory: "the message includes the system error",
  restore_not_empty: "move it aside, or choose another directory",
  recover_not_accepted: "read what was printed, then [recovery.md](recovery.md#from-one-surviving-witness)",
  recover_cluster: "is it the right configuration, and the right machine?",
  recover_witnesses: "remove the others; they are added again later",
  recover_no_data:
    "correct `--data`; if an earlier recovery was interrupted, the message says which directory to rename",
  recover_empty: "[start the cluster over](recovery.md#start-the-cluster-over)",
  recover_unreadable: "use the release that wrote it",
  recover_kept: "move it elsewhere",
  recover_directory: "the message includes the system error; nothing was changed",
};

export const CLUSTER: readonly CodeTable[] = [
  {
    heading: "Refusals of the cluster",
    text: `In the gRPC API the code is in the trailing metadata as \`pointsman-code\`, and the leader's name, if known, as \`pointsman-leader\`.
\`UNAVAILABLE\` and \`RESOURCE_EXHAUSTED\` promise that nothing was done, so generic retry policies are safe.
Other statuses come without a code: \`INTERNAL\` (a bug; the witness's log has the error), \`UNIMPLEMENTED\` (another release), \`RESOURCE_EXHAUSTED\` (a message over 64 KiB), \`DEADLINE_EXCEEDED\` (the client's own deadline: a write may have been decided).`,
    columns: ["gRPC status", "exit", MEANING, REMEDY],
    rows: (Object.keys(REFUSAL_CODES) as RefusalCode[]).map((code) => [
      code,
      String(status[GRPC_STATUS[code]]),
      String(exitOfRefusal(code)),
      REFUSAL_CODES[code],
      REFUSAL_REMEDIES[code],
    ]),
  },
  {
    heading: "The command could not get an answer",
    columns: ["exit", MEANING],
    rows: [
      ["admin_unreachable", String(EXIT.unreachable), ADMIN_CLIENT_CODES.admin_unreachable],
      ["admin_no_answer", String(EXIT.unreachable), ADMIN_CLIENT_CODES.admin_no_answer],
      ["admin_failed", String(EXIT.unreachable), ADMIN_CLIENT_CODES.admin_failed],
      ["admin_no_tls", String(EXIT.unreachable), ADMIN_CLIENT_CODES.admin_no_tls],
      ["admin_untrusted", String(EXIT.unreachable), ADMIN_CLIENT_CODES.admin_untrusted],
      [
        "file_exists",
        String(EXIT.refused),
        "`init`, `tls`: a file would have been overwritten; nothing was written",
      ],
      ["usage", String(EXIT.usage), "with `--json`: the command line is wrong; the message says how"],
      ["unknown_code", String(EXIT.refused), "`codes`: this release has no such code"],
      ["unwritable", String(EXIT.usage), "`init`, `tls`, `sim --html`: a file cannot be written"],
      ["still_running", String(EXIT.unknown), "`--wait` timed out; the operation is still running"],
      [
        "unknown_version",
        String(EXIT.refused),
        "`config show`, `diff`, `rollback`: the text of that version is not kept",
      ],
      ["plan_failed", String(EXIT.unfinished), "the switch failed or was rolled back"],
      [
        "drill_no_way_back",
        `${EXIT.refused} or ${EXIT.unfinished}`,
        "`drill`: the original site cannot take the group back. With exit code 1 the group was not moved; with 5 it is still at the other site",
      ],
      [
        "drill_overtaken",
        `${EXIT.unknown} or ${EXIT.unfinished}`,
        "`drill`: somebody else moved the group or put it on hold, so the drill did not move it back",
      ],
      [
        "drill_interrupted",
        `${EXIT.unknown} or ${EXIT.unfinished}`,
        "`drill`: Ctrl-C; a switch that was running continues (4), and no further switch is started",
      ],
      ["no_maintenance", String(EXIT.refused), "`drain-site --back`: the site is not under maintenance"],
      [
        "import_failed",
        String(EXIT.config),
        "`import`: the file cannot be read, or does not yield a valid configuration",
      ],
      ["called_off", String(EXIT.unfinished), "the change was cancelled"],
      ["internal", String(EXIT.internal), "a bug in the command; please report what was printed"],
    ],
  },
  {
    heading: "Backup, restore, unsafe-recover",
    columns: ["exit", MEANING, REMEDY],
    rows: (Object.keys(RECOVERY_CODES) as RecoveryCode[]).map((code) => {
      const [exit, meaning] = RECOVERY_CODES[code];
      return [code, String(EXIT[exit]), meaning, RECOVERY_REMEDIES[code]];
    }),
  },
  {
    heading: "Why a group stays or moves",
    text: "`pointsman status` and `pointsman explain` show these codes.",
    columns: [MEANING],
    rows: rowsOf(POLICY_CODES),
  },
  {
    heading: "Why a group is not ready",
    text: "[Readiness](readiness.md) also uses the codes above, and those of the step that would fail.",
    columns: [MEANING],
    rows: [
      ...rowsOf(READINESS_CODES),
      ["names_differ", "a name does not point to the primary; a switch would work, and correct it"],
      ["preflight_timeout", "a part of the [preflight check](preflight.md) took longer than 10 s"],
    ],
  },
];
