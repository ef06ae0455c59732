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
import type { Discovery } from "../../core/model/observation.js";
import type { GroupState, StepKey, StepName, StepOutcome } from "../../core/model/state.js";
import type { Fault } from "../../core/model/status/readiness.js";
import type { StepEffect } from "../../core/witness/contract.js";
import type { StructuredLog } from "../../io/log/levels.js";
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
import { messageOf } from "../../runtime/failure.js";
import { obstaclesOf } from "../preflight/planned-move.js";
import { Preflights, type Urgency } from "../preflight/preflight.js";
import { announceFailure, announceStep } from "./announce-step.js";
import { discoverPrimary } from "./discovery.js";
import { drainStep } from "./drain-step.js";
import { type PowerOffOrder, runPowerOff } from "./power-off.js";
import { type PrecheckFailure, precheck } from "./precheck.js";
import { reconcileRoutes } from "./reconcile-routes.js";
import { routeStep } from "./route-step.js";
import { RouteWatch } from "./route-watch.js";
import { type VerifyDns, verifyStep } from "./verify-step.js";

/** The part of a log that is used here. */
export type ActuatorLog = Pick<StructuredLog, "info" | "warn">;

export interface ActuatorOptions {
  /** Name of this witness. */
  readonly witness: string;
  /** The configuration in force now; null before there is one. */
  readonly config: () => ClusterConfig | null;
  readonly log: ActuatorLog;
  /** Where secrets come from. Default: files and environment, as the configuration says. */
  readonly secrets?: Secrets;
  /** Sends an order to a balancer's agent. Without it, no agent can be reached. */
  readonly askBalancer?: AskBalancer;
  /** How DNS is changed and checked. Default: `routeDns` and `verifyDns`. */
  readonly dns?: { readonly route: RouteDns; readonly verify: VerifyDns };
}

/**
 * How long a step that was stopped may take to end before it is left behind: a hook has two seconds to tidy up before
 * it is killed (kinds/hook.ts), and the next attempt, or the way back, must not run beside it. Unit: ms.
 */
const STOP_TIMEOUT_MS = 2500;

/** Time limit for notifying each subscriber of a failure. Unit: ms. */
const ANNOUNCE_FAILURE_MS = 30_000;

/** How many groups one witness reads at a server at once. The server also serves other witnesses and route steps. */
const CONCURRENT_READS = 16;
/** A responsive server needs less than this for one read. Unit: ms. */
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

interface Admission {
  readonly epoch: number;
  readonly to: SiteId;
  readonly until: Deadline;
}

/** Acts on the outside world for one witness. No method rejects. */
export class Actuator {
  /** Reads routes back between switches; both kinds of preflight check include its findings. */
  readonly routeWatch: RouteWatch;
  readonly #witness: string;
  readonly #config: ActuatorOptions["config"];
  readonly #log: ActuatorLog;
  readonly #verifyDns: VerifyDns;
  readonly #sharedTools: Omit<RouteTools, "onBug">;
  readonly #preflights: Preflights;
  readonly #attempts = new Map<string, Attempt>();
  readonly #admitted = new Map<string, Admission>();
  readonly #discoveries = new Map<GroupConfig, Promise<Discovery>>();
  readonly #reads = new Pacer(CONCURRENT_READS, READ_HOLD_MS);
  readonly #firstReadings = new ResultCache(() => performance.now());
  /** The controllers of all running work other than steps. */
  readonly #controllers = new Set<AbortController>();
  #isClosed = false;

  constructor(options: ActuatorOptions) {
    const { witness, log, askBalancer, secrets = fileSecrets(log), dns = sharedDns() } = options;
    const throttles: RouteTools["throttles"] = new Map();
    const completed = new CompletedRoutes();
    this.#witness = witness;
    this.#config = options.config;
    this.#log = log;
    this.#verifyDns = dns.verify;
    this.#sharedTools = { routeDns: dns.route, secrets, completed, throttles, askBalancer };
    this.routeWatch = new RouteWatch(witness, (fields, message) => log.warn(fields, message));
    const { onBug } = this.#tools("a preflight check");
    this.#preflights = new Preflights({ witness, secrets, throttles, askBalancer, onBug });
  }

