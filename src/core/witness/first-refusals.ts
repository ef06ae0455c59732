/**
 * Notifies the other witnesses when a target first refuses a probe, so that they probe it now instead of at their next
 * interval. This is only a hint: each witness still relies on its own probes.
 */
import type { Detector } from "../health/health.js";
import { logVersionOf } from "../model/log-version.js";
import { PROBE_AGAIN_MAX } from "../model/observation.js";
import type { WitnessContext } from "./witness-context.js";

/** The first log version in which every member understands the message. */
const SINCE_VERSION = 7;

export class FirstRefusals {
  private readonly context: Pick<WitnessContext, "self" | "state" | "monoMs" | "send">;
  private readonly detector: Pick<Detector, "takeRefused">;
  private sentAtMonoMs: number | null = null;

  constructor(context: FirstRefusals["context"], detector: FirstRefusals["detector"]) {
    this.context = context;
    this.detector = detector;
  }

  /** Sends at most once per tick. Targets that do not fit are left to the regular probes. */
  send(): void {
    const { self, state, monoMs } = this.context;
    if (monoMs === this.sentAtMonoMs) return;
    const targets = this.detector.takeRefused().slice(0, PROBE_AGAIN_MAX);
    if (targets.length === 0 || logVersionOf(state) < SINCE_VERSION) return;
    this.sentAtMonoMs = monoMs;
    for (const { id } of state.config?.witnesses ?? [])
      if (id !== self) this.context.send(id, { kind: "probe_again", targets });
  }
}
