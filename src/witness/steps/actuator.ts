/**
 * Carries out one step of a plan and reports how it ended: done, failed, or unknown.
 *
 * `run` never rejects and always ends, a second after its deadline at the latest. Per (group, epoch, step), at most
 * one attempt runs: a new attempt first ends the old one. What a step does is in the file named after it;
 * what they have in common is here: the deadline, cancellation, the precheck before anything is changed, and
 * the log.
 */

import { setMaxListeners } from "node:events";
import { epoch as epochOf, type SiteId } from "../../core/base/ids.js";
import { type ClusterConfig, findGroup, type GroupConfig } from "../../core/model/config.js";
import type { Look } from "../../core/model/observation.js";
import type { Fault } from "../../core/model/readiness.js";
import type { FormerRecords } from "../../core/model/records.js";
import type { GroupState, Plan, Routed, StepKey, StepName, StepOutcome } from "../../core/model/state.js";
import { stepBindings } from "../../io/log/log.js";
import { Deadline } from "../../io/net/deadline.js";
import { done, failed, unknown } from "../../io/outcome.js";
import { resolveSecret, type Secrets } from "../../io/secrets/secret.js";
import type { AskBalancer } from "../../kinds/balancers/contract.js";
import { runHook } from "../../kinds/hook.js";
import { CompletedRoutes } from "../../kinds/routes/completed-routes.js";
import type { RouteDns, RouteTools } from "../../kinds/routes/driver.js";
import { isReadable } from "../../kinds/routes/exec/spec.js";
import { Pacer } from "../../kinds/routes/pacer.js";
import type { Subject } from "../../kinds/routes/preflight-context.js";
import { ResultCache } from "../../kinds/routes/result-cache.js";
import { JointUpdates } from "../../kinds/routes/rfc2136/joint-updates.js";
import { routeDns } from "../../kinds/routes/rfc2136/update.js";
import { verifyDns } from "../../kinds/routes/zone/verify.js";
import { isPlannedMove, type StepContext } from "../../kinds/step-context.js";
import { obstaclesOf } from "../preflight/planned-move.js";
import { Preflights, type Urgency } from "../preflight/preflight.js";
import { announceFailure, announceStep } from "./announce-step.js";
import { discoverPrimary } from "./discovery.js";
import { drainStep } from "./drain-step.js";
import { type PowerOffOrder, runPowerOff } from "./power-off.js";
import { type Obstacle, precheck } from "./precheck.js";
import { reconcileRoutes } from "./reconcile-routes.js";
import { routeStep } from "./route-step.js";
import { RouteWatch } from "./route-watch.js";
import { type VerifyDns, verifyStep } from "./verify-step.js";

/** A step to carry out, as the core's effect has it. */
export interface StepOrder {
  readonly key: StepKey;
  readonly plan: Plan;
  readonly group: GroupConfig;
  /** What the group's names say until now. */
  readonly routed: Routed | null;
  /** What else they may say, from earlier configurations. */
  readonly formerRecords?: readonly FormerRecords[];
  /** The longest that it may take, retries inside included. */
  readonly deadlineMs: number;
}

