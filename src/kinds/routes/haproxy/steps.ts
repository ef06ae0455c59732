/**
 * A group's backend at every instance of HAProxy: drained before a planned move, switched in the route step, checked
 * in the verify step.
 *
 * HAProxy compares nothing, so each change is preceded by a read: a mark of a higher epoch means that this order comes
 * from the past. Between read and change lie milliseconds; an older reading is repeated, because a process
 * that was frozen in between may have slept through a switch.
 *
 * An instance may be as dead as its site. After an unplanned switch one that never answers is named and passed
 * over, provided that another one was switched; a planned move has time and needs them all.
 */

import type { StepOutcome } from "../../../core/model/state.js";
import { ProviderError } from "../../../io/http/error.js";
import { oneLine } from "../../../io/log/printable.js";
import { Deadline } from "../../../io/net/deadline.js";
import { pause } from "../../../io/net/pause.js";
import { done, failed, join, outcomeOf, type Part, unknown } from "../../../io/outcome.js";
import { isPlannedMove, type StepContext } from "../../step-context.js";
import { type EpochMark, formatEpochMark, readEpochMark, staleSwitch } from "../zone/epoch.js";
import { REFUSED, type Tense } from "../zone/switch.js";
import { askHaproxy, type HaproxyCommands, type HaproxyServer, type HaproxyView } from "./api.js";
import type { HaproxyRoute } from "./spec.js";
import { findUnlisted } from "./traffic.js";

/** One exchange; a lost packet costs a try, not the step. Unit: ms. */
const EXCHANGE_MS = 1500;
/** Maximum length of a backend's server list in a message. Unit: characters. */
const SHOWN_MAX = 1000;
/** Maximum age of a read that a change may be based on. Unit: ms. */
const FRESH_MS = 500;
const INTERVAL_MS = 200;
/** HAProxy checks a server that became ready within its `inter`, which is 2 s unless haproxy.cfg says otherwise. */
const FIRST_CHECK_S = 3;
/** With less time left than this, a missing answer proves nothing. Unit: ms. */
const FULL_ATTEMPT_MS = 1000;
/** How long an instance may be silent before it counts as dead. Unit: ms. */
export const SILENCE_MS = 3000;

/** The end of the work at one instance. */
interface InstanceOutcome {
  readonly outcome: StepOutcome;
  /** It never answered, so nothing was changed there. */
  readonly isSilent: boolean;
}

/** What one read means: an outcome that ends the work, a change to make, or null to look again. */
type Evaluator = (view: HaproxyView) => StepOutcome | HaproxyCommands | null;

/** Sends the backend's sessions to the plan's target, and to nobody else. Never rejects. */
export function switchHaproxy(route: HaproxyRoute, context: StepContext): Promise<StepOutcome> {
  const order = orderOf(route, context);
  return runAtEach(route, context, route.timeoutMs, (view) => evaluateSwitch(order, view));
}

/** Waits until every instance sends only to the new site, and sees one of its servers alive. Never rejects. */
export function verifyBalancer(
  route: HaproxyRoute,
  context: StepContext,
  timeoutMs: number,
): Promise<StepOutcome> {
  const order = orderOf(route, context);
  return runAtEach(route, context, timeoutMs, (view) => {
    // An instance that was restarted since has forgotten the switch, and is switched again.
    const decision = evaluateSwitch(order, view);
    if (decision === null || !("kind" in decision) || decision.kind !== "done") return decision;
    const unlisted = findUnlisted(route, order.ready, view);
    if (unlisted !== null) return failed("route_bypassed", unlisted, true);
    const isAlive = order.ready.some((name) => isHealthy(view.servers.get(name)));
    return isAlive ? done(`sends to ${order.mark.site}: ${show(order.ready, view)}`) : null;
  });
}

/**
 * Whether a health check has passed since the server became ready, if it has any. Until then HAProxy calls it UP all
 * the same, and shows what its last check found before the maintenance, which may be long ago.
 */
function isHealthy(server: HaproxyServer | undefined): boolean {
  if (server?.hasWeight === false) return false;
  if (server?.status === "no check") return true;
  // "UP 1/3" until a check has passed. With `fall 1` there is no such stage: then only time tells. A server that
  // follows the checks of another (`track`) has none of its own to show.
  if (server?.status !== "UP" || (server.fall === 1 && server.statusAgeS < FIRST_CHECK_S)) return false;
  return server.check === "" || server.check.includes("OK");
}

