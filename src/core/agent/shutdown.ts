/**
 * Keeps the host's shutdown waiting while the leader moves its groups away, or drops it from the synced sites. The
 * agent only says that it is shutting down, and cannot tell why nothing moves, so every wait has a limit.
 *
 * Safety does not depend on the wait: a host that shuts down too early is a failed site like any other.
 */
import type { SiteId } from "../base/ids.js";
import type { AgentGroupReply, AgentReply } from "../model/agents/agent.js";
import type { ShutdownStage } from "../model/agents/shutdown.js";
import type { AgentContext } from "./agent-context.js";

/** The longest that a shutdown waits for moves. Unit: ms. */
export const SHUTDOWN_WAIT_MS = 60_000;
/** How long it waits for a leader, or for a move to begin. This outlasts an election. Unit: ms. */
export const SHUTDOWN_PATIENCE_MS = 5_000;
/** Time for the primary to stop waiting for this standby, or for the last report to arrive. Unit: ms. */
const LINGER_MS = 500;

export class Shutdown {
  readonly #context: AgentContext;
  readonly #site: SiteId;
  #stage: ShutdownStage | undefined;
  /** The first report that mentions the shutdown. */
  #firstSeq = 0;
  #limitMonoMs = 0;
  /** When the present stage ends, unless something extends it. */
  #untilMonoMs = 0;
  #isOver = false;

  constructor(site: SiteId, context: AgentContext) {
    this.#site = site;
    this.#context = context;
  }

  /** Undefined: the host is not shutting down. */
  get stage(): ShutdownStage | undefined {
    return this.#stage;
  }

  begin(nextSeq: number, monoMs: number): void {
    if (this.#stage !== undefined) return;
    this.#stage = "waiting";
    this.#firstSeq = nextSeq;
    this.#limitMonoMs = monoMs + SHUTDOWN_WAIT_MS;
    this.#untilMonoMs = monoMs + SHUTDOWN_PATIENCE_MS;
    this.#context.isReportDue = true;
  }

  /** A move may have been decided just before the leader heard `proceeding`, so that stage waits for moves too. */
  onReply({ seq, groups }: AgentReply, monoMs: number): void {
    if (this.#stage === undefined) return;
    const isNeeded = ({ held, data }: AgentGroupReply): boolean =>
      held !== null || data?.source?.synced.includes(this.#site) === true;
    if (groups.some(({ isMoving }) => isMoving))
      this.#waitUntil(Math.min(this.#limitMonoMs, monoMs + SHUTDOWN_PATIENCE_MS));
    else if (seq >= this.#firstSeq && !groups.some(isNeeded))
      this.#untilMonoMs = Math.min(this.#untilMonoMs, monoMs + LINGER_MS);
  }

  /** `isStopping`: a stop of services is under way. `held`: the groups whose tickets are still here. */
  update(monoMs: number, isStopping: boolean, held: readonly string[]): void {
    if (this.#stage === undefined || this.#isOver) return;
    if (this.#stage === "proceeding" && isStopping) this.#waitUntil(monoMs + LINGER_MS);
    if (monoMs < this.#untilMonoMs) return;
    if (this.#stage === "proceeding") {
      this.#isOver = true;
      return this.#context.emit({ kind: "let_shut_down" });
    }
    this.#stage = "proceeding";
    this.#context.isReportDue = true;
    if (held.length === 0) return;
    this.#waitUntil(monoMs + LINGER_MS);
    const message = `this host shuts down although it is still the primary of ${held.join(", ")}: \`pointsman status\` says why nothing has taken over`;
    this.#context.warn("shutdown_as_primary", message);
  }

  #waitUntil(monoMs: number): void {
    this.#untilMonoMs = Math.max(this.#untilMonoMs, monoMs);
  }
}
