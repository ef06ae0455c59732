/** Remembers a TTL that was lowered, because it prolongs the outage of a move that follows soon. */
import { type ClusterConfig, cacheSeconds, findGroup, type GroupConfig } from "../model/config.js";
import { logVersionOf, OUTAGE_VERSION } from "../model/log/log-version.js";
import type { GroupState, State } from "../model/state.js";
import { formerTtlLeftMs } from "../model/status/move-outage.js";

/** The group under the configuration `config`, which replaces that of `state`. */
export function withFormerTtl(
  state: State,
  group: GroupState,
  config: ClusterConfig,
  next: GroupConfig,
  nowMs: number,
): GroupState {
  if (state.config === null || logVersionOf(state) < OUTAGE_VERSION) return group;
  const before = findGroup(state.config, group.id);
  const beforeMs = before === undefined ? 0 : 1000 * cacheSeconds(state.config, before);
  if (beforeMs <= 1000 * cacheSeconds(config, next)) return withTtlCountdown(group, nowMs);
  const ms = Math.max(beforeMs, formerTtlLeftMs(group.formerTtl, nowMs));
  return withTtlCountdown({ ...group, formerTtl: { ms } }, nowMs);
}

/** The former TTL begins to run out once the name servers have the new records. */
export function withTtlCountdown(group: GroupState, nowMs: number): GroupState {
  const { formerTtl, outdated } = group;
  if (formerTtl === undefined || formerTtl.untilMs !== undefined || outdated !== undefined) return group;
  return { ...group, formerTtl: { ms: formerTtl.ms, untilMs: nowMs + formerTtl.ms } };
}
