/** Logs the events that a witness publishes. The level matters, because many operators see only warnings and errors. */
import { isNote } from "../core/model/record.js";
import type { AuditRecord } from "../core/model/state.js";
import type { PublishedEvent } from "../core/witness/contract.js";
import type { Log } from "../io/log/log.js";

type Level = "info" | "warn" | "error";

/** Warnings that mean something may already be lost, or that a person has to act. */
const SEVERE: ReadonlySet<string> = new Set(["log_anomaly", "other_disk", "no_member", "disk_stalled"]);

/**
 * Maximum length of a logged record's detail. Unit: characters. Installing a snapshot publishes up to two thousand
 * records at once, each possibly with hook output; logging them in full would block a witness for seconds.
 */
const LOGGED_DETAIL_MAX = 2000;

/**
 * `error`: something is lost, or stays undone until a person acts; `warn`: something is wrong, or waits for a person.
 */
function levelOf(event: PublishedEvent): Level {
  switch (event.kind) {
    case "audit":
      return event.failed === true ? "warn" : levelOfRecord(event.record);
    case "warning":
      return SEVERE.has(event.code) ? "error" : "warn";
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
      // A hold with an epoch results from a failed switch; any other was requested by a person.
      return epoch === null ? "warn" : "error";
    // The group is back where it was.
    case "plan_rolled_back":
    case "proposal":
      return "warn";
    default:
      // A note about a group means that an unhandled problem has begun or ended.
      return isNote({ kind }) && group !== null ? "warn" : "info";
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
    if (line.length > left)
      return [...lines, `${line.slice(0, left)}… (full text: pointsman history --details)`];
    lines.push(line);
    left -= line.length;
  }
  return lines;
}
