/**
 * The drain step of a planned move: first the balancers let no new session go to the old site and wait for the old
 * ones, then the operator's hook lets the site finish its work.
 */
import type { StepOutcome } from "../../core/model/state.js";
import { done, join, type Part } from "../../io/outcome.js";
import { runHook } from "../../kinds/hook.js";
import { drainByAgents, NO_AGENTS } from "../../kinds/routes/balancer/steps.js";
import { drainBalancer } from "../../kinds/routes/haproxy/steps.js";
import { nameOf } from "../../kinds/routes/route-step.js";
import type { StepContext } from "../../kinds/step-context.js";

/** Drains the site that gives the ticket up. Never rejects for what the world does. */
export async function drainStep(context: StepContext, askBalancer = NO_AGENTS): Promise<StepOutcome> {
  const { route, drain } = context.group;
  const parts = await Promise.all(
    route.flatMap((one) => {
      if (!("drain" in one) || one.drain === null) return [];
      const drained =
        one.kind === "haproxy" ? drainBalancer(one, context) : drainByAgents(one, context, askBalancer);
      return [drained.then((outcome): Part => ({ name: nameOf(one), outcome }))];
    }),
  );
  if (drain === null) return parts.length === 0 ? done("nothing to drain") : join(parts);
  if (parts.some(({ outcome }) => outcome.kind !== "done")) return join(parts);
  const outcome = await runHook(drain, context);
  return parts.length === 0 ? outcome : join([...parts, { name: `command ${drain.command[0]}`, outcome }]);
}
