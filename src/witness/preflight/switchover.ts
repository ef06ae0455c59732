/**
 * A switchover takes the ticket from the old site before its first step begins, so the leader first runs a fresh
 * preflight check. If it could not carry out every step, it transfers leadership to a witness that may be able to, and
 * tells the client to retry; once every witness has had a turn, it refuses. `plan` reports the same findings for
 * whichever witness is asked.
 */

import { type WitnessId, witnessId } from "../../core/base/ids.js";
import {
  type AdminRequest,
  type AdminResponse,
  type ExerciseRequest,
  type PlanPreview,
  type PlanRefusal,
  type Refusal,
  refuse,
} from "../../core/model/admin.js";
import type { RefusalCode } from "../../core/model/code.js";
import { findGroup } from "../../core/model/config.js";
import { isLastPlanFailed, lookup } from "../../core/model/group.js";
import type { State } from "../../core/model/state.js";
import { cutFaultText, type Fault, type PreflightResult } from "../../core/model/status/readiness.js";
import { leavesDownSite } from "../../core/witness/policy-input.js";
import { redact } from "../../io/log/redact.js";
import type { Subject } from "../../kinds/routes/preflight-context.js";
import type { Runtime } from "../runtime.js";
import type { Actuator } from "../steps/actuator.js";
import { describeObstacles } from "../steps/precheck.js";
import { isMissingFile, obstaclesOf } from "./planned-move.js";
import { subjectOf, type Urgency } from "./preflight.js";

/** The preflight check of this witness. */
export function switchoverPreflightOf(
  witness: WitnessId,
  runtime: Runtime,
  actuator: SwitchoverPreflight["actuator"],
): SwitchoverPreflight {
  return {
    witness,
    isLeader: () => runtime.isLeader,
    actuator,
    ask: (request) => runtime.request(request, new AbortController().signal),
    state: () => runtime.state(),
    report: (result) => runtime.post({ kind: "preflighted", result }),
    others: () => {
      const ids = runtime.state().config?.witnesses.map(({ id }) => id) ?? [];
      const at = ids.indexOf(witness);
      return [...ids.slice(at + 1), ...ids.slice(0, Math.max(0, at))];
    },
    transferredAt: new Map(),
    forwarded: new Map(),
  };
}

/** What the preflight check needs. */
export interface SwitchoverPreflight {
  /** Name of this witness. */
  readonly witness: string;
  readonly isLeader: () => boolean;
  readonly actuator: Pick<Actuator, "freshPreflight" | "admit">;
  readonly state: () => Pick<State, "config" | "groups" | "witnesses">;
  /** Reports a fresh check to the core, so that `status` shows it immediately. */
  readonly report: (result: PreflightResult) => void;
  /** Submits a request to the core. */
  readonly ask: (request: AdminRequest | ExerciseRequest) => Promise<AdminResponse>;
  /** The other witnesses in configuration order, starting after this one. */
  readonly others: () => readonly WitnessId[];
  /** When this witness last transferred leadership because it could not switch, by group. Unit: ms, monotonic. */
  readonly transferredAt: Map<string, number>;
  /** The outcomes of the latest requests that followers forwarded, by id. Followers resend unanswered requests. */
  readonly forwarded: Map<string, Promise<Refusal | null>>;
}

/** Long enough for every witness to have had a turn, but probably not for a person to have fixed anything. Unit: ms. */
const ROUND_MS = 30_000;

/**
 * Long enough for a silent server's 3 s timeout, and short enough that a forwarding witness is still waiting. Unit: ms.
 */
const FRESH: Urgency = { maxAgeMs: 0, waitMs: 3500 };
const PLANNED: Urgency = { ...FRESH, mayWrite: true };
/** While a site is not yet stable, `switchover --wait` asks for the plan twice a second. */
const POLLED: Urgency = { ...FRESH, maxAgeMs: 5000 };
/** With --despite-checks only missing files count, and the check finds them at once. */
const DESPITE_CHECKS: Urgency = { ...FRESH, waitMs: 500 };

