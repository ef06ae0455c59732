/** Who leads when a switch has failed or was undone tells those who want to know (`failures` of an announcement). */
import type { AuditKind } from "../core/model/state.js";
import type { Runtime } from "./runtime.js";
import type { Actuator } from "./steps/actuator.js";

const FAILED: ReadonlySet<AuditKind> = new Set(["plan_failed", "plan_rolled_back"]);

/** Begins with that, for as long as the witness lives. */
export function announceFailures(runtime: Runtime, actuator: Actuator): void {
  let leads = false;
  runtime.subscribe((event) => {
    if (event.kind === "role") leads = event.role === "leader";
    if (event.kind !== "audit" || !leads || !FAILED.has(event.record.kind)) return;
    const group = runtime.state().groups[event.record.group ?? ""];
    if (group?.plan?.epoch === event.record.epoch) void actuator.announceFailure(group);
  });
}
