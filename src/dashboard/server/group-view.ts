/** The page of one group: what happens, where clients are sent, why, what each witness sees, and its past. Pure. */

import type { Explanation, GroupReport } from "../../core/model/admin.js";
import type { AgentFailsafe, FailsafeStatus } from "../../core/model/agents/failsafe-status.js";
import { findGroup, type GroupConfig } from "../../core/model/config.js";
import { lookup, runningPlan } from "../../core/model/group.js";
import { movesOf } from "../../core/model/move.js";
import { type SiteVerdict, shownSinceMs } from "../../core/model/observation.js";
import { planName } from "../../core/model/plan-text.js";
import { IDLE_TEXT } from "../../core/model/primary-checks.js";
import type { GroupState, State } from "../../core/model/state.js";
import { INTERRUPTING } from "../../core/model/status/clients.js";
import { primaryOf } from "../../core/model/status/diagnose.js";
import { figuresOf, formatBound } from "../../core/model/status/move-outage.js";
import { previewSteps } from "../../core/plan/preview.js";
import { policyStatus } from "../../core/policy/policy.js";
import { resume } from "../../core/state-machine/apply-group.js";
import { policyInputOf } from "../../core/witness/policy-input.js";
import { validateAbort } from "../../core/witness/requests/validate-write.js";
import { dataPoints, withoutDataVerdicts } from "../../text/data.js";
import { formatHold } from "../../text/hold.js";
import { shortTarget } from "../../text/matrix.js";
import { observedOf } from "../../text/observing.js";
import { renderOutage } from "../../text/readiness.js";
import { formatClients } from "../../text/service.js";
import { listed, plural, span } from "../../text/words.js";
import { groupFacts } from "./group-facts.js";
import { healthHistory } from "./health-history.js";
import { lanesOf } from "./lanes.js";
import { allMoves, moveLine, moveView } from "./move-view.js";
import { TONE_OF_STATE } from "./overview.js";
import { surroundingsIn } from "./surroundings.js";
import type { Actions, GroupView, Point, SiteView } from "./view.js";
import { reasonOf, recordView, sentence, stopped } from "./words.js";

const RECORDS = 6;
const MARKS = { down: "✕", approval: "!", moving: "→", warning: "!", hold: "!", fine: "✓" } as const;

const FAILSAFE_POINTS: Readonly<Record<FailsafeStatus["state"], Omit<Point, "notes">>> = {
  available: {
    tone: "fine",
    text: "The failsafe is available: the primary would keep serving without a leader",
  },
  in_use: { tone: "care", text: "The primary reaches no leader, and only the failsafe keeps it serving" },
  pending: { tone: "wait", text: "The failsafe is not available yet" },
  unavailable: { tone: "care", text: "The failsafe is unavailable" },
  waiting: { tone: "down", text: "The group is waiting for agents" },
  off: { tone: "unknown", text: "The failsafe is off" },
};

export interface GroupInput {
  readonly state: State;
  readonly explanation: Explanation;
  /** Cluster time. */
  readonly nowMs: number;
  readonly nowWallMs: number;
  /** The move that is asked for, or null. */
  readonly epoch: number | null;
  /** Raft's current term. */
  readonly term?: number;
  /** What the group's agents tell this witness. */
  readonly heard?: readonly AgentFailsafe[];
}

