/**
 * The file in which a process leaves its handover state (core/agent/handover-state.ts) for the next one.
 *
 * The state names the turn that its writer left in the kernel, and every new process replaces that turn before it does
 * anything else. So the state counts at most once, whatever happens to this file, and needs neither syncing nor
 * deleting.
 */
import { readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type HandoverState, isHandoverState } from "../core/agent/handover-state.js";
import { count, list, orNull, shape, text } from "../core/model/log/shape.js";
import { storageError } from "../format/storage-error.js";
import { HANDOVER_BYTES_MAX } from "../io/limits/host.js";
import type { HostHandover } from "./host/contract.js";

const NAME = "handover.json";
/** Raise it when a field changes its meaning: a file in another format is ignored. */
const FORMAT = 1;

/** The agent that the handover state belongs to. */
interface Owner {
  readonly cluster: string;
  readonly agent: string;
  readonly site: string;
  readonly dataDir: string;
}

export interface SavedHandover {
  readonly host: HostHandover;
  /** The core's handover state (`note` is the stored name). */
  readonly note: HandoverState;
}

const hostHandover = shape<HostHandover>({
  turn: count,
  watchdog: orNull(text),
  bird: list(shape<HostHandover["bird"][number]>({ socket: text, protocol: text })),
});

/** Throws if the disk refuses it. */
export function saveHandover(owner: Owner, saved: SavedHandover): void {
  const path = join(owner.dataDir, NAME);
  writeFileSync(`${path}.new`, `${JSON.stringify({ ...heading(owner), ...saved })}\n`, { mode: 0o600 });
  renameSync(`${path}.new`, path);
}

/** Throws a StorageError if the running agent could not save its handover state. */
export function tryDisk({ dataDir }: Owner): void {
  const path = join(dataDir, `${NAME}.trial`);
  try {
    writeFileSync(path, "\n");
    rmSync(path, { force: true });
  } catch (thrown) {
    throw storageError(thrown, "write to the data directory", dataDir);
  }
}

/** Null unless the file is this agent's, and was written under `turn`: the one that this process took over. */
export function loadHandover(owner: Owner, turn: number | null): SavedHandover | null {
  const path = join(owner.dataDir, NAME);
  try {
    const info = statSync(path);
    if (!info.isFile() || info.size > HANDOVER_BYTES_MAX) return null;
    const found = JSON.parse(readFileSync(path, "utf8")) as Record<string, unknown>;
    const { host, note } = found;
    if (Object.entries(heading(owner)).some(([key, value]) => found[key] !== value)) return null;
    if (hostHandover(host, "host") !== null || !isHandoverState(note)) return null;
    return (host as HostHandover).turn === turn ? { host: host as HostHandover, note } : null;
  } catch {
    // Without handover state the agent needs a leader once, as after a crash.
    return null;
  }
}

/** It names the boot, because a ruleset that was saved and loaded again brings its turn back. */
function heading({ cluster, agent, site }: Owner): Record<string, unknown> {
  const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  return { format: FORMAT, cluster, agent, site, boot };
}
