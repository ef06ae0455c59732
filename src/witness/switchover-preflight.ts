/**
 * A switchover takes the ticket from the old site before its first step begins. So the leader first makes a fresh
 * preflight check. If it could not carry out all steps, it hands the lead to a witness that may be able to, and has the
 * client ask again; when all have had their turn, it refuses. `plan` tells the same of whichever witness is asked.
 */

import type { WitnessId } from "../core/base/ids.js";
import type {
  AdminRequest,
  AdminResponse,
  ExerciseRequest,
  PlanPreview,
  PlanRefusal,
} from "../core/model/admin.js";
import type { RefusalCode } from "../core/model/code.js";
import { findGroup } from "../core/model/config.js";
import { isLastPlanFailed, lookup } from "../core/model/group.js";
import { cutFaultText, type Fault, type PreflightResult } from "../core/model/readiness.js";
import type { State } from "../core/model/state.js";
import type { PeerMessage } from "../core/witness/contract.js";
import { leavesDownSite } from "../core/witness/policy-input.js";
import type { Subject } from "../kinds/routes/preflight-context.js";
import { isMissingFile, obstaclesOf } from "./preflight/planned-move.js";
import { subjectOf, type Urgency } from "./preflight/preflight.js";
import type { Runtime } from "./runtime.js";
import type { Actuator } from "./steps/actuator.js";
import { describeObstacles } from "./steps/precheck.js";

type Forward = Extract<PeerMessage, { readonly kind: "forward" }>;

/** The preflight check of this witness. */
export function switchoverPreflightOf(
  witness: WitnessId,
  runtime: Runtime,
  actuator: SwitchoverPreflight["actuator"],
): SwitchoverPreflight {
  let leads = false;
  runtime.subscribe((event) => {
    if (event.kind === "role") leads = event.role === "leader";
  });
  return {
    witness,
    isLeader: () => leads,
    actuator,
    ask: (request) => runtime.request(request, new AbortController().signal),
    state: () => runtime.state(),
    report: (result) => runtime.post({ kind: "preflighted", result }),
    others: () => {
      const ids = runtime.state().config?.witnesses.map(({ id }) => id) ?? [];
      const at = ids.indexOf(witness);
      return [...ids.slice(at + 1), ...ids.slice(0, Math.max(0, at))];
    },
    gaveAway: new Map(),
    forwarded: new Map(),
  };
}

/** What the preflight check needs. */
export interface SwitchoverPreflight {
  /** Name of this witness. */
  readonly witness: string;
  readonly isLeader: () => boolean;
  readonly actuator: Pick<Actuator, "lookAhead" | "admit">;
  readonly state: () => Pick<State, "config" | "groups" | "witnesses">;
  /** Tells the core of a fresh check, so that `status` shows it at once. */
  readonly report: (result: PreflightResult) => void;
  /** Puts a request to the core. */
  readonly ask: (request: AdminRequest | ExerciseRequest) => Promise<AdminResponse>;
  /** The other witnesses: the one after this in the document first. */
  readonly others: () => readonly WitnessId[];
  /** When this witness last gave the lead away for want of means, by group. Unit: ms, monotonic. */
  readonly gaveAway: Map<string, number>;
  /** What became of the last requests that followers forwarded, by id: without an answer they send them again. */
  readonly forwarded: Map<string, Promise<PeerMessage | null>>;
}

/** So many of them are kept. */
const FORWARDED_MAX = 100;

/** Within this time everybody has had a turn, and a person may have corrected nothing yet. Unit: ms. */
const ROUND_MS = 30_000;

/** A silent server has had its 3 s by then, and a witness that forwarded the request still waits. Unit: ms. */
const FRESH: Urgency = { maxAgeMs: 0, waitMs: 3500 };
/** While a site is not yet stable, `switchover --wait` asks for the plan twice a second. */
const POLLED: Urgency = { ...FRESH, maxAgeMs: 5000 };
/** Only missing files count then, and those are found at once. */
const DESPITE_CHECKS: Urgency = { ...FRESH, waitMs: 500 };

/** There is no switch to check, or the names are being changed at this moment. */
const NOTHING_TO_CHECK: ReadonlySet<string> = new Set<RefusalCode>([
  "unknown_site",
  "already_primary",
  "plan_running",
]);

