/**
 * An agent's links to the witnesses: those of its file, and the members that witnesses have named since.
 *
 * The file's addresses are always kept, because only they may work through NAT. A link that works is never replaced.
 */
import type { WitnessId } from "../../core/base/ids.js";
import type { PeerAddress } from "../../core/witness/contract.js";
import type { AgentLink } from "./agent-link.js";
import type { MemberList } from "./wire/agent-stream.js";

export class WitnessLinks {
  readonly all = new Map<WitnessId, AgentLink>();
  readonly #listed: readonly PeerAddress[];
  readonly #open: (to: PeerAddress, isLearned: boolean) => AgentLink;
  /** The addresses that each link dials, and those that it should. */
  readonly #dialled = new Map<WitnessId, string>();
  readonly #wanted = new Map<WitnessId, readonly string[]>();
  #members: MemberList = { index: 0, witnesses: [] };

  constructor(listed: readonly PeerAddress[], open: (to: PeerAddress, isLearned: boolean) => AgentLink) {
    this.#listed = listed;
    this.#open = open;
    this.learn(this.#members);
  }

  /** Returns whether the members have changed. A witness that lags behind changes nothing. */
  learn(members: MemberList): boolean {
    if (members.index < this.#members.index) return false;
    const isNews = JSON.stringify(members.witnesses) !== JSON.stringify(this.#members.witnesses);
    this.#members = members;
    this.#wanted.clear();
    for (const { witness, addresses } of [...this.#listed, ...members.witnesses])
      this.#wanted.set(witness, [...new Set([...(this.#wanted.get(witness) ?? []), ...addresses])]);
    return isNews;
  }

  sweep(nowMs: number): void {
    for (const [witness, link] of this.all) {
      if (this.#dialled.get(witness) === this.#wanted.get(witness)?.join() || link.contact(nowMs).isUp)
        continue;
      link.close("the cluster's members have changed");
      this.all.delete(witness);
    }
    for (const [witness, addresses] of this.#wanted) {
      if (this.all.has(witness)) continue;
      const isLearned = !this.#listed.some((one) => one.witness === witness);
      this.all.set(witness, this.#open({ witness, addresses }, isLearned));
      this.#dialled.set(witness, addresses.join());
    }
    for (const link of this.all.values()) link.sweep(nowMs);
  }
}
