/**
 * The drain step of a planned move: first the balancers let no new session go to the old site and wait for the old
 * ones, then the operator's hook lets the site finish its work.
 */

import type { StepOutcome } from "../../core/model/state.js";
import { done, join, type Part } from "../../io/outcome.js";
import { runHook } from "../../kinds/hook.js";
import type { RouteTools } from "../../kinds/routes/driver.js";
import { labelOf, routeDriverOf } from "../../kinds/routes/drivers.js";
import type { StepContext } from "../../kinds/step-context.js";

/** Drains the site that gives the ticket up. Never rejects on external failures. */
export async function drainStep(context: StepContext, tools: RouteTools): Promise<StepOutcome> {
  const { route, drain } = context.group;
  const parts = await Promise.all(
    route.flatMap((one) => {
      if (!("drain" in one) || one.drain === null) return [];
      const drained = routeDriverOf(one).drain?.(one, context, tools);
      if (drained === undefined) return [];
      return [drained.then((outcome): Part => ({ name: labelOf(one), outcome }))];
    }),
  );
  if (drain === null) return parts.length === 0 ? done("nothing to drain") : join(parts);
  if (parts.some(({ outcome }) => outcome.kind !== "done")) return join(parts);
  const outcome = await runHook(drain, context);
  return parts.length === 0 ? outcome : join([...parts, { name: `command ${drain.command[0]}`, outcome }]);
}
