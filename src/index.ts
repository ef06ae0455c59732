/** What `import … from "pointsman"` gives; docs/guides/api.md shows how it is used. */
// biome-ignore lint/performance/noBarrelFile: the entry point of the package
export { AdminClient, type HistoryOptions, type RequestOf } from "./client/admin-client.js";
export type { BeatResult } from "./client/beat.js";
export type { ExerciseAnswer } from "./client/connection.js";
export { AdminError, type AdminErrorKind } from "./client/error.js";
export type { AdminClientOptions } from "./client/settings.js";
export type { BackupOptions, Taken as Backup } from "./client/take-backup.js";
export type { SwitchResult, WaitOptions } from "./client/wait-for-switch.js";
export type { Since, WatchOptions } from "./client/watch.js";
export type { AccessReport } from "./core/model/access.js";
export type {
  Explanation,
  GroupReport,
  MembersReport,
  MovesReport,
  PlanPreview,
  StatusFilter,
  StatusReport,
} from "./core/model/admin.js";
export type { RefusalCode } from "./core/model/code.js";
export type { AuditRecord, GroupState, Plan } from "./core/model/state.js";
export type {
  AcceptedResponse as Accepted,
  HistoryPage,
  WatchMessage as WatchEvent,
} from "./protocol/admin/wire.js";
export type { ConfigReport, ConfigTrial, ServiceEffect } from "./protocol/admin/wire-config.js";
export type { LeavePreview } from "./protocol/admin/wire-leave.js";
