/**
 * One result of several checks. A check without an opinion never makes the target fail, so a passing result names it.
 *
 * On a lossy link some check is silent nearly every time, but each time another one. So while the result is silence,
 * the answers of the other checks are kept, and the silence lasts only as long as the same checks stay silent.
 */
import type { CombinedProbe, SingleProbe } from "../../core/model/config.js";
import type { ProbeResult } from "../../core/model/observation.js";
import { oneLine } from "../../io/log/printable.js";

/** The longest text of a result, which names all checks that did not pass. Unit: characters. */
const TEXT_MAX = 400;

export class CombinedProber {
  /** The results of the parts, for each target whose last result was silence. */
  readonly #kept = new WeakMap<CombinedProbe, readonly ProbeResult[]>();

  /** Runs all parts concurrently, and waits for each. `run` must not reject. */
  async run(spec: CombinedProbe, run: (probe: SingleProbe) => Promise<ProbeResult>): Promise<ProbeResult> {
    const fresh = await Promise.all(spec.parts.map(({ probe }) => run(probe)));
    const kept = this.#kept.get(spec) ?? [];
    const results = fresh.map((one, at) =>
      one.kind === "ambiguous" && kept[at]?.kind === "ok" ? kept[at] : one,
    );
    const result = combine(spec, results);
    if (result.kind === "ambiguous") this.#kept.set(spec, results);
    else this.#kept.delete(spec);
    const expiring = fresh.find((one) => one.expiring !== undefined)?.expiring;
    return expiring === undefined ? result : { ...result, expiring };
  }
}

function combine({ parts, atLeast }: CombinedProbe, results: readonly ProbeResult[]): ProbeResult {
  const weightOf = (...kinds: ProbeResult["kind"][]): number =>
    results.reduce((sum, { kind }, at) => sum + (kinds.includes(kind) ? (parts[at]?.weight ?? 0) : 0), 0);
  const passed = weightOf("ok");
  const total = parts.reduce((sum, { weight }) => sum + weight, 0);
  const count =
    total === parts.length
      ? `${passed} of ${total} checks pass`
      : `passing checks weigh ${passed} of ${total}`;
  const others = results.flatMap(({ kind, text }) => (kind === "ok" ? [] : [text]));
  const text = oneLine([`${count}, ${atLeast} needed`, ...others].join("; "), TEXT_MAX);
  const rttMs = Math.max(0, ...results.map((result) => ("rttMs" in result ? result.rttMs : 0)));
  if (passed >= atLeast) return { kind: "ok", rttMs, text, ...blindness(results) };
  if (weightOf("ok", "ambiguous", "failed") < atLeast) return { kind: "definite", rttMs, text };
  if (weightOf("ok", "failed") < atLeast) return { kind: "ambiguous", text };
  const ran = results.every((result) => result.kind !== "failed" || result.ran === true);
  return { kind: "failed", text, ...(ran ? { ran } : {}) };
}

/** The first part whose failure would go unnoticed. */
function blindness(results: readonly ProbeResult[]): { readonly blind?: string } {
  for (const [at, result] of results.entries()) {
    if (result.kind === "failed")
      return { blind: `item ${at + 1} gives no opinion, so repair or remove it: ${result.text}` };
    if (result.kind === "ok" && result.blind !== undefined)
      return { blind: `item ${at + 1} cannot fail: ${result.blind}` };
  }
  return {};
}