export interface Actuator {
  /** Carries the step out. Never rejects. The same key again, while it runs, gives the same promise. */
  run(order: StepOrder): Promise<StepOutcome>;
  /**
   * Repeats the last switch of these groups where it was lost, and logs it (reconcile-routes.ts). Only for a leader
   * that has just confirmed that it leads; of many groups some have to wait, and are left out unless `isCurrent` then
   * says that it still leads and the group is as it was. Never rejects.
   */
  reconcile(groups: readonly GroupState[], isCurrent?: (group: GroupState) => boolean): Promise<void>;
  /** Reads routes back between switches; both kinds of preflight check include its findings. */
  readonly routeWatch: Pick<RouteWatch, "update">;
  /** Notifies subscribers that the group's last plan failed; logs who could not be told. Never rejects. */
  announceFailure(group: GroupState): Promise<void>;
  /** Runs the group's `powerOff` hook. Never rejects. */
  powerOff(order: PowerOffOrder): Promise<StepOutcome>;
  /** Where the group's names point; touches nothing. Never rejects; ends within seconds of its turn. */
  look(group: GroupConfig): Promise<Look>;
  /** The routine preflight check of a group; null: it has no result yet. Never rejects. */
  preflight(subject: Omit<Subject, "config">): Promise<readonly Fault[] | null>;
  /** A fresh preflight check, for somebody who waits for it. Never rejects. */
  freshPreflight(subject: Subject, urgency: Urgency): Promise<readonly Fault[]>;
  /** The group's switchover to `to`, in the epoch after the subject's, has just been checked or needs no check. */
  admit(subject: Subject, to: SiteId): void;
  /** Stops what runs for that key, as far as it can be stopped; its outcome is `unknown`. */
  cancel(key: StepKey): void;
  /** Stops everything and waits for the end of it. */
  close(): Promise<void>;
}

/** The part of a log that is used here. */
export interface ActuatorLog {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
}

export interface ActuatorOptions {
  /** Name of this witness. */
  readonly witness: string;
  /** The configuration in force now; null before there is one. */
  readonly config: () => ClusterConfig | null;
  readonly log: ActuatorLog;
  /** Where secrets come from. Default: files and environment, as the configuration says. */
  readonly secrets?: Secrets;
  /** Absent: no agent can be reached. */
  readonly askBalancer?: AskBalancer;
  /** How DNS is changed and checked. Default: `routeDns` and `verifyDns`. */
  readonly dns?: { readonly route: RouteDns; readonly verify: VerifyDns };
}

/**
 * How long a step that was stopped may take to end before it is left behind: a hook has two seconds to tidy up before
 * it is killed (kinds/hook.ts), and the next attempt, or the way back, must not run beside it. Unit: ms.
 */
const STOP_PATIENCE_MS = 2500;

/** Time limit for notifying each one of a failure. Unit: ms. */
const ANNOUNCE_FAILURE_MS = 30_000;

/** Groups whose names or balancers one witness reads at a server at once: all witnesses do, beside the route steps. */
const CONCURRENT_READS = 16;
/** A responsive server needs less than this for one of them. Unit: ms. */
const READ_HOLD_MS = 500;
/** Verifications of one zone that begin at once, and how long a server that agrees needs for one. Unit: ms. */
const CONCURRENT_VERIFICATIONS = 32;
const VERIFICATION_HOLD_MS = 100;

/** How long a switchover's precheck relies on the check made before the switchover was decided. Unit: ms. */
const ADMISSION_MS = 30_000;
/** The share of its deadline for which a precheck waits for servers and rehearsals. */
const PRECHECK_SHARE = 0.75;

interface Attempt {
  readonly attempt: number;
  readonly controller: AbortController;
  readonly outcome: Promise<StepOutcome>;
}

