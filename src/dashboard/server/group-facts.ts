/**
 * One group in a few words: how urgent it is, whether its clients are served, and the action needed. Pure.
 */

import type { GroupReport } from "../../core/model/admin.js";
import type { PromiseStatus } from "../../core/model/agents/failsafe-status.js";
import { agentTarget } from "../../core/model/agents/lease.js";
import { currentStep, runningPlan } from "../../core/model/group.js";
import { type SiteVerdict, shownSinceMs } from "../../core/model/observation.js";
import { fieldsOf } from "../../core/model/old-records.js";
import { planName } from "../../core/model/plan-text.js";
import type { AuditRecord, Plan } from "../../core/model/state.js";
import { isAlarm } from "../../core/model/status/condition.js";
import { formatHold } from "../../text/hold.js";
import { shortTarget } from "../../text/matrix.js";
import { type Observed, observedOf } from "../../text/observing.js";
import {
  formatOutcomes,
  JUST_MOVED_MS,
  missingStandby,
  type Outcome,
  outcomeOf,
} from "../../text/outcome.js";
import { groupProblems } from "../../text/problems/find.js";
import { allOf, isRoot, type Problem, type Surroundings } from "../../text/problems/problem.js";
import { lineOf, remedyOf } from "../../text/problems/wording.js";
import { formatExpected, formatTypical } from "../../text/readiness.js";
import { isServed, isWithoutService, notServedOf, type Unserved } from "../../text/service.js";
import { listed, plural, span } from "../../text/words.js";
import type { AgentView, GroupCondition, Progress, Row } from "./view.js";
import { lastLines, reasonOf, remedyOfStep, sentence, stopped } from "./words.js";

export interface GroupFacts extends Wording {
  readonly row: Row;
  /** Groups with the same cause are summarised in one line. */
  readonly cause: string;
  readonly sites: readonly Pick<SiteVerdict, "site" | "verdict" | "sinceMs">[];
  /** The site that the group is leaving or has just left, or else the site of its ticket. */
  readonly origin: string | null;
  readonly agents: readonly AgentView[];
  readonly outcome: Outcome | null;
  readonly isServed: boolean;
  readonly unserved: Unserved | null;
}

interface Wording {
  readonly state: GroupCondition;
  /** The short text for the group's row in the table. */
  readonly status: string;
  /** A sentence without a full stop, which names the group. */
  readonly headline: string;
  readonly detail: string;
  readonly advice: string | null;
  /** The output of a failed step. */
  readonly output: readonly string[];
  readonly progress: Progress | null;
}

const PROMISES: Readonly<Record<PromiseStatus["path"], string>> = {
  direct: "; supports the failsafe",
  relayed: "; supports the failsafe, but only through witnesses",
  none: "; does not answer the primary, which the failsafe needs",
  unknown: "",
};

const PLAIN = { advice: null, output: [], progress: null } as const;

/** The group's problems that no other explains, in the words of the one table. */
interface Said {
  readonly all: readonly Problem[];
  /** The first alarm. */
  readonly worst: string | undefined;
  readonly detail: string;
  readonly advice: string | null;
}

/** The headline has the outage, and the page its own place for the databases and the last move. */
const SHOWN_APART: readonly Problem["code"][] = ["not_served", "switch_reason", "step_skipped"];

function saidOf(report: GroupReport, around: Surroundings): Said {
  const all = groupProblems(report, around);
  const apart = isWithoutService(report) ? [...SHOWN_APART, "not_known_served"] : SHOWN_APART;
  const roots = all.filter((one) => isRoot(one) && !apart.includes(one.code));
  const worst = roots.find(isAlarm);
  const remedies = all
    .filter((one) => isRoot(one) && one.code !== "switch_reason")
    .flatMap((one) => remedyOf(one, around.nowMs) ?? []);
  return {
    all,
    worst: worst && lineOf(worst, around.nowMs),
    detail: roots.map((one) => sentence(lineOf(one, around.nowMs))).join("\n"),
    advice: remedies.length === 0 ? null : [...new Set(remedies)].map(stopped).join(" "),
  };
}