  /** Carries the step out. While it runs, an order with the same key gets the same promise. */
  run(order: StepEffect): Promise<StepOutcome> {
    if (this.#isClosed) return Promise.resolve(failed("stopping", "this witness is stopping", true));
    const name = nameOf(order.key);
    const before = this.#attempts.get(name);
    if (before !== undefined && before.attempt === order.key.attempt) return before.outcome;
    const controller = newController();
    const outcome = this.#start(order, controller, before);
    const running: Attempt = { attempt: order.key.attempt, controller, outcome };
    this.#attempts.set(name, running);
    void outcome.then(() => {
      if (this.#attempts.get(name) === running) this.#attempts.delete(name);
    });
    return outcome;
  }

  /**
   * Repeats the last switch of these groups where it was lost, and logs it (reconcile-routes.ts). The caller must have
   * just confirmed that it leads. A group may have to wait for its turn, and is then skipped unless `isCurrent` says
   * that this witness still leads and the group is unchanged.
   */
  async reconcile(
    groups: readonly GroupState[],
    isCurrent: (group: GroupState) => boolean = () => true,
  ): Promise<void> {
    const config = this.#config();
    if (this.#isClosed || config === null) return;
    const tools = this.#tools("route reconciliation");
    const repeated = await this.#untilClosed((signal) =>
      reconcileRoutes(groups, config, this.#witness, tools, { reads: this.#reads, isCurrent, signal }),
    );
    for (const { group, message } of repeated) this.#log.warn({ group, code: "route_repeated" }, message);
  }

  /** Notifies subscribers that the group's last plan failed, and logs each notification that fails. */
  async announceFailure({ id, plan, routed }: GroupState): Promise<void> {
    const config = this.#config();
    const group = config === null ? undefined : findGroup(config, id);
    if (this.#isClosed || config === null || group === undefined || plan === null) return;
    const key: StepKey = { group: id, epoch: plan.epoch, step: "announce", attempt: 1 };
    const order: StepEffect = { key, plan, group, routed, deadlineMs: ANNOUNCE_FAILURE_MS };
    const failures = await this.#untilClosed((signal) =>
      announceFailure({ ...order, config, witness: this.#witness, signal }),
    );
    for (const { name, outcome } of failures) {
      const { code, message, detail } = outcome;
      // The command's output is logged because the history does not keep it.
      const fields = { ...stepBindings(key), code, ...(detail === "" ? {} : { detail }) };
      this.#log.warn(fields, `a failed switch could not be announced: ${name}: ${message}`);
    }
  }

  /** Runs the group's `powerOff` hook. */
  async powerOff(order: PowerOffOrder): Promise<StepOutcome> {
    const config = this.#config();
    if (this.#isClosed || config === null) return failed("stopping", "this witness is stopping", true);
    const fields = { group: order.group.id, epoch: order.epoch };
    this.#log.info(fields, `running the powerOff hook for site ${order.site}`);
    const caller = { cluster: config.cluster, witness: this.#witness };
    const outcome = await this.#untilClosed((signal) => runPowerOff(order, caller, signal));
    // The hook's output is logged because the history does not keep it.
    const { kind, code, message, detail } = outcome;
    if (kind !== "done" && detail !== "") this.#log.warn({ ...fields, code, detail }, message);
    return outcome;
  }

  /** Finds out where the group's names point, without changing anything. Ends within seconds of its turn. */
  look(group: GroupConfig): Promise<Discovery> {
    // The core repeats its request every few seconds, even while the discovery waits for its turn.
    const found =
      this.#discoveries.get(group) ?? this.#discover(group).finally(() => this.#discoveries.delete(group));
    this.#discoveries.set(group, found);
    return found;
  }

  /** The findings of the group's routine preflight check, or null if it has no result yet. */
  async preflight(subject: Omit<Subject, "config">): Promise<readonly Fault[] | null> {
    const config = this.#config();
    if (this.#isClosed || config === null) return null;
    const findings = await this.#preflights.routine({ ...subject, config });
    if (this.#isClosed || findings === null) return null;
    return [...this.routeWatch.faultsOf(subject.group), ...findings];
  }

  /** Runs a fresh preflight check, for a caller who is waiting. */
  async freshPreflight(subject: Subject, urgency: Urgency): Promise<readonly Fault[]> {
    const findings = await this.#preflights.fresh(subject, urgency);
    return [...this.routeWatch.faultsOf(subject.group), ...findings];
  }

  /** Lets a switchover to `to` in the next epoch skip the check of servers, which it has passed or does not need. */
  admit({ group, epoch }: Subject, to: SiteId): void {
    this.#admitted.set(group.id, { epoch: epoch + 1, to, until: Deadline.in(ADMISSION_MS) });
  }

  /** Stops the attempt with this key, as far as it can be stopped; its outcome is `unknown`. */
  cancel(key: StepKey): void {
    const running = this.#attempts.get(nameOf(key));
    if (running?.attempt === key.attempt) running.controller.abort("cancelled");
  }

  /** Stops all work, and waits for the steps and the route watch to end. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#preflights.close();
    for (const controller of this.#controllers) controller.abort("closed");
    const all = [...this.#attempts.values()];
    for (const running of all) running.controller.abort("closed");
    await Promise.all([this.routeWatch.close(), ...all.map((running) => running.outcome)]);
  }

  /** Asks name servers and balancers whether the open steps would work; only before a planned move. */
  async #checkServers(context: StepContext, steps: readonly StepName[]): Promise<readonly PrecheckFailure[]> {
    const { key, plan, group, routed } = context;
    if (key.step !== "precheck" || !isPlannedMove(context)) return [];
    const known = this.#admitted.get(group.id);
    const isAdmitted = known?.epoch === plan.epoch && known.to === plan.to && known.until.leftMs > 0;
    if (plan.kind === "switchover" && isAdmitted) return [];
    const subject = { ...context, primary: plan.from, epoch: epochOf(plan.epoch - 1) };
    const findings = await this.#preflights.fresh(subject, {
      maxAgeMs: 0,
      waitMs: context.deadlineMs * PRECHECK_SHARE,
    });
    return obstaclesOf(findings, { group, to: plan.to, steps, isRepair: routed?.site !== plan.from });
  }

  async #perform(order: StepEffect, controller: AbortController): Promise<StepOutcome> {
    const config = this.#config();
    if (config === null) return failed("not_ready", "this witness has no configuration yet", true);
    const context: StepContext = { ...order, config, witness: this.#witness, signal: controller.signal };
    const tools = this.#tools("a step", stepBindings(order.key));
    try {
      if (PRECHECKED_STEPS.includes(order.key.step)) {
        const outcome = await precheck(context, tools.secrets, (steps) => this.#checkServers(context, steps));
        if (outcome.kind !== "done" || order.key.step === "precheck") return outcome;
      }
      return await carryOut(context, tools, this.#verifyDns);
    } catch (error) {
      // A bug; it is unknown whether the step took effect.
      tools.onBug(error);
      return unknown(
        "internal",
        `the step ended with an internal error, and may have been carried out: ${messageOf(error)}`,
      );
    }
  }

  async #start(
    order: StepEffect,
    controller: AbortController,
    before: Attempt | undefined,
  ): Promise<StepOutcome> {
    if (before !== undefined) {
      before.controller.abort("superseded");
      await before.outcome;
    }
    // A repair that ended after this step would send the traffic back.
    if (order.key.step === "route" && order.group.route.some(isReadable))
      await this.routeWatch.end(order.key.group);
    if (controller.signal.aborted)
      return unknown("cancelled", "the step was cancelled before it began; nothing was changed");
    const startedAt = performance.now();
    this.#log.info(
      { ...stepBindings(order.key), to: order.plan.to, deadlineMs: order.deadlineMs },
      "step begins",
    );
    const outcome = await withinDeadline(order, controller, this.#perform(order, controller));
    const { kind, code, message } = outcome;
    const fields = {
      ...stepBindings(order.key),
      outcome: kind,
      code,
      tookMs: Math.round(performance.now() - startedAt),
    };
    if (kind === "done") this.#log.info(fields, message);
    else this.#log.warn(fields, message);
    return outcome;
  }

  #discover(group: GroupConfig): Promise<Discovery> {
    const tools = this.#tools("discovery of the primary", { group: group.id });
    const context = { config: this.#config() ?? { cluster: "" }, group, witness: this.#witness };
    return this.#untilClosed((signal) =>
      discoverPrimary({ ...context, signal }, tools, this.#reads, this.#firstReadings),
    );
  }

  /** The tools for route drivers. `activity` and `fields` identify the work in the log if it hits a bug. */
  #tools(activity: string, fields: object = {}): RouteTools {
    const message = `${activity} ended with an internal error: please report it`;
    return { ...this.#sharedTools, onBug: (err) => this.#log.warn({ ...fields, err }, message) };
  }

  /** Runs `work` with a signal that `close` aborts. */
  async #untilClosed<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    // Each run gets its own signal, because Node's AbortSignal.any never releases listeners on a long-lived one.
    const controller = newController();
    this.#controllers.add(controller);
    return work(controller.signal).finally(() => this.#controllers.delete(controller));
  }
}

function newController(): AbortController {
  const controller = new AbortController();
  // Every name at every server listens to the signal, which Node would otherwise report as a leak.
  setMaxListeners(0, controller.signal);
  return controller;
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
  { key, deadlineMs }: StepEffect,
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
        }, STOP_TIMEOUT_MS),
      );
    });
  });
  timers.push(setTimeout(() => controller.abort("deadline"), deadlineMs));
  try {
    const outcome = await Promise.race([work, givenUp]);
    // A definite outcome counts even after an abort. Only interrupted work may or may not have happened.
    if (!controller.signal.aborted || outcome.kind !== "unknown") return outcome;
    return { ...outcome, code: controller.signal.reason === "deadline" ? "deadline" : outcome.code };
  } finally {
    for (const timer of timers) clearTimeout(timer);
  }
}

function nameOf(key: StepKey): string {
  return `${key.group}:${key.epoch}:${key.step}`;
}

/** Reads the configured secrets, and warns once about each world-readable file or malformed token. */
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
