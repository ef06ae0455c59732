/**
 * Tries the new parts of a configuration at one witness, without changing anything. It runs each new check, and the
 * preflight check of each group whose switch procedure differs. Anything that the local file forbids is not tried.
 */

import { access, constants } from "node:fs/promises";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { isSame, isSameGroup } from "../../config/difference.js";
import { singleProbes } from "../../config/single-probes.js";
import {
  allTargets,
  answerLimitMs,
  type ClusterConfig,
  findGroup,
  type GroupConfig,
  type TargetConfig,
} from "../../core/model/config.js";
import type { TrialFinding } from "../../core/model/config-change.js";
import { lookup, runningPlan } from "../../core/model/group.js";
import { secretsOfChannel } from "../../core/model/notify.js";
import type { ProbeResult } from "../../core/model/observation.js";
import type { State } from "../../core/model/state.js";
import { clientKey } from "../../core/model/status/clients.js";
import { withChangedRecords } from "../../core/state-machine/apply-records.js";
import { isSettled } from "../../core/witness/views/preflights.js";
import { usesIn } from "../../io/allow/uses.js";
import { abortAfter, withDeadline } from "../../io/deadline.js";
import { startFault } from "../../io/exec/start-fault.js";
import { TRIAL_FINDINGS_MAX, TRIAL_MS_MAX } from "../../io/limits/peers.js";
import { oneLine } from "../../io/log/printable.js";
import { protectSecretsOf } from "../../io/secrets/protect.js";
import { resolveSecret, SecretError } from "../../io/secrets/secret.js";
import type { Prober } from "../../kinds/checks/prober.js";
import { checkSpecOf } from "../../kinds/checks/specs.js";
import { readValue } from "../../kinds/routes/exec/read.js";
import { isReadable } from "../../kinds/routes/exec/spec.js";
import { Preflights, subjectOf } from "../preflight/preflight.js";
import type { LocalRules } from "./local.js";
import { type Started, trialsOfOwnSettings } from "./own-settings.js";
import { checkSubject, RUNNING_SUBJECT, startedRefusal, switchSubject } from "./validate.js";

export interface TrialTools {
  readonly witness: string;
  readonly rules: Pick<LocalRules, "refresh" | "forbiddenIn" | "ofSecret" | "local" | "path">;
  readonly started: Started;
  readonly prober: Pick<Prober, "run">;
}

/** Maximum number of concurrent jobs; the witness still has its own work to do. */
const CONCURRENCY = 16;
/** A probe without an answer is repeated: one lost packet, or a pause of this witness, must not refuse a change. */
const PROBE_TRIES = 3;
/** A group that moved during its check is checked again, after a pause and without remembered results. */
const GROUP_TRIES = 4;
const SETTLE_MS = 500;
const FRESH = { maxAgeMs: 0, waitMs: 10_000 };
/** Maximum number of passed findings that are reported. */
const PASSED_MAX = 50;
const TEXT_MAX = 500;

/**
 * Returns forbidden findings first, then failed ones, then some passed ones. External failures never cause a rejection.
 */
export async function tryHere(
  state: () => State,
  config: ClusterConfig,
  tools: TrialTools,
): Promise<readonly TrialFinding[]> {
  await tools.rules.refresh();
  const findings = await tryParts(state, config, tools);
  const [first] = findings;
  if (first === undefined || first.outcome === "passed") return findings;
  const secrets = await lackingSecrets(config, tools.rules);
  return secrets.length === 0
    ? findings
    : findings.with(0, { ...first, secrets, localFile: tools.rules.path });
}

/** A forbidden secret is not looked at. */
async function lackingSecrets(config: ClusterConfig, rules: TrialTools["rules"]): Promise<string[]> {
  const lacking = new Set<string>();
  for (const use of usesIn(config).filter((one) => one.kind === "secret"))
    if (rules.ofSecret(use.ref) !== null) lacking.add(use.place);
    else if (use.place.startsWith("/"))
      await access(use.place, constants.R_OK).catch(() => lacking.add(use.place));
  return [...lacking].slice(0, TRIAL_FINDINGS_MAX);
}

