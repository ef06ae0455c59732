/** Finds out which version of the configuration each witness has applied, by asking them. */
import type { WitnessId } from "../../core/base/ids.js";
import type { VersionMessage } from "../../core/model/config-change.js";
import { lookup } from "../../core/model/group.js";
import type { State } from "../../core/model/state.js";

/** How long to wait for an answer; a later one counts towards the next query. Unit: ms. */
const ANSWER_MS = 500;
/** Also wait until this long after a change, because applying a large one takes up to a second. Unit: ms. */
const AFTER_CHANGE_MS = 1500;

export class Versions {
  readonly #self: WitnessId;
  readonly #state: () => State;
  readonly #send: (to: WitnessId, message: VersionMessage) => void;
  readonly #heard = new Map<WitnessId, number>();
  readonly #waiting = new Set<() => void>();
  #changedAtMs = Number.NEGATIVE_INFINITY;

  constructor(self: WitnessId, state: () => State, send: (to: WitnessId, message: VersionMessage) => void) {
    this.#self = self;
    this.#state = state;
    this.#send = send;
  }

  /**
   * The version that each voter last reported, or null. Only those known to be behind this witness, or not yet heard
   * from, are asked.
   */
  async ofAll(): Promise<readonly { readonly witness: WitnessId; readonly version: number | null }[]> {
    const state = this.#state();
    const { witnesses = [], version = 0 } = state.config ?? {};
    this.#heard.set(this.#self, version);
    const isBehind = (witness: WitnessId): boolean => (this.#heard.get(witness) ?? 0) < version;
    const asked = witnesses.map(({ id }) => id).filter(isBehind);
    for (const to of asked) this.#send(to, { kind: "config_version", version, isQuestion: true });
    const awaited = asked.filter((witness) => lookup(state.witnesses, witness)?.stale === false);
    await new Promise<void>((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(recheck);
        resolve();
      };
      const recheck = (): void => (awaited.some(isBehind) ? undefined : end());
      const timer = setTimeout(
        end,
        Math.max(ANSWER_MS, this.#changedAtMs + AFTER_CHANGE_MS - performance.now()),
      );
      this.#waiting.add(recheck);
      recheck();
    });
    return witnesses.map(({ id }) => ({ witness: id, version: this.#heard.get(id) ?? null }));
  }

  /** Announces a version that was just applied, because a query would queue behind the views that follow it. */
  announce(): void {
    this.#changedAtMs = performance.now();
    const state = this.#state();
    if (state.config === null) return;
    const { witnesses, version } = state.config;
    for (const { id } of witnesses)
      if (id !== this.#self) this.#send(id, { kind: "config_version", version, isQuestion: false });
  }

  onMessage(from: WitnessId, { version, isQuestion }: VersionMessage): void {
    const { members, config } = this.#state();
    if (!members.some(({ witness }) => witness === from)) return;
    this.#heard.set(from, version);
    for (const recheck of this.#waiting) recheck();
    if (isQuestion)
      this.#send(from, { kind: "config_version", version: config?.version ?? 0, isQuestion: false });
  }
}