/** The answer to the request; what a switchover needs is looked at first. */
export async function answerAfterPreflight(
  request: AdminRequest | ExerciseRequest,
  preflight: SwitchoverPreflight,
): Promise<AdminResponse> {
  const { witness, isLeader, ask } = preflight;
  if (request.kind !== "plan" && request.kind !== "switchover") return ask(request);
  // A follower forwards it, and the leader looks.
  if (request.kind === "switchover" && !isLeader()) return ask(request);
  const { group, to } = request;
  const planned = await ask({ kind: "plan", group, to });
  if (planned.kind !== "plan") return request.kind === "plan" ? planned : ask(request);
  const { preview } = planned;
  const subject = subjectIn(preflight, group);
  if (subject === null || NOTHING_TO_CHECK.has(preview.refusal?.code ?? ""))
    return request.kind === "plan" ? planned : ask(request);
  const { remedy = null } = preview.refusal ?? {};
  if (request.kind === "plan") {
    const obstacles = await findObstacles(subject, preview, remedy === "wait" ? POLLED : FRESH, preflight);
    if (obstacles.length === 0) return planned;
    const isForLeaderToo = isLeader() || obstacles.some(({ stops }) => stops === "any_witness");
    // The core's own refusal goes first, unless --despite-checks would overcome only that one.
    const refusal = remedy === "despite_checks" && obstacles.some(isMissingFile) ? null : preview.refusal;
    const told =
      isForLeaderToo && refusal === null
        ? { refusal: refusalFor(obstacles, witness) }
        : { obstacle: `${witness}: ${describeObstacles(obstacles)}` };
    // The readiness is from before this check, and out of date if it does not know what was found.
    const { readiness, ...rest } = preview;
    const named = [...(readiness?.obstacles ?? []), ...(readiness?.warnings ?? [])].map(({ code }) => code);
    const isCurrent = obstacles.every(({ code }) => named.includes(code));
    return { kind: "plan", preview: { ...(isCurrent ? preview : rest), ...told } };
  }
  const isDespite = request.despiteChecks === true;
  // Whatever else speaks against it is for the core to say; it also knows a write that is repeated.
  if (remedy !== null && !(remedy === "despite_checks" && isDespite)) return ask(request);
  const skipsDrain =
    (isDespite || request.primaryDown === true) &&
    leavesDownSite(preflight.state(), subject.group, preview.from);
  const steps = preview.steps.filter(({ step }) => !(skipsDrain && step === "drain"));
  const found = await findObstacles(
    subject,
    { ...preview, steps },
    isDespite ? DESPITE_CHECKS : FRESH,
    preflight,
  );
  const obstacles = isDespite ? found.filter(isMissingFile) : found;
  if (obstacles.length === 0) preflight.actuator.admit(subject, to);
  // If another switch began meanwhile, the findings are out of date.
  if (obstacles.length === 0 || !isLeader() || subjectIn(preflight, group)?.epoch !== subject.epoch)
    return ask(request);
  const next = await giveAway(group, obstacles, preflight);
  if (next !== null) {
    const message = `${witness} was the leader and cannot carry out the switch (${describeObstacles(obstacles)}), so ${next} leads now; nothing was done, try again`;
    return { kind: "refused", code: "not_ready", message, leader: next };
  }
  const { code, message } = refusalFor(obstacles, witness);
  return { kind: "refused", code, message, leader: null };
}

function subjectIn(preflight: SwitchoverPreflight, id: string): Subject | null {
  const state = preflight.state();
  const group = state.config === null ? undefined : findGroup(state.config, id);
  return state.config === null || group === undefined ? null : subjectOf(state.config, group, state);
}

/** Checks the group, reports the result to the core, and gives what would make this switchover fail. */
async function findObstacles(
  subject: Subject,
  { from, to, steps }: PlanPreview,
  urgency: Urgency,
  { actuator, state, report }: SwitchoverPreflight,
): Promise<readonly Fault[]> {
  const { group, config, epoch, routed, primary } = subject;
  const findings = await actuator.lookAhead(subject, urgency);
  if (urgency !== DESPITE_CHECKS)
    report({ group: group.id, epoch, configVersion: config.version, faults: findings });
  const current = lookup(state().groups, group.id);
  const isRepair = routed?.site !== primary || (current !== undefined && isLastPlanFailed(current));
  const isDown = leavesDownSite(state(), group, from);
  const run = steps.map(({ step }) => step);
  return obstaclesOf(findings, { group, to, steps: run, isRepair, leavesDownSite: isDown });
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
 * A switchover that a client brought to a follower: the answer for that one if this witness leads and cannot carry it
 * out; null: the core answers.
 */
export function refuseForwarded(
  forward: Forward,
  preflight: SwitchoverPreflight,
): Promise<PeerMessage | null> {
  const { forwarded } = preflight;
  const answer = forwarded.get(forward.request) ?? judgeForwarded(forward, preflight);
  forwarded.set(forward.request, answer);
  const [oldest] = forwarded.keys();
  if (forwarded.size > FORWARDED_MAX && oldest !== undefined) forwarded.delete(oldest);
  return answer;
}

async function judgeForwarded(
  { request, write }: Forward,
  preflight: SwitchoverPreflight,
): Promise<PeerMessage | null> {
  if (write.kind !== "switchover" || !preflight.isLeader()) return null;
  let isForCore = false;
  const response = await answerAfterPreflight(write, {
    ...preflight,
    ask: (asked) => {
      if (asked !== write) return preflight.ask(asked);
      isForCore = true;
      return Promise.resolve({ kind: "refused", code: "busy", message: "", leader: null });
    },
  });
  return isForCore ? null : { kind: "forwarded", request, response };
}

/**
 * Lets a witness lead that has not reported one of these faults itself, and gives its name. Null: this one has tried
 * that for the group already, or none can.
 */
async function giveAway(
  group: string,
  obstacles: readonly Fault[],
  { gaveAway, others, ask, state }: SwitchoverPreflight,
): Promise<WitnessId | null> {
  const now = performance.now();
  if (obstacles.some(({ stops }) => stops === "any_witness")) return null;
  if (now - (gaveAway.get(group) ?? -ROUND_MS) < ROUND_MS) return null;
  gaveAway.set(group, now);
  const hasSameFault = (id: WitnessId): boolean => {
    const { faults = [] } = lookup(lookup(state().witnesses, id)?.preflights ?? {}, group) ?? {};
    return faults.some(({ message }) => obstacles.some((one) => cutFaultText(one.message) === message));
  };
  for (const to of others().filter((id) => !hasSameFault(id)))
    if ((await ask({ kind: "transfer", to })).kind === "accepted") return to;
  return null;
}
