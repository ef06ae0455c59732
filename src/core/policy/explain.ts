/** Explains why a group does not move. */

import { describeLeave } from "../model/agents/leave.js";
import { majority } from "../model/config.js";
import { isLastPlanFailed, runningPlan } from "../model/group.js";
import { failoverHoldDownLeftMs } from "./after-planned-move.js";
import { missingApproval } from "./approval.js";
import { firstCandidate, isAllDown, type PolicyInput, verdictOn, whyNotUp, whyUnfit } from "./candidates.js";
import { decide, wantedOf } from "./decide.js";
import { definiteAnswers, duration, names } from "./evidence-text.js";
import { budgetLeftMs, describeBudget, whyUngated } from "./limits.js";
import { asIfEnabled } from "./observing.js";
import { describePlan } from "./plan-status.js";
import { failbackObstacles } from "./planned-moves.js";
import { otherSites } from "./site-order.js";

/** What must change for the group to move automatically, one line each; empty when it is about to move. */
export function explainMissing(input: PolicyInput): readonly string[] {
  const { config, group, state } = input;
  if (state.leave !== undefined) return [describeLeave(state, state.leave)];
  if (group.mode === "observe")
    return [
      `a person has to end the observation: \`pointsman enable ${group.id}\``,
      ...explainMissing(asIfEnabled(input)),
    ];
  const plan = runningPlan(state);
  if (plan !== null) return [`the running plan has to end: ${describePlan(plan)}`];
  const decision = decide(input);
  if (decision.kind === "switch") return [];
  const lines: string[] = [];
  if (input.partners !== undefined) {
    const others = names(input.partners.map((one) => one.group.id));
    lines.push(
      `it moves together with ${others}, so a failure of one moves all, and only to a site that can take all: ${decision.standing.message}`,
    );
  }
  const ends = whenHoldEnds(input);
  if (ends !== null) lines.push(`the hold has to end, ${ends}`);
  else if (state.mode === "hold")
    lines.push(`a person has to end the hold: \`pointsman resume ${group.id}\``);
  const primary = state.ticket.status === "held" && !isLastPlanFailed(state) ? state.ticket.site : null;
  const verdict = primary === null ? null : verdictOn(input, primary);
  if (verdict !== null && verdict.verdict !== "down") {
    const needed = `${majority(config)} of ${config.witnesses.length} witnesses have to see the same required check fail at site ${verdict.site}`;
    const failing = verdict.targets
      .filter(({ required, down }) => required && down.length > 0)
      .map(({ target, down }) => `${target} fails for ${names(down)}`);
    lines.push(`${needed}; so far, ${failing.join(", and ") || "no witness sees one fail"}`);
  }
  if (primary !== null && failoverHoldDownLeftMs(input) > 0) {
    lines.push(`the hold-down has to end, in ${duration(failoverHoldDownLeftMs(input))}`);
  }
  if (primary !== null && budgetLeftMs(input) > 0) lines.push(`${describeBudget(input)}`);
  lines.push(
    ...missingApproval(decision.kind === "propose" ? { ...decision, rejected: null } : state.proposal),
  );
  const first = state.ticket.site === null && !isLastPlanFailed(state) ? wantedOf(input) : null;
  if (first?.kind === "stay") lines.push(first.standing.message);
  const { code } = decision.standing;
  if (
    code === "failover_waits" ||
    code === "primary_silent" ||
    code === "primary_degraded" ||
    (isLastPlanFailed(state) && code === "primary_unknown")
  )
    lines.push(decision.standing.message);
  const ungated = whyUngated(input);
  if (ungated !== null) lines.push(ungated);
  const { site, passed } = firstCandidate(input, otherSites(input, primary));
  if (site === null && first === null)
    lines.push(...passed.map((line) => `another site has to be ready: ${line}`));
  const unfit = otherSites(input, primary).find(
    (other) => whyNotUp(input, other, group.stabilityMs) === null && whyUnfit(input, other) !== null,
  );
  if (site === null && first === null && unfit !== undefined)
    lines.push(
      `or a person takes responsibility for its data: \`pointsman switchover ${group.id} --to ${unfit} --despite-checks\``,
    );
  if (isAllDown(input))
    lines.push(
      `a majority has to see some site up: all look down${definiteAnswers(input.verdicts) || ", and the witnesses' own network is the more likely cause"}`,
    );
  if (primary !== null && verdict?.verdict === "up" && group.failback.kind === "automatic") {
    for (const line of failbackObstacles(input, primary)) lines.push(`for a failback: ${line}`);
  }
  return lines;
}

/** "in 9 min 30 s"; null unless the group is on a hold that ends by itself. */
export function whenHoldEnds({ state: { hold }, nowMs }: PolicyInput): string | null {
  return hold?.untilMs === undefined ? null : `in ${duration(hold.untilMs - nowMs)}`;
}
