/**
 * How much a host speeds up or slows down its clock while correcting the time.
 *
 * Lease expiry assumes a clock rate that is accurate to within `maxClockDrift` (docs/internals/protocol.md). ntpd and
 * the oscillator itself stay below 0.1 %. Two other daemons correct an offset by slewing the clock, which also affects
 * kernel timers:
 * - chrony slews by up to 8.3 % unless `maxslewrate` is lower (chrony.conf(5)).
 * - systemd-timesyncd leaves offsets below 0.4 s to the kernel's loop, which removes a fraction each second. The
 * shorter
 *   the poll interval, the larger the fraction (its manager_adjust_clock; second_overflow in Linux's ntp.c).
 */
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";

/** chrony's default limit. Unit: parts per million. */
const CHRONY_DEFAULT_PPM = 83_333;
/** The paths on Debian and its derivatives, and on Red Hat, SUSE and Arch. */
const CHRONY_FILES: readonly string[] = ["/etc/chrony/chrony.conf", "/etc/chrony.conf"];

/** The limit according to chrony's configuration, in parts per million; null if chrony has no configuration. */
export async function chronySlewPpm(files: readonly string[] = CHRONY_FILES): Promise<number | null> {
  for (const file of files) {
    const text = await readFile(file, "utf8").catch(() => null);
    if (text === null) continue;
    const found = [text, ...(await included(text))].flatMap((one) =>
      argumentsOf(one, "maxslewrate").map((value) => Number(value)),
    );
    // chrony refuses to start with any other value.
    return found.filter((value) => value >= 0 && value < Infinity).at(-1) ?? CHRONY_DEFAULT_PPM;
  }
  return null;
}

const TIMESYNCD_ROOT = "/etc/systemd/timesyncd.conf";
/** Exists if timesyncd has run since boot. */
const TIMESYNCD_RUNS = "/run/systemd/timesync";
/** Its default minimum poll interval. Unit: s. */
const TIMESYNCD_POLL_SECONDS = 32;
/** It steps the clock for larger offsets. Unit: microseconds. */
const TIMESYNCD_OFFSET_US = 400_000;

/** The maximum slew rate of systemd-timesyncd, in parts per million; null if it is not running. */
export async function timesyncdSlewPpm(
  file: string = TIMESYNCD_ROOT,
  runs: string = TIMESYNCD_RUNS,
): Promise<number | null> {
  if ((await stat(runs).catch(() => null)) === null) return null;
  const texts = [await readFile(file, "utf8").catch(() => ""), ...(await partsOf(`${file}.d`))];
  const seconds = texts
    .flatMap((text) => [
      ...text.matchAll(/^[ \t]*PollIntervalMinSec[ \t]*=[ \t]*(\d+)[ \t]*(s|sec|min|m)?[ \t\r]*$/gm),
    ])
    .map(([, count, unit = "s"]) => Number(count) * (unit.startsWith("m") ? 60 : 1))
    .at(-1);
  const constant = Math.max(0, Math.floor(Math.log2(seconds ?? TIMESYNCD_POLL_SECONDS)) - 4);
  return TIMESYNCD_OFFSET_US / 2 ** (2 + constant);
}

/** The texts of a directory's .conf files, by name. */
async function partsOf(directory: string): Promise<string[]> {
  const names = await readdir(directory).catch(() => []);
  const files = names.filter((name) => name.endsWith(".conf")).sort();
  return Promise.all(files.map((name) => readFile(join(directory, name), "utf8").catch(() => "")));
}

/** The files named by `include` and `confdir`, without nested includes. */
async function included(text: string): Promise<string[]> {
  const parts = await Promise.all(argumentsOf(text, "confdir").map(partsOf));
  const others = argumentsOf(text, "include").map((file) => readFile(file, "utf8").catch(() => ""));
  return [...(await Promise.all(others)), ...parts.flat()];
}

/** The argument of a directive, for each line that has it. */
function argumentsOf(text: string, directive: string): string[] {
  return text
    .split("\n")
    .map((line) => line.trim().split(/\s+/))
    .flatMap(([name, ...values]) => (name?.toLowerCase() === directive ? values : []));
}
