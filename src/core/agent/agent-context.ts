/** What the parts of one holder share: the list of effects, and the counters that match results to them. */
import type { AgentEffect, AgentEvent } from "./contract.js";
import { HostClock } from "./host-clock.js";

export class AgentContext {
  readonly clock = new HostClock();
  /** The next report is due at once. */
  isReportDue = true;
  /** It is due once no gate is being armed, so that renewals share it. */
  hasRenewal = false;
  #effects: AgentEffect[] = [];
  #ops = 0;
  #requests = 0;
  #runs = 0;

  /** Numbers for kernel operations, lease requests and hook runs: one counter each, shared by all groups. */
  nextOp(): number {
    return ++this.#ops;
  }

  nextRequest(): number {
    return ++this.#requests;
  }

  nextRun(): number {
    return ++this.#runs;
  }

  emit(effect: AgentEffect): void {
    this.#effects.push(effect);
  }

  publish(event: AgentEvent): void {
    this.emit({ kind: "publish", event });
  }

  warn(code: string, message: string): void {
    this.publish({ kind: "warning", code, message });
  }

  /** Returns the effects that were added, and begins a new list. */
  takeEffects(): AgentEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }
}
