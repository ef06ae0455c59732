/**
 * Allowed settings for individual steps: nothing that would take a plan past a step on which its safety
 * rests, and nothing that could never take effect.
 */
import type { GroupConfig } from "../core/model/config.js";
import { isSkippable, type StepConfig, type StepFailure, type StepName } from "../core/model/step.js";
import type { Finding, Path } from "../schema/problem.js";
import { formatDuration } from "../schema/values.js";

/** What is lost when the plan goes on without the step. */
const WHY_NOT: Readonly<Partial<Record<StepName, string>>> = {
  precheck: "the group would move to a site that is not up",
  fence: "two sites could serve at once",
  promote: "the names would point at a site that cannot serve",
  route: "the new site would be primary and nobody would reach it",
};

/** Everything in the `steps` of a group that contradicts itself. */
export function checkSteps(group: GroupConfig, path: Path): Finding[] {
  return Object.entries(group.steps ?? {}).flatMap(([name, config]) => {
    const step = name as StepName;
    return [...checkFailure(step, config, path), ...checkTimes(step, config, path)];
  });
}

function checkFailure(step: StepName, { onFailure }: StepConfig, path: Path): Finding[] {
  const refusal = onFailure === null ? null : refusalOf(step, onFailure);
  if (refusal === null) return [];
  const [message, remedy] = refusal;
  const place = [...path, "steps", step, "onFailure"];
  return [{ code: "contradiction", path: place, message, remedy, value: onFailure }];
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

function checkTimes(step: StepName, { deadlineMs, retry }: StepConfig, path: Path): Finding[] {
  const findings: Finding[] = [];
  const contradict = (key: string, message: string, remedy: string, valueMs: number): void => {
    const place = [...path, "steps", step, key];
    findings.push({ code: "contradiction", path: place, message, remedy, value: formatDuration(valueMs) });
  };
  if (step === "precheck" && deadlineMs !== null)
    contradict("deadline", "has no effect: a precheck is evaluated immediately", "Leave it out.", deadlineMs);
  if (retry !== null && retry.backoffMaxMs < retry.backoffMs)
    contradict(
      "backoffMax",
      "is shorter than the first backoff",
      "Write at least `backoff`.",
      retry.backoffMaxMs,
    );
  return findings;
}
