/** The line and the remedy of each problem, for `status`, `explain`, notifications and the dashboard. Pure. */
import { shortened } from "../../core/base/shortened.js";
import type { GroupReport } from "../../core/model/admin.js";
import { PRIMARY_SILENT } from "../../core/model/agents/failsafe.js";
import { mayHaveLost, REJOIN_WAITS } from "../../core/model/database/data.js";
import { describeChoices, describeDiverged, describeLoss } from "../../core/model/database/text.js";
import { currentStep } from "../../core/model/group.js";
import { howItEnded, planName } from "../../core/model/plan-text.js";
import type { Plan } from "../../core/model/state.js";
import { PART_CHECKS } from "../../core/model/status/clients.js";
import type { PassedSite } from "../../core/model/status/condition.js";
import { primaryOf } from "../../core/model/status/diagnose.js";
import { shellWord } from "../../io/exec/shell-word.js";
import { formatHold } from "../hold.js";
import { observedOf } from "../observing.js";
import { stepTrouble } from "../plan.js";
import { describeCut } from "../reach.js";
import { formatObstacle } from "../readiness.js";
import { formatClients } from "../service.js";
import { instant, listed, plural, span } from "../words.js";
import type { FailingChecks, Problem, ProblemCode, ProblemFacts } from "./problem.js";

/** `report` is only read for a group's problem. `nowMs`: cluster time. */
type Words<Code extends ProblemCode, Text> = (
  facts: ProblemFacts<Code>,
  report: GroupReport,
  nowMs: number,
) => Text;

interface Wording<Code extends ProblemCode> {
  /** No capital and no full stop. */
  readonly line: Words<Code, string>;
  /** The least drastic one, as a sentence without a full stop. Absent or null: the line has it, or there is none. */
  readonly remedy?: Words<Code, string | null>;
  /** For a problem that groups can share: a few words that refer to its line. */
  readonly brief?: Words<Code, string>;
}

const verbatim = { line: ({ message }: { readonly message: string }): string => message };
const command = (words: string): string => `\`pointsman ${words}\``;

