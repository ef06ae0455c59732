/** One thing that was checked on a host. */
import type { HostFault } from "../../core/model/status/readiness.js";
import { messageOf } from "../../runtime/failure.js";

export interface HostFinding {
  readonly what: string;
  /** What is wrong, and what to do; null: nothing. */
  readonly problem: string | null;
  /** False if the agent still works, with reduced function. */
  readonly isNeeded: boolean;
}

/** A requirement of the agent, which is met if `look` does not throw. */
export async function finding(what: string, look: () => Promise<unknown>): Promise<HostFinding> {
  try {
    await look();
    return { what, problem: null, isNeeded: true };
  } catch (thrown) {
    return { what, problem: messageOf(thrown), isNeeded: true };
  }
}

export function warning(what: string, problem: string | null): HostFinding {
  return { what, problem, isNeeded: false };
}

/** The result of one of the agent's preflight checks. With `isNeeded`, even a fault that blocks no switch fails. */
export function findingOf(
  what: string,
  fault: HostFault | null,
  isNeeded = fault?.blocks ?? true,
): HostFinding {
  return { what, problem: fault?.message ?? null, isNeeded };
}
