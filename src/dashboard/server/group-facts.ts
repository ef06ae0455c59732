/**
 * One group in a few words: how urgent it is, whether its clients are served, and the action needed. Pure.
 */

import type { GroupReport } from "../../core/model/admin.js";
import { PRIMARY_SILENT } from "../../core/model/agents/failsafe.js";
import type { AgentFailsafe, PromiseStatus } from "../../core/model/agents/failsafe-status.js";
import { agentTarget } from "../../core/model/agents/lease.js";
import { describeChoices } from "../../core/model/database/text.js";
import { currentStep, runningPlan } from "../../core/model/group.js";
import { type SiteVerdict, shownSinceMs } from "../../core/model/observation.js";
import type { AuditRecord, Plan } from "../../core/model/state.js";
import { PART_CHECKS } from "../../core/model/status/clients.js";
import { type ConditionCode, findCondition } from "../../core/model/status/condition.js";
import { diagnose, primaryOf } from "../../core/model/status/diagnose.js";
import { withoutPlan } from "../../core/model/status/legacy-text.js";
import { awaitedStop } from "../../core/policy/plan-status.js";
import { withoutDataReasons } from "../../text/data.js";
import { groupFindings } from "../../text/findings.js";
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
import { formatExpected, formatTypical } from "../../text/readiness.js";
import { isServed, isWithoutService, notServedOf, type Unserved } from "../../text/service.js";
import { formatPolicyStatus } from "../../text/status.js";
import { formatGaps } from "../../text/warnings.js";
import { listed, plural, span } from "../../text/words.js";
import type { AgentView, GroupCondition, Progress, Row } from "./view.js";
import { brief, lastLines, reasonOf, remedyOf, sentence, stopped } from "./words.js";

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

/** `nowMs`: cluster time. `heard`: what the group's agents tell this witness. */
export function groupFacts(
  report: GroupReport,
  history: readonly AuditRecord[],
  nowMs: number,
  heard: readonly AgentFailsafe[] = [],
): GroupFacts {
  const { id, plan, ticket } = report.group;
  const running = runningPlan(report.group);
  const unserved = notServedOf(report);
  const observed = observedOf(report);
  const withoutService = isWithoutService(report);
  const movedAtMs = plan !== null && plan.kind !== "initial" ? plan.endedAtMs : null;
  const justMoved = plan?.status === "done" && movedAtMs !== null && nowMs - movedAtMs < JUST_MOVED_MS;
  const inside =
    observed !== null
      ? (blocked(report, observed, heard) ?? observing(report, observed, nowMs))
      : running === null
        ? atRest(report, withoutService, justMoved, nowMs)
        : moving(report, history, running, nowMs);
  const wording = unserved === null ? inside : notServed(unserved, inside, report);
  const { state, status } = wording;
  const outcome = outcomeOf(report, nowMs);
  const onHold = report.group.mode === "hold";
  const site = running?.to ?? observed?.site ?? ticket.site;
  const readiness = running === null ? readinessOf(report) : null;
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
function notServed(
  { group, verdict, evidence }: Unserved,
  inside: Wording,
  { clients }: GroupReport,
): Wording {
  const [headline, detail] = [`${group} is ${verdict}`, stopped(`Evidence: ${evidence}`)];
  if (["down", "approval", "moving"].includes(inside.state))
    return {
      ...inside,
      status: `${verdict}; ${inside.status}`,
      headline,
      detail: `${inside.headline}. ${inside.detail} ${detail}`,
    };
  const advice = adviceFor(clients?.check);
  return { ...PLAIN, state: "down", status: verdict, headline, detail, advice };
}

/** Null: the evidence has the remedy. */
function adviceFor(check: string | undefined): string | null {
  if (check === PART_CHECKS.gate || check === PART_CHECKS.site) return null;
  return check === PART_CHECKS.database
    ? "Repair the primary's database, or switch over. Only a storage error causes a failover."
    : "Check what lies between the clients and the primary: DNS, balancers, firewalls and certificates. The client check never causes a failover.";
}

function moving(report: GroupReport, history: readonly AuditRecord[], plan: Plan, nowMs: number): Wording {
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
  if (name === "fence" && report.group.notedCode === PRIMARY_SILENT)
    return {
      ...PLAIN,
      state: "moving",
      status: `${status}, waits for silent hosts`,
      headline: `${headline}, but waits for silent hosts`,
      detail: `Site ${report.group.ticket.site} may still be serving on the failsafe.`,
      advice: powerOffAdvice(id, plan.to),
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
    const stop = awaitedStop(report.group);
    return {
      ...PLAIN,
      state: "moving",
      status,
      headline,
      detail: `${reasonOf(plan)} ${at}${stop === null ? "" : ` ${sentence(stop)}`}`,
      progress,
    };
  }
  const failed = step.status === "begun" ? step.attempt - 1 : step.attempt;
  return {
    state: "moving",
    status: `${status}, attempt ${step.attempt}`,
    headline: `${headline}, but ${name} keeps failing`,
    detail: `After ${plural(Math.max(1, failed), "attempt")}: ${stopped(withoutPlan(failure.message))}`,
    advice: `Correct what makes ${name} fail. It is retried automatically.`,
    output: lastLines(failure.detail),
    progress,
  };
}

/** The agents of an observed group should let all traffic pass; null if they do. */
function blocked(report: GroupReport, { site }: Observed, heard: readonly AgentFailsafe[]): Wording | null {
  const shut = agentsOf(report).filter(({ name }) => heard.some((one) => one.agent === name && one.isShut));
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
    advice: `Check that ${names} can reach the leader, and read the agent's log.`,
  };
}