export const WORDING: { readonly [Code in ProblemCode]: Wording<Code> } = {
  site_lost: {
    brief: ({ site }) => `site ${site} does not answer`,
    line: ({ site, forMs, silent, alive }) =>
      alive.length > 0
        ? `the hosts at site ${site} have not answered for ${span(forMs)}, although witness ${listed(alive)} there does`
        : `site ${site} is lost: nothing there has answered for ${span(forMs)}${silent.length === 0 ? "" : `, not even witness ${listed(silent)}`}`,
    remedy: ({ site, alive }, report) =>
      `Check ${alive.length > 0 ? "their" : "its"} power and network${primaryOf(report) === site ? "" : `; once ${site} is back, it becomes a standby by itself`}`,
  },
  link_cut: {
    brief: () => "a link is cut",
    line: (cut) => describeCut(cut).line,
    remedy: (cut) => describeCut(cut).remedy,
  },
  host_fault: {
    line: ({ site, agent, text, forMs }) =>
      `site ${site} counts as down: ${text} (agent ${agent} reported that ${span(forMs)} ago)`,
    remedy: ({ agent, unit }) =>
      unit === undefined
        ? `Repair that on the host of ${agent}`
        : `On the host of ${agent}, run \`systemctl start ${shellWord(unit)}\``,
  },
  agent_silent: {
    line: ({ site, agent, forMs }) => `agent ${agent} at ${site} has been silent for ${span(forMs)}`,
    remedy: () => "Check that its host is up and can reach the witnesses, and start the agent there",
  },
  check_fails: {
    line: describeChecks,
    remedy: ({ site, verdict }) => (verdict === "down" ? `Repair the service at ${site}` : null),
  },
  database: {
    line: ({ site, text, notes }) => [site === undefined ? text : `database at ${text}`, ...notes].join("; "),
    remedy: ({ site, hasDiskFault }) =>
      hasDiskFault ? `On the database's host at ${site}, free some space or repair the disk` : null,
  },
  not_served: {
    line: ({ group, verdict, evidence }) => `${group} is ${verdict}: ${evidence}`,
    remedy: (_, { clients }) => {
      // The evidence on a gate or a site has its own remedy.
      if (clients === undefined || clients.check === PART_CHECKS.gate || clients.check === PART_CHECKS.site)
        return null;
      return clients.check === PART_CHECKS.database
        ? "Repair the primary's database, or switch over. Only a storage error causes a failover"
        : "Check what lies between the clients and the primary: DNS, balancers, firewalls and certificates. The client check never causes a failover";
    },
  },
  not_known_served: { line: (_, report) => `clients: ${formatClients(report)}` },
  agent_fault: { line: formatObstacle },
  agent_blocks: {
    line: ({ agent }) => `agent ${agent} BLOCKS the traffic at its host`,
    remedy: () => "Check that it reaches the leader, and read its log",
  },
  agents_unaccounted: verbatim,
  serving_alone: { line: ({ message }) => `${message}, because its agents get no answer from the leader` },
  all_down: { line: () => "all sites are down" },
  no_primary: { line: () => "no site is primary" },
  primary_down: {
    line: ({ site }, report) => {
      const observed = observedOf(report);
      return observed === null
        ? `the primary, ${site}, is down, and no site takes over [${report.standing.code}]`
        : `${observed.serving}, and the group only observes; it ${observed.outlook} [${report.standing.code}]`;
    },
    remedy: ({ site }, report) =>
      observedOf(report) === null ? null : `Repair ${site}, or move the service by your own means`,
  },
  primary_unknown: {
    line: ({ site, why }) => `${why ?? `no majority knows whether ${site} is up`} [primary_unknown]`,
  },
  routed_elsewhere: {
    line: ({ site }, { group }) =>
      `clients are still sent to ${site}, although ${group.ticket.site} is primary`,
  },
  misdirected: { line: formatObstacle },
  about_to_move: { line: ({ message, code }) => `${message} [${code}]` },
  not_moving: {
    line: ({ message, code }) => `${message} [${code}]`,
    remedy: ({ code }, { group }) =>
      code === "rejected" ? `To switch after all: ${command(`approve ${group.id}`)}` : null,
  },
  switch_running: {
    line: ({ plan, forMs, awaitsSilentHosts }, { standing }) => {
      const step = currentStep(plan);
      const attempt = step !== null && step.attempt > 1 ? `, attempt ${step.attempt}` : "";
      const silent = awaitsSilentHosts
        ? `it waits for silent hosts that may still be serving [${PRIMARY_SILENT}]`
        : null;
      return [
        `${describeSwitch(plan)} has been running for ${span(forMs)}${step === null ? "" : `, and is at ${step.step}${attempt}`}`,
        plan.aborted && `it is being stopped by ${plan.aborted.by}`,
        step && stepTrouble(step),
        standing.awaited && `it goes on when ${standing.awaited}`,
        silent,
        standing.blockedBy,
      ]
        .filter(Boolean)
        .join("; ");
    },
    remedy: ({ plan, awaitsSilentHosts }) =>
      awaitsSilentHosts
        ? `If they are really lost, power them off, then run ${command(`switchover ${plan.group} --to ${plan.to} --primary-off`)}`
        : null,
  },
  switch_failed: {
    line: (plan, _, nowMs) =>
      `${describeSwitch(plan)} ${howItEnded(plan)} ${span(nowMs - (plan.endedAtMs ?? nowMs))} ago: ${plan.endReason ?? "no reason was kept"}${plan.loss && mayHaveLost(plan.loss) ? `; ${describeLoss(plan.loss)}` : ""}`,
  },
  switch_reason: {
    line: ({ kind, by, reason }) =>
      `reason for the ${planName(kind)}${by === "policy" ? "" : `, by ${by}`}: ${reason}`,
    remedy: ({ kind, status, from }, { group, readiness }) =>
      kind === "failover" && status === "done" && from !== null && readiness.to === from
        ? `To move back: ${command(`switchover ${group.id} --to ${from} --wait`)}`
        : null,
  },
  step_skipped: { line: (step) => `the last switch went on without ${stepTrouble(step)}` },
  on_hold: {
    line: (_, { group, standing }, nowMs) => {
      const to = standing.code === "hold_blocks" ? standing.withheld?.to : undefined;
      const effect =
        to === undefined
          ? "so nothing switches automatically"
          : `which prevents a failover to ${to} [hold_blocks]`;
      return `${formatHold(group, nowMs)}, ${effect}; reason: "${group.holdReason ?? "none was kept"}"`;
    },
    remedy: (_, { group, standing }) =>
      `To ${standing.code === "hold_blocks" && standing.withheld ? "end the hold, which fails over at once" : "end the hold"}: ${command(`resume ${group.id}`)}`,
  },
  awaits_approval: {
    line: ({ plan, to, reason }) =>
      `a ${planName(plan)} to ${to} waits for approval: ${reason} [awaits_approval]`,
    remedy: ({ to }, { group: { id } }) =>
      `To answer: ${command(`approve ${id} --to ${to}`)}, or ${command(`reject ${id} --reason WHY`)}`,
  },
  rejoin_waits: {
    line: ({ site, diverged }) =>
      diverged === undefined
        ? `a database waits for your decision before it rejoins [${REJOIN_WAITS}]`
        : `the database at ${site} waits for your decision: only this site has ${describeDiverged(diverged)} [${REJOIN_WAITS}]`,
    remedy: ({ site }, { group }) =>
      site === undefined ? null : `They may have been acknowledged: ${describeChoices(group.id, site)}`,
  },
  no_standby: {
    line: (passed) =>
      `no site could take over${passed.length === 0 ? "" : `: ${passed.map(describePassed).join(", ")}`}`,
  },
  sites_failed: {
    line: (sites) => `${sites.length === 1 ? "site" : "sites"} ${listed(sites)} failed to take over`,
    remedy: (_, { group }) => `To let the group move there again: ${command(`resume ${group.id}`)}`,
  },
  not_ready: {
    brief: ({ code }) => `NOT READY [${code}]`,
    line: (facts, report) =>
      `${observedOf(report) !== null ? "" : report.readiness.state === "pending" ? "not ready yet: " : "NOT READY: "}${formatObstacle(facts)}`,
  },
  warning: { line: (facts) => `warning: ${formatObstacle(facts)}`, brief: ({ code }) => `warning [${code}]` },
  records_outdated: {
    line: ({ code, message }) =>
      `the changed records are not written yet, and the leader keeps trying [${code}]: ${message}`,
  },
  new_checks_fail: {
    line: (checks) =>
      `${checks.length === 1 ? "a new check has" : "new checks have"} not passed yet: ${listed(checks)}. The primary site does not count as down because of that, but a site that fails one cannot take over`,
    remedy: () => "Check its address",
  },
  recent_gaps: {
    line: ({ count, longestMs, sinceMs, untilMs, site, cause, bound }, _, nowMs) => {
      const ago = `${span(nowMs - untilMs)} ago`;
      const what =
        count === 1
          ? `for ${bound === undefined ? "" : `${bound} `}${span(longestMs)}, ${ago}`
          : `${count} times in ${span(untilMs - sinceMs)}, for up to ${span(longestMs)}; last ${ago}`;
      return `the gate at ${site} shut clients out ${what}, because ${cause}`;
    },
    remedy: (_, { group }) => `See ${command(`history ${group.id}`)}`,
  },
  unrecognized: {
    line: () => "the witness reports a state that this command does not know",
    remedy: () => "Use the command from the witness's release",
  },

  no_leader: {
    line: ({ witness, unheard, heard, voters, serving }) => {
      const needed = Math.floor(voters / 2) + 1;
      const still = serving === null ? "" : `${serving}; `;
      if (heard.length + 1 >= needed && heard.length > 0)
        return `NO LEADER is heard here: ${witness} cannot reach ${listed(unheard)}, but does reach ${listed(heard)}, so probably only a link is cut`;
      const cause =
        unheard.length === 0
          ? ""
          : `: ${witness} hears nothing from ${listed(unheard)}, and ${needed} of the ${voters} witnesses are needed`;
      return `NO LEADER${cause}; ${still}no failover is possible`;
    },
  },
  outdated: { line: ({ message }) => `OUT OF DATE: ${message}` },
  report_old: {
    line: ({ witness }) => `this report may be old: ${witness} lags behind the leader`,
    remedy: () => "Ask another witness (--address)",
  },
  witness_silent: {
    line: ({ witness, forMs }) => `witness ${witness} has been silent for ${span(forMs)}`,
    remedy: ({ witness, hasTls }) =>
      `Start it, or check its network. If it is lost for good: ${command(`${hasTls ? "invite witness --replace" : "members replace"} ${witness}`)}`,
  },
  witness_paused: {
    line: ({ witness, forMs }) =>
      `witness ${witness} was paused ${span(forMs)} ago, so what it sees does not count until it has repeated its checks`,
  },
  witness_unreached: {
    line: ({ witness, forMs }) =>
      `the leader hears nothing from ${witness}${forMs === null ? "" : ` for ${span(forMs)}`}`,
  },
  witness_disk: {
    line: ({ witness, forMs }) =>
      `the disk of ${witness} has not finished a write for ${span(forMs)}, so ${witness} does not vote`,
    remedy: () => "Check that disk",
  },
  witness_recovering: {
    line: ({ witness }) =>
      `witness ${witness} has lost part of its log, and does not vote until it has it back`,
    remedy: () => "Check its disk",
  },
  witness_no_vote: verbatim,
  config_missing: { line: () => "no configuration is replicated yet: the first leader will replicate it" },
  config_refused: {
    line: ({ message }) => `the new configuration file is not used yet: ${message}`,
    remedy: () => "The leader applies the file automatically once nothing blocks it",
  },
  config_edited: {
    line: ({ witness }) => `the configuration file of ${witness} has been edited, which changes nothing`,
    remedy: () =>
      `Put it in force with ${command("config apply FILE")}, or replace it with the output of ${command("config show")}`,
  },
  config_lone: {
    line: ({ witness, path }) =>
      `${path} on ${witness} lists no other witness, so ${witness} would found a second cluster if it lost its data`,
    remedy: () =>
      `Copy \`witnesses\` from ${command("config show")} into that file, also in configuration management; no restart is needed`,
  },
  no_groups: { line: () => "no group is configured" },
  maintenance: {
    line: ({ site, by, reason, sinceWallMs }) =>
      `site ${site} has been under maintenance since ${instant(sinceWallMs)} (${by}${reason === "" ? "" : `: ${reason}`}): no group fails over to it`,
    remedy: ({ site }) => `When the work is done: ${command(`drain-site ${site} --back`)}`,
  },
  membership: verbatim,
  receiver_fails: {
    line: ({ receiver, owed, failing }) =>
      `receiver ${receiver} has not been notified since ${instant(failing.sinceWallMs)}, and ${plural(owed, "event is", "events are")} waiting for it (${failing.error})`,
    remedy: ({ receiver }) => `The witnesses keep trying; test it with ${command(`notify test ${receiver}`)}`,
  },
  tls: verbatim,
  fence_unstated: {
    line: ({ groups }) =>
      `no \`fence\` is configured for ${shortened(groups, 5)}, so a site that is cut off keeps serving`,
    remedy: ({ groups: [first] }) =>
      `Add agents with ${command(`invite agent ${first} --site SITE`)}, or, if the service stores nothing, write \`fence: none\` with ${command("config apply")}`,
  },
};

