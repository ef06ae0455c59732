/**
 * Which groups a leader has to judge: those that something happened to, and at each tick those that wait for something.
 * A group whose primary is well is in neither set, and costs nothing.
 */
export class DueGroups {
  private readonly touched = new Set<string>();
  private readonly waiting = new Set<string>();

  /** Something happened to the group. */
  touch(group: string): void {
    this.touched.add(group);
  }

  /** Time has passed, or something else that any waiting group may wait for. */
  touchWaiting(): void {
    for (const group of this.waiting) this.touched.add(group);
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