function observing(
  report: GroupReport,
  { site, isDown, serving, outlook }: Observed,
  nowMs: number,
): Wording {
  const { id, mode } = report.group;
  const [worst] = groupFindings(report, nowMs);
  const common = { ...PLAIN, status: `only observing; ${outlook}` };
  if (isDown)
    return {
      ...common,
      state: "down",
      headline: `${id} is only observed; it ${outlook}`,
      detail: `The ${serving}. Pointsman changes nothing.`,
      advice: `Repair ${site}, or move the service by your own means.`,
    };
  return {
    ...common,
    state: mode === "hold" ? "hold" : worst === undefined ? "fine" : "warning",
    headline: `${id} is ${serving}, and is only observed`,
    detail: `${sentence(worst?.text ?? `it ${outlook}`)} Nothing is changed until you run \`pointsman enable ${id}\`.`,
  };
}

/** Describes a group with no running plan by the condition that a person should look at first. */
function atRest(report: GroupReport, withoutService: boolean, justMoved: boolean, nowMs: number): Wording {
  const { group, standing } = report;
  const { id, plan, ticket } = group;
  const conditions = diagnose(report, nowMs);
  const find = <Code extends ConditionCode>(code: Code) => findCondition(conditions, code);
  const why = sentence(formatPolicyStatus(report));
  if (find("about_to_move"))
    return {
      ...PLAIN,
      state: "moving",
      status: "about to move",
      headline: `${id} is about to move`,
      detail: why,
    };
  const proposal = find("awaits_approval")?.facts;
  if (proposal !== undefined) {
    return {
      ...PLAIN,
      state: "approval",
      status: `waits for approval: ${proposal.from ?? "no site"} → ${proposal.to}`,
      headline: `${id} ${withoutService ? "is down and " : ""}waits for your approval`,
      detail: `A ${proposal.plan} to ${proposal.to} was proposed ${span(nowMs - proposal.proposedAtMs)} ago: ${stopped(proposal.reason)}`,
      advice: `Approve the ${proposal.plan} to ${proposal.to}, or reject it.`,
    };
  }
  const failed = find("plan_failed");
  if (failed !== undefined) return failedPlan(report, failed.facts);
  const [worst] = groupFindings(report, nowMs, conditions);
  if (ticket.status === "none" && !standing.noteworthy && !find("on_hold"))
    return {
      ...PLAIN,
      state: "warning",
      status: "no primary yet",
      headline: `${id} has no primary yet`,
      detail: why,
    };
  const misdirected = find("misdirected")?.facts;
  if (misdirected !== undefined)
    return {
      ...PLAIN,
      state: "down",
      status: "a name does not point to the primary",
      headline: `A name of ${id} does not point to its primary, ${ticket.site}`,
      detail: stopped(misdirected.message),
      advice: "Find out who changed the name, and make sure that only one site serves.",
    };
  if (withoutService || worst?.level === "critical") {
    return {
      ...PLAIN,
      state: "down",
      status: worst?.text ?? standing.message,
      headline: `${id} ${withoutService ? "is down" : "has a problem"}, and is not being moved`,
      detail: why,
      advice: adviceWhenStuck(report),
    };
  }
  const served = isServed(report) ? `${id} is served from ${ticket.site}` : `${id} is at ${ticket.site}`;
  if (find("on_hold")) {
    const detail = `${stopped(group.holdReason ?? "No reason was kept")} If ${ticket.site} fails, it will not be moved.`;
    const held = formatHold(group, nowMs);
    const status = `${held}: ${group.holdReason ?? "no reason was kept"}`;
    return { ...PLAIN, state: "hold", status, headline: `${served}, and is ${held}`, detail };
  }
  const status =
    justMoved && plan !== null
      ? `${plan.from === null ? "started here" : `moved from ${plan.from}`}; the switch took ${span((plan.endedAtMs ?? nowMs) - plan.startedAtMs)}`
      : "no change";
  const readiness = readinessOf(report);
  const [outcome, standby] = [outcomeOf(report, nowMs), missingStandby(report)];
  const headlineWith = (clause: string): string => {
    if (outcome !== null) return formatOutcomes([outcome]) + (standby === null ? clause : "");
    return standby === null ? served + clause : `${served}. ${standby}`;
  };
  const again = outcome === null ? "" : " again";
  const problems = readiness.problems.map(sentence).join("\n");
  const waiting = find("rejoin_waits")?.facts.site;
  if (waiting !== undefined)
    return {
      ...PLAIN,
      state: "warning",
      status: `the database at ${waiting} waits for your decision`,
      headline: headlineWith(`, and the database at ${waiting} waits for your decision`),
      detail: problems,
      advice: `Site ${waiting} has writes that the primary lacks, possibly acknowledged: ${describeChoices(id, waiting)}.`,
    };
  if (find("not_ready"))
    return {
      ...PLAIN,
      state: "warning",
      status,
      headline: headlineWith(`, but is not ready to fail over${again}`),
      detail: problems,
    };
  if (worst !== undefined && readiness.state !== "pending")
    return {
      ...PLAIN,
      state: "warning",
      status: worst.text,
      headline: headlineWith(", with a warning"),
      detail: stopped(worst.text),
    };
  const gaps = find("recent_gaps")?.facts;
  if (gaps !== undefined)
    return {
      ...PLAIN,
      state: "warning",
      status: "clients were recently shut out",
      headline: headlineWith(", but clients were recently shut out"),
      detail: sentence(formatGaps(gaps, nowMs)),
    };
  if (readiness.state === "pending")
    return {
      ...PLAIN,
      state: "fine",
      status,
      headline: headlineWith(`, and will soon be ready to fail over${again}`),
      detail: problems,
    };
  const outlook = `If ${ticket.site} failed now, ${report.readiness.to ?? "another site"} would take over${expected(report)}.`;
  const detail =
    report.fence === "none"
      ? `${outlook} Nothing would stop ${ticket.site} from serving too.`
      : `Nothing is wrong. ${outlook}`;
  return {
    ...PLAIN,
    state: "fine",
    status,
    headline: headlineWith(`, and is ready to fail over${again}`),
    detail,
  };
}