export function groupFacts(
  report: GroupReport,
  history: readonly AuditRecord[],
  around: Surroundings,
): GroupFacts {
  const { nowMs } = around;
  const said = saidOf(report, around);
  const { id, plan, ticket } = report.group;
  const running = runningPlan(report.group);
  const unserved = notServedOf(report);
  const observed = observedOf(report);
  const withoutService = isWithoutService(report);
  const movedAtMs = plan !== null && plan.kind !== "initial" ? plan.endedAtMs : null;
  const justMoved = plan?.status === "done" && movedAtMs !== null && nowMs - movedAtMs < JUST_MOVED_MS;
  const inside =
    observed !== null
      ? (blocked(report, observed, said) ?? observing(report, observed, said))
      : running === null
        ? atRest(report, said, justMoved, nowMs)
        : moving(report, history, running, said, nowMs);
  const wording = unserved === null ? inside : notServed(unserved, inside, said);
  const { state, status } = wording;
  const outcome = outcomeOf(report, nowMs);
  const onHold = report.group.mode === "hold";
  const site = running?.to ?? observed?.site ?? ticket.site;
  const readiness = running === null ? readinessOf(report, said, nowMs) : null;
  return {
    ...wording,
    // Once the old site is back, nothing else on the first screen says why the group left it.
    ...(plan && outcome && !withoutService && { detail: `${reasonOf(plan)}\n${wording.detail}` }),
    row: {
      id,
      state,
      site,
      withoutService,
      onHold,
      ...(observed && { isObserved: true }),
      justMoved,
      status,
      readiness,
      lastMoveAtMs: movedAtMs,
    },
    cause: `${state} ${site} ${unserved === null} ${running === null ? report.standing.code : wording.advice === null}`,
    sites: report.sites.map((one) => ({
      site: one.site,
      verdict: one.verdict,
      sinceMs: shownSinceMs(one, nowMs),
    })),
    origin: (justMoved || plan?.status !== "done" ? plan?.from : null) ?? ticket.site,
    agents: agentsOf(report),
    outcome,
    isServed: isServed(report),
    unserved,
  };
}

/** Puts the outage first. `inside`: the wording for the sites' own checks and any action under way. */
function notServed({ group, verdict, evidence }: Unserved, inside: Wording, { advice }: Said): Wording {
  const [headline, detail] = [`${group} is ${verdict}`, stopped(`Evidence: ${evidence}`)];
  if (["down", "approval", "moving"].includes(inside.state))
    return {
      ...inside,
      status: `${verdict}; ${inside.status}`,
      headline,
      detail: `${inside.headline}. ${inside.detail} ${detail}`,
    };
  return { ...PLAIN, state: "down", status: verdict, headline, detail, advice };
}

function moving(
  report: GroupReport,
  history: readonly AuditRecord[],
  plan: Plan,
  said: Said,
  nowMs: number,
): Wording {
  const { id } = report.group;
  const step = currentStep(plan);
  const soFar = span(nowMs - plan.startedAtMs);
  const name = step?.step ?? "finishing";
  const progress = { done: plan.cursor, count: plan.steps.length, text: `${name}, ${soFar} so far` };
  const status = `${plan.from === null ? "to" : `${plan.from} →`} ${plan.to}, ${progress.text}`;
  const headline =
    plan.aborted !== null
      ? `The move of ${id} to ${plan.to} is being stopped`
      : plan.from === null
        ? `${id} is being started at ${plan.to}`
        : `${id} is being moved ${plan.kind === "rollback" ? "back " : ""}from ${plan.from} to ${plan.to}`;
  if (allOf(said.all, "switch_running").some(({ facts }) => facts.awaitsSilentHosts))
    return {
      ...PLAIN,
      state: "moving",
      status: `${status}, waits for silent hosts`,
      headline: `${headline}, but waits for silent hosts`,
      detail: said.detail,
      advice: said.advice,
      progress,
    };
  // A new attempt overwrites the previous outcome, but its audit record remains.
  const isOfStep = (record: AuditRecord): boolean =>
    record.kind === "step_finished" &&
    record.group === id &&
    record.epoch === plan.epoch &&
    record.step === name;
  const hasEnded = step !== null && (step.attempt > 1 || step.outcome !== null);
  const failure = hasEnded ? history.findLast(isOfStep) : undefined;
  if (step === null || failure === undefined) {
    const at = `Step ${Math.min(plan.cursor + 1, plan.steps.length)} of ${plan.steps.length} is running: ${name}.`;
    const stop = report.standing.blockedBy ?? null;
    return {
      ...PLAIN,
      state: "moving",
      status,
      headline,
      detail: `${reasonOf(plan)} ${at}${stop === null ? "" : ` ${sentence(stop)}`}`,
      progress,
    };
  }
  const { text = failure.message, code } = fieldsOf(failure);
  const failed = step.status === "begun" ? step.attempt - 1 : step.attempt;
  return {
    state: "moving",
    status: `${status}, attempt ${step.attempt}`,
    headline: `${headline}, but ${name} keeps failing`,
    detail: `After ${plural(Math.max(1, failed), "attempt")}: ${stopped(code === undefined ? text : `${text} [${code}]`)}`,
    advice: `Correct what makes ${name} fail. It is retried automatically.`,
    output: lastLines(failure.detail),
    progress,
  };
}

