/** Measures work in CPU time, which does not grow when the machine is busy. */
import { readFileSync } from "node:fs";

/** The CPU time that a process has used so far; infinite if Linux does not tell. Unit: ms. */
export function cpuMsOfProcess(pid: number | undefined): number {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, "latin1").split(") ")[1]?.split(" ") ?? [];
    // utime and stime, in hundredths of a second (proc(5)).
    return (Number(fields[11]) + Number(fields[12])) * 10;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** The user CPU time that this process spends while `work` runs. Unit: ms. */
export function cpuMsOf(work: () => unknown): number {
  const before = process.cpuUsage();
  work();
  return process.cpuUsage(before).user / 1000;
}
