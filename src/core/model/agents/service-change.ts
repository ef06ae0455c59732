/** What an agent sees happening to a group's service. It is a fact; the witnesses decide what follows from it. */
import { type ClusterConfig, findGroup, type GroupConfig } from "../config.js";
import { setOf } from "../together.js";

/**
 * `restarting`: something is stopping, starting or upgrading it. `stopped`: it was stopped in order, and nothing starts
 * it yet. `crashed`: it has failed and nothing will start it, or it keeps failing.
 */
export const SERVICE_STATES = ["restarting", "stopped", "crashed"] as const;
export type ServiceState = (typeof SERVICE_STATES)[number];

export interface ServiceChange {
  readonly state: ServiceState;
  /** Such as "unit nginx.service" or "the database". */
  readonly what: string;
}

/** The longest that a restart delays a failover, from the first failed check. Unit: ms. */
export const RESTART_WAIT_MS = 90_000;
/** The time for "stop, deploy, start". Unit: ms. */
export const STOP_WAIT_MS = 10_000;
/** The default of `data.wait`. Unit: ms. */
export const SILENCE_WAIT_MS = 10_000;

export function describeChange({ state, what }: ServiceChange): string {
  return `${what} ${{ restarting: "is restarting", stopped: "was stopped", crashed: "has crashed" }[state]}`;
}

/** The group and those that move with it. */
export function movingWith(config: ClusterConfig, id: string): readonly GroupConfig[] {
  const set = setOf(config, id);
  return set.length > 0 ? set : [findGroup(config, id) ?? []].flat();
}

/** Whether a failover of the group can lose acknowledged writes, its own or a partner's. */
export function canLoseWrites(config: ClusterConfig, id: string): boolean {
  return movingWith(config, id).some(({ data }) => data?.lossBytes != null);
}

/** How long the group stays with a silent primary, from its first failed check. Unit: ms. */
export function silenceWaitMs(config: ClusterConfig, id: string): number {
  const waits = movingWith(config, id).map(({ data }) =>
    data?.lossBytes == null ? 0 : (data.waitMs ?? SILENCE_WAIT_MS),
  );
  return Math.max(0, ...waits);
}
