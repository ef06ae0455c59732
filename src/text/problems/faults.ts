/** What has broken at a group's sites or between them, going by what the witnesses see. */
import type { GroupReport } from "../../core/model/admin.js";
import { agentTarget } from "../../core/model/agents/lease.js";
import { isUnbuilt } from "../../core/model/database/unbuilt-standby.js";
import type { SiteVerdict, TargetVerdict } from "../../core/model/observation.js";
import { fitnessAt, observedSite } from "../../core/model/status/diagnose.js";
import { dataProblems, withoutDataVerdicts } from "../data.js";
import { failuresOf, roleOf, shortTarget } from "../matrix.js";
import { isAwaitedAgent } from "../observing.js";
import { cutOf } from "../reach.js";
import { type FailingChecks, type Problem, problem, type Surroundings } from "./problem.js";

export function faultsOf(report: GroupReport, around: Surroundings): Problem[] {
  const isObserved = observedSite(report) !== null;
  const cut = cutOf(report.sites, around.witnesses, around.members);
  const unwell = dataProblems(report).map(({ site }) => site);
  const faults = withoutDataVerdicts(report).sites.flatMap((at) => {
    const isExpected = (one: TargetVerdict): boolean =>
      one.isIdle === true ||
      (one === fitnessAt(report, at.site) && unwell.includes(at.site)) ||
      (isObserved && isAwaitedAgent(one)) ||
      (one.verdict === "down" && isUnbuilt(report, at.site) && !isAgent(one));
    const targets = at.targets.filter((one) => !isExpected(one));
    const lost = lostSite({ ...at, targets }, around);
    return [
      ...(lost === null ? [] : [problem("site_lost", "notice", lost, report)]),
      ...targets.filter(isAgentDown).map((one) => agentProblem(report, at.site, one, around)),
      ...failingChecks(
        at.site,
        targets.filter((one) => !isAgentDown(one)),
        around,
      ).map((facts) => problem("check_fails", "notice", facts, report)),
    ];
  });
  return cut === null ? faults : [problem("link_cut", "notice", cut, report), ...faults];
}

function isAgent({ target }: TargetVerdict): boolean {
  return target.includes(`/${agentTarget("")}`);
}

function isAgentDown(target: TargetVerdict): boolean {
  return isAgent(target) && target.verdict === "down";
}

function isReportedByAgent(target: TargetVerdict): boolean {
  return isAgentDown(target) && target.answer !== undefined;
}

function downForMs({ sinceMs, failingForMs = 0 }: TargetVerdict, nowMs: number): number {
  return Math.max(failingForMs, nowMs - (sinceMs ?? nowMs));
}

/** A host that shuts down refuses its checks first, so their last answer means nothing once its witness is silent. */
function lostSite(
  { site, verdict, targets }: SiteVerdict,
  { witnesses, members, nowMs }: Surroundings,
): Problem<"site_lost">["facts"] | null {
  const needed = targets.filter(({ required }) => required);
  if (verdict !== "down" || needed.some((one) => one.verdict !== "down" || isReportedByAgent(one)))
    return null;
  const there = witnesses.filter(({ witness }) =>
    members.some((one) => one.witness === witness && one.site === site),
  );
  const named = (isStale: boolean): string[] =>
    there.filter(({ stale }) => stale === isStale).map(({ witness }) => witness);
  const [silent, alive] = [named(true), named(false)];
  const areHostsSilent = needed.some(isAgent) && needed.every(({ answer }) => answer === undefined);
  if (needed.length === 0 || !(areHostsSilent || (silent.length > 0 && alive.length === 0))) return null;
  return { site, forMs: Math.min(...needed.map((one) => downForMs(one, nowMs))), silent, alive };
}

function agentProblem(
  report: GroupReport,
  site: string,
  target: TargetVerdict,
  { agentsOf, nowMs }: Surroundings,
): Problem {
  const agent = shortTarget(target.target).slice(agentTarget("").length);
  const forMs = downForMs(target, nowMs);
  if (target.answer === undefined) return problem("agent_silent", "notice", { site, agent, forMs }, report);
  const { unit } = agentsOf(report.group.id).find((one) => one.agent === agent) ?? {};
  const facts = { site, agent, text: target.answer, forMs, unit };
  return problem("host_fault", "notice", facts, report);
}

/** The checks that fail for some witness. A brief report has no observations, so its verdicts stand in. */
function failingChecks(
  site: string,
  targets: readonly TargetVerdict[],
  { witnesses, nowMs }: Surroundings,
): FailingChecks[] {
  const alike = new Map<string, FailingChecks>();
  for (const target of targets) {
    const { verdict, answer, failingForMs = 0 } = target;
    const seen = failuresOf(witnesses, target.target);
    if (seen.length === 0 && verdict === "up") continue;
    const answers = [...new Set(seen.map(({ evidence }) => evidence.text))].map((text) => ({
      text,
      witnesses: seen.filter(({ evidence }) => evidence.text === text).map(({ witness }) => witness),
    }));
    if (answers.length === 0 && answer !== undefined) answers.push({ text: answer, witnesses: [] });
    const sinceMs = seen.length === 0 ? target.sinceMs : Math.max(...seen.map((one) => one.sinceMs));
    const forMs = sinceMs === null ? null : Math.max(nowMs - sinceMs, failingForMs);
    const key = JSON.stringify([verdict, answers]);
    const first = alike.get(key) ?? {
      site,
      checks: [],
      verdict,
      forMs,
      answers,
      isRequired: false,
      isForPromotion: false,
    };
    alike.set(key, {
      ...first,
      checks: [...first.checks, shortTarget(target.target) + roleOf(target)],
      isRequired: first.isRequired || target.required,
      isForPromotion: first.isForPromotion || target.forPromotion === true,
    });
  }
  return [...alike.values()];
}
