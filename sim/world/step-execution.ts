/**
 * One step of a switch: the witness's order travels to the outside, is carried out, and the answer travels back. An
 * unanswered order is resent until the step's deadline; then its outcome is unknown. A witness that dies or abandons
 * the step stops sending, but what it already sent may still arrive.
 */
import type { StepOutcome } from "../../src/core/model/state.js";
import type { Effect } from "../../src/core/witness/contract.js";
import type { Agenda } from "./agenda.js";
import type { Network } from "./network.js";
import { type Contents, contentOf, NAMES, type Outside, outcome } from "./outside.js";

type Order = Extract<Effect, { kind: "actuate" | "update_records" }>;

/** The interval at which an unanswered order is resent. */
const AGAIN_MS = 300;
/** The default duration of a hook. */
const HOOK_MS = 20;

/** How long before the step's deadline a hostile server answers, leaving time for the answer to travel. */
const JUST_BEFORE_MS = 100;

/** The time that a step takes to stop. */
const STOP_MS = 10;

/** What the order writes, and which existing records of a site it recognizes as its own. */
function contentsOf({ group, plan, routed, formerRecords = [] }: Order): Contents {
  return {
    ...contentOf(group, plan.to),
    isKnown: ({ site, records }) =>
      [...group.sites, ...formerRecords, ...(routed === null ? [] : [routed])].some(
        (at) => at.site === site && JSON.stringify(at.records) === records,
      ),
  };
}

/** `done` gets the outcome once, unless the step is abandoned. */
export class StepExecution {
  readonly #order: Order;
  readonly #from: string;
  readonly #world: { readonly agenda: Agenda; readonly network: Network; readonly outside: Outside };
  /** When a hostile server answers. Unit: ms, virtual. */
  readonly #lastMs: number;
  #done: ((outcome: StepOutcome) => void) | null;

  constructor(
    order: Order,
    from: string,
    world: { readonly agenda: Agenda; readonly network: Network; readonly outside: Outside },
    done: (outcome: StepOutcome) => void,
  ) {
    this.#order = order;
    this.#from = from;
    this.#world = world;
    this.#done = done;
    const late = outcome("unknown", "timeout", `no answer within ${order.deadlineMs} ms`, true);
    this.#lastMs = world.agenda.nowMs + order.deadlineMs - JUST_BEFORE_MS;
    if (order.deadlineMs > 0) world.agenda.in(order.deadlineMs, () => this.#end(late));
    this.#try();
  }

  /** Nobody waits for the outcome any more. */
  abandon(): void {
    this.#done = null;
  }

  /** It ends after a moment; what was sent may still arrive. */
  stop(): void {
    this.#world.agenda.in(STOP_MS, () => this.#end(outcome("unknown", "cancelled", "stopped", true)));
  }

  #try(): void {
    if (this.#done === null) return;
    const { agenda, network, outside } = this.#world;
    const { key, plan } = this.#order;
    const lacked = outside.lacks.get(this.#from);
    if (lacked?.steps.includes(key.step) === true) return agenda.in(HOOK_MS, () => this.#end(lacked.outcome));
    if (key.step !== "route" && key.step !== "verify")
      return agenda.in(outside.hookMs.get(key.step) ?? HOOK_MS, () =>
        this.#end(outside.runHook(key.step, key.group)),
      );
    if (key.step === "verify" && this.#order.group.route.length === 0)
      return agenda.in(HOOK_MS, () => this.#end(outcome("done", "ok", "no route to verify", false)));
    const answer = (result: StepOutcome): void => {
      const state = outside.namesState(key.group);
      const reply = (): void =>
        void network.send(NAMES, this.#from, () =>
          this.#end(state === null ? result : outside.heard(key, result)),
        );
      if (state === null || state === "refuses") reply();
      else agenda.in(this.#lastMs - agenda.nowMs, reply);
    };
    network.send(this.#from, NAMES, () => {
      if (key.step === "verify") return answer(outside.verify(key, plan));
      const read = outside.name(key.group);
      network.send(NAMES, this.#from, () => {
        if (this.#done === null) return;
        network.send(this.#from, NAMES, () => {
          const result = outside.update(key, plan, read, contentsOf(this.#order));
          if (result !== null) answer(result);
        });
      });
    });
    agenda.in(AGAIN_MS, () => this.#try());
  }

  #end(result: StepOutcome | null): void {
    if (result === null) return;
    this.#done?.(result);
    this.#done = null;
  }
}
