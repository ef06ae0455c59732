/** What a build reads out of files that an earlier one wrote, as plain data that can be compared and stored. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as epochFiles from "../../src/agent/epoch-file.js";
import type * as noteFiles from "../../src/agent/handover-file.js";
import type * as leftFiles from "../../src/agent/leave/record.js";
import type * as memberFiles from "../../src/agent/members-file.js";
import type { readBackup } from "../../src/client/backup-file.js";
import { witnessId } from "../../src/core/base/ids.js";
import { THIS_RELEASE } from "../../src/core/model/log/log-version.js";
import type * as replicas from "../../src/core/witness/replica/replica.js";
import type * as pinFiles from "../../src/io/tls/pins.js";
import type * as storages from "../../src/witness/storage/storage.js";
import { moduleOf } from "./contract.js";

/** A value as it comes back from JSON, bytes in base64. */
function plain(value: unknown): unknown {
  const text = JSON.stringify(value, (_, each: unknown) => {
    return each instanceof Uint8Array ? Buffer.from(each).toString("base64") : each;
  });
  return JSON.parse(text) as unknown;
}

/**
 * A witness's data directory: who it is, its hard state and log, and the state that follows. It is opened, and closed.
 */
export async function directoryContents(root: string, directory: string): Promise<unknown> {
  const { openStorage } = await moduleOf<typeof storages>(root, "witness/storage/storage.js");
  const { Replica } = await moduleOf<typeof replicas>(root, "core/witness/replica/replica.js");
  const identity = JSON.parse(readFileSync(join(directory, "identity.json"), "utf8")) as Record<
    "cluster" | "witness",
    string
  >;
  const { storage, restored } = await openStorage({ directory, identity });
  await storage.close();
  const { diskId, fresh, notices, ...disk } = restored;
  const document = restored.adopted?.bootstrap ?? [];
  const self = identity.witness as (typeof document)[number];
  const replica = new Replica(
    {
      ...{ self, document: document.length === 0 ? [self] : document },
      ...{
        electionTick: 10,
        heartbeatTick: 1,
        seed: 1,
        snapshotBytes: Number.MAX_SAFE_INTEGER,
        keepEntries: 1,
        release: THIS_RELEASE,
      },
    },
    { kind: "restored", monoMs: 0, disk: diskId, ...disk },
  );
  replica.drain();
  return plain({ identity, diskId, fresh, notices, ...disk, state: replica.state });
}

/** A backup: its header and the state in it. */
async function backupContents(root: string, file: string): Promise<unknown> {
  const backup = await moduleOf<{ readonly readBackup: typeof readBackup }>(root, "client/backup-file.js");
  return plain(await backup.readBackup(file));
}

/** What an agent keeps on its disk. */
async function agentContents(root: string, directory: string): Promise<unknown> {
  const { EpochFile } = await moduleOf<typeof epochFiles>(root, "agent/epoch-file.js");
  const owner = JSON.parse(readFileSync(join(directory, "epochs.json"), "utf8")) as {
    readonly cluster: string;
    readonly agent: string;
  };
  const { memory, notice } = await EpochFile.open(directory, { cluster: owner.cluster, agent: owner.agent });
  return plain({ memory, notice });
}

/** The witnesses that an agent reaches only over TLS. */
async function pinnedWitnesses(root: string, directory: string): Promise<unknown> {
  const { TlsPins } = await moduleOf<typeof pinFiles>(root, "io/tls/pins.js");
  const pins = await TlsPins.open(directory, assert.fail);
  return ["w-a", "w-b", "w-c"].filter((witness) => pins.has(witness));
}

/**
 * The handover state that an agent left for its successor. It counts only until a reboot, so it is dated to this boot
 * first.
 */
async function handoverNote(root: string, dataDir: string): Promise<unknown> {
  const { loadHandover } = await moduleOf<typeof noteFiles>(root, "agent/handover-file.js");
  const path = join(dataDir, "handover.json");
  const saved = JSON.parse(readFileSync(path, "utf8"));
  const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  writeFileSync(path, JSON.stringify({ ...saved, boot }));
  const { cluster, agent, site, host } = saved;
  return plain(
    loadHandover({ cluster, agent, site, dataDir }, host.turn) ?? assert.fail(`${path} is ignored`),
  );
}

/** The members that an agent has learned of. They count only for the cluster and addresses that its file named. */
async function learnedMembers(root: string, dataDir: string): Promise<unknown> {
  const { loadMembers } = await moduleOf<typeof memberFiles>(root, "agent/members-file.js");
  const path = join(dataDir, "members.json");
  const [cluster, ...addresses] = JSON.parse(readFileSync(path, "utf8")).basis.split(" ");
  const members = await loadMembers({
    cluster,
    dataDir,
    witnesses: [{ witness: witnessId("w-a"), addresses }],
  });
  return plain(members ?? assert.fail(`${path} is ignored`));
}

/** The groups that have left an agent's host, or have begun to. */
async function departures(root: string, dataDir: string): Promise<unknown> {
  const { leftGroups } = await moduleOf<typeof leftFiles>(root, "agent/leave/record.js");
  const { cluster, agent } = JSON.parse(readFileSync(join(dataDir, "epochs.json"), "utf8"));
  const left = leftGroups({ cluster, agent, dataDir });
  assert.ok(left.size > 0, `the records in ${dataDir} are ignored`);
  return plain(Object.fromEntries(left));
}

/** For each key of a sample's `contents.json`: its path in the archive, and how it is read. */
export const SAMPLE_PARTS = {
  witness: { path: "witness", read: directoryContents },
  compacted: { path: "compacted", read: directoryContents },
  restored: { path: "restored", read: directoryContents },
  backup: { path: "state.pmbackup", read: backupContents },
  agent: { path: "agent", read: agentContents },
  pins: { path: "agent", read: pinnedWitnesses },
  members: { path: "agent", read: learnedMembers },
  note: { path: "agent", read: handoverNote },
  left: { path: "agent", read: departures },
  primary: { path: "primary", read: agentContents },
  primaryNote: { path: "primary", read: handoverNote },
} as const;