/** An actuator. */
export function createActuator(options: ActuatorOptions): Actuator {
  const { log, askBalancer } = options;
  const attempts = new Map<string, Attempt>();
  const secrets = options.secrets ?? fileSecrets(log);
  const dns = options.dns ?? sharedDns();
  const reads = new Pacer(CONCURRENT_READS, READ_HOLD_MS);
  const discoveries = new Map<GroupConfig, Promise<Look>>();
  const firstReadings = new ResultCache(() => performance.now());
  const routeWatch = new RouteWatch(options.witness, (fields, message) => log.warn(fields, message));
  const completed = new CompletedRoutes();
  const throttles: RouteTools["throttles"] = new Map();
  let isClosed = false;
  const controllers = new Set<AbortController>();
  const preflights = new Preflights({
    witness: options.witness,
    secrets,
    throttles,
    askBalancer,
    onBug: (err) => log.warn({ err }, "a preflight check ended with an internal error: please report it"),
  });
  const admitted = new Map<
    string,
    { readonly epoch: number; readonly to: SiteId; readonly until: Deadline }
  >();

  /** Asks name servers and balancers whether the open steps would work; only before a planned move. */
  const checkServers = async (
    context: StepContext,
    steps: readonly StepName[],
  ): Promise<readonly Obstacle[]> => {
    const { key, plan, group, routed } = context;
    if (key.step !== "precheck" || !isPlannedMove(context)) return [];
    const known = admitted.get(group.id);
    const isAdmitted = known?.epoch === plan.epoch && known.to === plan.to && known.until.leftMs > 0;
    if (plan.kind === "switchover" && isAdmitted) return [];
    const subject = { ...context, primary: plan.from, epoch: epochOf(plan.epoch - 1) };
    const findings = await preflights.fresh(subject, {
      maxAgeMs: 0,
      waitMs: context.deadlineMs * PRECHECK_SHARE,
    });
    return obstaclesOf(findings, { group, to: plan.to, steps, isRepair: routed?.site !== plan.from });
  };

  const perform = async (order: StepOrder, controller: AbortController): Promise<StepOutcome> => {
    const config = options.config();
    if (config === null) return failed("not_ready", "this witness has no configuration yet", true);
    const context: StepContext = { ...order, config, witness: options.witness, signal: controller.signal };
    const onBug = (error: unknown): void => {
      log.warn(
        { ...stepBindings(order.key), err: error },
        "a step ended with an internal error: please report it",
      );
    };
    try {
      if (PRECHECKED_STEPS.includes(order.key.step)) {
        const outcome = await precheck(context, secrets, (steps) => checkServers(context, steps));
        if (outcome.kind !== "done" || order.key.step === "precheck") return outcome;
      }
      return await carryOut(
        context,
        { routeDns: dns.route, secrets, completed, throttles, askBalancer, onBug },
        dns.verify,
      );
    } catch (error) {
      // A bug; it is unknown whether the step took effect.
      onBug(error);
      return unknown(
        "internal",
        `the step ended with an internal error, and may have been carried out: ${error instanceof Error ? error.message : String(error)}`,
      );
    }
  };

  const start = async (order: StepOrder, controller: AbortController, before: Attempt | undefined) => {
    if (before !== undefined) {
      before.controller.abort("superseded");
      await before.outcome;
    }
    // A repair that ended after this step would send the traffic back.
    if (order.key.step === "route" && order.group.route.some(isReadable))
      await routeWatch.end(order.key.group);
    if (controller.signal.aborted)
      return unknown("cancelled", "the step was cancelled before it began; nothing was changed");
    const startedAt = performance.now();
    log.info({ ...stepBindings(order.key), to: order.plan.to, deadlineMs: order.deadlineMs }, "step begins");
    const outcome = await withinDeadline(order, controller, perform(order, controller));
    const { kind, code, message } = outcome;
    const fields = {
      ...stepBindings(order.key),
      outcome: kind,
      code,
      tookMs: Math.round(performance.now() - startedAt),
    };
    if (kind === "done") log.info(fields, message);
    else log.warn(fields, message);
    return outcome;
  };

  const discover = async (group: GroupConfig): Promise<Look> => {
    const controller = new AbortController();
    setMaxListeners(0, controller.signal);
    controllers.add(controller);
    const onBug = (error: unknown): void =>
      log.warn(
        { group: group.id, err: error },
        "discovery of the primary ended with an internal error: please report it",
      );
    const tools = { routeDns: dns.route, secrets, completed, throttles, askBalancer, onBug };
    const { signal } = controller;
    const context = { config: options.config() ?? { cluster: "" }, group, witness: options.witness, signal };
    const found = await discoverPrimary(context, tools, reads, firstReadings);
    controllers.delete(controller);
    return found;
  };

  return {
    routeWatch,
    run(order) {
      if (isClosed) return Promise.resolve(failed("stopping", "this witness is stopping", true));
      const name = nameOf(order.key);
      const before = attempts.get(name);
      if (before !== undefined && before.attempt === order.key.attempt) return before.outcome;
      const controller = new AbortController();
      // Every name at every server listens for the end of the step: no leak, whatever Node suspects on stderr.
      setMaxListeners(0, controller.signal);
      const outcome = start(order, controller, before);
      const running: Attempt = { attempt: order.key.attempt, controller, outcome };
      attempts.set(name, running);
      void outcome.then(() => {
        if (attempts.get(name) === running) attempts.delete(name);
      });
      return outcome;
    },
    async reconcile(groups, isCurrent = () => true) {
      const config = options.config();
      if (isClosed || config === null) return;
      // One for each check: listeners on a long-lived signal are never released (Node's AbortSignal.any).
      const controller = new AbortController();
      setMaxListeners(0, controller.signal);
      controllers.add(controller);
      const onBug = (error: unknown): void =>
        log.warn({ err: error }, "route reconciliation ended with an internal error: please report it");
      const tools = { routeDns: dns.route, secrets, completed, throttles, askBalancer, onBug };
      const repeated = await reconcileRoutes(groups, config, options.witness, tools, {
        reads,
        isCurrent,
        signal: controller.signal,
      });
      controllers.delete(controller);
      for (const { group, message } of repeated) log.warn({ group, code: "route_repeated" }, message);
    },
    async announceFailure({ id, plan, routed }) {
      const config = options.config();
      const group = config === null ? undefined : findGroup(config, id);
      if (isClosed || config === null || group === undefined || plan === null) return;
      const controller = new AbortController();
      controllers.add(controller);
      const key = { group: id, epoch: plan.epoch, step: "announce", attempt: 1 } as const;
      const { signal } = controller;
      const context = {
        key,
        plan,
        group,
        routed,
        config,
        witness: options.witness,
        deadlineMs: ANNOUNCE_FAILURE_MS,
        signal,
      };
      for (const { name, outcome } of await announceFailure(context)) {
        const { code, message, detail } = outcome;
        // No history keeps what a command printed.
        const fields = { ...stepBindings(key), code, ...(detail === "" ? {} : { detail }) };
        log.warn(fields, `a failed switch could not be announced: ${name}: ${message}`);
      }
      controllers.delete(controller);
    },
    async powerOff(order) {
      const config = options.config();
      if (isClosed || config === null) return failed("stopping", "this witness is stopping", true);
      const controller = new AbortController();
      controllers.add(controller);
      const fields = { group: order.group.id, epoch: order.epoch };
      log.info(fields, `running the powerOff hook for site ${order.site}`);
      const caller = { cluster: config.cluster, witness: options.witness };
      const outcome = await runPowerOff(order, caller, controller.signal);
      controllers.delete(controller);
      // No history keeps what the hook printed.
      const { kind, code, message, detail } = outcome;
      if (kind !== "done" && detail !== "") log.warn({ ...fields, code, detail }, message);
      return outcome;
    },
    async preflight(subject) {
      const config = options.config();
      const findings = isClosed || config === null ? null : await preflights.routine({ ...subject, config });
      return isClosed || findings === null ? null : [...routeWatch.faultsOf(subject.group), ...findings];
    },
    look(group) {
      // It is asked for again every few seconds, also while it waits for its turn.
      const found = discoveries.get(group) ?? discover(group).finally(() => discoveries.delete(group));
      discoveries.set(group, found);
      return found;
    },
    async freshPreflight(subject, urgency) {
      const findings = await preflights.fresh(subject, urgency);
      return [...routeWatch.faultsOf(subject.group), ...findings];
    },
    admit({ group, epoch }, to) {
      admitted.set(group.id, { epoch: epoch + 1, to, until: Deadline.in(ADMISSION_MS) });
    },
    cancel(key) {
      const running = attempts.get(nameOf(key));
      if (running?.attempt === key.attempt) running.controller.abort("cancelled");
    },
    async close() {
      isClosed = true;
      preflights.close();
      for (const controller of controllers) controller.abort("closed");
      const all = [...attempts.values()];
      for (const running of all) running.controller.abort("closed");
      await Promise.all([routeWatch.close(), ...all.map((running) => running.outcome)]);
    },
  };
}

