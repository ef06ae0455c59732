/**
 * The replicated log behind one witness: when it is cut, what a snapshot of it says, and which changes of the members
 * it makes. The test plays the leader and the disk.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { logIndex, NO_NODE, nodeId, term, witnessId } from "../../../../src/core/base/ids.js";
import { type Command, isMemberCommand } from "../../../../src/core/model/log/command.js";
import { encodeEnvelope } from "../../../../src/core/model/log/command-codec.js";
import { THIS_RELEASE } from "../../../../src/core/model/log/log-version.js";
import { type Entry, encodeConfChange, message } from "../../../../src/core/raft/raft.js";
import { confChangeOf } from "../../../../src/core/state-machine/apply-members.js";
import type { Effect } from "../../../../src/core/witness/contract.js";
import { type AppliedEntry, Replica } from "../../../../src/core/witness/replica/replica.js";
import { config } from "../../model/fixture.js";

const document = config();
const names = document.witnesses.map(({ id }) => id);
const LEADER = nodeId(2);
const SNAPSHOT_BYTES = 2000;

/** The first witness of the document as a follower. */
class Follower {
  readonly replica = new Replica(
    {
      self: names[0] ?? witnessId("w-a"),
      document: names,
      electionTick: 10,
      heartbeatTick: 1,
      seed: 1,
      release: THIS_RELEASE,
      snapshotBytes: SNAPSHOT_BYTES,
      keepEntries: 1,
    },
    {
      kind: "restored",
      monoMs: 0,
      hardState: { term: term(1), vote: NO_NODE, commit: logIndex(0) },
      base: { index: logIndex(0), term: term(0) },
      entries: [],
      snapshot: null,
      adopted: { node: nodeId(1), bootstrap: names, founders: [] },
      disk: "disk",
      recovering: null,
    },
  );
  readonly cuts: Extract<Effect, { kind: "compact" }>[] = [];
  #last = 0;

  /** The leader's log goes on with that, and all of it is committed. */
  hear(command: Command): void {
    const envelope = { atMs: 0, wallMs: 0, leader: witnessId("w-b"), request: null, command };
    const context = encodeEnvelope(envelope);
    const changes = isMemberCommand(command) ? confChangeOf(this.replica.state, command) : [];
    const isChange = isMemberCommand(command);
    const index = logIndex(++this.#last);
    const entry: Entry = {
      term: term(1),
      index,
      type: isChange ? "EntryConfChangeV2" : "EntryNormal",
      data: isChange
        ? encodeConfChange("EntryConfChangeV2", { transition: "ConfChangeTransitionAuto", changes, context })
        : context,
    };
    const previous = { index: logIndex(index - 1), logTerm: term(index === 1 ? 0 : 1) };
    const common = { type: "MsgApp", from: LEADER, to: nodeId(1), term: term(1) } as const;
    this.replica.onMessage(message({ ...common, ...previous, entries: [entry] }));
    this.#settle();
    this.replica.onMessage(message({ ...common, index, logTerm: term(1), commit: index }));
    this.#settle();
  }

  /** Enough for a snapshot to be due. */
  fill(): void {
    for (let i = 0; i < 3; i++) this.hear({ kind: "noop", data: "x".repeat(SNAPSHOT_BYTES / 2) });
  }

  #settle(): void {
    for (let left = 10; left > 0; left--)
      for (const effect of this.replica.drain().effects) {
        if (effect.kind === "persist") this.replica.onPersisted(effect.write);
        if (effect.kind === "compact") this.cuts.push(effect);
      }
  }
}

test("the log is cut again and again, and in memory only when the disk has the snapshot that stands for it", () => {
  const follower = new Follower();
  const { replica } = follower;
  follower.fill();
  const [first] = follower.cuts;
  assert.ok(first !== undefined);
  assert.equal(replica.status().firstIndex, 1);
  replica.onCompacted(logIndex(first.keepFrom - 1));
  assert.equal(replica.status().firstIndex, first.keepFrom);
  follower.fill();
  assert.equal(follower.cuts.length, 2);
});

