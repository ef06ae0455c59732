/** The output of `pointsman plan`: a table of the steps, their total, and whether the switchover would start. */
import type { PlanPreview, SharePreview } from "../../core/model/admin.js";
import { renderReadiness } from "../../text/readiness.js";
import { SEE_STATUS } from "../../text/service.js";
import { columns, indent } from "../../text/table.js";
import { type Paint, printable } from "../../text/terminal.js";
import { span } from "../../text/words.js";

type Step = PlanPreview["steps"][number];

/** The lines of a preview. */
export function renderPreview(preview: PlanPreview, paint: Paint): string {
  const shown = printable(preview);
  const { group, to, refusal, obstacle, readiness, together } = shown;
  const command = `pointsman switchover ${group} --to ${to} --wait`;
  const steps = together === undefined ? stepLines(shown, to) : togetherLines(together, to, paint);
  const refused = `${paint.red("it would be refused now")}: ${refusal?.message} [${refusal?.code}]`;
  // Readiness and health are as old as the last leader.
  if (refusal?.code === "no_leader")
    return [
      paint.red("NO LEADER: this plan starts from the last known state"),
      ...steps,
      refused,
      SEE_STATUS,
    ].join("\n");
  return [
    ...steps,
    ...(readiness === undefined
      ? []
      : ["if the primary failed now:", ...indent(renderReadiness(readiness, paint), 2)]),
    ...(obstacle === undefined
      ? []
      : [`${paint.yellow("the witness that was asked could not carry it out")}: ${obstacle}`]),
    ...(shown.drainsDownSite === true
      ? [
          `${paint.yellow("the primary is down")}: writes that were not replicated may be lost`,
          "  the drain may fail and stop the switchover; to skip the drain, add --primary-down to the switchover",
        ]
      : []),
    refusal !== null
      ? refused
      : obstacle !== undefined
        ? `${paint.yellow("it would be refused, unless another witness can carry it out")}. To try: ${command}`
        : `${paint.green("it would start now")}. To do it: ${command}`,
  ].join("\n");
}

function stepLines(
  { group, from, steps }: Pick<PlanPreview, "group" | "from" | "steps">,
  to: string,
): string[] {
  const rows = steps.map(({ step, what, deadlineMs, longestMs, usualMs }) => [
    step,
    usualMs === null ? "-" : span(usualMs),
    deadlineMs === 0 ? "-" : span(deadlineMs),
    longestMs === null ? "no limit" : span(longestMs),
    what,
  ]);
  const usual = sum(steps, ({ usualMs }) => usualMs);
  const longest = sum(steps, ({ longestMs }) => longestMs);
  const total = [
    ...(usual === null ? [] : [`usually ${span(usual)}`]),
    longest === null ? "no limit, because a step is retried until it succeeds" : `at most ${span(longest)}`,
  ];
  return [
    `switchover of ${group} from ${from ?? "no site"} to ${to}`,
    ...indent(columns([["step", "usually", "per attempt", "with retries", "what it does"], ...rows]), 2),
    `total: ${total.join(", ")}`,
  ];
}

function togetherLines(shares: readonly SharePreview[], to: string, paint: Paint): string[] {
  const linesOf = (share: SharePreview): string[] => {
    const { group, after, onFailure, refusal } = share;
    if (refusal?.code === "already_primary") return [`${group} is at ${to} already`];
    const earlier = after.join(", ");
    return [
      ...stepLines(share, to),
      ...(after.length === 0 ? [] : [`order: it stops before ${earlier}, and gets ${to} after ${earlier}`]),
      `if it fails in a failover: ${onFailure === "next" ? "all go to the next site" : onFailure === "wait" ? "all wait for a person" : onFailure}`,
      ...(refusal === null ? [] : [`${paint.red(`${group} cannot move now`)}: ${refusal.message}`]),
    ];
  };
  return [
    `${shares.map(({ group }) => group).join(", ")} move together: all begin, or none does`,
    ...shares.flatMap((share) => ["", ...linesOf(share)]),
    "",
  ];
}

/** Null if any of them is unknown or unbounded. */
function sum(steps: readonly Step[], ms: (step: Step) => number | null): number | null {
  return steps.reduce<number | null>((total, step) => {
    const one = ms(step);
    return total === null || one === null ? null : total + one;
  }, 0);
}
