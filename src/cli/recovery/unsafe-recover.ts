/**
 * Turns the data directory of one surviving witness into a single-witness cluster, when a majority is permanently lost.
 *
 * No guarantees remain: whatever the lost witnesses committed without this one is gone, and the tail of this log may or
 * may not have been committed. The tail is kept unless `committedOnly` is set, since it may hold an acknowledged write.
 * Uncommitted entries are harmless, because all groups are put on hold and their epochs are advanced.
 *
 * The order ensures that a crash loses nothing: take the lock; read a copy, never the directory itself; complete the
 * new directory beside it; rename the old one; give the new one the old name.
 */
import { chmod, cp, lstat, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { nodeId, type Term, term, witnessId } from "../../core/base/ids.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { EMPTY_STATE, type State } from "../../core/model/state.js";
import { indexAfterRestore, SKIPPED_NODE_IDS } from "../../core/state-machine/restore.js";
import { replayLog } from "../../core/witness/replica/replay-log.js";
import type { StartupState } from "../../format/startup-state.js";
import { plural } from "../../text/words.js";
import { pathExists } from "../path-exists.js";
import { loadNewConfig, makeDirectory, requireNewer, storageErrors } from "./new-directory.js";
import { giveToOwnerOf, withSudoHint } from "./owner.js";
import { recoveryError } from "./recovery-codes.js";

export interface RecoverOptions {
  /** The survivor's directory. */
  readonly data: string;
  readonly witness: string;
  readonly config: string;
  readonly cluster: string;
  readonly committedOnly: boolean;
  readonly leaveOutEpochs: number;
  /** False: nothing is changed. */
  readonly iAcceptDataLoss: boolean;
}

/** What the survivor's directory holds. */
export interface Survivor {
  readonly state: State;
  readonly recovering: StartupState["recovering"];
  readonly summary: {
    readonly lastIndex: number;
    readonly lastTerm: number;
    /** The highest that this witness knows of. */
    readonly term: Term;
    readonly commit: number;
    readonly uncommitted: number;
    /** Of the uncommitted ones. */
    readonly kept: number;
  };
}

interface Recovered {
  readonly summary: Survivor["summary"];
  readonly data: string;
  /** Where the old directory is now. */
  readonly kept: string;
  readonly index: number;
  readonly node: number;
}

/** Calls `onFound` with the directory's contents before anything is changed. Throws `CliError` on a refusal. */
export async function recover(
  options: RecoverOptions,
  onFound: (survivor: Survivor) => void,
): Promise<Recovered> {
  const { config, position } = await loadNewConfig(options.config, options.witness);
  requireSurvivorAlone(config, options);
  const data = resolve(options.data);
  const kept = `${data}.before-recover`;
  const fresh = `${data}.recovering`;
  await requireData(data, kept);
  const { lockDirectory } = await import("../../witness/storage/log-store.js");
  const lockPath = join(data, "lock");
  // Even a failed attempt writes files there. A failure to hand them over must not hide why it failed.
  const lock = await storageErrors(() => lockDirectory(lockPath)).finally(() =>
    giveToOwnerOf(data, lockPath).catch(() => undefined),
  );
  try {
    const saved = await readCopy(data, options);
    const survivor = inspectSaved(saved, options);
    const { state, summary } = survivor;
    requireNewer(
      options.config,
      config,
      state,
      data,
      "`pointsman config show` (start this witness for that)",
    );
    onFound(survivor);
    if (!options.iAcceptDataLoss) {
      throw recoveryError(
        "recover_not_accepted",
        "nothing was changed. Make sure that no other witness of this cluster can ever come back with its old data; then run this again with --i-accept-data-loss",
      );
    }
    const node = saved.adopted?.node ?? nodeId(1);
    const dropped = summary.uncommitted - summary.kept;
    await rm(fresh, { recursive: true, force: true });
    await makeDirectory(fresh, position, state, {
      config,
      nodes: [node],
      nextNode: nodeId(Math.max(state.nextNode, node + 1) + SKIPPED_NODE_IDS),
      index: indexAfterRestore(state),
      term: term(summary.term + 1),
      by: witnessId(options.witness),
      wallMs: Date.now(),
      skippedEpochs: options.leaveOutEpochs,
      what:
        `recovered from ${options.witness} alone at log index ${state.appliedIndex}, its majority lost` +
        (dropped === 0 ? "" : ` and ${plural(dropped, "entry", "entries")} dropped`),
    });
    await chmod(fresh, (await stat(data)).mode);
    await giveToOwnerOf(data, fresh);
    await exchange(data, fresh, kept);
    return { summary, data, kept, index: state.appliedIndex, node };
  } finally {
    await lock.close();
    await rm(fresh, { recursive: true, force: true });
  }
}

function requireSurvivorAlone(
  config: ClusterConfig,
  { cluster, config: file, witness }: RecoverOptions,
): void {
  if (cluster !== config.cluster) {
    throw recoveryError(
      "recover_cluster",
      `--cluster is ${cluster}, but ${file} names the cluster ${config.cluster}: is it the right directory and the right configuration?`,
    );
  }
  const others = config.witnesses.map(({ id }) => id).filter((id) => id !== witness);
  if (others.length === 0) return;
  throw recoveryError(
    "recover_witnesses",
    `${file} lists ${others.join(", ")} besides ${witness}: remove them from \`witnesses\`; you add them again later`,
  );
}

async function requireData(data: string, kept: string): Promise<void> {
  await stat(join(data, "identity.json")).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "EACCES") throw recoveryError("recover_directory", withSudoHint(error));
  });
  const keptIsThere = await pathExists(kept);
  if (!(await pathExists(join(data, "identity.json")))) {
    const hint = keptIsThere
      ? `. An earlier recovery was interrupted: rename ${kept} to ${data}, and run this again`
      : "";
    throw recoveryError(
      "recover_no_data",
      `${data} has no identity.json, so it is not the data directory of a witness: correct --data${hint}`,
    );
  }
  if (keptIsThere)
    throw recoveryError("recover_kept", `${kept} is still there from an earlier recovery: move it elsewhere`);
}

