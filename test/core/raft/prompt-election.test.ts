/** Rounds of an election that cannot succeed, after member 1 has led and is lost. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { term } from "../../../src/core/base/ids.js";
import type { Message } from "../../../src/core/raft/raft.js";
import { from, roleOf, work } from "./by-hand.js";
import { among, Cluster } from "./cluster.js";

const ELECTION = 10;
const HEARTBEAT = 2;
const survivors = among(2, 3);

/** `timeouts`: of members 2 and 3, in ticks. `before`: what the leader does last. */
function afterLoss(
  promptElections: boolean,
  timeouts: readonly [number, number],
  before: (cluster: Cluster) => void = () => undefined,
): Cluster {
  const timings = { electionTick: ELECTION, heartbeatTick: HEARTBEAT };
  const cluster = new Cluster(3, { preVote: true, checkQuorum: true, promptElections, ...timings });
  cluster.campaign(1);
  before(cluster);
  cluster.crash(1);
  for (const [at, ticks] of timeouts.entries()) cluster.node(at + 2).setRandomizedElectionTimeout(ticks);
  return cluster;
}

/** Both tick together; returns their roles. */
function pass(cluster: Cluster, ticks: number, arrives: (m: Message) => boolean = survivors): string[] {
  for (let tick = 0; tick < ticks; tick++) {
    for (const id of [2, 3]) cluster.tick(id, 1);
    cluster.settle(arrives);
  }
  return [2, 3].map((id) => roleOf(cluster, id));
}

test("two members that time out together do not split the vote", () => {
  assert.deepEqual(pass(afterLoss(false, [12, 12]), 12), ["Candidate", "Candidate"]);
  assert.deepEqual(pass(afterLoss(true, [12, 12]), 12), ["Leader", "Follower"]);
});

test("a split vote is repeated after a heartbeat, by one candidate only", () => {
  const split = (isPrompt: boolean): Cluster => {
    const cluster = afterLoss(isPrompt, [19, 19]);
    pass(cluster, ELECTION);
    // Both skip the pre-vote.
    for (const id of [2, 3]) cluster.node(id).step(from("MsgTimeoutNow", 1, id, { term: term(1) }));
    cluster.settle(survivors);
    assert.deepEqual(pass(cluster, HEARTBEAT - 1), ["Candidate", "Candidate"]);
    return cluster;
  };
  assert.deepEqual(pass(split(false), 1), ["Candidate", "Candidate"]);
  const cluster = split(true);
  assert.deepEqual(pass(cluster, 1), ["Leader", "Follower"]);
  assert.deepEqual([pass(cluster, 3 * ELECTION), cluster.node(2).status().term], [["Leader", "Follower"], 3]);
});

test("a pre-vote is repeated for a voter that heard the leader one heartbeat later", () => {
  const roles = (isPrompt: boolean): string[] => {
    const cluster = afterLoss(isPrompt, [ELECTION, 19]);
    cluster.tick(2, HEARTBEAT);
    return pass(cluster, ELECTION + 1);
  };
  assert.deepEqual(roles(false), ["PreCandidate", "Follower"]);
  assert.deepEqual(roles(true), ["Leader", "Follower"]);
});

test("a voter with the longer log campaigns in place of the one that it refuses", () => {
  const ahead = (cluster: Cluster): void => {
    cluster.propose(1, "a");
    cluster.settle(among(1, 3));
  };
  assert.deepEqual(pass(afterLoss(false, [12, 19], ahead), 12), ["PreCandidate", "Follower"]);
  assert.deepEqual(pass(afterLoss(true, [12, 19], ahead), 12), ["Follower", "Leader"]);
});

test("a member that is cut off repeats its pre-vote only once, and stays in its term", () => {
  const cluster = afterLoss(true, [ELECTION, 19]);
  cluster.tick(2, 3 * ELECTION + HEARTBEAT + 1);
  const asked = work(cluster, 2).filter(({ type, to }) => type === "MsgPreVote" && to === 3);
  assert.deepEqual([asked.length, cluster.node(2).status().term], [4, 1]);
});
