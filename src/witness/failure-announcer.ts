/** When a switch fails or is rolled back, the leader runs the announcements that have `failures` set. */
import type { AuditKind } from "../core/model/state.js";
import type { Runtime } from "./runtime.js";
import type { Actuator } from "./steps/actuator.js";

const FAILED: ReadonlySet<AuditKind> = new Set(["plan_failed", "plan_rolled_back"]);

/** Starts announcing, for the lifetime of the witness. */
export function announceFailures(runtime: Runtime, actuator: Actuator): void {
  runtime.subscribe((event) => {
    if (event.kind !== "audit" || !runtime.isLeader || !FAILED.has(event.record.kind)) return;
    const group = runtime.state().groups[event.record.group ?? ""];
    if (group?.plan?.epoch === event.record.epoch) void actuator.announceFailure(group);
  });
}