/** Returns a string with the reason if there is no such view. */
export function groupView({
  state,
  explanation,
  nowMs,
  nowWallMs,
  epoch,
  term,
  heard,
}: GroupInput): GroupView | string {
  const { group: id, report } = explanation;
  const cluster = state.config;
  const config = cluster === null ? undefined : findGroup(cluster, id);
  const current = lookup(state.groups, id);
  if (cluster === null || config === undefined || current === undefined)
    return `group ${id} is not configured`;
  const moves = allMoves(current, nowMs, nowWallMs);
  const shown =
    epoch === null
      ? moves.slice(-1).find(({ status }) => status !== "done")
      : moves.find((one) => one.epoch === epoch);
  if (epoch !== null && shown === undefined)
    return `${id} has no move ${epoch}; it keeps these: ${moves.map((one) => one.epoch).join(", ") || "none"}`;
  const health = healthHistory(state, cluster, config);
  const records = state.history.filter(({ group, kind }) => group === id || kind === "witness");
  const past = { config, state: current, moves, records, health };
  const move = shown === undefined ? null : moveView(past, shown);
  const rest = withoutDataVerdicts(report);
  const lanes = lanesOf(past, state.history, term);
  const actions = actionsOf(state, config, current, report, nowMs);
  const { row, headline, detail, advice, output, unserved } = groupFacts(
    report,
    state.history,
    surroundingsIn(state, nowMs, heard),
  );
  return {
    id,
    epoch: current.lastEpoch,
    answer: {
      tone: unserved ? "down" : TONE_OF_STATE[row.state],
      title: `${MARKS[row.state]} ${id}`,
      headline: headline.includes(". ") ? `${headline}.` : headline,
      text: `${row.withoutService && !unserved ? "Its clients are without service. " : ""}${detail}`,
    },
    advice,
    output,
    entry: entryOf(config, current),
    clients: clientsPoint(report),
    data: dataPoints(report),
    sites: report.sites.map((site) => siteView(site, config, report, state, nowMs)),
    actions,
    why: whyOf({ ...explanation, report: rest }, nowMs),
    readiness: readinessPoints(rest, moves.at(-1)?.steps ?? []),
    witnesses: Object.keys(state.witnesses),
    moves: moves.map(moveLine).reverse(),
    longest: longestOf(config, current),
    move,
    lanes,
    completeSinceWallMs: health.since?.wallMs ?? null,
    records: records
      .slice(-RECORDS)
      .reverse()
      .map((record) => recordView({ ...record, detail: [] })),
  };
}

function clientsPoint(report: GroupReport): Point | null {
  const [text, state] = [formatClients(report), report.clients?.state];
  if (text === null) return null;
  return {
    tone: state === "served" ? "fine" : state === "not_served" ? "down" : "unknown",
    text: sentence(text),
    notes: [],
  };
}

function addressesAt(config: GroupConfig, site: string): string {
  const records = config.sites.find((one) => one.site === site)?.records ?? [];
  return [...new Set(records.flatMap(({ type, values }) => (type === "TXT" ? [] : values)))].join(", ");
}

function entryOf(config: GroupConfig, state: GroupState): GroupView["entry"] {
  const names = [...new Set(config.sites.flatMap(({ records }) => records.map(({ name }) => name)))];
  const to = runningPlan(state)?.to;
  const site = state.routed?.site ?? state.ticket.site ?? state.observed?.site ?? null;
  const at = (site: string): string => addressesAt(config, site) || `site ${site}`;
  const text =
    to !== undefined && to !== site
      ? `being pointed at ${at(to)}`
      : site === null
        ? state.observed === undefined
          ? "not pointed anywhere yet"
          : "not changed by Pointsman, which only observes"
        : `points at ${at(site)}`;
  return { names: names.length === 0 ? [config.id] : names, text };
}

function siteView(
  { site, verdict, sinceMs, targets }: SiteVerdict,
  config: GroupConfig,
  report: GroupReport,
  state: State,
  nowMs: number,
): SiteView {
  const { ticket, routed, plan, observed } = report.group;
  const health =
    verdict === "unknown"
      ? "no majority knows whether it is up"
      : `${verdict} for ${span(nowMs - shownSinceMs({ site, verdict, sinceMs, targets }, nowMs))}`;
  const isReached = (routed?.site ?? ticket.site ?? observed?.site) === site;
  const hasFailed = plan?.status === "failed" && plan.to === site;
  const [track, badge]: [SiteView["track"], string] =
    runningPlan(report.group)?.to === site
      ? ["move", "→ takes over"]
      : verdict === "down"
        ? [isReached || ticket.site === site ? "down" : "off", "✕ down"]
        : hasFailed
          ? ["down", "✕ failed to take over"]
          : primaryOf(report) === site
            ? [report.clients?.state === "not_served" ? "down" : "held", "primary"]
            : [
                isReached ? "held" : "off",
                verdict === "up" ? (observed?.site === site ? "serves" : "standby") : "unknown",
              ];
  const failing = targets
    .filter((target) => target.verdict === "down")
    .map(({ target }) => shortTarget(target));
  const facts = [
    addressesAt(config, site),
    health,
    failing.length === 0 ? "" : `${listed(failing)} ${failing.length === 1 ? "fails" : "fail"}`,
    ...targets.map(({ target, isIdle }) => (isIdle ? `${shortTarget(target)} is ${IDLE_TEXT}` : "")),
    isReached && observed === undefined && primaryOf(report) !== site ? "clients are still sent here" : "",
  ];
  return {
    site,
    verdict,
    track,
    badge,
    text: facts.filter((fact) => fact !== "").join("; "),
    targets: targets.map(({ target, isIdle }) => ({
      name: shortTarget(target),
      opinions: Object.values(state.witnesses).map(({ stale, abstaining, observations }) =>
        isIdle
          ? "not probed"
          : stale
            ? "no contact"
            : abstaining
              ? "paused"
              : (lookup(observations, target)?.opinion ?? "unknown"),
      ),
    })),
  };
}