/** The agents of an observed group should let all traffic pass; null if they do. */
function blocked(report: GroupReport, { site }: Observed, said: Said): Wording | null {
  const shut = agentsOf(report).filter(({ name }) =>
    allOf(said.all, "agent_blocks").some(({ facts }) => facts.agent === name),
  );
  if (shut.length === 0) return null;
  const names = listed(shut.map(({ name }) => name));
  const sites = [...new Set(shut.map((agent) => agent.site))];
  const blocks = `${shut.length === 1 ? `agent ${names} BLOCKS` : `agents ${names} BLOCK`} the traffic at ${listed(sites)}`;
  return {
    ...PLAIN,
    state: sites.includes(site) ? "down" : "warning",
    status: `only observing, but ${blocks}`,
    headline: `${report.group.id} is only observed, but ${blocks}`,
    detail: "The gates of an observed group should be open.",
    advice: said.advice,
  };
}

function observing({ group }: GroupReport, { isDown, serving, outlook }: Observed, said: Said): Wording {
  const { id, mode } = group;
  const common = { ...PLAIN, status: `only observing; ${outlook}` };
  if (isDown)
    return {
      ...common,
      state: "down",
      headline: `${id} is only observed; it ${outlook}`,
      detail: `The ${serving}. Pointsman changes nothing.`,
      advice: said.advice,
    };
  return {
    ...common,
    state: mode === "hold" ? "hold" : said.worst === undefined ? "fine" : "warning",
    headline: `${id} is ${serving}, and is only observed`,
    detail: `${sentence(said.worst ?? `it ${outlook}`)} Nothing is changed until you run \`pointsman enable ${id}\`.`,
  };
}

/** The headline of a group with no running plan. Its problems are the detail, and their remedies the advice. */
function atRest(report: GroupReport, said: Said, justMoved: boolean, nowMs: number): Wording {
  const { group, standing, readiness } = report;
  const { id, plan, ticket, proposal } = group;
  const { all, worst, detail, advice } = said;
  const has = (code: Problem["code"]): boolean => all.some((one) => one.code === code);
  const say = (state: GroupCondition, status: string, headline: string): Wording => ({
    ...PLAIN,
    state,
    status,
    headline,
    detail,
    advice,
  });
  const withoutService = isWithoutService(report);
  if (has("about_to_move"))
    return { ...say("moving", "about to move", `${id} is about to move`), advice: null };
  if (has("awaits_approval") && proposal !== null)
    return say(
      "approval",
      `waits for approval: ${proposal.from ?? "no site"} → ${proposal.to}`,
      `${id} ${withoutService ? "is down and " : ""}waits for your approval`,
    );
  if (plan?.status === "failed" && has("switch_failed")) return failedPlan(report, plan, said);
  if (ticket.status === "none" && !standing.noteworthy && !has("on_hold"))
    return say("warning", "no primary yet", `${id} has no primary yet`);
  if (has("misdirected"))
    return say(
      "down",
      "a name does not point to the primary",
      `A name of ${id} does not point to its primary, ${ticket.site}`,
    );
  if (withoutService || all.some(({ severity }) => severity === "critical"))
    return say(
      "down",
      worst ?? standing.message,
      `${id} ${withoutService ? "is down" : "has a problem"}, and is not being moved`,
    );
  const served = isServed(report) ? `${id} is served from ${ticket.site}` : `${id} is at ${ticket.site}`;
  if (has("on_hold")) {
    const held = formatHold(group, nowMs);
    return say("hold", `${held}: ${group.holdReason ?? "no reason was kept"}`, `${served}, and is ${held}`);
  }
  const status =
    justMoved && plan !== null
      ? `${plan.from === null ? "started here" : `moved from ${plan.from}`}; the switch took ${span((plan.endedAtMs ?? nowMs) - plan.startedAtMs)}`
      : "no change";
  const [outcome, standby] = [outcomeOf(report, nowMs), missingStandby(report)];
  const headlineWith = (clause: string): string => {
    if (outcome !== null) return formatOutcomes([outcome]) + (standby === null ? clause : "");
    return standby === null ? served + clause : `${served}. ${standby}`;
  };
  const again = outcome === null ? "" : " again";
  const waiting = allOf(all, "rejoin_waits")[0]?.facts.site;
  if (waiting !== undefined) {
    const waits = `the database at ${waiting} waits for your decision`;
    return say("warning", waits, headlineWith(`, and ${waits}`));
  }
  if (readiness.state === "not_ready")
    return say("warning", status, headlineWith(`, but is not ready to fail over${again}`));
  if (worst !== undefined && readiness.state !== "pending")
    return say("warning", worst, headlineWith(", with a warning"));
  if (has("link_cut")) return say("warning", "a link is cut", headlineWith(", but a link is cut"));
  if (has("recent_gaps"))
    return say(
      "warning",
      "clients were recently shut out",
      headlineWith(", but clients were recently shut out"),
    );
  if (readiness.state === "pending")
    return say("fine", status, headlineWith(`, and will soon be ready to fail over${again}`));
  const outlook = `If ${ticket.site} failed now, ${readiness.to ?? "another site"} would take over${expected(report)}.`;
  return {
    ...say("fine", status, headlineWith(`, and is ready to fail over${again}`)),
    detail:
      report.fence === "none"
        ? `${outlook} Nothing would stop ${ticket.site} from serving too.`
        : `Nothing is wrong. ${outlook}`,
    advice: null,
  };
}

