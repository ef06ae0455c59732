/** Shows which programs a driver starts. */
import type { ChildProcess } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { TestContext } from "node:test";

/** The list grows with each process that this one starts, until the test ends. */
export function watchSpawns(t: TestContext): ChildProcess[] {
  const spawned: ChildProcess[] = [];
  const onSpawn = (message: unknown): void =>
    void spawned.push((message as { process: ChildProcess }).process);
  subscribe("child_process", onSpawn);
  t.after(() => void unsubscribe("child_process", onSpawn));
  return spawned;
}