function failedPlan(report: GroupReport, plan: Plan): Wording {
  const { group } = report;
  const isHeld = group.mode === "hold";
  const resume =
    isHeld || group.failedSites.length > 0 ? `resume ${group.id} to have it tried again, or ` : "";
  const step = currentStep(plan);
  const outcome = step?.outcome?.kind === "done" ? null : (step?.outcome ?? null);
  const remedy = outcome === null ? null : remedyOf(outcome.code);
  const what = plan.kind === "initial" ? "start" : plan.kind;
  const how = plan.aborted === null ? "failed" : "was stopped";
  const repair =
    step === null || outcome === null
      ? ""
      : `Correct what made ${step.step} fail${remedy === null ? "" : `: ${remedy}`}. `;
  return {
    state: "down",
    status: `${what} to ${plan.to} ${how}${step === null ? "" : ` at ${step.step}`}`,
    headline: `The ${what} of ${group.id} to ${plan.to} ${how}, and needs you`,
    detail: `${sentence(plan.endReason ?? "no reason was kept")} ${isHeld ? "Nothing more is tried automatically." : sentence(brief(report.standing.message))}`,
    advice: repair + sentence(`${repair === "" ? "" : "then "}${resume}move it to a site that is up`),
    output: lastLines(outcome === null || outcome.detail === "" ? [] : outcome.detail.split("\n")),
    progress: null,
  };
}

