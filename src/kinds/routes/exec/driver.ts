/**
 * Runs the operator's command with the facts of the step and the new site's records. Only it can compare epochs.
 *
 * With `read`, the move is also verified. Only a wrong value fails a step: a `read` that fails proves nothing.
 */

import { randomUUID } from "node:crypto";
import { routeMs } from "../../../core/model/route.js";
import type { StepOutcome } from "../../../core/model/state.js";
import { withDeadline } from "../../../io/deadline.js";
import { Deadline } from "../../../io/net/deadline.js";
import { pause } from "../../../io/net/pause.js";
import { done, failed, unknown } from "../../../io/outcome.js";
import { runHook } from "../../hook.js";
import { describeStep, type StepContext, targetSite } from "../../step-context.js";
import type { RouteDriver } from "../driver.js";
import { type Reading, readValue } from "./read.js";
import { type ExecRoute, isReadable, READ_TIMEOUT_MS, type ReadableRoute } from "./spec.js";

/** The pause between two reads doubles, because providers limit requests. Unit: ms. */
const PAUSE_MS = { first: 500, max: 5000 };

export const exec: RouteDriver<ExecRoute> = {
  label: ({ command }) => `command ${command[0]}`,
  move: (route, _target, context, { completed }) =>
    completed.once(context.key, route, () =>
      isReadable(route) ? moveUnlessThere(route, context) : move(route, context),
    ),
};

function move(
  route: ExecRoute,
  context: StepContext,
  more: { idempotencyKey?: string } = {},
): Promise<StepOutcome> {
  const value = route.values?.find(({ site }) => site === context.plan.to)?.value;
  return runHook(route, context, { records: targetSite(context)?.records, value, ...more });
}

/** Some providers refuse to move an address to where it is. */
async function moveUnlessThere(route: ReadableRoute, context: StepContext): Promise<StepOutcome> {
  const ended = new AbortController();
  const signal = AbortSignal.any([context.signal, ended.signal]);
  const skipped = readValue(route, { ...context, signal }).then(({ site, text }) =>
    site === context.plan.to ? done(`nothing to move: ${text}`) : null,
  );
  // A short `steps.route.deadline` must leave time for the command.
  const patienceMs = Math.min(READ_TIMEOUT_MS, context.deadlineMs / 2);
  const deadline = Deadline.in(Math.min(routeMs(route), context.deadlineMs));
  try {
    const early = await withDeadline(skipped, patienceMs, null);
    if (early !== null) return early;
    // After a freeze, the next leader may have stopped waiting for this attempt.
    const deadlineMs = Math.floor(deadline.leftMs);
    if (deadlineMs === 0) return failed("deadline", "no time was left to run the command", true);
    const outcome = await move(route, { ...context, deadlineMs });
    if (outcome.kind !== "failed") return outcome;
    // A slow read may still explain a refusal.
    return (await withDeadline(skipped, patienceMs * context.key.attempt, null)) ?? outcome;
  } finally {
    ended.abort();
  }
}

/** Runs the command of a finished route step again, under a new key: it would ignore one that it has seen. */
export function repeatMove(route: ExecRoute, context: StepContext): Promise<StepOutcome> {
  const step: StepContext = { ...context, key: { ...context.key, step: "route" } };
  return move(route, step, { idempotencyKey: `${describeStep(step).idempotencyKey}:${randomUUID()}` });
}

/** Reads until the value is that of the plan's target. Never rejects. */
export async function verifyMove(
  route: ReadableRoute,
  context: StepContext,
  timeoutMs: number,
): Promise<StepOutcome> {
  const { plan, key, signal } = context;
  const [deadline, patience] = [Deadline.in(timeoutMs), Deadline.in(READ_TIMEOUT_MS)];
  let wrong: Reading | null = null;
  for (let pauseMs = PAUSE_MS.first; !signal.aborted; pauseMs = Math.min(2 * pauseMs, PAUSE_MS.max)) {
    const reading = await readValue(route, context, deadline.leftMs);
    if (signal.aborted) break;
    if (reading.site === plan.to) return done(reading.text);
    // Waiting did not help in the last attempt, so an outdated order may have undone the move.
    if (reading.kind === "site" && wrong === null && key.attempt > 1)
      await repeatMove(route, { ...context, deadlineMs: deadline.leftMs });
    if (reading.kind !== "failed") wrong = reading;
    const isOver = deadline.leftMs <= pauseMs;
    if (wrong === null && (isOver || patience.leftMs <= pauseMs))
      return done(`not verified: ${reading.text}`);
    if (wrong !== null && isOver)
      return failed("route_mismatch", `the route has not moved to site ${plan.to}: ${wrong.text}`, true);
    await pause(pauseMs, signal);
  }
  return unknown("cancelled", "the step was stopped before the route was verified");
}
