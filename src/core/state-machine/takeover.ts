/** The first state after a takeover (model/takeover.ts), and how groups and witnesses return to normal from it. */

import { logIndex, type NodeId, nodeId, type SiteId, type Term, term, type WitnessId } from "../base/ids.js";
import { type AgentFault, straysOf } from "../model/agents/agent-faults.js";
import { type ClusterConfig, findGroup, type WitnessConfig } from "../model/config.js";
import { lookup, workingMode } from "../model/group.js";
import { logVersionOf, RESTORED_OBSERVED_VERSION, TAKEOVER_VERSION } from "../model/log/log-version.js";
import { type Member, memberOf, witnessConfigOf } from "../model/members.js";
import type { GroupState, State } from "../model/state.js";
import { formerVoters } from "../model/takeover.js";
import { withStrays } from "./apply-agents.js";
import { withHostsOff } from "./apply-failsafe.js";
import { ofAgents, withOccurrences } from "./notices.js";
import {
  OBSERVED_REMEDY,
  restoredState,
  SKIPPED_EPOCHS,
  SKIPPED_INDICES,
  SKIPPED_NODE_IDS,
  stillObserved,
} from "./restore.js";

/** More elections than the old generation is likely to hold. If it holds more, the new leader is elected once more. */
const SKIPPED_TERMS = 1000;
/** Bounds what a wrong epoch in an agent's report can cost. */
const GENERATIONS_MAX = 1000;

export interface TakeoverOptions {
  /** The surviving witness, which must be a member, with its disk and term. */
  readonly self: WitnessId;
  readonly disk: string;
  readonly term: Term;
  /** Among the witnesses that it reaches, itself included. */
  readonly highestNode: NodeId;
  /** How far the epochs that agents have seen are ahead of the state's. */
  readonly epochsAhead: number;
  /** The groups that show signs of a switch that the state lacks. */
  readonly outdated: ReadonlySet<string>;
  /** By group: the site that is up and serving. */
  readonly staysAt: ReadonlyMap<string, SiteId>;
  /** The agents whose hosts the operator has powered off. */
  readonly hostsOff: readonly string[];
  /** By group: the agents that serve it, and that the state does not know. */
  readonly strays?: ReadonlyMap<string, readonly AgentFault[]>;
  readonly by: string;
  readonly wallMs: number;
}

/** As `restoredState`, with the survivor as the only voter and all other members as learners under new node ids. */
export function takenOver(state: State, config: ClusterConfig, options: TakeoverOptions): State {
  const { self, by, wallMs } = options;
  const names = [...new Set(state.members.map(({ witness }) => witness))].sort();
  const last = state.takeover?.generation ?? 0;
  const skipped = generationsToSkip(state, names, options);
  const firstNode = nodeId(state.nextNode + skipped * SKIPPED_NODE_IDS);
  const nodeOf = (witness: WitnessId): NodeId => nodeId(firstNode + names.indexOf(witness));
  const members = names
    .flatMap((witness) => memberOf(state, witness) ?? [])
    .map(
      (member): Member => ({
        ...member,
        node: nodeOf(member.witness),
        role: member.witness === self ? "voter" : "learner",
        // A lost witness may return with its old disk or with an empty one.
        disk: member.witness === self ? options.disk : null,
        replaces: null,
        sinceMs: state.clusterTimeMs,
      }),
    );
  const voters = votersToRestore(state, config);
  const own = members.filter(({ witness }) => witness === self).map(witnessConfigOf);
  const index = logIndex(state.appliedIndex + skipped * SKIPPED_INDICES);
  const what = `${self} has taken over without a majority, by ${by}`;
  const restored = restoredState(state, {
    config: { ...config, witnesses: own.map((one) => ({ ...voters.find(({ id }) => id === self), ...one })) },
    nodes: [nodeOf(self)],
    nextNode: nodeId(firstNode + names.length),
    index,
    term: term(options.term + skipped * SKIPPED_TERMS),
    by: self,
    wallMs,
    skippedEpochs: skipped * SKIPPED_EPOCHS,
    what,
    remedy:
      "`pointsman takeover` has yet to give the group a primary: repeat it if it has stopped; once other witnesses vote again, check the primary and resume",
  });
  const groups = Object.entries(restored.groups).map(([id, held]): [string, GroupState] => {
    const before = lookup(state.groups, id);
    const isObserved = findGroup(config, id)?.mode === "observe";
    const mayBeEnabled =
      (!isObserved || options.outdated.has(id) || before?.observed?.isRestored === true) &&
      logVersionOf(state) >= RESTORED_OBSERVED_VERSION;
    const group = mayBeEnabled ? held : stillObserved(held);
    if (isObserved && group.observed?.isRestored === true)
      return [id, { ...group, holdReason: `${what}; ${OBSERVED_REMEDY}` }];
    if (before !== undefined && (isObserved || before.leave !== undefined))
      return [id, { ...group, mode: before.mode, holdReason: before.holdReason }];
    const endsHold = before?.takeover?.endsHold ?? before?.mode !== "hold";
    const holdReason = endsHold ? group.holdReason : (before?.holdReason ?? null);
    // A plan that the restore has closed may have been completed, or rolled back.
    const isOutdated =
      options.outdated.has(id) || group.plan !== before?.plan || before.takeover?.isOutdated === true;
    return [
      id,
      { ...group, holdReason, takeover: { staysAt: options.staysAt.get(id) ?? null, isOutdated, endsHold } },
    ];
  });
  const retired = Object.entries(restored.retired ?? {}).map(([id, group]): [string, GroupState] => [
    id,
    logVersionOf(state) >= RESTORED_OBSERVED_VERSION ? group : stillObserved(group),
  ]);
  const taken: State = {
    ...restored,
    ...(restored.retired && { retired: Object.fromEntries(retired) }),
    logVersion: Math.max(TAKEOVER_VERSION, logVersionOf(state)),
    // The witnesses that the configuration lists are expected back, so nobody has to edit it.
    configHash: state.configHash,
    ...(state.configSource === undefined ? {} : { configSource: state.configSource }),
    members,
    groups: Object.fromEntries(groups),
    takeover: {
      generation: last + skipped,
      firstNode,
      voters: voters.map((witness) => ({ node: nodeOf(witness.id), witness })),
      configVersion: config.version,
    },
  };
  const first = withStrays(withHostsOff(taken, { index }, options.hostsOff), options.strays ?? new Map());
  const pages = Object.values(first.groups).flatMap((one) => ofAgents(taken, one.id, straysOf(one)));
  return withOccurrences(first, { index, nowMs: first.clusterTimeMs, wallMs, leader: self }, pages);
}