/** Changes and checks of names, for groups that share their servers. */
function sharedDns(): NonNullable<ActuatorOptions["dns"]> {
  const joint = new JointUpdates();
  const pacer = new Pacer(CONCURRENT_VERIFICATIONS, VERIFICATION_HOLD_MS);
  return {
    route: (request, signal) => routeDns(request, signal, { joint }),
    verify: (request, signal, onProgress) => {
      // The step's deadline runs while it waits.
      const deadline = Deadline.in(request.timeoutMs);
      return pacer.run(request.zone, () =>
        verifyDns({ ...request, timeoutMs: deadline.leftMs }, signal, onProgress),
      );
    },
  };
}

async function carryOut(context: StepContext, tools: RouteTools, verifyDns: VerifyDns): Promise<StepOutcome> {
  const { group, key } = context;
  switch (key.step) {
    case "precheck":
      return done("nothing to check");
    case "fence":
      return group.fence.kind === "exec" ? runHook(group.fence.hook, context) : nothingToDo(key.step);
    case "drain":
      return drainStep(context, tools);
    case "promote":
      return group.promote === null ? nothingToDo(key.step) : runHook(group.promote, context);
    case "route":
      return routeStep(context, tools);
    case "verify":
      return verifyStep(context, verifyDns, tools);
    case "announce":
      return announceStep(context, tools.completed);
  }
}

