/** Builds the decisions to stay and to switch, each with its evidence. */

import type { SiteId } from "../base/ids.js";
import type { PolicyStatus } from "../model/admin.js";
import { agentsAt, agentTarget } from "../model/agents/lease.js";
import { targetKey } from "../model/config.js";
import { takenFrom } from "../model/group.js";
import type { PlanKind } from "../model/state.js";
import type { Wanted } from "./approval.js";
import { type PolicyInput, verdictOn } from "./candidates.js";
import { NOTEWORTHY, type PolicyCode } from "./codes.js";
import { definiteAnswers, names, siteEvidence, siteFailure } from "./evidence-text.js";

export function stay(
  input: PolicyInput,
  code: PolicyCode,
  message: string,
): Extract<Wanted, { kind: "stay" }> {
  return {
    kind: "stay",
    standing: {
      action: "stay",
      code,
      message,
      // Computed lazily: the leader evaluates policy on every tick, and the evidence is rarely read.
      get evidence() {
        return allEvidence(input);
      },
      noteworthy: NOTEWORTHY.has(code),
    },
  };
}

export function switchTo(
  input: PolicyInput,
  plan: PlanKind,
  to: SiteId,
  reason: string,
): Extract<Wanted, { kind: "switch" }> {
  const from = takenFrom(input.state.ticket, to);
  return {
    kind: "switch",
    plan,
    from,
    ...(plan === "failover" && from !== null && hasSilentAgent(input, from) && { cause: "silence" }),
    to,
    reason,
    evidence: allEvidence(input),
  };
}

function hasSilentAgent(input: PolicyInput, site: SiteId): boolean {
  const agents = agentsAt(input.group, site).map((agent) =>
    targetKey(input.group.id, site, agentTarget(agent)),
  );
  return verdictOn(input, site).targets.some(
    ({ target, required, verdict, answer }) =>
      required && verdict === "down" && !answer && agents.includes(target),
  );
}

export function allDown(input: PolicyInput): Wanted {
  const { group, verdicts } = input;
  const isReached = verdicts.some(({ targets }) => targets.some(({ verdict }) => verdict === "up"));
  const lacks = verdicts.map(({ site, targets }) => {
    const down = targets.filter(({ required, verdict }) => required && verdict === "down");
    return `${site} lacks ${names(down.map(({ target }) => target.split("/").at(-1) ?? target))}`;
  });
  const answers = definiteAnswers(verdicts);
  const why =
    isReached || answers !== ""
      ? `no site of ${group.id} has all that it needs, so nothing is moved: ${lacks.join("; ")}. Restore what one of them lacks${answers}`
      : `a majority of the witnesses sees every site of ${group.id} down; their own network is the more likely cause, so nothing is moved`;
  return stay(input, "all_down", why);
}

export function allEvidence(input: PolicyInput): string[] {
  return input.group.sites.flatMap(({ site }) => siteEvidence(verdictOn(input, site), input.nowMs));
}

/** The standing for the history and for pagers, which show it alone: with what has failed at the primary. */
export function noteOf({ state, verdicts }: PolicyInput, { code, message }: PolicyStatus): string {
  const verdict = verdicts.find(({ site }) => site === state.ticket.site);
  return verdict?.verdict === "down" && WITHOUT_CAUSE.includes(code)
    ? `${message}. Site ${verdict.site} ${siteFailure(verdict)}`
    : message;
}

/** The status has the cause of these in a line of its own. */
const WITHOUT_CAUSE = ["no_candidate", "hold_down", "budget_spent"];
