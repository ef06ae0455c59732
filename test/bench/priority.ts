/** Scheduling priority for programs that measure how well leases are kept. Tests run without it. */
import { setPriority } from "node:os";

/** Gives this process, and those that it starts, the priority of the agent's systemd unit. */
export function raisePriority(): void {
  try {
    setPriority(-10);
  } catch {
    // A container may lack the capability.
  }
}
