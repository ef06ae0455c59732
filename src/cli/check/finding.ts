/** One thing that was checked on a host. */
import type { HostFault } from "../../core/model/readiness.js";

export interface HostFinding {
  readonly what: string;
  /** What is wrong, and what to do; null: nothing. */
  readonly problem: string | null;
  /** False: the agent works all the same, with less. */
  readonly isNeeded: boolean;
}

/** What the agent needs: it is there if `look` does not throw. */
export async function finding(what: string, look: () => Promise<unknown>): Promise<HostFinding> {
  try {
    await look();
    return { what, problem: null, isNeeded: true };
  } catch (thrown) {
    return { what, problem: wordsOf(thrown), isNeeded: true };
  }
}

export function warning(what: string, problem: string | null): HostFinding {
  return { what, problem, isNeeded: false };
}

export function wordsOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown);
}

/** What one of the agent's own preflight checks found. `isNeeded`: also a fault that blocks no switch fails here. */
export function findingOf(
  what: string,
  fault: HostFault | null,
  isNeeded = fault?.blocks ?? true,
): HostFinding {
  return { what, problem: fault?.message ?? null, isNeeded };
}