function adviceWhenStuck(report: GroupReport): string {
  const { group, sites, standing } = report;
  const others = sites.filter(({ site, verdict }) => site !== primaryOf(report) && verdict === "up");
  if (standing.code === "failover_waits")
    return "Wait a moment: the witnesses are still checking the other site.";
  if (report.failsafe?.state === "waiting") return sentence(report.failsafe.message);
  if (standing.code === PRIMARY_SILENT) return powerOffAdvice(group.id, others[0]?.site ?? "SITE");
  const isAnswered = sites.some(({ targets }) => targets.some(({ answer }) => answer !== undefined));
  if (!isAnswered && sites.every(({ verdict }) => verdict === "down"))
    return "Check the witnesses' own network first, then repair one of the sites.";
  if (others.length === 0)
    return `Repair ${listed(sites.filter(({ verdict }) => verdict !== "up").map(({ site }) => site)) || "the primary"}: no other site is up.`;
  const move = `move ${group.id} to ${others[0]?.site} yourself`;
  if (group.mode === "hold") return `Resume the group, or ${move}.`;
  return group.ticket.site === null ? sentence(move) : `Repair ${group.ticket.site}, or ${move}.`;
}

function powerOffAdvice(group: string, to: string): string {
  return `If the silent hosts are really lost, power them off, then run \`pointsman switchover ${group} --to ${to} --primary-off\`.`;
}

/** The end of a sentence about a failover: the approval that it needs, or else its expected outage, if known. */
function expected({ readiness }: GroupReport, formatTime = formatExpected): string {
  if (readiness.needsApproval) return " once you approve";
  return readiness.outage === null ? "" : ` ${formatTime(readiness.outage)}`;
}

function readinessOf(report: GroupReport): NonNullable<Row["readiness"]> {
  const { readiness } = withoutDataReasons(report);
  const { state, to, obstacles, warnings } = readiness;
  const problems = [...obstacles, ...warnings].map(({ message }) => message);
  if (observedOf(report) !== null) return { state, text: "no: it is only observed", problems };
  const { mode, proposal } = report.group;
  const cause =
    mode === "hold"
      ? "on hold"
      : proposal?.rejected === null
        ? "waits for approval"
        : brief(problems[0] ?? "");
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
