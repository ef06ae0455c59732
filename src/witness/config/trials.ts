/**
 * Runs a configuration trial on every witness, and serves the trial requests of the others. Requests travel between
 * witnesses, because an operator may only be able to reach the local socket.
 */
import { randomUUID } from "node:crypto";
import type { WitnessId } from "../../core/base/ids.js";
import type { ClusterConfig } from "../../core/model/config.js";
import type { TrialAnswer, TrialFinding, TrialRequest } from "../../core/model/config-change.js";
import { lookup } from "../../core/model/group.js";
import { logVersionOf } from "../../core/model/log-version.js";
import type { State } from "../../core/model/state.js";
import { TRIAL_MS_MAX, TRIALS_MAX } from "../../io/limits/peers.js";

/** By witness; null: it gave no answer. */
export type TrialResults = ReadonlyMap<WitnessId, readonly TrialFinding[] | null>;

export interface TrialsOptions {
  readonly self: WitnessId;
  readonly state: () => State;
  readonly send: (to: WitnessId, message: TrialRequest | TrialAnswer) => void;
  /** Never rejects. */
  readonly tryHere: (config: ClusterConfig) => Promise<readonly TrialFinding[]>;
}

/** Interval at which a request is repeated. Unit: ms. */
const RETRY_MS = 500;
/** Unanswered retries before a witness counts as silent; fewer if the leader also considers it stale. */
const UNANSWERED_MAX = { heard: 6, stale: 1 };
/** Number of finished trials that are remembered, in case an answer was lost. */
const ENDED_MAX = 8;

export class Trials {
  readonly #options: TrialsOptions;
  /** By `witness id`. */
  readonly #waiting = new Map<string, (answer: TrialAnswer) => void>();
  /** Trials requested by other witnesses, oldest first; null while one is still running. */
  readonly #asked = new Map<string, readonly TrialFinding[] | null>();

  constructor(options: TrialsOptions) {
    this.#options = options;
  }

  /** Ends soon after `TRIAL_MS_MAX` at the latest. */
  async everywhere(config: ClusterConfig): Promise<TrialResults> {
    const { self, state, tryHere } = this.#options;
    const id = randomUUID();
    const witnesses = state().config?.witnesses.map((witness) => witness.id) ?? [];
    const results = witnesses.map(async (witness) => {
      return [witness, await (witness === self ? tryHere(config) : this.#ask(witness, id, config))] as const;
    });
    return new Map(await Promise.all(results));
  }

  onMessage(from: WitnessId, message: TrialRequest | TrialAnswer): void {
    const { id } = message;
    const key = `${from} ${id}`;
    if (message.kind === "trial_answer") return this.#waiting.get(key)?.(message);
    const { send, state, tryHere } = this.#options;
    if (!this.#asked.has(key)) {
      const running = [...this.#asked.values()].filter((findings) => findings === null).length;
      const isMember = state().members.some(({ witness }) => witness === from);
      if (message.config === null || running >= TRIALS_MAX || !isMember) return;
      this.#asked.set(key, null);
      void tryHere(message.config).then((findings) => {
        this.#asked.set(key, findings);
        const ended = [...this.#asked].filter(([, one]) => one !== null);
        for (const [old] of ended.slice(0, -ENDED_MAX)) this.#asked.delete(old);
        send(from, { kind: "trial_answer", id, findings });
      });
    }
    send(from, { kind: "trial_answer", id, findings: this.#asked.get(key) ?? null });
  }

  #ask(witness: WitnessId, id: string, config: ClusterConfig): Promise<readonly TrialFinding[] | null> {
    const { send, state } = this.#options;
    // An older release cannot parse the request.
    if (logVersionOf(state()) < 5) return Promise.resolve(null);
    const key = `${witness} ${id}`;
    return new Promise((resolve) => {
      let [isRunning, unanswered, rounds] = [false, 0, 0];
      const end = (findings: readonly TrialFinding[] | null): void => {
        clearInterval(timer);
        this.#waiting.delete(key);
        resolve(findings);
      };
      const ask = (): void => send(witness, { kind: "trial", id, config: isRunning ? null : config });
      const timer = setInterval(() => {
        const most =
          UNANSWERED_MAX[
            lookup(state().witnesses, witness)?.stale === false || isRunning ? "heard" : "stale"
          ];
        if (unanswered++ >= most || rounds++ > TRIAL_MS_MAX / RETRY_MS + UNANSWERED_MAX.heard) end(null);
        else ask();
      }, RETRY_MS).unref();
      this.#waiting.set(key, ({ findings }) => {
        [isRunning, unanswered] = [true, 0];
        if (findings !== null) end(findings);
      });
      ask();
    });
  }
}
