/**
 * Which groups a leader has to judge: those that something happened to, and at each tick those that wait for something.
 * A group whose primary is well is in neither set, and costs nothing.
 */

/** So many waiting groups are judged in one tick; if there are more, they take turns. */
const WAITING_AT_ONCE = 100;

export class DueGroups {
  private readonly touched = new Set<string>();
  private readonly waiting = new Set<string>();

  /** Something happened to the group. */
  touch(group: string): void {
    this.touched.add(group);
  }

  /**
   * The configuration has changed, which may concern any of these groups. Of very many, those that were at rest or are
   * new take turns over the next ticks: the leader has just stood still to apply the change.
   */
  touchAllSoon(groups: readonly string[]): void {
    for (const group of groups) {
      if (groups.length <= WAITING_AT_ONCE || this.waiting.has(group)) this.touched.add(group);
      else this.waiting.add(group);
    }
  }

  /** Time has passed, or something else that any waiting group may wait for. */
  touchWaiting(): void {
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
  }
}
