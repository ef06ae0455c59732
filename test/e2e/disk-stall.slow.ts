/**
 * A disk that stands still under a process that lives, with real processes and a real file system that is frozen: the
 * leader hands over, the group goes on, and the stalled witness says what is the matter and catches up afterwards.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { type FrozenDisk, mountFrozenDisk } from "../support/frozen-disk.js";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { Cluster } from "./harness/cluster.js";
import { GROUP, type WitnessName } from "./harness/document.js";
import { ON_LOOPBACK } from "./harness/machine.js";

/** As in the document of the tests. */
const ELECTION_MS = 2000;
/** The witness whose disk stands still. Not the one beside the primary, which gives the lead away by itself. */
const STALLED = "w-c";
const OTHERS: readonly WitnessName[] = ["w-a", "w-b"];

test("the disk of a witness stands still under load, first the leader's, then a follower's", {
  timeout: 300_000,
}, async (t) => {
  const disk = mountFrozenDisk(t);
  if (disk === null) return;
  const cluster = await Cluster.start({
    machines: ON_LOOPBACK,
    embeddedDns: true,
    dataOf: { [STALLED]: `${disk.path}/data` },
  });
  t.after(() => cluster.destroy());
  try {
    await play(t, cluster, disk);
  } catch (error) {
    process.stderr.write(`${await cluster.tails()}\n`);
    throw error;
  } finally {
    // Before anything else: nothing that writes to it can be ended while it is frozen.
    disk.thaw();
  }
});

async function play(t: TestContext, cluster: Cluster, disk: FrozenDisk): Promise<void> {
  await cluster.settled("w-b", "a");
  await cluster.calm("w-b");

  await act(
    t,
    "an idle follower's disk stands still: the group is not ready until it writes again",
    async () => {
      const readiness = async () => (await cluster.status("w-b")).groups[0]?.readiness;
      await cluster.lead("w-b");
      await until("the group is ready", async () => (await readiness())?.state === "ready");
      disk.freeze();
      await until("readiness names the disk", async () =>
        /: the disk of w-c /.test((await readiness())?.obstacles[0]?.message ?? ""),
      );
      disk.thaw();
      await until("the group is ready again", async () => (await readiness())?.state === "ready");
    },
  );

  await act(t, "the leader's disk stands still: another one leads, and the group goes on", async () => {
    await cluster.lead(STALLED);
    const lines = (await cluster.logLines(STALLED)).length;
    disk.freeze();
    // The first write that hangs; what becomes of it is for the next leader to say.
    const lost = cluster
      .ask(STALLED, { kind: "hold", group: GROUP, by: "e2e", reason: "to a stalled disk" }, 30_000)
      .catch(String);
    const next = await cluster.leader(OTHERS);
    await said(cluster, /has not finished a write for \d+ ms/, lines);
    await accepted(cluster, next, "while the disk of the other one stands still");
    const { raft } = await cluster.status(STALLED);
    assert.notEqual(raft.role, "leader", "it lives, answers, and does not lead");
    assert.ok((raft.disk.stalledMs ?? 0) > ELECTION_MS, JSON.stringify(raft.disk));
    t.diagnostic(`the write to the stalled leader ended as ${JSON.stringify(await lost)}`);
    disk.thaw();
    await caughtUp(cluster);
  });

  await act(t, "a follower's disk stands still: writes go on, and it stands out in the status", async () => {
    const leader = "w-b";
    await cluster.lead(leader);
    const lines = (await cluster.logLines(STALLED)).length;
    disk.freeze();
    await accepted(cluster, leader, "while the disk of a follower stands still");
    await said(cluster, /has not finished a write for \d+ ms/, lines);
    await until("the leader reports it as slow, and nobody as silent", async () => {
      const { peers } = (await cluster.status(await cluster.leader(OTHERS))).raft;
      const slow = peers.filter(({ slowMs }) => slowMs !== null).map(({ witness }) => witness);
      assert.deepEqual(slow, [STALLED], JSON.stringify(peers));
      return peers.every(({ silentMs }) => silentMs === null);
    });
    await accepted(cluster, leader, "and still");
    disk.thaw();
    await caughtUp(cluster);
    await said(cluster, /the disk writes again/, lines);
    await cluster.kill(STALLED);
    await until("dead is not slow", async () => {
      const gone = (await cluster.status(await cluster.leader())).raft.peers.find(
        ({ witness }) => witness === STALLED,
      );
      return gone !== undefined && gone.silentMs !== null && gone.slowMs === null;
    });
  });
}

/** The group is put on hold through that witness. */
async function accepted(cluster: Cluster, via: string, reason: string): Promise<void> {
  await until(`a hold "${reason}" is accepted`, async () => {
    const answer = await cluster.ask(via, { kind: "hold", group: GROUP, by: "e2e", reason });
    if (answer.kind !== "accepted") throw new Error(JSON.stringify(answer));
    return true;
  });
}

/** The stalled witness has logged such a `disk_stalled` after so many lines. */
async function said(cluster: Cluster, words: RegExp, lines: number): Promise<void> {
  await until(`${STALLED} says ${words}`, async () => {
    const told = (await cluster.logLines(STALLED)).slice(lines);
    return told.some((line) => line["code"] === "disk_stalled" && words.test(String(line["msg"])));
  });
}

/** All follow one leader and have one history. */
async function caughtUp(cluster: Cluster): Promise<void> {
  await cluster.leader();
  await until("all have the same history", async () => {
    const [first, ...others] = await Promise.all(cluster.witnesses.map(({ id }) => cluster.history(id)));
    return others.every((history) => JSON.stringify(history) === JSON.stringify(first));
  });
}
