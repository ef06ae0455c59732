/**
 * Which groups a leader has to judge: those that something happened to, and at each tick those that wait for something.
 * A group whose primary is well is in neither set, and costs nothing.
 */

/** So many waiting groups are judged in one tick; if there are more, they take turns. */
const WAITING_AT_ONCE = 100;

export class DueGroups {
  private readonly touched = new Set<string>();
  private readonly waiting = new Set<string>();
  private readonly soon = new Set<string>();

  /** Something happened to the group. */
  touch(group: string): void {
    this.touched.add(group);
  }

  /** Something happened that may concern these groups. A few are judged now, many in turn over the next ticks. */
  touchSoon(groups: readonly string[]): void {
    const due = groups.length <= WAITING_AT_ONCE ? this.touched : this.soon;
    for (const group of groups) due.add(group);
  }

  /** Time has passed, or something else that any waiting group may wait for. */
  touchWaiting(): void {
    for (const group of [...this.soon].slice(0, WAITING_AT_ONCE)) {
      this.touched.add(group);
      this.soon.delete(group);
    }
    let left = Math.min(this.waiting.size, WAITING_AT_ONCE);
    for (const group of this.waiting) {
      if (left-- === 0) return;
      this.touched.add(group);
      this.waiting.delete(group);
      this.waiting.add(group);
    }
  }

  /** Says of a group that was judged whether time alone may change the result. */
  setWaiting(group: string, isWaiting: boolean): void {
    if (isWaiting) this.waiting.add(group);
    else this.waiting.delete(group);
  }

  /** The groups to judge now, each once. */
  take(): readonly string[] {
    const due = [...this.touched];
    this.touched.clear();
    return due;
  }

  clear(): void {
    this.touched.clear();
    this.waiting.clear();
    this.soon.clear();
  }
}
