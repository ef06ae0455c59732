/** Relays the beats this witness received to the other witnesses, so that a beat needs to reach only one of them. */
import type { Detector } from "../../health/health.js";
import { BEAT_AGES_MAX } from "../../model/heartbeat.js";
import type { WitnessContext } from "../witness-context.js";

type Context = Pick<WitnessContext, "self" | "state" | "monoMs" | "timings" | "send">;

export class BeatRelay {
  readonly #context: Context;
  readonly #detector: Pick<Detector, "takeBeatAges">;
  #repeatedAtMonoMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context, detector: Pick<Detector, "takeBeatAges">) {
    this.#context = context;
    this.#detector = detector;
  }

  /** Resends all beats once per view interval, to cover lost messages and restarted witnesses. */
  onTick(): void {
    const { self, state, monoMs, timings } = this.#context;
    const isRepeat = monoMs - this.#repeatedAtMonoMs >= timings.viewIntervalMs;
    if (isRepeat) this.#repeatedAtMonoMs = monoMs;
    const all = this.#detector.takeBeatAges(isRepeat ? "all" : "new", monoMs);
    for (let at = 0; at < all.length; at += BEAT_AGES_MAX) {
      const ages = all.slice(at, at + BEAT_AGES_MAX);
      for (const { id } of state.config?.witnesses ?? [])
        if (id !== self) this.#context.send(id, { kind: "beats", ages });
    }
  }
}
