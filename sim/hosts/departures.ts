/**
 * What a host does when a group leaves (src/agent/leave). A primary loses its time limits at once; the record reaches
 * the disk a little later, and the rest takes longer still. The process may end at any point.
 */
import type { AgentEffect, RecordedDeparture } from "../../src/core/agent/contract.js";
import type { LeaveRole } from "../../src/core/model/agents/leave.js";
import type { Dice } from "../dice.js";
import type { Host } from "./host.js";

/** Runs `work` after that time, unless the process has ended by then. */
type After = (ms: number, work: () => void) => void;

export class Departures {
  /** On the disk, by group. */
  readonly records = new Map<string, RecordedDeparture>();
  /** Every attempt fails after it has written its record. */
  isFailing = false;
  /** The groups whose leftovers have been removed. */
  readonly finished = new Set<string>();
  readonly #host: Host;
  readonly #dice: Dice;

  constructor(host: Host, dice: Dice) {
    this.#host = host;
    this.#dice = dice;
  }

  /** Called when a process starts. */
  resume(): void {
    const host = this.#host;
    for (const { group, role, isDone } of this.records.values()) {
      this.#free(group, role);
      // Only a complete departure has enabled the database's unit.
      if (role === "primary" && isDone) host.databases.get(group)?.database.start();
    }
    host.groups = host.groups.filter((group) => this.records.get(group)?.isDone !== true);
  }

  release(
    { group, pendingDatabase }: Extract<AgentEffect, { kind: "leave" }>,
    role: LeaveRole,
    after: After,
    done: (failure: string | null) => void,
  ): void {
    this.#free(group, role);
    after(this.#dice.spread(1, 100), () => {
      const baseline = pendingDatabase?.baseline ?? this.records.get(group)?.baseline;
      this.records.set(group, { group, role, isDone: false, ...(baseline && { baseline }) });
      if (pendingDatabase !== undefined) return done(null);
      after(this.#dice.spread(1, 1500), () => {
        if (this.isFailing) return done("systemctl failed");
        this.records.set(group, { group, role, isDone: true });
        done(null);
      });
    });
  }

  /** Reloads the agent without the groups that have left, or ends it for good after the last one. */
  finish(): void {
    const host = this.#host;
    for (const group of this.records.keys()) this.finished.add(group);
    const staying = host.groups.filter((group) => !this.records.has(group));
    if (staying.length === 0) {
      host.isKeptOff = true;
      host.kill();
    } else if (staying.length < host.groups.length) {
      host.handOver();
      host.start();
    }
  }

  /** `pointsman add` on this host: the groups start over, and the host serves them as it did without an agent. */
  forget(groups: readonly string[]): void {
    const host = this.#host;
    const left = groups.filter((group) => this.records.has(group) || host.gates.get(group)?.isFreed);
    if (left.length === 0) return;
    host.kill();
    for (const group of left) {
      this.records.delete(group);
      this.finished.delete(group);
      const gate = host.gates.get(group);
      gate?.close();
      if (gate !== undefined) gate.isBypassed = true;
    }
    host.memory = Object.fromEntries(Object.entries(host.memory).filter(([group]) => !left.includes(group)));
    host.groups = [...host.gates.keys()].filter(
      (group) => left.includes(group) || host.groups.includes(group),
    );
    host.isKeptOff = false;
    host.start();
  }

  #free(group: string, role: LeaveRole): void {
    const { gates, services } = this.#host;
    const gate = gates.get(group);
    if (role !== "primary" || gate === undefined) return;
    gate.isFreed = true;
    services.get(group)?.setDeadline(Number.POSITIVE_INFINITY);
  }
}
