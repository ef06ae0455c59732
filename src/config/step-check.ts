/**
 * Allowed settings for individual steps: nothing that would take a plan past a step on which its safety
 * rests, and nothing that could never take effect.
 */
import type { GroupConfig } from "../core/model/config.js";
import {
  isSkippable,
  type RetryConfig,
  type StepConfig,
  type StepFailure,
  type StepName,
} from "../core/model/step.js";
import type { Find } from "../schema/draft.js";
import type { Path } from "../schema/problem.js";
import { formatDuration } from "../schema/values.js";

/** What is lost when the plan goes on without the step. */
const WHY_NOT: Readonly<Partial<Record<StepName, string>>> = {
  precheck: "the group would move to a site that is not up",
  fence: "two sites could serve at once",
  promote: "the names would point at a site that cannot serve",
  route: "the new site would be primary and nobody would reach it",
};

/** Reports everything in the `steps` of a group that contradicts itself. */
export function checkSteps(group: GroupConfig, path: Path, find: Find): void {
  for (const [step, config] of Object.entries(group.steps ?? {}))
    checkStep(step as StepName, config, [...path, "steps", step], find);
}

function checkStep(
  step: StepName,
  { onFailure, deadlineMs, retry }: StepConfig,
  path: Path,
  find: Find,
): void {
  const refusal = onFailure === null ? null : refusalOf(step, onFailure);
  if (refusal !== null) find("contradiction", [...path, "onFailure"], ...refusal, onFailure);
  if (step === "precheck" && deadlineMs !== null) {
    const message = "has no effect: a precheck is evaluated immediately";
    find("contradiction", [...path, "deadline"], message, "Leave it out.", formatDuration(deadlineMs));
  }
  if (retry !== null) checkRetry(retry, path, find);
}

function refusalOf(step: StepName, onFailure: StepFailure): readonly [string, string] | null {
  if (onFailure === "skip" && !isSkippable(step))
    return [
      `is not allowed: without ${step} ${WHY_NOT[step] ?? "the move is incomplete"}`,
      "Only drain, verify and announce may be skipped.",
    ];
  if (step === "announce" && onFailure !== "skip" && onFailure !== "retry")
    return [
      "comes too late: the group has already moved by the time of the announcement",
      "Write skip or retry.",
    ];
  if (step === "fence" && onFailure === "next")
    return [
      "does not help: the old site may still serve, whichever site is tried next",
      "Write wait or retry.",
    ];
  return null;
}

/** Checks the retries of a group or of one step. */
export function checkRetry({ backoffMs, backoffMaxMs }: RetryConfig, path: Path, find: Find): void {
  if (backoffMaxMs >= backoffMs) return;
  const message = "is shorter than the first backoff";
  const value = formatDuration(backoffMaxMs);
  find("contradiction", [...path, "backoffMax"], message, "Write at least `backoff`.", value);
}
