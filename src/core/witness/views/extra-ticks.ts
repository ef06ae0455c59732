/**
 * Requests a tick for the moment at which a probe is due to confirm a failure. Probes start only on ticks, so `confirm`
 * would otherwise cost up to a tick more at each end. A tick visits every target, so only a few are added each second.
 */
import type { WitnessContext } from "../witness-context.js";

/** Enough for three checks that fail one after another. */
const PER_SECOND = 12;

export class ExtraTicks {
  readonly #context: Pick<WitnessContext, "monoMs" | "emit">;
  #recent: readonly { readonly atMonoMs: number; readonly askedAtMonoMs: number }[] = [];

  constructor(context: Pick<WitnessContext, "monoMs" | "emit">) {
    this.#context = context;
  }

  request(dueMonoMs: number): void {
    const { monoMs } = this.#context;
    const atMonoMs = Math.ceil(Math.max(dueMonoMs, monoMs + 1));
    const recent = this.#recent.filter(({ askedAtMonoMs }) => monoMs - askedAtMonoMs < 1000);
    if (recent.length >= PER_SECOND || recent.some((one) => one.atMonoMs === atMonoMs)) return;
    this.#recent = [...recent, { atMonoMs, askedAtMonoMs: monoMs }];
    this.#context.emit({ kind: "wake", atMonoMs });
  }
}
