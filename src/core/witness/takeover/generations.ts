/**
 * How a witness passes from one generation of its cluster to the next (model/takeover.ts).
 *
 * It takes a new node id, durably and before anything else. From then on it neither leads nor votes nor acknowledges
 * under the old one, so it has no part in any further lease of the old generation. The new leader's first message has
 * the same effect (`Replica.renames`), and its snapshot then replaces the log.
 */

import type { NodeId, WitnessId } from "../../base/ids.js";
import { lookup } from "../../model/group.js";
import type { State } from "../../model/state.js";
import { formerVoters } from "../../model/takeover.js";
import { SKIPPED_NODE_IDS } from "../../state-machine/restore.js";
import type { BootstrapDriver } from "../members/bootstrap-driver.js";
import type { WitnessContext } from "../witness-context.js";

export class Generations {
  readonly #context: WitnessContext;
  readonly #bootstrap: Pick<BootstrapDriver, "adopt">;
  #sentAtMonoMs = Number.NEGATIVE_INFINITY;
  /** Drains Raft, and acts on a change of role. */
  readonly settle: () => void;

  constructor(context: WitnessContext, bootstrap: Pick<BootstrapDriver, "adopt">, settle: () => void) {
    this.#context = context;
    this.#bootstrap = bootstrap;
    this.settle = settle;
  }

  /** Not null between generations: this witness has its new node id, but not the new state. */
  get whyNotVoting(): string | null {
    const { raft, state, self } = this.#context;
    if (state.config === null || raft.adopted.node < state.nextNode + SKIPPED_NODE_IDS) return null;
    return `${self} is superseded by a takeover, and waits for the witness that took over. If this lasts, repair the link to it. If no witness has completed the takeover, repeat it, or replace ${self} with an empty data directory`;
  }

  /** Makes this witness the only voter of that state. Call `settle` before computing it. */
  found(state: State): void {
    this.#bootstrap.adopt(this.#context.raft.found(state));
    this.settle();
  }

  /** Tells the witnesses that the leader has not reached since the takeover, in case only this one can reach them. */
  onTick(): void {
    const { state, self, isLeader, monoMs, timings } = this.#context;
    if (state.takeover === undefined || isLeader || monoMs - this.#sentAtMonoMs < timings.heartbeatMs) return;
    this.#sentAtMonoMs = monoMs;
    for (const { witness, node, disk } of formerVoters(state))
      if (disk === null && witness !== self) this.#context.send(witness, { kind: "superseded", node });
  }

  /** A witness of a newer generation says that this one is `node` there. */
  onSuperseded(from: WitnessId, node: NodeId): void {
    const { raft } = this.#context;
    this.settle();
    if (!raft.canBecome(node)) return;
    this.#bootstrap.adopt(raft.rename(node));
    this.settle();
    const message = `${from} reports a takeover: this witness no longer leads or votes, and waits for the new leader`;
    this.#context.warn("superseded", message);
  }

  /** A snapshot has replaced the state. What a superseded generation decided survives only in these warnings. */
  onInstalled(before: State, after: State): void {
    const { raft, clock, monoMs } = this.#context;
    if (before.takeover?.generation === after.takeover?.generation) return;
    clock.restart(after.clusterTimeMs, monoMs);
    if (raft.voters.every((node) => node === raft.adopted.node)) return raft.node.campaign();
    if (before.config === null) return;
    this.#context.warn("superseded", "another witness has taken over: this one has rejoined it as a learner");
    for (const { id, ticket } of Object.values(before.groups)) {
      if (ticket.site === null || ticket.site === lookup(after.groups, id)?.ticket.site) continue;
      const message = `for this witness, site ${ticket.site} was primary of ${id} until now: check that site for writes that the new primary lacks`;
      this.#context.warn("superseded", message);
    }
  }
}