/**
 * Witnesses take turns at the generations, as at Paxos ballots, so of two takeovers that know nothing of each other,
 * one supersedes the other. A higher node id or epoch is the trace of another takeover, which this one must exceed.
 *
 * The last takeover may have had a rival that left no trace: its witness has lost its disk since, and its agents are
 * silent. That rival is at most one round of turns ahead, so a later takeover leaves that round out.
 */
function generationsToSkip(state: State, names: readonly WitnessId[], options: TakeoverOptions): number {
  const last = state.takeover?.generation ?? 0;
  const byNode = Math.round((options.highestNode - state.nextNode) / SKIPPED_NODE_IDS);
  const byEpoch = Math.min(GENERATIONS_MAX, Math.round(options.epochsAhead / SKIPPED_EPOCHS));
  const byRival = last === 0 ? 0 : names.length;
  let known = Math.max(byRival, byNode, byEpoch);
  while (names[(last + known) % names.length] !== options.self) known++;
  return known + 1;
}

/** The voters, and those that an earlier takeover is still waiting for. */
function votersToRestore(state: State, config: ClusterConfig): readonly WitnessConfig[] {
  const awaited = formerVoters(state).map(({ node }) => node);
  const former = state.takeover?.voters.filter(({ node }) => awaited.includes(node)) ?? [];
  return inFormerOrder(state, [...config.witnesses, ...former.map(({ witness }) => witness)]);
}

/** The configuration as people know it, which lists the witnesses that a takeover is still waiting for. */
export function withAwaitedVoters(state: State, config: ClusterConfig): ClusterConfig {
  return formerVoters(state).length === 0 ? config : { ...config, witnesses: votersToRestore(state, config) };
}

function inFormerOrder({ takeover }: State, witnesses: readonly WitnessConfig[]): readonly WitnessConfig[] {
  const order = [...(takeover?.voters.map(({ witness }) => witness) ?? []), ...witnesses].map(({ id }) => id);
  return witnesses.toSorted((one, other) => order.indexOf(one.id) - order.indexOf(other.id));
}

/** `node` has been promoted. If it voted before the takeover, the configuration lists it as it did then. */
export function withVoterBack(before: State, after: State, node: NodeId): State {
  const { takeover } = before;
  const { config } = after;
  const former = takeover?.voters.find((one) => one.node === node)?.witness;
  if (former === undefined || config === null) return after;
  const witnesses = config.witnesses.map((one) => (one.id === former.id ? { ...former, ...one } : one));
  return {
    ...after,
    config: { ...config, witnesses: inFormerOrder(before, witnesses) },
    configHash: config.version === takeover?.configVersion ? before.configHash : after.configHash,
  };
}

/** A switch has given the group a primary, which ends the hold that a takeover put on it. */
export function withTakeoverEnded(state: State, group: GroupState): GroupState {
  const { takeover, ...ended } = group;
  if (takeover === undefined) return group;
  const config = state.config === null ? undefined : findGroup(state.config, group.id);
  if (!takeover.endsHold || config === undefined) return ended;
  const { hold: _, ...resumed } = ended;
  return { ...resumed, mode: workingMode(config), holdReason: null };
}
