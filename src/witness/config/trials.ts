/**
 * Runs a configuration trial on every witness, and serves the trial requests of the others. Requests travel between
 * witnesses, because an operator may only be able to reach the local socket. Tests of receivers take the same path.
 */
import { randomUUID } from "node:crypto";
import type { WitnessId } from "../../core/base/ids.js";
import type { Refusal } from "../../core/model/admin.js";
import type { ClusterConfig } from "../../core/model/config.js";
import type { TrialAnswer, TrialFinding, TrialRequest } from "../../core/model/config-change.js";
import { lookup } from "../../core/model/group.js";
import type { NotifyTestReport } from "../../core/model/notify.js";
import type { State } from "../../core/model/state.js";
import { TRIAL_MS_MAX, TRIALS_MAX } from "../../io/limits/peers.js";
import { isRefusal, type NotifyTestQuery } from "../../protocol/admin/requests.js";

/** By witness; null: it gave no answer. */
export type TrialResults = ReadonlyMap<WitnessId, readonly TrialFinding[] | null>;

export interface TrialsOptions {
  readonly self: WitnessId;
  readonly state: () => State;
  readonly send: (to: WitnessId, message: TrialRequest | TrialAnswer) => void;
  /** Never rejects. */
  readonly tryHere: (config: ClusterConfig) => Promise<readonly TrialFinding[]>;
  /** Never rejects. */
  readonly testHere: (query: NotifyTestQuery) => Promise<NotifyTestReport | Refusal>;
}

type Task = Pick<TrialRequest, "config" | "test">;

/** The longest `timeout` of a receiver. Unit: ms. */
const TEST_MS_MAX = 60_000;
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
      return [
        witness,
        await (witness === self ? tryHere(config) : this.#ask(witness, id, { config })),
      ] as const;
    });
    return new Map(await Promise.all(results));
  }

  /** Sends test messages from this witness and, if asked, from the others. */
  async testNotify({ everyWitness, ...test }: NotifyTestQuery): Promise<NotifyTestReport | Refusal> {
    const { self, state, testHere } = this.#options;
    const all = everyWitness ? (state().config?.witnesses ?? []) : [];
    const others = all
      .filter(({ id }) => id !== self)
      .map(async ({ id: witness }) => {
        const findings = await this.#ask(witness, randomUUID(), { config: null, test });
        return (findings ?? [failure(`it does not answer ${self}`)]).map(({ subject, outcome, text }) => {
          return { witness, receiver: subject, ok: outcome === "passed", message: text };
        });
      });
    const own = await testHere(test);
    return isRefusal(own) ? own : { ...own, results: own.results.concat(...(await Promise.all(others))) };
  }

  onMessage(from: WitnessId, message: TrialRequest | TrialAnswer): void {
    const { id } = message;
    const key = `${from} ${id}`;
    if (message.kind === "trial_answer") return this.#waiting.get(key)?.(message);
    const { send, state, tryHere, testHere } = this.#options;
    if (!this.#asked.has(key)) {
      const running = [...this.#asked.values()].filter((findings) => findings === null).length;
      const isMember = state().members.some(({ witness }) => witness === from);
      if (running >= TRIALS_MAX || !isMember) return;
      const { config, test } = message;
      const work = config === null ? test && testHere(test).then(findingsOf) : tryHere(config);
      if (work === undefined) return;
      this.#asked.set(key, null);
      void work.then((findings) => {
        this.#asked.set(key, findings);
        const ended = [...this.#asked].filter(([, one]) => one !== null);
        for (const [old] of ended.slice(0, -ENDED_MAX)) this.#asked.delete(old);
        send(from, { kind: "trial_answer", id, findings });
      });
    }
    send(from, { kind: "trial_answer", id, findings: this.#asked.get(key) ?? null });
  }

  #ask(witness: WitnessId, id: string, task: Task): Promise<readonly TrialFinding[] | null> {
    const { send, state } = this.#options;
    const key = `${witness} ${id}`;
    const limitMs = task.test === undefined ? TRIAL_MS_MAX : TEST_MS_MAX;
    return new Promise((resolve) => {
      let [isRunning, unanswered, rounds] = [false, 0, 0];
      const end = (findings: readonly TrialFinding[] | null): void => {
        clearInterval(timer);
        this.#waiting.delete(key);
        resolve(findings);
      };
      const ask = (): void => send(witness, { kind: "trial", id, ...(isRunning ? { config: null } : task) });
      const timer = setInterval(() => {
        const most =
          UNANSWERED_MAX[
            lookup(state().witnesses, witness)?.stale === false || isRunning ? "heard" : "stale"
          ];
        if (unanswered++ >= most || rounds++ > limitMs / RETRY_MS + UNANSWERED_MAX.heard) end(null);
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

function findingsOf(report: NotifyTestReport | Refusal): readonly TrialFinding[] {
  if (isRefusal(report)) return [failure(report.message)];
  return report.results.map(({ receiver, ok, message }) => {
    return { subject: receiver, outcome: ok ? "passed" : "failed", text: message };
  });
}

/** For all receivers. */
function failure(text: string): TrialFinding {
  return { subject: "*", outcome: "failed", text };
}