test("a change of the members that the state refuses is not made, one that it takes stands in the next snapshot", () => {
  const follower = new Follower();
  const { replica } = follower;
  const remove = { kind: "member_remove", node: nodeId(3), by: "ann" } as const;
  follower.hear(remove);
  assert.deepEqual(
    replica.configuration.voters,
    [1, 2, 3],
    "there is no document yet, and so no member to remove",
  );
  follower.hear({ kind: "configure", config: document, hash: "h", disks: ["a", "b", "c"] });
  follower.hear(remove);
  assert.deepEqual(replica.configuration.voters, [1, 2]);
  // The document alone was enough for the first one.
  replica.onCompacted(logIndex(1));
  follower.fill();
  assert.deepEqual(follower.cuts.at(-1)?.snapshot.confState.voters, [1, 2]);
});

/** A witness that is its whole cluster, as its leader, with its first entry applied. */
function leaderAlone(): Replica {
  const self = witnessId("w-a");
  const replica = new Replica(
    {
      self,
      document: [self],
      electionTick: 10,
      heartbeatTick: 1,
      seed: 1,
      release: THIS_RELEASE,
      snapshotBytes: 1 << 30,
      keepEntries: 1,
    },
    {
      kind: "restored",
      monoMs: 0,
      hardState: { term: term(1), vote: NO_NODE, commit: logIndex(0) },
      base: { index: logIndex(0), term: term(0) },
      entries: [],
      snapshot: null,
      adopted: { node: nodeId(1), bootstrap: [self], founders: [] },
      disk: "disk",
      recovering: null,
    },
  );
  for (let i = 0; i < 25; i++) {
    replica.tick();
    persistAll(replica);
  }
  assert.equal(replica.status().state, "StateLeader");
  return replica;
}

/** Drains until nothing is left, on a disk that writes at once. Returns what was applied. */
function persistAll(replica: Replica): AppliedEntry[] {
  const seen: AppliedEntry[] = [];
  for (let left = 10; left > 0; left--) {
    const { effects, applied } = replica.drain();
    seen.push(...applied);
    for (const effect of effects) if (effect.kind === "persist") replica.onPersisted(effect.write);
  }
  return seen;
}

function noop(data: string): Parameters<Replica["propose"]>[0] {
  return { atMs: 0, wallMs: 0, leader: witnessId("w-a"), request: data, command: { kind: "noop", data } };
}

test("what a leader proposes at one time is one entry, and each of its commands is applied, in order", () => {
  const replica = leaderAlone();
  const { appliedIndex } = replica.state;
  const told = ["a", "b", "c"].map((data) => replica.propose(noop(data)));
  const applied = persistAll(replica);
  assert.deepEqual(
    applied.map(({ index, envelope }) => `${index - appliedIndex} ${envelope?.request}`),
    ["1 a", "1 b", "1 c"],
  );
  for (const result of told) assert.equal(result.kind === "accepted" && result.index, appliedIndex + 1);
});

test("whatever else is asked of Raft or said to it comes after the commands that were proposed before", () => {
  const replica = leaderAlone();
  const { lastIndex } = replica.status();
  replica.propose(noop("a"));
  assert.equal(replica.status().lastIndex, lastIndex + 1);
  replica.propose(noop("b"));
  replica.tick();
  replica.propose(noop("c"));
  assert.deepEqual(
    persistAll(replica).map(({ index }) => index - lastIndex),
    [1, 2, 3],
  );
});

test("commands past the size of an entry go into the next one, and none that was accepted is lost to the bound on what is uncommitted", () => {
  const replica = leaderAlone();
  const { appliedIndex } = replica.state;
  const results = Array.from({ length: 500 }, () => replica.propose(noop("x".repeat(10_000))));
  const accepted = results.filter(({ kind }) => kind === "accepted");
  assert.ok(accepted.length > 100 && accepted.length < results.length);
  const applied = persistAll(replica);
  assert.equal(applied.length, accepted.length);
  assert.deepEqual(
    applied.map(({ index }) => index),
    accepted.map((result) => result.kind === "accepted" && result.index),
  );
  assert.equal((applied.at(-1)?.index ?? 0) - appliedIndex, Math.ceil(accepted.length / 3));
});
