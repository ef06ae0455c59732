/** The codes with which a cluster, or the command itself, answers a request. */
import { status } from "@grpc/grpc-js";
import { ADMIN_CLIENT_CODES } from "../../client/connection.js";
import { REFUSAL_CODES, type RefusalCode } from "../../core/model/code.js";
import { READINESS_CODES } from "../../core/model/status/readiness.js";
import { POLICY_CODES } from "../../core/policy/policy.js";
import { GRPC_STATUS } from "../../protocol/admin/grpc-status.js";
import { type CodeTable, MEANING, REMEDY, rowsOf } from "../../text/codes/table.js";
import { EXIT, exitOfRefusal } from "../exit-codes.js";
import { JOIN_CODES } from "../join/codes.js";
import { RECOVERY_CODES, type RecoveryCode } from "../recovery/recovery-codes.js";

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
      ...REFUSAL_CODES[code],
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
      [
        "machine_not_ready",
        String(EXIT.unavailable),
        "`init`, `join`: root, the user or a unit is missing, or the unit did not start; remove the cause and repeat the command",
      ],
      [
        "stage_incomplete",
        String(EXIT.refused),
        "`tls replace-ca`: the previous stage has not reached every machine; nothing was written",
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
        "drill_not_served",
        `${EXIT.unfinished}`,
        "`drill`: both moves succeeded, but clients were not served after one of them",
      ],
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
    heading: "Invite and join",
    text: "The exit code is 1.",
    columns: [MEANING, REMEDY],
    rows: Object.entries(JOIN_CODES).map(([code, texts]) => [code, ...texts]),
  },
  {
    heading: "Backup, restore, unsafe-recover",
    columns: ["exit", MEANING, REMEDY],
    rows: (Object.keys(RECOVERY_CODES) as RecoveryCode[]).map((code) => {
      const [exit, meaning, remedy] = RECOVERY_CODES[code];
      return [code, String(EXIT[exit]), meaning, remedy];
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
    text: "[Readiness](operate/status.md#readiness) also uses the codes above, and those of the step that would fail.",
    columns: [MEANING],
    rows: [
      ...rowsOf(READINESS_CODES),
      ["names_differ", "a name does not point to the primary; a switch would work, and correct it"],
      ["preflight_timeout", "a part of the [preflight check](reference/readiness.md) took longer than 10 s"],
    ],
  },
];
