/**
 * One contract for two disks: after any writes, compactions and installs, the simulated disk returns the same as the
 * real storage on LevelDB and files.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Dice } from "../../sim/dice.js";
import { Agenda } from "../../sim/world/agenda.js";
import { Disk } from "../../sim/world/disk.js";
import { DiskWriter } from "../../sim/world/disk-writer.js";
import { logIndex, nodeId, witnessId } from "../../src/core/base/ids.js";
import type { Adopted, StateSnapshot } from "../../src/core/witness/contract.js";
import type { StartupState } from "../../src/format/startup-state.js";
import type { AppendWrite } from "../../src/witness/storage/batch-writer.js";
import { entries, hardState, open, privateDirectory, snapshotAt } from "../witness/storage/disk.js";

/** The interface that both implement. */
interface OpenDisk {
  readonly restored: StartupState;
  append(write: AppendWrite): Promise<void>;
  compact(snapshot: StateSnapshot, keepFrom: number): Promise<void>;
  adopt(adopted: Adopted): Promise<void>;
  close(): Promise<void>;
}

async function openReal(directory: string): Promise<OpenDisk> {
  const { storage, restored } = await open(directory);
  return {
    restored,
    append: (write) => storage.append(write),
    compact: async (snapshot, keepFrom) => void (await storage.compact(snapshot, logIndex(keepFrom))),
    adopt: (adopted) => storage.adopt(adopted),
    close: () => storage.close(),
  };
}

async function openSimulated(disk: Disk): Promise<OpenDisk> {
  const found = disk.open();
  assert.ok(found !== null);
  const agenda = new Agenda();
  const writer = new DiskWriter(disk, found.verification, found.restored, {
    agenda,
    dice: new Dice(1, "disk"),
    latencyMs: () => [1, 5],
    atDisk: (work) => work(),
    fails: () => false,
  });
  const rest = (): void => {
    while (agenda.step(agenda.nowMs + 1000));
  };
  return {
    restored: found.restored,
    append: async ({ hardState: state, entries: added, snapshot = null }) => {
      writer.append(
        { kind: "persist", write: 1, hardState: state, entries: added, snapshot, release: [] },
        () => undefined,
      );
      rest();
    },
    compact: async (snapshot, keepFrom) => {
      writer.compact({ kind: "compact", snapshot, keepFrom: logIndex(keepFrom) }, () => undefined);
      rest();
    },
    adopt: async (adopted) => writer.adopt(adopted),
    close: async () => rest(),
  };
}

/** What a witness gets from either disk, without the disk IDs, which differ. */
function told({ hardState: state, entries: log, base, snapshot, adopted, recovering }: StartupState) {
  return { state, log, base: { index: base.index, term: base.term }, snapshot, adopted, recovering };
}

test("a simulated disk returns the same as LevelDB after any writes, compactions, installs and restarts", async (t) => {
  for (let history = 1; history <= 4; history++) {
    const directory = privateDirectory(t, "fast");
    const disk = new Disk("acme", witnessId("w1"), 0);
    const reopen = (): Promise<OpenDisk[]> => Promise.all([openReal(directory), openSimulated(disk)]);
    let both = await reopen();
    const dice = new Dice(history, "history");
    let now = { term: 1, last: 0, commit: 0, base: 0 };
    const terms = new Map<number, number>();
    const each = async (does: (one: OpenDisk) => Promise<void>): Promise<void> => {
      for (const one of both) await does(one);
    };
    await each((one) => one.adopt({ node: nodeId(1), bootstrap: [witnessId("w1")], founders: [] }));
    for (let step = 0; step < 40; step++) {
      const { term, last, commit, base } = now;
      const kind = dice.pick([
        "append",
        "append",
        "append",
        "commit",
        "compact",
        "install",
        "reopen",
      ] as const);
      if (kind === "append") {
        const from = dice.between(Math.max(commit, base) + 1, last + 1);
        const added = entries(from, from + dice.between(0, 4), term + 1);
        for (const entry of added) terms.set(entry.index, entry.term);
        now = { ...now, term: term + 1, last: added.at(-1)?.index ?? last };
        await each((one) => one.append({ hardState: hardState(term + 1, 1, commit), entries: added }));
      } else if (kind === "commit") {
        now = { ...now, commit: dice.between(commit, last) };
        await each((one) => one.append({ hardState: hardState(term, 1, now.commit), entries: [] }));
      } else if (kind === "compact" && commit > base) {
        const inTerm = terms.get(commit);
        if (inTerm === undefined) continue;
        const keepFrom = dice.between(base + 1, commit + 1);
        await each((one) => one.compact(snapshotAt(commit, inTerm), keepFrom));
        now = { ...now, base: keepFrom - 1 };
      } else if (kind === "install") {
        const index = last + dice.between(1, 9);
        now = { term, last: index, commit: index, base: index };
        terms.set(index, term);
        const snapshot = snapshotAt(index, term);
        await each((one) => one.append({ hardState: hardState(term, 1, index), entries: [], snapshot }));
      } else if (kind === "reopen") {
        await each((one) => one.close());
        both = await reopen();
        const [real, simulated] = both.map(({ restored }) => told(restored));
        assert.deepEqual(simulated, real, `history ${history}, step ${step}`);
      }
    }
    await each((one) => one.close());
  }
});

test("a simulated disk that lost a slot of the mirror and its log is damaged by both, and refused", async () => {
  for (const damages of [["slot", "leveldb"] as const, ["mark", "slot"] as const]) {
    const disk = new Disk("acme", witnessId("w1"), 0);
    const { append } = await openSimulated(disk);
    await append({ hardState: hardState(1, 1, 0), entries: entries(1, 3, 1) });
    for (const damage of damages) disk.damage(damage, new Dice(1, "damage"));
    assert.equal(disk.open(), null, damages.join(" and "));
  }
});
