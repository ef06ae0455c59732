/**
 * Notices that a postmaster has ended all sessions and replayed its log, as it does when one of its processes is
 * killed. That may be over between two readings, but it replaces the checkpointer, which nothing else does.
 */
import type { DataFacts } from "../../../core/model/database/data.js";
import type { Session } from "./session.js";

const CHECKPOINTER = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer';\n";
const WHY = "one of its processes was killed or had failed, which ended all sessions";

export class RecoveryWatch {
  /** Process ids. */
  #last: { readonly postmaster: number; readonly backend: number; readonly checkpointer: string } | null =
    null;
  #found: Pick<DataFacts, "recovery"> = {};

  /** `backend`: the process that has answered. Asks the server only after that has changed. Never rejects. */
  async onAnswered(
    session: Session,
    postmaster: number,
    backend: number,
  ): Promise<Pick<DataFacts, "recovery">> {
    const last = this.#last;
    if (last?.backend === backend) return this.#found;
    const checkpointer = (await session.run(CHECKPOINTER).catch(() => "")).trim();
    // The next reading asks again.
    if (checkpointer === "") return this.#found;
    if (last?.postmaster === postmaster && last.checkpointer !== checkpointer)
      this.#found = { recovery: { id: checkpointer, why: WHY } };
    this.#last = { postmaster, backend, checkpointer };
    return this.#found;
  }
}
