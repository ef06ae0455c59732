/**
 * One result of several checks. It is definite only if the checks that failed definitely are enough for that, and
 * silence only if those with the silent ones are: a check without an opinion never counts against the target.
 */
import type { CombinedProbe, SingleProbe } from "../../core/model/config.js";
import type { ProbeResult } from "../../core/model/observation.js";
import { oneLine } from "../log/printable.js";

/** Of the words of all checks that did not pass. Unit: characters. */
const TEXT_MAX = 400;

/** Runs all parts side by side, and waits for each. `run` must not reject. */
export async function probeCombined(
  { parts, atLeast }: CombinedProbe,
  run: (probe: SingleProbe) => Promise<ProbeResult>,
): Promise<ProbeResult> {
  const results = await Promise.all(
    parts.map(async ({ probe, weight }) => ({ weight, ...(await run(probe)) })),
  );
  const weightOf = (...kinds: ProbeResult["kind"][]): number =>
    results.reduce((sum, { kind, weight }) => sum + (kinds.includes(kind) ? weight : 0), 0);
  const passed = weightOf("ok");
  const total = parts.reduce((sum, { weight }) => sum + weight, 0);
  const count = `${passed} of ${total} ${total === parts.length ? "checks pass" : "by weight"}, ${atLeast} needed`;
  const others = results.flatMap(({ kind, text }) => (kind === "ok" ? [] : [text]));
  const text = oneLine([count, ...others].join("; "), TEXT_MAX);
  const rttMs = Math.max(0, ...results.map((result) => ("rttMs" in result ? result.rttMs : 0)));
  if (passed >= atLeast) return { kind: "ok", rttMs, text };
  if (weightOf("ok", "ambiguous", "failed") < atLeast) return { kind: "definite", rttMs, text };
  if (weightOf("ok", "failed") < atLeast) return { kind: "ambiguous", text };
  const ran = results.every((result) => result.kind !== "failed" || result.ran === true);
  return { kind: "failed", text, ...(ran ? { ran } : {}) };
}