/** The first external change is preceded by a check of the remaining steps. */
const PRECHECKED_STEPS: readonly StepName[] = ["precheck", "drain", "fence", "promote", "route"];

function nothingToDo(step: StepName): StepOutcome {
  return done(`nothing to do: the group has no ${step} hook`);
}

/** Aborts the step at its deadline, and gives it up if it does not end then. */
async function withinDeadline(
  { key, deadlineMs }: StepOrder,
  controller: AbortController,
  work: Promise<StepOutcome>,
): Promise<StepOutcome> {
  const timers: NodeJS.Timeout[] = [];
  const givenUp = new Promise<StepOutcome>((resolve) => {
    controller.signal.addEventListener("abort", () => {
      timers.push(
        setTimeout(() => {
          const message = `${key.step} was stopped (${String(controller.signal.reason)}) and did not end in time; it may have been carried out`;
          resolve(unknown("abandoned", message));
        }, STOP_PATIENCE_MS),
      );
    });
  });
  timers.push(setTimeout(() => controller.abort("deadline"), deadlineMs));
  try {
    const outcome = await Promise.race([work, givenUp]);
    // A part that says that it did nothing, or did it all, is believed; what was interrupted may have happened.
    if (!controller.signal.aborted || outcome.kind !== "unknown") return outcome;
    return { ...outcome, code: controller.signal.reason === "deadline" ? "deadline" : outcome.code };
  } finally {
    for (const timer of timers) clearTimeout(timer);
  }
}

function nameOf(key: StepKey): string {
  return `${key.group}:${key.epoch}:${key.step}`;
}

/** Secrets from where the configuration says; a file that everybody may read, or an odd token, is warned of once. */
function fileSecrets(log: ActuatorLog): Secrets {
  const warned = new Set<string>();
  const warnOnce = (code: string, message: string | null): void => {
    if (message === null || warned.has(message)) return;
    warned.add(message);
    log.warn({ code }, message);
  };
  return async (ref, form) => {
    const { bytes, warning, doubt } = await resolveSecret(ref, process.env, form, "start");
    warnOnce("secret_file_open", warning);
    warnOnce("secret_malformed", doubt);
    return bytes;
  };
}