function whyOf({ report, missing }: Explanation, nowMs: number): GroupView["why"] {
  const { standing, group, sites } = report;
  const plan = runningPlan(group);
  const troubles = sites
    .filter(({ targets }) => targets.some(({ down }) => down.length > 0))
    .map(
      ({ site, verdict, sinceMs, targets }): Point => ({
        tone: verdict === "down" ? "down" : "care",
        text:
          verdict === "down"
            ? `${site} has been down for ${span(nowMs - shownSinceMs({ site, verdict, sinceMs, targets }, nowMs))}`
            : `Not every check of ${site} passes`,
        notes: targets.flatMap(({ target, reasons }) =>
          reasons.map(({ witness, text }) => `${shortTarget(target)}, seen by ${witness}: ${text}`),
        ),
      }),
    );
  if (plan !== null)
    return {
      title: "Why it moves",
      points: [{ tone: "move", text: reasonOf(plan), notes: [`decided by ${plan.by}`] }, ...troubles],
    };
  const now: Point = {
    tone: standing.noteworthy ? "care" : "fine",
    text: sentence(standing.message),
    notes: troubles.length > 0 || !standing.noteworthy ? [] : standing.evidence.slice(0, 6),
  };
  const needed: Point[] =
    missing.length === 0
      ? []
      : [
          {
            tone: "wait",
            text: "What it would take to move automatically",
            notes: missing,
          },
        ];
  return {
    title: standing.action === "switch" ? "Why it moves" : "Why it stays",
    points: [now, ...troubles, ...needed],
  };
}

function readinessPoints(
  { group, readiness, fence, failsafe }: GroupReport,
  lastSteps: readonly { readonly step: string; readonly attempt: number }[],
): Point[] {
  const { state, to, needsApproval, outage, obstacles, warnings, cautions = [] } = readiness;
  const found =
    (tone: Point["tone"]) =>
    ({ code, message, witnesses }: (typeof obstacles)[number]): Point => ({
      tone,
      text: sentence(message),
      notes: [witnesses.length === 0 ? code : `${code}, found by ${listed(witnesses)}`],
    });
  const times = outage === null ? [] : renderOutage(outage, group.ticket.lease?.stopMs);
  return [
    ...(state === "ready"
      ? [
          {
            tone: "fine",
            text: `Yes, to ${to}${needsApproval ? ", once you approve" : ""}`,
            notes: times,
          } as const,
        ]
      : []),
    ...obstacles.map(found(state === "pending" ? "wait" : "down")),
    ...warnings.map(found("care")),
    ...cautions.map(found("unknown")),
    ...(failsafe === undefined || warnings.some(({ code }) => code === "failsafe_unavailable")
      ? []
      : [failsafePoint(failsafe)]),
    ...lastSteps
      .filter(({ attempt }) => attempt > 1)
      .map(
        ({ step, attempt }): Point => ({
          tone: "care",
          text: `In the last move, the ${step} step needed ${attempt} attempts`,
          notes: [],
        }),
      ),
    ...(fence === "none"
      ? [
          {
            tone: "unknown",
            text: "A failover would not stop the old primary",
            notes: [
              "the group is unfenced, so both sites may serve at once; if that would do harm, add agents",
            ],
          } as const,
        ]
      : []),
  ];
}

function failsafePoint({ state, message }: FailsafeStatus): Point {
  return { ...FAILSAFE_POINTS[state], notes: [message] };
}

/** The steps of a planned move to the first other site. */
function plannedSteps(config: GroupConfig, state: GroupState): ReturnType<typeof previewSteps>["steps"] {
  const other = config.sites.find(({ site }) => site !== state.ticket.site);
  return other === undefined ? [] : previewSteps(config, state, other.site, []).steps;
}

/** Null if a step is retried until it succeeds. */
function longestOf(config: GroupConfig, state: GroupState): string | null {
  const steps = plannedSteps(config, state);
  if (steps.length === 0) return null;
  const total = steps.reduce((sum, { longestMs }) => sum + (longestMs ?? Number.POSITIVE_INFINITY), 0);
  return Number.isFinite(total) ? `Even with retries, a planned move ends within ${span(total)}` : null;
}