function describeSwitch({ kind, from, to }: Plan): string {
  return `the ${planName(kind)}${from === null ? "" : ` from ${from}`} to ${to}`;
}

function describeChecks({ site, checks, verdict, forMs, answers }: FailingChecks): string {
  const state =
    { up: "up for a majority, but failing", down: "DOWN", unknown: "not known to be up or down" }[verdict] ??
    verdict;
  const isUnanimous = verdict === "down" && answers.length === 1;
  const why = answers.map(({ text, witnesses }) =>
    isUnanimous ? text : `${text} (${witnesses.join(", ")})`,
  );
  const since = forMs === null ? "" : ` for ${span(forMs)}`;
  return `${checks.length === 1 ? "the check" : "the checks"} ${checks.join(", ")} at ${site}: ${state}${since}${why.length === 0 ? "" : `: ${why.join("; ")}`}`;
}

function describePassed({ site, why }: PassedSite): string {
  if (why === "failed") return `${site} failed to take over`;
  if (why === "data_unfit") return `the database at ${site} is not fit`;
  if (why === "promotion_checks") return `${site} fails its checks for promotion`;
  return `${site} is ${why === "unknown" ? "not known to be up or down" : why}`;
}

export function lineOf({ code, facts, report }: Problem, nowMs: number): string {
  return (WORDING[code] as Wording<ProblemCode>).line(facts, report as GroupReport, nowMs);
}

