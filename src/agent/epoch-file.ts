/**
 * The agent's durable state: the highest epochs of each group (core/agent/contract.ts). One small file, replaced
 * atomically.
 *
 * An agent requests a lease, and runs a hook, only under an epoch that is on its disk, so every later process also
 * rejects a stale order. A host with a blank disk starts from nothing; it is protected by the witnesses, whose replies
 * need a majority. An unreadable file is therefore reported and ignored, and does not keep a site from serving.
 */

import { rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { afterRenaming, mayStartBypassed } from "../core/agent/bypass.js";
import type { GroupMemory, Memory } from "../core/agent/contract.js";
import { epoch, isCount } from "../core/base/ids.js";
import type { PeerAgent } from "../core/model/agents/agent.js";
import { lookup as ownValue } from "../core/model/group.js";
import { isObject } from "../core/model/log/shape.js";
import { StorageError, storageError } from "../format/storage-error.js";
import { ensureDirectory, exists, readBytes, replaceFile } from "../io/files.js";
import { EPOCHS_BYTES_MAX } from "../io/limits/host.js";
import { EPOCH_FILE_NAME, joiningPath } from "./host/systemd/service-deadline.js";

/** Where an agent with this data directory keeps its epochs. */
export function epochPath(directory: string): string {
  return join(directory, EPOCH_FILE_NAME);
}

/** Where the operator moves the file of an agent that gets a new name or cluster (docs/incidents/restore.md). */
export function setAsidePath(path: string): string {
  return `${path}.old`;
}

/** The groups whose gates the leader has let this host bypass. Writes nothing; none if the file cannot be read. */
export async function ungatedGroups(directory: string, owner: Owner): Promise<readonly string[]> {
  const read = await readEpochs(epochPath(directory), owner).catch(() => null);
  return Object.entries(read?.memory ?? {}).flatMap(([group, { ungated }]) =>
    ungated === true ? [group] : [],
  );
}

/** Those of the groups whose gates have never taken effect on this host. */
export async function newGroups(
  directory: string,
  owner: Owner,
  names: readonly string[],
): Promise<readonly string[]> {
  const { memory } = await readEpochs(epochPath(directory), owner);
  const known = Object.entries(memory);
  if (known.length === 0 && !(await exists(epochPath(directory)))) return names;
  // An empty memory is a damaged one, or a standby's under an older release. A removed group may only be renamed.
  const isInDoubt =
    known.length === 0 || known.some(([name, one]) => !names.includes(name) && !mayStartBypassed(one));
  return names.filter((name) => {
    const own = ownValue(memory, name);
    return own === undefined ? !isInDoubt : own.ungated === true;
  });
}

/** Erases these groups. An empty file would count as damaged, so it is removed. */
export async function forgetEpochs(
  directory: string,
  owner: Owner,
  groups: readonly string[],
): Promise<void> {
  const { file, memory } = await EpochFile.read(directory, owner);
  const kept = Object.entries(memory).filter(([group]) => !groups.includes(group));
  if (kept.length === Object.keys(memory).length) return;
  if (kept.length > 0) return file.replace(Object.fromEntries(kept));
  // The file that was set aside would bring the groups back.
  for (const path of [setAsidePath(epochPath(directory)), epochPath(directory)])
    await rm(path, { force: true });
}

/** Whether the disk shows that no group has ever had a ticket here. False if the file is damaged. Writes nothing. */
export async function knowsNoTicket(directory: string, owner: Owner): Promise<boolean> {
  const { memory, notice } = await readEpochs(epochPath(directory), owner);
  return notice === null && Object.values(memory).every(mayStartBypassed);
}

export interface OpenedEpochs {
  readonly file: EpochFile;
  /** Empty on a blank disk. */
  readonly memory: Memory;
  /** What was wrong with the file, as a message; null: nothing. */
  readonly notice: string | null;
}

/** The agent that the file belongs to. */
interface Owner {
  readonly cluster: string;
  readonly agent: string;
}

export class EpochFile {
  readonly #path: string;
  readonly #owner: Owner;
  /** Groups that were removed from the agent are kept, since they may come back. */
  #known: Memory;

  private constructor(path: string, owner: Owner, known: Memory) {
    this.#path = path;
    this.#owner = owner;
    this.#known = known;
  }

  /** Rejects with a StorageError when the directory cannot be used, or belongs to another agent. */
  static async open(directory: string, owner: Owner): Promise<OpenedEpochs> {
    const opened = await EpochFile.read(directory, owner);
    // Test that it is writable now, rather than when a site has to take over.
    await opened.file.write({});
    return opened;
  }

  /** The same without a write, which would wait for the disk and could undo one of a running agent. */
  static async read(directory: string, owner: Owner): Promise<OpenedEpochs> {
    await ensureDirectory(directory);
    const path = epochPath(directory);
    const read = await readEpochs(path, owner);
    return { file: new EpochFile(path, owner, read.memory), ...read };
  }

  /** Makes them durable; one call at a time. Rejects with a StorageError. */
  write(memory: Memory): Promise<void> {
    return this.replace({ ...this.#known, ...memory });
  }

  /** The same, but any other group is forgotten. */
  async replace(all: Memory): Promise<void> {
    const each = (of: "seen" | "own"): Content["epochs"] =>
      Object.fromEntries(Object.entries(all).map(([group, epochs]) => [group, epochs[of]]));
    const marks = Object.entries(all).flatMap(([group, { ungated }]) =>
      ungated === undefined ? [] : [[group, ungated]],
    );
    const peers = Object.entries(all).flatMap(([group, one]) => (one.peers ? [[group, one.peers]] : []));
    const content: Content = {
      ...this.#owner,
      epochs: each("seen"),
      own: each("own"),
      // The lease's unit searches for these at boot (host/systemd/service-deadline.ts).
      ...(marks.length > 0 && { ungated: Object.fromEntries(marks) }),
      ...(peers.length > 0 && { peers: Object.fromEntries(peers) }),
    };
    try {
      await replaceFile(this.#path, `${JSON.stringify(content)}\n`);
    } catch (thrown) {
      throw storageError(thrown, "write the epochs", this.#path);
    }
    // Otherwise the mark would count again if this file were lost.
    for (const group of Object.keys(all).filter((one) => !Object.hasOwn(this.#known, one)))
      await rm(joiningPath(dirname(this.#path), group), { force: true }).catch(() => {});
    this.#known = all;
  }
}

/** Null: there is no such file. */
async function readText(path: string): Promise<string | null> {
  try {
    const info = await stat(path);
    // Reading a pipe would never end; anything that cannot be our file counts as damaged.
    const isOurs = info.isFile() && info.size <= EPOCHS_BYTES_MAX;
    return isOurs ? Buffer.from(await readBytes(path)).toString("utf8") : "";
  } catch (thrown) {
    if ((thrown as { code?: unknown }).code === "ENOENT") return null;
    throw storageError(thrown, "read the epochs", path);
  }
}

async function readEpochs(path: string, owner: Owner): Promise<Omit<OpenedEpochs, "file">> {
  const text = await readText(path);
  if (text === null) {
    const former = contentOf((await readText(setAsidePath(path))) ?? "");
    return { memory: former === null ? {} : afterRenaming(memoryOf(former)), notice: null };
  }
  const found = contentOf(text);
  if (found === null) {
    const notice = `${path} is damaged and is ignored: this agent starts as if its disk were new. Check the disk`;
    return { memory: {}, notice };
  }
  const isOwn = found.cluster === owner.cluster && found.agent === owner.agent;
  // One start under a wrong name leaves a file without epochs: such a file belongs to nobody.
  if (!isOwn && Object.keys({ ...found.epochs, ...found.own }).length > 0) {
    throw new StorageError(
      "STORAGE_OTHER_AGENT",
      `${path} belongs to agent ${found.agent} of cluster ${found.cluster}: give each agent a directory of its own (\`data\` in its file). If the agent was renamed, move the file to ${setAsidePath(path)}`,
    );
  }
  return { memory: memoryOf(found), notice: null };
}

function memoryOf(found: Content): Memory {
  const memory = Object.entries(found.epochs).map(([group, seen]): [string, GroupMemory] => {
    const ungated = ownValue(found.ungated ?? {}, group);
    const own = epoch(ownValue(found.own, group) ?? 0);
    const peers = ownValue(found.peers ?? {}, group);
    const bypass = { ...(typeof ungated === "boolean" && { ungated }), ...(arePeers(peers) && { peers }) };
    return [group, { seen: epoch(seen), own, ...bypass }];
  });
  return Object.fromEntries(memory);
}

interface Content {
  readonly cluster: string;
  readonly agent: string;
  /** The highest epoch that was seen. */
  readonly epochs: Readonly<Record<string, number>>;
  /** This host's own epoch, as long as there is something to undo. */
  readonly own: Readonly<Record<string, number>>;
  readonly ungated?: Readonly<Record<string, unknown>> | undefined;
  readonly peers?: Readonly<Record<string, unknown>> | undefined;
}

/** Parses the file; null if it is not in this program's format. */
function contentOf(text: string): Content | null {
  let value: Partial<Content> | null;
  try {
    value = JSON.parse(text) as Partial<Content> | null;
  } catch {
    return null;
  }
  const { cluster, agent, epochs, own = {}, ungated, peers } = value ?? {};
  if (typeof cluster !== "string" || typeof agent !== "string") return null;
  if (!areEpochs(epochs) || !areEpochs(own)) return null;
  return { cluster, agent, epochs, own, ungated, peers };
}

/** What cannot be sent is left out, rather than stop the agent later. */
function arePeers(value: unknown): value is readonly PeerAgent[] {
  const isPlain = (text: unknown): boolean => typeof text === "string" && /^[!-~]{1,300}$/.test(text);
  return (
    Array.isArray(value) &&
    value.every(
      (one) =>
        isObject(one) &&
        isPlain(one["agent"]) &&
        isPlain(one["address"] ?? "none") &&
        one["address"] !== null,
    )
  );
}

function areEpochs(value: unknown): value is Readonly<Record<string, number>> {
  return (
    typeof value === "object" &&
    value !== null &&
    !Array.isArray(value) &&
    Object.values(value).every(isCount)
  );
}