/**
 * Repeats the switch at instances that have no mark of it: restarted since, or out of reach when it was made. One that
 * has the mark is left as it is, whatever a person has changed there. Gives the sockets that were changed. Never
 * rejects.
 */
export async function reconcileBalancer(route: HaproxyRoute, context: StepContext): Promise<string[]> {
  const order = orderOf(route, context);
  const repeated = route.sockets.map(async (socket) => {
    let isForgotten = false;
    const evaluate: Evaluator = (view) => {
      if (view.mark === formatEpochMark(order.mark)) return done("it remembers");
      const decision = evaluateSwitch(order, view);
      if (!("kind" in decision)) isForgotten = true;
      return decision;
    };
    const until = Deadline.in(EXCHANGE_MS);
    const { outcome } = await runAtOne(socket, route.backend, until, false, context.signal, evaluate);
    return isForgotten && outcome.kind === "done" ? [socket] : [];
  });
  return (await Promise.all(repeated)).flat();
}

/** Lets no new session go to the old site, and waits for the old ones, but not for ever. Never rejects. */
export async function drainBalancer(route: HaproxyRoute, context: StepContext): Promise<StepOutcome> {
  const { drain } = route;
  if (drain === null) return done("nothing to drain");
  const order = orderOf(route, context);
  const until = Deadline.in(drain.timeoutMs);
  return runAtEach(route, context, drain.timeoutMs + EXCHANGE_MS, (view) => {
    const problem = validateMark(order, view) ?? validateServerNames(order, view);
    if (problem !== null) return problem;
    const open = order.maint.filter((name) => view.servers.get(name)?.ordered === "ready");
    if (open.length > 0) return { drain: open };
    const sessions = order.maint.reduce((sum, name) => sum + (view.servers.get(name)?.sessions ?? 0), 0);
    if (sessions <= drain.sessions) return done(`drained: ${sessions} sessions are left`);
    return until.leftMs === 0
      ? done(`draining timed out: ${sessions} sessions are left, and will be cut`)
      : null;
  });
}

/** Why the switch with that mark would be refused at an instance, or null. */
export function validateBackend(
  { backend, servers }: HaproxyRoute,
  mark: EpochMark,
  view: HaproxyView,
  tense?: Tense,
): StepOutcome | null {
  const order = { backend, mark, ready: [], maint: servers.flatMap(({ names }) => names) };
  return validateMark(order, view, tense) ?? validateServerNames(order, view);
}

interface Order {
  readonly backend: string;
  readonly mark: EpochMark;
  readonly ready: readonly string[];
  readonly maint: readonly string[];
}

function orderOf({ backend, servers }: HaproxyRoute, { plan, key }: StepContext): Order {
  const of = (isWanted: (site: string) => boolean): string[] =>
    servers.filter(({ site }) => isWanted(site)).flatMap(({ names }) => names);
  return {
    backend,
    mark: { epoch: key.epoch, site: plan.to, group: key.group },
    ready: of((site) => site === plan.to),
    maint: of((site) => site !== plan.to),
  };
}

function evaluateSwitch(order: Order, view: HaproxyView): StepOutcome | HaproxyCommands {
  const problem = validateMark(order, view) ?? validateServerNames(order, view);
  if (problem !== null) return problem;
  const mark = formatEpochMark(order.mark);
  const areAll = (names: readonly string[], state: HaproxyServer["ordered"]): boolean =>
    names.every((name) => view.servers.get(name)?.ordered === state);
  const isApplied = areAll(order.maint, "maint") && areAll(order.ready, "ready");
  if (view.mark === mark && isApplied) return done(`sends to ${order.mark.site}: ${show(order.ready, view)}`);
  return { mark, maint: order.maint, ready: order.ready };
}

/** Who changed the backend last, when that forbids this order. */
function validateMark(
  { mark, backend }: Order,
  view: HaproxyView,
  { effect, repeat } = REFUSED,
): StepOutcome | null {
  if (view.mark === null) return null;
  const found = readEpochMark(view.mark);
  if (
    found === null ||
    found.group !== mark.group ||
    (found.epoch === mark.epoch && found.site !== mark.site)
  ) {
    return failed(
      "foreign_change",
      `backend ${backend} was switched by another group or cluster ("${view.mark}"), ${effect}: one backend belongs to ` +
        `one group of one cluster. If the other one is gone, restart HAProxy, which clears this mark${repeat(",")}`,
      false,
    );
  }
  if (found.epoch <= mark.epoch) return null;
  return staleSwitch(`backend ${backend}`, found, mark);
}

