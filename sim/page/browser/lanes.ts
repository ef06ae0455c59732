/**
 * The layout: which lanes there are, how high each one is, and how time maps to a position on the screen.
 *
 * From top to bottom: what was done to the cluster, then each group with a lane for each of its sites and one for the
 * steps of its switches, then the witnesses.
 */
import type { PageData } from "./data.js";

export interface Lane {
  readonly kind: "faults" | "site" | "steps" | "witness";
  /** The text at its left. */
  readonly label: string;
  /** Smaller, beside or below it. */
  readonly note: string;
  readonly top: number;
  readonly height: number;
  readonly group: string;
  /** Site or witness. */
  readonly name: string;
}

/** Unit: CSS pixels. */
export const AXIS_HEIGHT = 28;
const GAP = 10;
export const FAULT_HEIGHT = 18;
const FAULT_ROWS_MAX = 6;
/** The number of characters that span a whole run on a small screen. */
const CHARACTERS_WIDE = 120;

/** The row of each fault, chosen so that none overlap while there are enough rows. */
export function faultRows(data: PageData): readonly number[] {
  const ends: number[] = [];
  return data.faults.map(({ fromMs, toMs, text }) => {
    // The label of a short fault needs room too.
    const room = ((data.toMs - data.fromMs) * (text.length + 2)) / CHARACTERS_WIDE;
    const free = ends.findIndex((end) => end <= fromMs);
    const row =
      free >= 0 ? free : ends.length < FAULT_ROWS_MAX ? ends.length : ends.indexOf(Math.min(...ends));
    ends[row] = Math.max(toMs, fromMs + room);
    return row;
  });
}

export function lanesOf(data: PageData): readonly Lane[] {
  const lanes: Lane[] = [];
  let top = AXIS_HEIGHT;
  const add = (lane: Omit<Lane, "top">): void => {
    lanes.push({ ...lane, top });
    top += lane.height;
  };
  const rows = 1 + Math.max(0, ...faultRows(data));
  add({ kind: "faults", label: "faults", note: "", height: rows * FAULT_HEIGHT + 4, group: "", name: "" });
  for (const { id, sites } of data.groups) {
    top += GAP;
    for (const site of sites) add({ kind: "site", label: site, note: id, height: 30, group: id, name: site });
    add({ kind: "steps", label: "switch", note: id, height: 26, group: id, name: "" });
  }
  top += GAP;
  for (const { id, site } of data.witnesses)
    add({ kind: "witness", label: id, note: site ?? "", height: 58, group: "", name: id });
  return lanes;
}

/** The time range on the screen. */
export interface View {
  readonly fromMs: number;
  readonly toMs: number;
  /** Unit: CSS pixels. */
  readonly width: number;
}

export function xOf(view: View, atMs: number): number {
  return ((atMs - view.fromMs) / (view.toMs - view.fromMs)) * view.width;
}

export function timeAt(view: View, x: number): number {
  return view.fromMs + (x / view.width) * (view.toMs - view.fromMs);
}

/** A round interval between two ticks of the axis. Unit: ms. */
export function gridMs(view: View): number {
  const wanted = ((view.toMs - view.fromMs) / view.width) * 90;
  const decade = 10 ** Math.floor(Math.log10(wanted));
  return ([1, 2, 5, 10].find((factor) => factor * decade >= wanted) ?? 10) * decade;
}

/** "12.3 s" since time zero; with milliseconds when the ticks are close together. */
export function clock(ms: number, stepMs = 100): string {
  const places = stepMs >= 1000 ? 0 : stepMs >= 100 ? 1 : stepMs >= 10 ? 2 : 3;
  return `${(ms / 1000).toFixed(places).replace("-", "−")} s`;
}

/** Cuts a list of changes into pieces, each lasting until the next. */
export function pieces<T extends { readonly atMs: number }>(
  changes: readonly T[],
  endMs: number,
): readonly { readonly value: T; readonly fromMs: number; readonly toMs: number }[] {
  return changes.map((value, at) => ({ value, fromMs: value.atMs, toMs: changes[at + 1]?.atMs ?? endMs }));
}