function actionsOf(
  state: State,
  config: GroupConfig,
  current: GroupState,
  report: GroupReport,
  nowMs: number,
): Actions {
  const { id, ticket, proposal, routed, mode } = current;
  const plan = runningPlan(current);
  const isSettled =
    ticket.status === "held" &&
    current.plan?.status !== "failed" &&
    (routed?.site ?? ticket.site) === ticket.site;
  const resumed = resume({ ...state, groups: { [id]: current } }, { kind: "resume", group: id, by: "" });
  const after = resumed.kind === "changed" ? resumed.state.groups[id] : undefined;
  const input = policyInputOf(state, id, { nowMs });
  const then = after && input ? policyStatus({ ...input, state: after, verdicts: report.sites }) : undefined;
  const aborted = input && validateAbort({ ...input, state: current, verdicts: report.sites }, "", "");
  const refusal = aborted?.kind === "refused" ? aborted : null;
  const isDown = report.sites.some(({ site, verdict }) => site === proposal?.from && verdict === "down");
  const isObserved = observedOf(report) !== null;
  const rejected = proposal?.rejected ?? null;
  const rejection =
    rejected &&
    `The move to ${proposal?.to} was rejected by ${rejected.by} ${span(nowMs - rejected.atMs)} ago: ${stopped(rejected.reason)}`;
  return {
    moveTo:
      plan !== null || isObserved
        ? []
        : config.sites.map(({ site }) => site).filter((site) => !isSettled || site !== ticket.site),
    moveEffect: moveEffect(config, current, report),
    hold:
      mode === "hold" || isObserved
        ? null
        : `${plan === null ? "" : `The move to ${plan.to} goes on. `}From now on ${id} is not moved automatically, even if ${plan?.to ?? ticket.site ?? "its site"} fails, until the hold ends.`,
    resume:
      then === undefined
        ? null
        : [
            ...(mode === "hold"
              ? [stopped(`${id} is ${formatHold(current, nowMs)}: ${current.holdReason}`)]
              : []),
            ...(rejection === null ? [] : [rejection]),
            `${then.action === "switch" ? "This" : "Nothing"} would begin at once: ${then.message}.`,
          ],
    abort:
      plan === null
        ? null
        : {
            isPossible: refusal === null,
            text:
              refusal === null
                ? `The ${planName(plan.kind)} to ${plan.to} is stopped, and ${id} goes back to ${plan.from ?? "having no primary"}.`
                : sentence(refusal.message),
          },
    proposal: proposal && {
      to: proposal.to,
      text: `A ${planName(proposal.plan)} to ${proposal.to} is proposed, because ${proposal.reason}.`,
      isPlanned: proposal.plan === "failback" || proposal.plan === "switchover",
      // The proposal's own evidence has the ages of the moment at which it was made.
      evidence: report.standing.evidence,
      ifRejected: isDown
        ? `${id} stays at ${proposal.from}, which is down: its clients stay without service.`
        : `${id} stays where it is.`,
      rejection,
    },
  };
}

const MOVES_COMPARED = 3;

function moveEffect(config: GroupConfig, state: GroupState, { readiness }: GroupReport): string {
  const first = plannedSteps(config, state).find(({ step }) => INTERRUPTING.has(step));
  const earlier = movesOf(state).flatMap((move) =>
    (move.kind === "switchover" || move.kind === "failback") && move.outage?.waits?.[0]?.on !== "detection"
      ? (move.outage ?? [])
      : [],
  );
  const recent = earlier.slice(-MOVES_COMPARED).map((one) => figuresOf(one).upToMs);
  const outage =
    first === undefined
      ? "No step interrupts the service."
      : recent.length === 0
        ? `Clients may be without service from ${first.step} on; there is no earlier planned move to estimate for how long.`
        : `Expect up to ${formatBound(Math.max(...recent))} without service, going by the last ${recent.length === 1 ? "planned move" : plural(recent.length, "planned move")}.`;
  const ttls = config.route.map((route) => ("ttlSeconds" in route ? route.ttlSeconds * 1000 : 0));
  const cacheMs = readiness.outage?.cacheMs ?? Math.max(0, ...ttls);
  return cacheMs === 0
    ? outage
    : `${outage} Some clients may use the old address for up to ${span(cacheMs)}.`;
}
