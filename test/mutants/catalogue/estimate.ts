/** Family ES: the failover times that `status` predicts. */
import { type Mutant, witness } from "../mutant.js";

function bug(id: string, what: string, name: string, find: string, replacement: string): Mutant {
  const edits = [witness("status/outage", find, replacement)];
  return { id, what, from: "own", breaks: "Estimate", scenario: { file: "sim/estimate", name }, edits };
}

export const ESTIMATE: readonly Mutant[] = [
  bug(
    "ES1",
    "the wait for a lost site counts towards the next killed service",
    "long to stop",
    "one.fenceMs >= waitedOutMs",
    "false",
  ),
  bug(
    "ES2",
    "a closed connection is expected to go unnoticed until the next probe",
    "rare probes",
    "checkSpecOf(probe).keepsConnection",
    "false",
  ),
  bug("ES3", "the worst case is only the typical time", "dns", "totalWithElectionMs + failsafeMs", "0"),
];