/** The directory's contents, read from a copy: opening the storage may repair it, which would destroy evidence. */
async function readCopy(data: string, { cluster, witness }: RecoverOptions): Promise<StartupState> {
  const { openStorage } = await import("../../witness/storage/storage.js");
  const copy = `${data}.recover-copy`;
  const lock = join(data, "lock");
  try {
    await rm(copy, { recursive: true, force: true });
    // A witness that was killed leaves its admin socket behind, and a socket cannot be copied.
    const filter = async (from: string): Promise<boolean> => from !== lock && !(await lstat(from)).isSocket();
    await cp(data, copy, { recursive: true, filter }).catch((error: Error) => {
      throw recoveryError("recover_directory", `cannot copy ${data} to ${copy}: ${withSudoHint(error)}`);
    });
    return await storageErrors(async () => {
      const { storage, restored } = await openStorage({ directory: copy, identity: { cluster, witness } });
      await storage.close();
      return restored;
    });
  } finally {
    await rm(copy, { recursive: true, force: true });
  }
}

function inspectSaved(saved: StartupState, { committedOnly }: RecoverOptions): Survivor {
  const { hardState, entries, snapshot, base, recovering } = saved;
  const start = snapshot?.data;
  const last = entries.at(-1) ?? base;
  const taken = committedOnly ? entries.filter(({ index }) => index <= hardState.commit) : entries;
  if (start === undefined && taken.length === 0)
    throw recoveryError(
      "recover_empty",
      "the log is empty, so nothing can be recovered: start a new cluster",
    );
  const state = replayLog(start ?? EMPTY_STATE, taken);
  if ("error" in state)
    throw recoveryError(
      "recover_unreadable",
      `${state.error}: use the release that wrote it, or --committed-only`,
    );
  if (state.config === null)
    throw recoveryError(
      "recover_empty",
      "the log holds no configuration yet, so nothing can be recovered: start a new cluster",
    );
  const uncommitted = entries.filter(({ index }) => index > hardState.commit).length;
  const summary = {
    lastIndex: last.index,
    lastTerm: last.term,
    term: term(Math.max(hardState.term, last.term)),
    commit: hardState.commit,
    uncommitted,
    kept: committedOnly ? 0 : uncommitted,
  };
  return { state, recovering, summary };
}

/** The new directory takes the place and the name of the old one. */
async function exchange(data: string, fresh: string, kept: string): Promise<void> {
  const { syncDirectory } = await import("../../io/files.js");
  try {
    await rename(data, kept);
  } catch (thrown) {
    throw recoveryError(
      "recover_directory",
      `nothing was changed: cannot rename ${basename(data)} to ${basename(kept)} in ${dirname(data)}: ${(thrown as Error).message}. ` +
        "If it is a mount point, move its content into a directory below it, and name that directory with --data",
    );
  }
  try {
    await rename(fresh, data);
  } catch (thrown) {
    await rename(kept, data);
    throw recoveryError(
      "recover_directory",
      `nothing was changed: cannot rename ${fresh}: ${(thrown as Error).message}`,
    );
  }
  await syncDirectory(dirname(data));
}