export function remedyOf({ code, facts, report }: Problem, nowMs: number): string | null {
  return (WORDING[code] as Wording<ProblemCode>).remedy?.(facts, report as GroupReport, nowMs) ?? null;
}

export function briefOf(one: Problem, nowMs: number): string {
  const { brief } = WORDING[one.code] as Wording<ProblemCode>;
  return brief?.(one.facts, one.report as GroupReport, nowMs) ?? lineOf(one, nowMs);
}

/** The line, and then the remedy. */
export function describeProblem(one: Problem, nowMs = 0): string {
  const [line, remedy] = [lineOf(one, nowMs), remedyOf(one, nowMs)];
  return remedy === null ? line : `${line}${/[.?!]$/.test(line) ? "" : "."} ${remedy}`;
}

/** A problem for programs. */
export interface ProblemJson extends Pick<Problem, "code" | "severity" | "facts"> {
  readonly group: string | null;
  readonly message: string;
  readonly remedy: string | null;
  /** The place of its cause in the same list. */
  readonly causedBy: number | null;
}

export function problemsJson(problems: readonly Problem[], nowMs: number): ProblemJson[] {
  const places = new Map(problems.map((one, at) => [one, at]));
  return problems.map((one) => ({
    code: one.code,
    severity: one.severity,
    group: one.report?.group.id ?? null,
    message: lineOf(one, nowMs),
    remedy: remedyOf(one, nowMs),
    causedBy: (one.causedBy && places.get(one.causedBy)) ?? null,
    facts: one.facts,
  }));
}
