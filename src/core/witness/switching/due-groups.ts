/**
 * Tracks which groups the leader must evaluate: those affected by an event and, on each tick, those that are waiting
 * for something. A group with a healthy primary is in neither set and costs nothing.
 */

/** Maximum number of waiting groups evaluated per tick. If there are more, they take turns. */
const WAITING_PER_TICK = 100;

export class DueGroups {
  readonly #touched = new Set<string>();
  readonly #waiting = new Set<string>();
  readonly #soon = new Set<string>();

  /** Something happened to the group. */
  touch(group: string): void {
    this.#touched.add(group);
  }

  /** Something happened that may affect these groups. A few are evaluated now, many in turn over the next ticks. */
  touchSoon(groups: readonly string[]): void {
    const due = groups.length <= WAITING_PER_TICK ? this.#touched : this.#soon;
    for (const group of groups) due.add(group);
  }

  /** Time has passed, or something else happened that any waiting group may be waiting for. */
  touchWaiting(): void {
    for (const group of [...this.#soon].slice(0, WAITING_PER_TICK)) {
      this.#touched.add(group);
      this.#soon.delete(group);
    }
    let left = Math.min(this.#waiting.size, WAITING_PER_TICK);
    for (const group of this.#waiting) {
      if (left-- === 0) return;
      this.#touched.add(group);
      this.#waiting.delete(group);
      this.#waiting.add(group);
    }
  }

  /** Records whether time alone may change the result for a group that was just evaluated. */
  setWaiting(group: string, isWaiting: boolean): void {
    if (isWaiting) this.#waiting.add(group);
    else this.#waiting.delete(group);
  }

  /** The groups to evaluate now, each once. */
  take(): readonly string[] {
    const due = [...this.#touched];
    this.#touched.clear();
    return due;
  }

  clear(): void {
    this.#touched.clear();
    this.#waiting.clear();
    this.#soon.clear();
  }
}