/** Refusals that make a check pointless: there is no switch, or the names are being changed at this moment. */
const NOTHING_TO_CHECK: ReadonlySet<string> = new Set<RefusalCode>([
  "unknown_site",
  "already_primary",
  "plan_running",
]);

/** Adds the findings of a fresh check to the core's preview of a switchover. */
export async function checkPlan(preview: PlanPreview, preflight: SwitchoverPreflight): Promise<PlanPreview> {
  const { witness, isLeader } = preflight;
  const subject = subjectToCheck(preview, preflight);
  if (subject === null) return preview;
  const { remedy = null } = preview.refusal ?? {};
  const { obstacles, findings } = await findObstacles(
    subject,
    preview,
    remedy === "wait" ? POLLED : PLANNED,
    preflight,
  );
  const warned = withWarnings(
    preview,
    findings.filter((one) => one.stops === "nobody" && !obstacles.includes(one)),
    witness,
  );
  if (obstacles.length === 0) return warned;
  const isForLeaderToo = isLeader() || obstacles.some(({ stops }) => stops === "any_witness");
  // The core's own refusal goes first, unless --despite-checks would overcome only that one.
  const refusal = remedy === "despite_checks" && obstacles.some(isMissingFile) ? null : preview.refusal;
  const outcome =
    isForLeaderToo && refusal === null
      ? { refusal: refusalFor(obstacles, witness) }
      : { obstacle: `${witness}: ${describeObstacles(obstacles)}` };
  // The readiness predates this check, and is out of date if it lacks these findings.
  const { readiness, ...rest } = preview;
  const named = [...(readiness?.obstacles ?? []), ...(readiness?.warnings ?? [])].map(({ code }) => code);
  const isCurrent = obstacles.every(({ code }) => named.includes(code));
  return { ...(isCurrent ? warned : rest), ...outcome };
}

/** Returns the refusal if this witness leads and could not carry out the switchover, or null if the core decides. */
export async function checkSwitchover(
  request: Extract<AdminRequest, { kind: "switchover" }>,
  preflight: SwitchoverPreflight,
): Promise<Refusal | null> {
  const { witness, isLeader, ask } = preflight;
  // A follower forwards the request, and the leader runs the check.
  if (!isLeader()) return null;
  const { group, to } = request;
  const planned = await ask({ kind: "plan", group, to });
  if (planned.kind !== "plan") return null;
  const { preview } = planned;
  const subject = subjectToCheck(preview, preflight);
  if (subject === null) return null;
  const { remedy = null } = preview.refusal ?? {};
  const isDespite = request.despiteChecks === true;
  const isOff = request.primaryOff === true;
  // The preview knows neither flag. Any other refusal is up to the core, which also recognises a repeated write.
  const mayPass = (remedy === "despite_checks" && isDespite) || (remedy === "repair" && isOff);
  if (remedy !== null && !mayPass) return null;
  const skipsDrain =
    (isDespite || isOff || request.primaryDown === true) &&
    leavesDownSite(preflight.state(), subject.group, preview.from);
  const steps = preview.steps.filter(({ step }) => !(skipsDrain && step === "drain"));
  const { obstacles: found } = await findObstacles(
    subject,
    { ...preview, steps },
    isDespite ? DESPITE_CHECKS : FRESH,
    preflight,
  );
  const obstacles = isDespite ? found.filter(isMissingFile) : found;
  if (obstacles.length === 0) preflight.actuator.admit(subject, to);
  // If another switch began meanwhile, the findings are out of date.
  if (obstacles.length === 0 || !isLeader() || subjectIn(preflight, group)?.epoch !== subject.epoch)
    return null;
  const next = await transferLeadership(group, obstacles, preflight);
  if (next !== null) {
    const message = `${witness} was the leader and cannot carry out the switch (${describeObstacles(obstacles)}), so ${next} leads now; nothing was done, try again`;
    return refuse("not_ready", message, next);
  }
  const { code, message } = refusalFor(obstacles, witness);
  return refuse(code, message);
}