function validateServerNames({ backend, ready, maint }: Order, view: HaproxyView): StepOutcome | null {
  const missing = [...ready, ...maint].filter((name) => !view.servers.has(name));
  if (missing.length === 0) return null;
  const existing = oneLine([...view.servers.keys()].join(", "), SHOWN_MAX) || "none";
  const message = `backend ${backend} has no server ${missing.join(", ")} (it has: ${existing}): correct haproxy.cfg or the configuration`;
  return failed("haproxy_no_server", message, false);
}

function show(names: readonly string[], view: HaproxyView): string {
  return names.map((name) => `${name} ${view.servers.get(name)?.status ?? "is missing"}`).join(", ");
}

/** Runs the work at all instances concurrently and combines the outcomes. */
async function runAtEach(
  route: HaproxyRoute,
  context: StepContext,
  timeoutMs: number,
  evaluate: Evaluator,
): Promise<StepOutcome> {
  const isPlanned = isPlannedMove(context);
  const deadline = Deadline.in(Math.min(timeoutMs, context.deadlineMs));
  const all = await Promise.all(
    route.sockets.map(async (socket) => {
      const result = await runAtOne(socket, route.backend, deadline, isPlanned, context.signal, evaluate);
      return { name: socket, ...result };
    }),
  );
  return joinInstances(all, isPlanned);
}

/** What the outcomes at the instances of a balancer mean together. */
export function joinInstances(all: readonly (InstanceOutcome & Part)[], isPlanned: boolean): StepOutcome {
  const silent = isPlanned ? [] : all.filter(({ isSilent }) => isSilent);
  const heard = all.filter((one) => !silent.includes(one));
  if (heard.length === 0 || silent.length === 0) return join(all);
  const outcome = join(heard);
  const names = silent.map(({ name }) => name).join(", ");
  const passed = `no answer from ${names}, so the switch went on without it: if it is still running, it sends clients to the old site until it can be reached`;
  return { ...outcome, message: `${outcome.message}; ${passed}`, detail: join(all).detail };
}

async function runAtOne(
  socket: string,
  backend: string,
  deadline: Deadline,
  isPlanned: boolean,
  signal: AbortSignal,
  evaluate: Evaluator,
): Promise<InstanceOutcome> {
  const silence = isPlanned ? deadline : deadline.within(SILENCE_MS);
  let hasAnswered = false;
  let maybeDone: ProviderError | null = null;
  let last: ProviderError | null = null;
  let view: HaproxyView | null = null;
  const ask = async (order: HaproxyCommands): Promise<HaproxyView> => {
    const timeoutMs = Math.max(1, Math.min(EXCHANGE_MS, deadline.leftMs));
    const seen = await askHaproxy(socket, backend, order, { timeoutMs, signal });
    hasAnswered = true;
    return seen;
  };
  while (!signal.aborted && (hasAnswered ? deadline : silence).leftMs > 0) {
    const { leftMs } = deadline;
    try {
      const readAt = performance.now();
      view = await ask({});
      const decision = evaluate(view);
      if (decision !== null && "kind" in decision) return { outcome: decision, isSilent: false };
      if (decision !== null) {
        if (performance.now() - readAt > FRESH_MS) continue;
        view = await ask(decision);
        const after = evaluate(view);
        if (after !== null && "kind" in after) return { outcome: after, isSilent: false };
      }
      last = null;
    } catch (error) {
      if (!(error instanceof ProviderError)) throw error;
      // A request cut short by the deadline says nothing; the previous observation does.
      if (view === null || leftMs > FULL_ATTEMPT_MS) last = error;
      if (error.maybeDone) maybeDone = error;
      // Of a line of commands some may have been taken before one was refused.
      if (!error.retriable) return { outcome: outcomeOf(error), isSilent: false };
    }
    await pause(Math.min(INTERVAL_MS, deadline.leftMs), signal);
  }
  if (maybeDone !== null) return { outcome: unknown(maybeDone.code, maybeDone.message), isSilent: false };
  if (last !== null) return { outcome: failed(last.code, last.message, true), isSilent: !hasAnswered };
  const shown = [...(view?.servers ?? [])]
    .map(([name, { status, check, hasWeight }]) =>
      `${name} ${status} ${hasWeight ? check : "with weight 0"}`.trimEnd(),
    )
    .join(", ");
  const message = `HAProxy at ${socket}, backend ${backend}, has no working server of the new site: ${oneLine(shown, SHOWN_MAX)}; find out why its health checks do not pass`;
  return { outcome: failed("haproxy_not_ready", message, true), isSilent: false };
}
