/**
 * Random histories in which the members themselves change: changes of the configuration of every kind, snapshots and
 * compaction, crashes that lose what was not written, messages lost, doubled and reordered; checked by the same
 * observer as histories.ts, and made of numbers like those.
 */
import assert from "node:assert/strict";
import { nodeId } from "../../../src/core/base/ids.js";
import { type ConfChange, isConfChange } from "../../../src/core/raft/raft.js";
import { Cluster, type ClusterOptions, text } from "./cluster.js";
import { Observer } from "./observer.js";
import {
  deliverOne,
  draw,
  loseOne,
  proposeAtLeaders,
  type Run,
  read,
  type StepKind,
  takeStep,
  transfer,
  WORK,
  workTogether,
} from "./steps.js";

/** First members and spares. */
const SIZE = 3;
const SPARES = 2;
const ALL = SIZE + SPARES;

/** So that a test can tell whether its histories came to anything. */
export interface Happened {
  changes: number;
  snapshots: number;
  installs: number;
}

const TRANSITIONS: readonly ConfChange["transition"][] = [
  "ConfChangeTransitionAuto",
  "ConfChangeTransitionAuto",
  "ConfChangeTransitionJointImplicit",
  "ConfChangeTransitionJointExplicit",
];
const KINDS = [
  "ConfChangeAddNode",
  "ConfChangeAddNode",
  "ConfChangeAddLearnerNode",
  "ConfChangeRemoveNode",
] as const;

/** A change of one to three members, or the one that leaves a joint configuration, at whoever leads. */
function change(run: Run, _id: number, n: number): void {
  const [count, rest] = draw(n, 4);
  const [way, more] = draw(rest, TRANSITIONS.length);
  let bits = more;
  const changes = Array.from({ length: count }, () => {
    const [kind, one] = draw(bits, KINDS.length);
    const [who, other] = draw(one, ALL);
    bits = other;
    return { type: KINDS[kind] ?? "ConfChangeAddNode", node: nodeId(who + 1) };
  });
  const transition =
    count === 0 ? "ConfChangeTransitionAuto" : (TRANSITIONS[way] ?? "ConfChangeTransitionAuto");
  const cc: ConfChange = { transition, changes, context: new Uint8Array() };
  for (const { up, node } of run.cluster.hosts)
    if (up && node.status().state === "StateLeader") node.proposeConfChange(cc, "EntryConfChangeV2");
}

const STEPS: readonly StepKind<Run>[] = [
  ...WORK,
  [12, (run, _id, n) => deliverOne(run, n, false)],
  [3, (run, _id, n) => deliverOne(run, n, true)],
  [3, loseOne],
  [5, proposeAtLeaders],
  [5, change],
  [3, ({ cluster }, id, n) => cluster.compact(id, n % 4)],
  [1, ({ cluster }, id) => cluster.node(id).campaign()],
  [1, transfer],
  [2, read],
  [2, crash],
  [16, workTogether],
];
/** How often each kind of step is taken. */
export const MEMBERS_WEIGHTS = STEPS.map(([weight]) => weight);

function crash({ cluster, observer }: Run, id: number): void {
  cluster.crash(id);
  observer.restarted(id);
  cluster.restart(id);
}

/** All faults stop: one leader, nobody between two configurations for ever, and a new proposal reaches all members. */
function converge(run: Run): void {
  const { cluster, observer } = run;
  const leaders = () => cluster.hosts.filter(({ up, node }) => up && node.status().state === "StateLeader");
  const newest = () => leaders().sort((a, b) => b.node.status().term - a.node.status().term)[0];
  for (let round = 0; round < 1500; round++) {
    for (const { id, up } of cluster.hosts) if (up) cluster.tick(id, 1);
    cluster.settle();
    observer.look();
    const leader = newest();
    // A removed leader may lead until the next election: whoever runs it has to stop it.
    if (leader?.node.status().voters.includes(leader.id) === false) cluster.crash(leader.id);
    if (round < 40 || leader?.up !== true) continue;
    const { confState, progress, lastIndex } = leader.node.status();
    if (confState.votersOutgoing.length > 0) {
      const leave = {
        transition: "ConfChangeTransitionAuto",
        changes: [],
        context: new Uint8Array(),
      } as const;
      leader.node.proposeConfChange(leave, "EntryConfChangeV2");
    } else if (cluster.propose(leader.id, "last").kind === "accepted") {
      cluster.settle();
      observer.look();
      const members = cluster.hosts.filter(({ id, up }) => up && progress.some((p) => p.id === id));
      if (
        members.every(
          ({ applied }) =>
            applied.length > lastIndex && text(applied[lastIndex]?.data ?? new Uint8Array()) === "last",
        )
      )
        return;
    }
  }
  if (waitsForTheRemoved(cluster)) return;
  const states = cluster.hosts.map(({ id, node }) => {
    const { state, term, commit, firstIndex, lastIndex, confState, progress } = node.status();
    return `${id} ${state} term ${term} commit ${commit} of ${firstIndex} to ${lastIndex} ${JSON.stringify({ confState, progress })}`;
  });
  assert.fail(`no proposal reaches all members after the faults have stopped:\n${states.join("\n")}`);
}

/**
 * The one way to end without a leader that is known and left (etcd #10563): a leader removed or demoted itself, knows
 * it, and was deposed before the last voter that it left behind knew. That one still needs the vote of the removed
 * member, which has a longer log and refuses. Hand over before you remove a leader.
 */
function waitsForTheRemoved({ hosts }: Cluster): boolean {
  const conf = (id: number) => hosts[id - 1]?.node.status().confState;
  const removed = (id: number) => {
    const own = conf(id);
    return own !== undefined && ![...own.voters, ...own.votersOutgoing].some((voter) => voter === id);
  };
  return hosts.some(({ node }) => {
    const { id: self, confState } = node.status();
    const counted = [...confState.voters, ...confState.votersOutgoing];
    return counted.some((id) => id !== self && removed(id));
  });
}

/** Plays a history and lets it come to rest; counts what happened in `happened`. */
export function playMembers(options: ClusterOptions, steps: readonly number[], happened: Happened): void {
  const cluster = new Cluster(SIZE, { ...options, electionTick: 5 }, { spares: SPARES });
  const observer = new Observer(cluster, { disksKeep: true });
  const run: Run = { cluster, observer, proposals: 0 };
  for (const n of steps) {
    takeStep(run, STEPS, n);
    observer.look();
  }
  converge(run);
  happened.changes += observer.committed.filter((entry) => isConfChange(entry.type)).length;
  happened.snapshots += cluster.hosts.filter(({ disk }) => (disk.snapshot?.index ?? 0) > 1).length;
  happened.installs += cluster.hosts.filter(({ id, disk }) => id > SIZE && disk.snapshot !== null).length;
}
