/** `pointsman restore` in the simulator: the first state of a new cluster, written to its witnesses' empty disks. */
import { NO_NODE, nodeId, term, witnessId } from "../../src/core/base/ids.js";
import type { ClusterConfig } from "../../src/core/model/config.js";
import type { State } from "../../src/core/model/state.js";
import { indexAfterRestore, restoredState, SKIPPED_EPOCHS } from "../../src/core/state-machine/restore.js";
import type { World } from "../world.js";
import { DiskWriter } from "./disk-writer.js";

/** Long enough for a writer to finish and tidy up. Unit: ms. */
const WRITE_MS = 50;

/** The witnesses must be down, and their disks wiped. */
export function restoreOnto(
  world: World,
  backup: State,
  config: ClusterConfig,
  skippedEpochs: number = SKIPPED_EPOCHS,
): void {
  const nodes = config.witnesses.map((_, at) => nodeId(at + 1));
  const place = { index: indexAfterRestore(backup), term: term(backup.appliedTerm + 1) };
  const data = restoredState(backup, {
    ...place,
    config,
    nodes,
    nextNode: nodeId(nodes.length + 1),
    by: witnessId("w-a"),
    wallMs: 0,
    skippedEpochs,
    what: "restored from a backup",
  });
  const confState = { voters: nodes, learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  const hardState = { term: place.term, vote: NO_NODE, commit: place.index };
  for (const [at, { id }] of config.witnesses.entries()) {
    const { disk, dice } = world.process(id);
    const found = disk.open();
    if (found === null) throw new Error(`the disk of ${id} cannot be used`);
    const writer = new DiskWriter(disk, found.verification, found.restored, {
      agenda: world.agenda,
      dice,
      latencyMs: () => [0, 0],
      atDisk: (work) => work(),
      fails: () => false,
    });
    writer.adopt({ node: nodeId(at + 1), bootstrap: [], founders: [] });
    const snapshot = { ...place, confState, data };
    writer.append(
      { kind: "persist", write: 0, hardState, entries: [], snapshot, release: [] },
      () => undefined,
    );
  }
  world.run(WRITE_MS);
}
