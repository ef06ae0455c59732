/**
 * Configured hooks are run (S1, S6): no ticket is granted before the old site's fence has succeeded, and no plan
 * completes without its drain and promotion.
 */
import { findGroup } from "../../src/core/model/config.js";
import type { Plan } from "../../src/core/model/state.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

export function watchHooks(world: World): void {
  const done = new Set<string>();
  const checked = new Map<string, number>();
  world.watch({
    onInput: (_, input) => {
      if (input.kind === "actuated" && input.outcome.kind === "done")
        done.add(`${input.key.group} ${input.key.epoch} ${input.key.step}`);
    },
    onState: ({ witness }) => {
      for (const { id, plan, ticket } of Object.values(witness?.state.groups ?? {})) {
        const group = findGroup(world.options.config, id);
        if (plan === null || group === undefined || plan.epoch <= (checked.get(id) ?? 0)) continue;
        if (ticket.status !== "held" || ticket.epoch !== plan.epoch) continue;
        const has = (step: string): boolean => done.has(`${id} ${plan.epoch} ${step}`);
        if (group.fence.kind === "exec" && plan.from !== null && !has("fence"))
          throw new Violation(
            "S1 FencedByCommand",
            `${plan.kind} of ${id} from ${plan.from} to ${plan.to}, epoch ${plan.epoch}: granted without a successful fence`,
          );
        if (plan.status !== "done") continue;
        checked.set(id, plan.epoch);
        for (const step of wantedOf(plan).filter((one) => group[one] !== null))
          if (!has(step))
            throw new Violation(
              "S6 DoneIsDone",
              `${plan.kind} of ${id} to ${plan.to}, epoch ${plan.epoch}, is done without ${step}`,
            );
      }
    },
  });
}

/** The steps of this plan for which a simulated group may have a command. */
function wantedOf({ kind, from, leavesDownSite, steps }: Plan): readonly ("drain" | "promote")[] {
  if (kind === "rollback") return [];
  const isPlanned = kind === "switchover" || kind === "failback";
  // An operator may leave out the drain of a site that is down.
  const isLeftOut = leavesDownSite === true && !steps.some(({ step }) => step === "drain");
  return isPlanned && from !== null && !isLeftOut ? ["drain", "promote"] : ["promote"];
}
