/**
 * What `restore` and `unsafe-recover` share: the configuration that the new cluster begins with, and a new data
 * directory whose log begins after one snapshot, the restored state.
 *
 * The directory is a new disk with an id of its own, and is not bound to its node until the new cluster has a leader:
 * witnesses of the old cluster do not accept it as a member.
 */
import { InvalidArgumentError } from "commander";
import { NO_NODE } from "../../core/base/ids.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { configSourceOf } from "../../core/model/config-change.js";
import { lookup } from "../../core/model/group.js";
import type { State } from "../../core/model/state.js";
import { type RestoreOptions, restoredState, SKIPPED_EPOCHS } from "../../core/state-machine/restore.js";
import { CliError, EXIT } from "../exit-codes.js";
import { loadConfigOrThrow } from "../load-config.js";
import { recoveryError } from "./recovery-codes.js";

/** The option of both commands, with its text and default. */
export const LEAVE_OUT_EPOCHS = {
  flags: "--leave-out-epochs <n>",
  text: "skip this many epochs of each group: more than the old cluster can have used in the meantime",
  parse(text: string): number {
    const value = Number(text);
    if (!/^\d+$/.test(text) || value < 1 || value > 1_000_000_000)
      throw new InvalidArgumentError("Give a whole number from 1 to 1000000000.");
    return value;
  },
  standard: SKIPPED_EPOCHS,
} as const;

/** Reads the configuration, which must have the witness; returns it with the position of the witness. */
export async function loadNewConfig(
  file: string,
  witness: string,
): Promise<{ readonly config: ClusterConfig; readonly position: number }> {
  const config = await loadConfigOrThrow(file);
  const position = config.witnesses.findIndex(({ id }) => id === witness);
  if (position < 0) {
    const known = config.witnesses.map(({ id }) => id).join(", ");
    throw new CliError(
      EXIT.config,
      "unknown_witness",
      `${file} has no witness ${witness}; give --witness one of: ${known}`,
    );
  }
  return { config, position };
}

/** Refuses a configuration that the first leader could not replicate over the saved one. `show` prints that. */
export function requireNewer(
  file: string,
  config: ClusterConfig,
  state: State,
  where: string,
  show: string,
): void {
  const version = state.config?.version ?? 0;
  const enabled = config.groups.find(
    ({ id, mode }) => mode === "observe" && lookup(state.groups, id)?.ticket.site != null,
  );
  // Merely raising the version of such a file would drop the agents and receivers that were added since.
  const isBehind = configSourceOf(state) === "cluster" && config.version < version;
  if (enabled !== undefined || isBehind) {
    const why =
      enabled === undefined ? `it has version ${config.version}` : `${enabled.id} no longer observes`;
    throw recoveryError(
      "restore_version",
      `${file} is outdated (${why}): start from the output of ${show}, and raise its version to ${version + 1} or more`,
    );
  }
  if (config.version > version) return;
  throw recoveryError(
    "restore_version",
    `${file} has version ${config.version}, and ${where} has version ${version}: raise it to ${version + 1} or more`,
  );
}

/** Creates the data directory of one member of the new cluster. The directory must be empty or absent. */
export async function makeDirectory(
  directory: string,
  position: number,
  state: State,
  restoring: RestoreOptions,
): Promise<void> {
  const { config, index } = restoring;
  const node = restoring.nodes[position] ?? restoring.nextNode;
  const { openStorage } = await import("../../witness/storage/storage.js");
  const identity = { cluster: config.cluster, witness: config.witnesses[position]?.id ?? "" };
  const place = { index, term: restoring.term };
  const confState = {
    voters: restoring.nodes,
    learners: [],
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  };
  await storageErrors(async () => {
    const { storage } = await openStorage({ directory, identity });
    try {
      await storage.adopt({ node, bootstrap: [], founders: [] });
      await storage.append({
        hardState: { term: place.term, vote: NO_NODE, commit: index },
        entries: [],
        snapshot: { ...place, confState, data: restoredState(state, restoring) },
      });
    } finally {
      await storage.close();
    }
  });
}

/** Runs `body`, and converts a `StorageError` to a `CliError` with the same code. */
export async function storageErrors<T>(body: () => Promise<T>): Promise<T> {
  const { StorageError } = await import("../../format/storage-error.js");
  try {
    return await body();
  } catch (thrown) {
    if (!(thrown instanceof StorageError)) throw thrown;
    throw new CliError(EXIT.storage, thrown.code, thrown.message);
  }
}
