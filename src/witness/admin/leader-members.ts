/**
 * Fetches the leader's report of the members on a follower. Only the leader knows their progress, and a caller
 * at the local socket has no login with which to ask it.
 */
import { randomUUID } from "node:crypto";
import type { WitnessId } from "../../core/base/ids.js";
import type { AdminResponse, MembersReport } from "../../core/model/admin.js";
import type { MembersMessage } from "../../core/model/members.js";
import { adminMethod } from "../../protocol/admin/proto.js";
import { membersReport } from "../../protocol/admin/wire-members.js";

const TIMEOUT_MS = 1000;

type Send = (to: WitnessId, message: MembersMessage) => void;

export class LeaderMembers {
  readonly #send: Send;
  readonly #ownReport: () => Promise<AdminResponse>;
  readonly #waiting = new Map<string, (report: Uint8Array) => void>();

  constructor(send: Send, ownReport: () => Promise<AdminResponse>) {
    this.#send = send;
    this.#ownReport = ownReport;
  }

  /** The leader's report, or `own` if no readable one arrives in time. */
  async fetch(own: MembersReport): Promise<MembersReport> {
    const { leader, witness } = own;
    if (leader === null || leader === witness) return own;
    const id = randomUUID();
    try {
      const bytes = await new Promise<Uint8Array>((resolve, reject) => {
        this.#waiting.set(id, resolve);
        setTimeout(reject, TIMEOUT_MS).unref();
        this.#send(leader, { kind: "members_request", id });
      });
      const report = membersReport.decode(adminMethod("Members").responseDeserialize(Buffer.from(bytes)));
      return report.witness === leader ? report : own;
    } catch {
      return own;
    } finally {
      this.#waiting.delete(id);
    }
  }

  async onMessage(from: WitnessId, message: MembersMessage): Promise<void> {
    if (message.kind === "members_answer") return this.#waiting.get(message.id)?.(message.report);
    const response = await this.#ownReport();
    if (response.kind !== "members") return;
    const report = adminMethod("Members").responseSerialize(membersReport.encode(response.report));
    this.#send(from, { kind: "members_answer", id: message.id, report });
  }
}
