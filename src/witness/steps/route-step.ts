/**
 * The route step: every route of the group side by side, done only when all are; one that fails or hangs delays and
 * hides no other.
 */

import type { StepOutcome } from "../../core/model/state.js";
import { failed, joinIndependent, type Part, unknown } from "../../io/outcome.js";
import { SecretError } from "../../io/secrets/secret.js";
import type { RouteTools } from "../../kinds/routes/driver.js";
import { labelOf, routeDriverOf } from "../../kinds/routes/drivers.js";
import { missingTarget, type StepContext, targetSite } from "../../kinds/step-context.js";
import { messageOf } from "../../runtime/failure.js";

/** Points all that the group has at the plan's target. Never rejects. */
export async function routeStep(context: StepContext, tools: RouteTools): Promise<StepOutcome> {
  const target = targetSite(context);
  if (target === undefined) return missingTarget(context);
  const parts = context.group.route.map((route) =>
    partOf(labelOf(route), tools, () => routeDriverOf(route).move(route, target, context, tools)),
  );
  return joinIndependent(await Promise.all(parts));
}

/** One part of a step, whatever becomes of it: the others go on. Never rejects. */
export async function partOf(
  name: string,
  { onBug }: Pick<RouteTools, "onBug">,
  work: () => Promise<StepOutcome>,
): Promise<Part> {
  try {
    return { name, outcome: await work() };
  } catch (error) {
    if (error instanceof SecretError)
      return { name, outcome: failed(error.code, `${name}: ${error.message}`, error.retriable) };
    // It is unknown whether this one took effect.
    onBug(error);
    return {
      name,
      outcome: unknown(
        "internal",
        `${name} ended with an internal error, and may have been carried out: ${messageOf(error)}`,
      ),
    };
  }
}