function failedPlan({ group }: GroupReport, plan: Plan, said: Said): Wording {
  const step = currentStep(plan);
  const outcome = step?.outcome?.kind === "done" ? null : (step?.outcome ?? null);
  const remedy = outcome === null ? null : remedyOfStep(outcome.code);
  const what = planName(plan.kind);
  const how = plan.aborted === null ? "failed" : "was stopped";
  const repair =
    step === null || outcome === null
      ? null
      : `Correct what made ${step.step} fail${remedy === null ? "" : `: ${remedy}`}.`;
  return {
    state: "down",
    status: `${what} to ${plan.to} ${how}${step === null ? "" : ` at ${step.step}`}`,
    headline: `The ${what} of ${group.id} to ${plan.to} ${how}, and needs you`,
    detail: said.detail,
    advice: [repair, said.advice].filter(Boolean).join(" ") || null,
    output: lastLines(outcome === null || outcome.detail === "" ? [] : outcome.detail.split("\n")),
    progress: null,
  };
}

/** The end of a sentence about a failover: the approval that it needs, or else its expected outage, if known. */
function expected({ readiness }: GroupReport, formatTime = formatExpected): string {
  if (readiness.needsApproval) return " once you approve";
  return readiness.outage === null ? "" : ` ${formatTime(readiness.outage)}`;
}

function readinessOf(report: GroupReport, { all }: Said, nowMs: number): NonNullable<Row["readiness"]> {
  const { state, to, obstacles, warnings } = report.readiness;
  const problems = [...obstacles, ...warnings].map(({ message }) => message);
  const root = allOf(all, "not_ready")[0]?.causedBy;
  if (observedOf(report) !== null) return { state, text: "no: it is only observed", problems };
  const { mode, proposal } = report.group;
  const cause =
    mode === "hold"
      ? "on hold"
      : proposal?.rejected === null
        ? "waits for approval"
        : root
          ? lineOf(root, nowMs)
          : (problems[0] ?? "");
  const text =
    state === "ready"
      ? `yes, to ${to}${expected(report, formatTypical)}`
      : `${state === "pending" ? "not yet" : "no"}: ${cause}`;
  return { state, text, problems };
}

function agentsOf({ group: { ticket }, sites, fence, failsafe }: GroupReport): AgentView[] {
  if (fence !== "agent") return [];
  const prefix = agentTarget("");
  const promiseOf = (name: string): string =>
    PROMISES[failsafe?.promises.find(({ agent }) => agent === name)?.path ?? "unknown"];
  return sites.flatMap(({ site, targets }) =>
    targets
      .filter(({ target }) => shortTarget(target).startsWith(prefix))
      .map(({ target, verdict, up, reasons }) => ({
        name: shortTarget(target).slice(prefix.length),
        site,
        tone: verdict === "up" ? "fine" : verdict,
        text:
          verdict === "up"
            ? `heard by ${listed(up)}${promiseOf(shortTarget(target).slice(prefix.length))}`
            : (reasons[0]?.text ?? "no majority hears it"),
        leases: ticket.status === "held" && ticket.site === site ? 1 : 0,
      })),
  );
}
