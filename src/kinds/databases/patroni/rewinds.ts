/**
 * Keeps Patroni from rewinding or emptying a member of a standby cluster, because only a rejoin counts and keeps the
 * member's writes first. The operator's settings wait under `pointsman_suspended`, and apply again at the primary site,
 * where Patroni needs them to bring back a former leader after its own failover.
 */
import type { DataFacts } from "../../../core/model/database/data.js";
import { asksAgent, type Cluster, type Dynamic } from "./cluster.js";
import { REWIND_SETTINGS, type Rewinds } from "./file.js";

/** Patroni needs a cycle to load a change, and the job is not repeated meanwhile. */
const REPEAT_MS = 10_000;

/** The names of the settings that are turned on. */
export function enabledRewinds(settings: Rewinds | undefined): (keyof Rewinds)[] {
  return REWIND_SETTINGS.filter((name) => settings?.[name]);
}

/** The change that turns rewinds off; null: they are off. It removes the keys, so any later value is the operator's. */
export function suspension({ postgresql }: Dynamic): object | null {
  const names = enabledRewinds(postgresql);
  if (names.length === 0) return null;
  return {
    postgresql: Object.fromEntries(names.map((name) => [name, null])),
    pointsman_suspended: Object.fromEntries(names.map((name) => [name, postgresql?.[name]])),
  };
}

/** The change that gives the settings back, except any that the operator has set since; null: none is suspended. */
export function restoration(dynamic: Dynamic | null): object | null {
  if (!dynamic?.pointsman_suspended) return null;
  const { pointsman_suspended: suspended, postgresql } = dynamic;
  const names = enabledRewinds(suspended).filter((name) => postgresql?.[name] === undefined);
  return {
    postgresql: Object.fromEntries(names.map((name) => [name, suspended[name]])),
    pointsman_suspended: null,
  };
}

/** Corrects the settings between rejoins and promotions: an operator, or an older agent, may have left them wrong. */
export class RewindUpkeep {
  readonly #cluster: Cluster;
  #role: DataFacts["role"] = "unknown";
  #nextAtMs = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Takes a reading for which Patroni has answered. Without Patroni, what it last loaded may be outdated. */
  async onRead(facts: DataFacts): Promise<DataFacts> {
    this.#role = facts.role;
    return (await this.#isDue()) ? { ...facts, needsUpkeep: true } : facts;
  }

  async run(signal: AbortSignal): Promise<string[]> {
    if (!(await this.#isDue())) return [];
    const dynamic = await this.#cluster.dynamic(signal);
    const change = this.#changeFor(dynamic);
    if (change !== null) await this.#cluster.patch(change, signal);
    this.#nextAtMs = performance.now() + REPEAT_MS;
    if (change === null) return [];
    return [dynamic?.standby_cluster ? "Patroni leaves rewinds to the agent" : "Patroni may rewind again"];
  }

  async #isDue(): Promise<boolean> {
    return performance.now() >= this.#nextAtMs && this.#changeFor(await this.#cluster.loaded()) !== null;
  }

  #changeFor(dynamic: Dynamic | null): object | null {
    if (this.#role === "primary") return dynamic?.standby_cluster ? null : restoration(dynamic);
    // Any other cluster is left alone: a rejoin suspends rewinds before it makes a standby cluster.
    return this.#role === "standby" && dynamic?.standby_cluster && asksAgent(dynamic)
      ? suspension(dynamic)
      : null;
  }
}
