/** Measures work in CPU time, which does not grow when the machine is busy. */

/** The user CPU time that this process spends while `work` runs. Unit: ms. */
export function cpuMsOf(work: () => unknown): number {
  const before = process.cpuUsage();
  work();
  return process.cpuUsage(before).user / 1000;
}
