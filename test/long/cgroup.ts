/** A job's control group. It counts the CPU time of every descendant, even one that is killed or never waited for. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { OWN_CGROUP } from "../support/own-cgroup.js";

/** A killed process outlasts this only if it hangs in the kernel, and the run must not wait for that. */
const DYING_MS = 10_000;

export class Cgroup {
  readonly #path =
    `${OWN_CGROUP ?? assert.fail("the long run needs cgroup v2")}/pointsman-job-${randomUUID()}`;

  constructor() {
    mkdirSync(this.#path);
  }

  /** What runs the words that follow it inside the group. */
  get entering(): string[] {
    return ["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', this.#path];
  }

  /** Kills what has not ended by itself after `graceMs`, and removes the group. Returns its CPU time, in ms. */
  async remove(graceMs: number): Promise<number> {
    await this.#emptied(graceMs);
    writeFileSync(`${this.#path}/cgroup.kill`, "1");
    await this.#emptied(DYING_MS);
    const microseconds = Number(/^usage_usec (\d+)/m.exec(this.#read("cpu.stat"))?.[1]);
    spawnSync("find", [this.#path, "-depth", "-type", "d", "-delete"], { stdio: "inherit" });
    return Math.round(microseconds / 1000);
  }

  async #emptied(withinMs: number): Promise<void> {
    const endMs = performance.now() + withinMs;
    while (performance.now() < endMs && this.#read("cgroup.events").includes("populated 1")) await sleep(100);
  }

  #read(file: string): string {
    return readFileSync(`${this.#path}/${file}`, "utf8");
  }
}