async function tryParts(
  state: () => State,
  config: ClusterConfig,
  tools: TrialTools,
): Promise<readonly TrialFinding[]> {
  const forbidden = tools.rules.forbiddenIn(config);
  if (forbidden.length > 0)
    return forbidden
      .slice(0, TRIAL_FINDINGS_MAX)
      .map((text) => finding("programs and secrets", "forbidden", text));
  await protectSecretsOf(config);
  const before = state().config ?? { ...config, groups: [] };
  const conflict = startedRefusal(tools.started, before, config);
  if (conflict !== null) return [finding(RUNNING_SUBJECT, "forbidden", conflict)];
  // A separate instance, so that no cached results are used or left behind.
  const preflights = new Preflights({ witness: tools.witness });
  const changed = config.groups.filter((group) => {
    const old = findGroup(before, group.id);
    return old === undefined || !isSameGroup(old, group);
  });
  const jobs = [
    ...trialsOfOwnSettings(before, config, tools.started, tools.rules.local).map((run) => async () => {
      const { subject, outcome, text } = await run();
      return finding(subject, outcome, text);
    }),
    ...checkJobs(before, { ...config, groups: changed }, tools),
    ...clientJobs(before, changed, state(), tools),
    ...groupJobs(before, config, changed, state, preflights),
    ...changed.flatMap((group) => readJobs(before, group, state, tools)),
    ...programJobs(before, config),
    ...receiverJobs(before, config),
  ];
  const findings: TrialFinding[] = [];
  let [begun, ended] = [0, 0];
  const work = async (): Promise<void> => {
    for (let job = jobs[begun++]; job !== undefined; job = jobs[begun++]) {
      findings.push(await job());
      ended++;
      // Many jobs end without any I/O. Thousands in a row would hold up heartbeats, and the probes of this trial.
      await nextTurn();
    }
  };
  await withDeadline(Promise.all(Array.from({ length: CONCURRENCY }, work)), TRIAL_MS_MAX, null);
  begun = jobs.length;
  preflights.close();
  const failed = findings.filter(({ outcome }) => outcome !== "passed");
  const room = TRIAL_FINDINGS_MAX - PASSED_MAX - 1;
  const open = jobs.length - ended + Math.max(0, failed.length - room);
  return [
    ...failed.slice(0, room),
    ...(open === 0
      ? []
      : [finding("the rest", "failed", `${open} more items failed, or were not tried in time`)]),
    ...findings.filter(({ outcome }) => outcome === "passed").slice(0, PASSED_MAX),
  ];
}

type Job = () => Promise<TrialFinding>;

function finding(subject: string, outcome: TrialFinding["outcome"], text: string): TrialFinding {
  return { subject, outcome, text: oneLine(text, TEXT_MAX) };
}

/** Jobs for the checks whose probe or meaning changed, or whose timeout is shorter. */
function checkJobs(before: ClusterConfig, config: ClusterConfig, { prober }: TrialTools): Job[] {
  const meaning = ({ probe, required, forPromotion, atPrimary, passesAt, weight }: TargetConfig) => [
    probe,
    required,
    forPromotion,
    atPrimary,
    passesAt,
    weight,
  ];
  const known = new Map(allTargets(before).map(({ key, target }) => [key, target]));
  // Groups often share a probe. A program is told which check it runs for, so its result cannot be shared.
  const results = new Map<string, Promise<ProbeResult>>();
  return allTargets(config).flatMap(({ key, target }) => {
    // Heartbeats are accepted only once the configuration is in force. Until one arrives, the check counts as new.
    if (target.probe.kind === "heartbeat") return [];
    const old = known.get(key);
    if (
      old !== undefined &&
      answerLimitMs(old) <= answerLimitMs(target) &&
      isSame(meaning(old), meaning(target))
    )
      return [];
    return async () => {
      const runsProgram = singleProbes(target.probe).some(
        ({ probe }) => checkSpecOf(probe).command !== undefined,
      );
      const question = runsProgram ? key : JSON.stringify([target.probe, answerLimitMs(target)]);
      const asked = results.get(question) ?? ask(prober, target, key);
      results.set(question, asked);
      const { kind, text } = await asked;
      return finding(checkSubject(key), kind === "ok" ? "passed" : "failed", text);
    };
  });
}

async function ask(
  prober: TrialTools["prober"],
  check: Pick<TargetConfig, "probe" | "timeoutMs" | "lateMs">,
  key: string,
): Promise<ProbeResult> {
  for (let tries = 1; ; tries++) {
    const result = await prober.run(check.probe, answerLimitMs(check), key);
    if (result.kind === "ok" || result.kind === "definite" || tries === PROBE_TRIES) return result;
  }
}

/** Jobs for changed client checks. None can be expected to pass without a primary, or before new records exist. */
function clientJobs(
  before: ClusterConfig,
  changed: readonly GroupConfig[],
  state: State,
  { prober }: TrialTools,
): Job[] {
  const records = (group?: GroupConfig): unknown => group?.sites.map((at) => at.records);
  return changed.flatMap((group) => {
    const [{ id, client }, old] = [group, findGroup(before, group.id)];
    if (client === undefined || isSame(old?.client, client)) return [];
    if (lookup(state.groups, id)?.ticket.status !== "held" || !isSame(records(old), records(group)))
      return [];
    return async () => {
      const { kind, text } = await ask(prober, client, clientKey(id));
      return finding(checkSubject(clientKey(id)), kind === "ok" ? "passed" : "failed", text);
    };
  });
}

