/** The agents that a cluster expects to hear from. Any other is a stranger, and is heard only to be stopped. */
import { memoize } from "../../base/memoize.js";
import type { ClusterConfig } from "../config.js";
import type { State } from "../state.js";
import { allAgents } from "./lease.js";

export const listedAgents = memoize(
  (config: ClusterConfig): ReadonlySet<string> => new Set(allAgents(config)),
);

/** Those that the configuration lists, and those that a ticket still waits for. */
export function knownAgents({ config, groups }: Pick<State, "config" | "groups">): ReadonlySet<string> {
  const holders = Object.values(groups).flatMap(({ ticket }) => ticket.lease?.agents ?? []);
  return new Set([...(config === null ? [] : listedAgents(config)), ...holders]);
}
