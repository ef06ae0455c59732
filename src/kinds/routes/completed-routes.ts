/**
 * What this witness has done already of a step, for routes that cannot be looked at, and for announcements.
 *
 * When one of several routes fails the whole step is run again. A zone or a balancer is read first and left alone where
 * it is as ordered; a company's own API can only be asked again, and people would read of one switch five times because
 * another receiver is down. So whoever said "done" for an epoch is not asked twice by one witness. Another witness that
 * takes over asks once more: the idempotency key is for that.
 */
import type { AnnounceConfig } from "../../core/model/config.js";
import type { RouteConfig } from "../../core/model/route.js";
import type { StepKey, StepOutcome } from "../../core/model/state.js";

export class CompletedRoutes {
  /** By group: the epoch, and what was done in it. */
  readonly #groups = new Map<string, { readonly epoch: number; readonly done: Map<string, StepOutcome> }>();

  /** Does it, unless it was done in this epoch. */
  async once(
    key: StepKey,
    to: RouteConfig | AnnounceConfig,
    act: () => Promise<StepOutcome>,
  ): Promise<StepOutcome> {
    const known = this.#groups.get(key.group);
    const group =
      known?.epoch === key.epoch ? known : { epoch: key.epoch, done: new Map<string, StepOutcome>() };
    this.#groups.set(key.group, group);
    const name = `${key.step} ${JSON.stringify(to)}`;
    const before = group.done.get(name);
    if (before !== undefined) return { ...before, message: `${before.message} (in an earlier attempt)` };
    const outcome = await act();
    if (outcome.kind === "done") group.done.set(name, outcome);
    return outcome;
  }
}