/** The group's configuration without the settings that only decide when it switches. */
function switchProcedureOf(group: GroupConfig): object {
  const when = {
    mode: 0,
    approveWithinMs: 0,
    priority: 0,
    stabilityMs: 0,
    holdDownMs: 0,
    budget: 0,
    failback: 0,
    client: 0,
  };
  const settings = Object.entries(group).filter(([key]) => !Object.hasOwn(when, key) && key !== "sites");
  // No preflight check runs while a group observes, so its end needs one.
  return [settings, group.mode === "observe", group.sites.map((at) => ({ ...at, targets: [] }))];
}

function groupJobs(
  before: ClusterConfig,
  config: ClusterConfig,
  changed: readonly GroupConfig[],
  state: () => State,
  preflights: Preflights,
): Job[] {
  const check = async (group: GroupConfig, tries: number): Promise<TrialFinding> => {
    const now = state();
    const current = lookup(now.groups, group.id);
    const old = now.config === null ? undefined : findGroup(now.config, group.id);
    const formerRecords = (current && withChangedRecords(current, old, group).outdated?.former) ?? [];
    const asked = { ...subjectOf(config, group, now), formerRecords };
    const found = await (tries === 1 ? preflights.routine(asked) : preflights.fresh(asked, FRESH));
    const subject = switchSubject(group.id);
    if (found === null)
      return finding(subject, "passed", "not checked, to stay within the provider's rate limit");
    const isFailed = found.some(({ stops }) => stops !== "nobody");
    // Names that change while they are read look like a third party's change, or like a lagging server.
    if (isFailed && tries < GROUP_TRIES && current !== undefined) {
      await sleep(SETTLE_MS);
      const later = lookup(state().groups, group.id);
      const wasMoving = runningPlan(current) !== null || current.outdated !== undefined;
      if (wasMoving || later?.lastEpoch !== current.lastEpoch) return check(group, tries + 1);
    }
    const text = found.map(({ step, message }) => `${step}: ${message}`).join("; ");
    return finding(subject, isFailed ? "failed" : "passed", text || "nothing would stop it");
  };
  return changed.flatMap((group) => {
    const old = findGroup(before, group.id);
    return old !== undefined && isSame(switchProcedureOf(old), switchProcedureOf(group))
      ? []
      : [() => check(group, 1)];
  });
}

/** Jobs for routes whose `read` or `values` are new. With wrong values, the leader would "repair" a live route. */
function readJobs(
  before: ClusterConfig,
  group: GroupConfig,
  state: () => State,
  { witness }: TrialTools,
): Job[] {
  const known = findGroup(before, group.id)?.route.filter(isReadable) ?? [];
  return group.route
    .filter(isReadable)
    .filter(
      ({ read, values }) =>
        !known.some((old) => isSame([old.read.command, old.values], [read.command, values])),
    )
    .map((route) => async () => {
      const signal = abortAfter(TRIAL_MS_MAX);
      const { kind, site, text } = await readValue(route, { config: before, group, witness, signal });
      const current = lookup(state().groups, group.id);
      const subject = `the route of ${group.id}`;
      if (kind === "failed") return finding(subject, "failed", text);
      return isSettled(current) && site !== current.ticket.site
        ? finding(
            subject,
            "failed",
            `${text}, but the primary is ${current.ticket.site}: correct \`values\`, or move the route first`,
          )
        : finding(subject, "passed", text);
    });
}

/** Checks that new programs outside the groups, such as notifiers, can be started. */
function programJobs(before: ClusterConfig, config: ClusterConfig): Job[] {
  const programs = (of: ClusterConfig): Set<string> =>
    new Set(
      usesIn({ ...of, groups: [] }).flatMap((use) => (use.kind === "program" ? use.command.slice(0, 1) : [])),
    );
  const known = programs(before);
  return [...programs(config)]
    .filter((program) => !known.has(program))
    .map((program) => async () => {
      const fault = await startFault(program);
      return fault === null
        ? finding(`program ${program}`, "passed", "it can be started")
        : finding(`program ${program}`, "failed", `${fault.message}: ${fault.remedy}`);
    });
}

/** Checks that the secrets of new receivers can be read. No message is sent, because it would page people. */
function receiverJobs(before: ClusterConfig, config: ClusterConfig): Job[] {
  return (config.notify ?? []).flatMap((receiver) => {
    const places = secretsOfChannel(receiver.channel);
    if (places.length === 0 || before.notify?.some(({ channel }) => isSame(channel, receiver.channel)))
      return [];
    return async () => {
      const subject = `the secret of receiver ${receiver.id}`;
      try {
        for (const { ref, form } of places) await resolveSecret(ref, process.env, form);
        return finding(subject, "passed", "it can be read");
      } catch (error) {
        if (!(error instanceof SecretError)) throw error;
        return finding(subject, "failed", error.message);
      }
    };
  });
}
