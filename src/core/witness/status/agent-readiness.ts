/** The obstacles that come from a group's agents having been removed, cloned, refused or left from another cluster. */
import { shortened } from "../../base/shortened.js";
import { AGENT_FAULTS_VERSION, removedHolders } from "../../model/agent-faults.js";
import { awaitedHolders } from "../../model/failsafe.js";
import { logVersionOf } from "../../model/log-version.js";
import type { Obstacle } from "../../model/readiness.js";
import type { State } from "../../model/state.js";
import { type PolicyInput, whyFenceWaits } from "../../policy/policy.js";
import { withLoggedSilence } from "./failsafe-status.js";

const NAMED_MAX = 5;

/** What the leader has recorded, for the group and those that move with it. These hold whatever the group is doing. */
export function agentFaultsOf(input: PolicyInput): readonly Obstacle[] {
  const faults = [input, ...(input.partners ?? [])].flatMap(({ state }) => state.agentFaults ?? []);
  const byMessage = new Map(faults.map(({ code, message }) => [message, { code, message, witnesses: [] }]));
  return [...byMessage.values()];
}

/** The agents of the primary that a fence would wait for. `passes`: the leader retires them by itself. */
export function awaitedAgents(
  cluster: State,
  logged: PolicyInput,
): readonly (Obstacle & { passes: boolean })[] {
  const { partners = [], ...own } = withLoggedSilence(cluster, logged);
  return [own, ...partners].flatMap((input): (Obstacle & { passes: boolean })[] => {
    const { group, state, isSilent = () => false } = input;
    const removed = removedHolders(group, state);
    const awaited = awaitedHolders(state, isSilent);
    const why = awaited.length === 0 ? null : whyFenceWaits(input);
    if (why !== null) {
      const code = awaited.some((agent) => removed.includes(agent)) ? "agent_removed" : "promise_unheard";
      return [{ code, message: why, witnesses: [], passes: false }];
    }
    if (removed.length === 0 || logVersionOf(cluster) < AGENT_FAULTS_VERSION) return [];
    const message = `the last lease of ${shortened(removed, NAMED_MAX)}, which ${group.id} no longer lists, has yet to expire`;
    return [{ code: "agent_removed", message, witnesses: [], passes: true }];
  });
}
