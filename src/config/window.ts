/** Weekly windows of wall time, such as `Sat 02:00-05:00 Europe/Paris`: how they are read, and which are open. */
import { memoize } from "../core/base/memoize.js";
import type { ClusterConfig } from "../core/model/config.js";

const DAY_NAMES = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];
const DAYS = DAY_NAMES.map((name) => name.slice(0, 3));
const DAY_MINUTES = 24 * 60;
const TEXT_MAX = 200;

export interface Window {
  /** In canonical form, as stored in the replicated configuration. */
  readonly text: string;
  /** The days on which it opens; 0 is Monday. */
  readonly days: readonly number[];
  /** Minutes since midnight. If `to` is not later than `from`, the window closes on the next day. */
  readonly from: number;
  readonly to: number;
  readonly timeZone: string;
}

export const NOT_A_WINDOW = "is not a window";
export const NO_ZONE = "has no time zone";
export const UNKNOWN_ZONE = "has an unknown time zone";

/** The window, or what is wrong with the text. */
export function readWindow(written: string): Window | string {
  const plain = written.length > TEXT_MAX ? "" : written.replaceAll(/\s+/g, " ").replaceAll(/ ?[-–] ?/g, "-");
  const [, dayList = "", start = "", end = "", timeZone] =
    /^(?:(\D+) )?(\d\d?:\d\d)-(\d\d?:\d\d)(?: (\S+))?$/.exec(plain.trim()) ?? [];
  if (start === "") return NOT_A_WINDOW;
  const days = readDays(dayList);
  if (days === null) return "has an unknown day";
  const [from, to] = [readMinute(start), readMinute(end)];
  if (from === null || to === null || from === DAY_MINUTES) return "has an invalid time of day";
  if (from === to) return "opens and closes at the same time";
  if (timeZone === undefined) return NO_ZONE;
  if (clockOf(timeZone) === null) return UNKNOWN_ZONE;
  const named = days.length === DAYS.length ? [] : [days.map((day) => DAYS[day]).join(",")];
  const text = [...named, `${start.padStart(5, "0")}-${end.padStart(5, "0")}`, timeZone].join(" ");
  return { text, days, from, to, timeZone };
}

function readDays(list: string): number[] | null {
  if (list === "" || list.toLowerCase() === "daily") return DAYS.map((_, day) => day);
  const days = new Set<number>();
  for (const range of list.toLowerCase().split(/[ ,]+/)) {
    const ends = range
      .split("-")
      .map((word) => DAY_NAMES.findIndex((name) => word.length >= 3 && name.toLowerCase().startsWith(word)));
    const [first = -1, last = first] = ends;
    if (ends.length > 2 || first < 0 || last < 0) return null;
    for (let day = first; day !== last; day = (day + 1) % DAYS.length) days.add(day);
    days.add(last);
  }
  return [...days].sort();
}

function readMinute(time: string): number | null {
  const [hour = 0, minute = 0] = time.split(":").map(Number);
  return minute < 60 && hour * 60 + minute <= DAY_MINUTES ? hour * 60 + minute : null;
}

/** The zone that Node.js takes a name for, if it knows the name. */
export function resolveZone(name: string): string | undefined {
  return clockOf(name)?.resolvedOptions().timeZone;
}

/** Null: this release of Node.js does not know the zone. */
function clockOf(timeZone: string): Intl.DateTimeFormat | null {
  try {
    const fields = { weekday: "short", hour: "numeric", minute: "numeric", hourCycle: "h23" } as const;
    return new Intl.DateTimeFormat("en-US", { timeZone, ...fields });
  } catch {
    return null;
  }
}

/** Whether the clocks of the window's zone show a time inside it. `wallMs`: ms since 1970. */
export function isOpen({ days, from, to, timeZone }: Window, wallMs: number): boolean {
  const parts = clockOf(timeZone)?.formatToParts(wallMs) ?? [];
  const part = (name: string): string => parts.find(({ type }) => type === name)?.value ?? "";
  const day = DAYS.indexOf(part("weekday"));
  const minute = Number(part("hour")) * 60 + Number(part("minute"));
  if (from < to) return days.includes(day) && minute >= from && minute < to;
  return minute >= from ? days.includes(day) : minute < to && days.includes((day + 6) % DAYS.length);
}

const windowsOf = memoize(({ groups }: ClusterConfig) => {
  const texts = new Set(
    groups.flatMap(({ failback }) => (failback.kind === "automatic" && failback.within) || []),
  );
  return { texts: [...texts], minute: Number.NaN, open: [] as readonly string[] };
});

/** The failback windows of the configuration that are open. One that cannot be read stays closed. */
export function openWindows(config: ClusterConfig, wallMs: number): readonly string[] {
  const known = windowsOf(config);
  const minute = Math.floor(wallMs / 60_000);
  if (minute === known.minute) return known.open;
  known.minute = minute;
  known.open = known.texts.filter((text) => {
    const window = readWindow(text);
    return typeof window !== "string" && isOpen(window, wallMs);
  });
  return known.open;
}
