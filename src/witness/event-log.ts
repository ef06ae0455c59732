/**
 * What a witness publishes, as lines of its log, and how loud each is: many hear of warnings and errors only.
 */
import type { AuditRecord } from "../core/model/state.js";
import type { PublishedEvent } from "../core/witness/contract.js";
import type { Log } from "../io/log/log.js";

type Level = "info" | "warn" | "error";

/** Warnings that say that something may be lost already, or that a person has to do something. */
const GRAVE: ReadonlySet<string> = new Set(["log_anomaly", "other_disk", "no_member", "disk_stalled"]);

/**
 * Detail as it stands in the log. Unit: characters. A state that is installed brings up to two thousand records at
 * once, each with the output of a hook perhaps: written whole, that would stop a witness for seconds.
 */
const LOGGED_DETAIL_MAX = 2000;

/** `error`: something is lost, or undone until a person acts; `warn`: something is wrong, or waits for a person. */
function levelOf(event: PublishedEvent): Level {
  switch (event.kind) {
    case "audit":
      return event.failed === true ? "warn" : levelOfRecord(event.record);
    case "warning":
      return GRAVE.has(event.code) ? "error" : "warn";
    case "role":
    case "routed":
      return "info";
  }
}

function levelOfRecord({ kind, group, epoch }: AuditRecord): Level {
  switch (kind) {
    case "plan_failed":
      return "error";
    case "hold":
      // One with an epoch follows from a switch that failed, any other is a person's wish.
      return epoch === null ? "warn" : "error";
    // The group is back where it was.
    case "plan_rolled_back":
    case "proposal":
      return "warn";
    case "note":
      // Of a group: something is wrong and nothing is done about it, or that is over.
      return group === null ? "info" : "warn";
    default:
      return "info";
  }
}

export function logEvent(log: Log, event: PublishedEvent): void {
  const level = levelOf(event);
  switch (event.kind) {
    case "audit": {
      const { record } = event;
      const fields = {
        event: record.kind,
        index: record.index,
        ...(record.group === null ? {} : { group: record.group }),
        ...(record.epoch === null ? {} : { epoch: record.epoch }),
        ...(record.detail.length === 0 ? {} : { detail: cut(record.detail) }),
      };
      return log[level](fields, record.message);
    }
    case "role":
      return log[level]({ event: "role", leader: event.leader }, `${event.role} in term ${event.term}`);
    case "routed":
      return log[level](
        { event: "routed", group: event.group },
        `the names of ${event.group} point to ${event.site}`,
      );
    case "warning":
      return log[level]({ code: event.code }, event.message);
  }
}

function cut(detail: readonly string[]): readonly string[] {
  const lines: string[] = [];
  let left = LOGGED_DETAIL_MAX;
  for (const line of detail) {
    if (line.length > left) return [...lines, `${line.slice(0, left)}… (whole: pointsman history --details)`];
    lines.push(line);
    left -= line.length;
  }
  return lines;
}
