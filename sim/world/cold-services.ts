/**
 * The services behind checks with `required: primary`. One starts some time after its site's promotion, and stops when
 * the site is drained, fenced or promoted again, or when another site gets the ticket.
 */
import { allTargets, type TargetKey } from "../../src/core/model/config.js";
import type { GroupState } from "../../src/core/model/state.js";
import { Dice } from "../dice.js";
import type { World } from "../world.js";

export class ColdServices {
  /** How long a service takes to start, minimum and maximum. */
  startMs: readonly [number, number] = [0, 0];
  /** What a probe meets where it does not run: a closed port, or a firewall. */
  stopped: "refused" | "silent" = "refused";
  readonly #world: World;
  readonly #dice: Dice;
  readonly #running = new Map<string, { readonly site: string; readonly fromMs: number }>();

  constructor(world: World) {
    this.#world = world;
    this.#dice = new Dice(world.options.seed, "cold services");
    const checks = allTargets(world.options.config).filter(({ target }) => target.atPrimary);
    if (checks.length === 0) return;
    const places = new Map(checks.map((check) => [check.key, check]));
    world.outside.whileStopped = (key: TargetKey) => {
      const place = places.get(key);
      return place === undefined || this.runs(place.group.id, place.site) ? null : this.stopped;
    };
    let appliedIndex = 0;
    world.watch({
      onState: ({ witness }) => {
        if (witness === null || witness.state.appliedIndex <= appliedIndex) return;
        appliedIndex = witness.state.appliedIndex;
        // A later configuration may add such checks.
        for (const check of allTargets(witness.state.config ?? world.options.config))
          if (check.target.atPrimary) places.set(check.key, check);
        for (const group of Object.values(witness.state.groups)) this.#follow(group);
      },
    });
  }

  /** It was running there before the cluster began. */
  serve(group: string, site: string): void {
    this.#running.set(group, { site, fromMs: 0 });
  }

  runs(group: string, site: string): boolean {
    const running = this.#running.get(group);
    return running?.site === site && running.fromMs <= this.#world.agenda.nowMs;
  }

  #follow({ id, ticket, plan }: GroupState): void {
    if (plan === null || ticket.site === null) return;
    const isGranted = ticket.epoch >= plan.epoch;
    const isStopped = isGranted
      ? ticket.unpromoted === true
      : plan.steps.some(({ step, attempt }) => step !== "precheck" && attempt > 0);
    if (isStopped) this.#running.delete(id);
    else if (isGranted && this.#running.get(id)?.site !== ticket.site) {
      const fromMs = this.#world.agenda.nowMs + this.#dice.between(...this.startMs);
      this.#running.set(id, { site: ticket.site, fromMs });
    }
  }
}
