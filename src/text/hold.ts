/** How long a hold lasts, in the same words wherever it is shown. Pure. */
import { LONG_HOLD_MS } from "../core/model/hold.js";
import type { GroupState } from "../core/model/state.js";
import { span } from "./words.js";

/** "on hold", with the age of a long hold and the time left. `nowMs`: cluster time; null if it is not known. */
export function formatHold({ hold }: GroupState, nowMs: number | null): string {
  if (hold === undefined || nowMs === null) return "on hold";
  const { sinceMs, untilMs } = hold;
  const held = nowMs - sinceMs < LONG_HOLD_MS ? "on hold" : `still on hold after ${span(nowMs - sinceMs)}`;
  if (untilMs === undefined) return held;
  return `${held} (${untilMs > nowMs ? `ends in ${span(untilMs - nowMs)}` : "due to end"})`;
}