/** Adds the warnings of a fresh check, which reach the replicated readiness only later. */
function withWarnings(preview: PlanPreview, found: readonly Fault[], witness: string): PlanPreview {
  const { readiness } = preview;
  if (readiness === undefined) return preview;
  const warnings = [...readiness.warnings];
  for (const { code, message } of found)
    if (![...warnings, ...readiness.obstacles].some((known) => known.message === cutFaultText(message)))
      warnings.push({ code, message: cutFaultText(message), witnesses: [witnessId(witness)] });
  return { ...preview, readiness: { ...readiness, warnings } };
}

function subjectToCheck({ group, refusal }: PlanPreview, preflight: SwitchoverPreflight): Subject | null {
  return NOTHING_TO_CHECK.has(refusal?.code ?? "") ? null : subjectIn(preflight, group);
}

function subjectIn(preflight: SwitchoverPreflight, id: string): Subject | null {
  const state = preflight.state();
  const group = state.config === null ? undefined : findGroup(state.config, id);
  return state.config === null || group === undefined ? null : subjectOf(state.config, group, state);
}

/** Checks the group, reports the result to the core, and returns it with what would make this switchover fail. */
async function findObstacles(
  subject: Subject,
  { from, to, steps }: PlanPreview,
  urgency: Urgency,
  { actuator, state, report }: SwitchoverPreflight,
): Promise<Record<"findings" | "obstacles", readonly Fault[]>> {
  const { group, config, epoch, routed, primary } = subject;
  const fresh = await actuator.freshPreflight(subject, urgency);
  // The findings reach the caller without passing through the core, so they are redacted here.
  const findings = fresh.map((one) => ({ ...one, message: redact(one.message) }));
  if (urgency !== DESPITE_CHECKS)
    report({ group: group.id, epoch, configVersion: config.version, faults: findings });
  const current = lookup(state().groups, group.id);
  const isRepair = routed?.site !== primary || (current !== undefined && isLastPlanFailed(current));
  const isDown = leavesDownSite(state(), group, from);
  const run = steps.map(({ step }) => step);
  const obstacles = obstaclesOf(findings, { group, to, steps: run, isRepair, leavesDownSite: isDown });
  return { findings, obstacles };
}

function refusalFor(obstacles: readonly Fault[], witness: string): Required<PlanRefusal> {
  const who = obstacles.some(({ stops }) => stops === "any_witness")
    ? "it would fail"
    : `${witness} is the leader and cannot carry out the switch`;
  const found = `${who}: ${describeObstacles(obstacles)}; nothing was changed`;
  return obstacles.some(isMissingFile)
    ? {
        code: "not_eligible",
        remedy: "repair",
        message: `${found}. Fix this on that witness, and wherever else \`pointsman plan\` reports an obstacle`,
      }
    : {
        code: "not_eligible",
        remedy: "despite_checks",
        message: `${found}. Correct it, or add --despite-checks to try anyway`,
      };
}

/**
 * Transfers leadership to a witness that has not itself reported one of these faults, and returns its name. Null if
 * this witness has already tried that for the group, or no witness qualifies.
 */
async function transferLeadership(
  group: string,
  obstacles: readonly Fault[],
  { transferredAt, others, ask, state }: SwitchoverPreflight,
): Promise<WitnessId | null> {
  const now = performance.now();
  if (obstacles.some(({ stops }) => stops === "any_witness")) return null;
  if (now - (transferredAt.get(group) ?? -ROUND_MS) < ROUND_MS) return null;
  transferredAt.set(group, now);
  const hasSameFault = (id: WitnessId): boolean => {
    const { faults = [] } = lookup(lookup(state().witnesses, id)?.preflights ?? {}, group) ?? {};
    return faults.some(({ message }) => obstacles.some((one) => cutFaultText(one.message) === message));
  };
  for (const to of others().filter((id) => !hasSameFault(id)))
    if ((await ask({ kind: "transfer", to })).kind === "accepted") return to;
  return null;
}
