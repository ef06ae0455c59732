/** The preflight check of what a witness needs on its own machine: programs, secrets, and the hooks' rehearsals. */

import { hooksOf, type StepHook } from "../../config/commands.js";
import type { GroupSite } from "../../core/model/config.js";
import type { Fault } from "../../core/model/status/readiness.js";
import { STEP_ORDER } from "../../core/model/step.js";
import { describeFailure, hookEnvironment, runHookProgram } from "../../kinds/hook.js";
import { isReadable } from "../../kinds/routes/exec/spec.js";
import { ONE_ROUND, type PreflightContext, standbysOf } from "../../kinds/routes/preflight-context.js";
import type { StepDescription } from "../../kinds/step-context.js";
import { findObstacles, obstaclesOfHook } from "../steps/precheck.js";

/** A whole check ends within 10 s. Unit: ms. */
const REHEARSAL_MS = 8000;

/** Hooks that cannot start, and secrets that cannot be read. */
export async function checkFiles({ group, secrets }: PreflightContext): Promise<Fault[]> {
  const obstacles = await findObstacles(group, STEP_ORDER, secrets);
  const powerOff = hooksOf(group).find(({ isPowerOff }) => isPowerOff);
  const ofPowerOff = powerOff === undefined ? [] : await obstaclesOfHook(powerOff);
  const ofReads = await Promise.all(
    group.route
      .filter(isReadable)
      .map((route) => obstaclesOfHook({ step: "route", at: [], hook: { ...route, ...route.read } })),
  );
  return [
    ...obstacles.map((one): Fault => ({ ...one, site: null, stops: "this_witness" })),
    ...ofPowerOff.map(({ message }) => powerOffFault(`the powerOff hook cannot start: ${message}`)),
    ...ofReads.flat().map(({ message }) => readFault(`the route's \`read\` cannot start: ${message}`)),
  ];
}

/** Only a warning: most failovers do not need the hook, and an operator can take its place. */
function powerOffFault(message: string): Fault {
  return { step: "fence", site: null, stops: "nobody", code: "power_off_failed", message };
}

/** Only a warning: no switch needs `read`. */
function readFault(message: string): Fault {
  return { step: "route", site: null, stops: "nobody", code: "hook_not_started", message };
}

/** Runs the rehearsals: those of `promote` and `route` for each standby, the others once. */
export async function checkRehearsals(check: PreflightContext): Promise<Fault[]> {
  const standbys = standbysOf(check);
  const found = hooksOf(check.group).flatMap((one) =>
    (isForTarget(one) ? standbys : standbys.slice(0, 1)).map((target) => rehearse(one, target, check)),
  );
  return (await Promise.all(found)).flat();
}

function isForTarget({ step }: StepHook): boolean {
  return step === "promote" || step === "route";
}

async function rehearse(one: StepHook, target: GroupSite, check: PreflightContext): Promise<Fault[]> {
  const { step, at, hook, isPowerOff } = one;
  const name = isPowerOff ? "powerOff" : step;
  const { group, primary, epoch, cache, pacer, maxAgeMs, signal } = check;
  const command = hook.rehearse;
  if (command === undefined) return [];
  const facts: StepDescription = {
    cluster: check.config.cluster,
    group: group.id,
    from: primary,
    to: target.site,
    epoch,
    step: name,
    attempt: 1,
    kind: "rehearsal",
    idempotencyKey: `${group.id}:${epoch}:rehearsal`,
    witness: check.witness,
    by: "preflight",
    reason: "",
    evidence: [],
    value: hook.values?.find(({ site }) => site === target.site)?.value,
  };
  const call = {
    facts: step === "route" ? { ...facts, records: target.records } : facts,
    environment: hookEnvironment(facts),
    whose: "every witness",
    deadlineMs: REHEARSAL_MS,
    signal,
  };
  // `readEvery` says how many requests the provider tolerates.
  const everyMs = hook.read?.everyMs ?? 0;
  const question = {
    key: ["rehearsal", group.id, at, target.site],
    version: [command, epoch, facts.value],
    lifetime: everyMs > ONE_ROUND.okMs ? { okMs: everyMs, failedMs: everyMs } : ONE_ROUND,
    maxAgeMs,
  };
  const outcome = await cache.recall<Awaited<ReturnType<typeof runHookProgram>>>(
    { ...question, isFailure: ({ kind }) => kind !== "done" },
    () =>
      pacer.run(`program ${command[0]}`, () => runHookProgram({ command, timeoutMs: hook.timeoutMs }, call)),
  );
  if (outcome.kind === "done") return [];
  const site = isForTarget(one) ? target.site : null;
  const message = `the test run of ${name}${site === null ? "" : ` for site ${site}`} fails: ${describeFailure(outcome)}`;
  if (isPowerOff) return [powerOffFault(message)];
  return [{ step, site, stops: "this_witness", code: "rehearsal_failed", message }];
}
