/**
 * Between switches, the leader reads the routes that have `read`, and undoes outdated orders.
 *
 * A watch belongs to one leadership, epoch and configuration of a group; its programs and its findings end with it.
 * The findings are reported with those of the preflight checks. They make the group not ready, and stop no switch.
 */

import { setMaxListeners } from "node:events";
import { evaluateGroup } from "../../core/health/health.js";
import { findGroup, type GroupConfig } from "../../core/model/config.js";
import { lookup } from "../../core/model/group.js";
import type { GroupState, State } from "../../core/model/state.js";
import type { Fault, RouteFinding } from "../../core/model/status/readiness.js";
import { isSettled } from "../../core/witness/views/preflights.js";
import { Deadline } from "../../io/net/deadline.js";
import { pause } from "../../io/net/pause.js";
import { describeFailure } from "../../kinds/hook.js";
import { repeatMove, verifyMove } from "../../kinds/routes/exec/driver.js";
import { type Reading, readValue } from "../../kinds/routes/exec/read.js";
import { isReadable, type ReadableRoute } from "../../kinds/routes/exec/spec.js";
import { Pacer } from "../../kinds/routes/pacer.js";
import type { StepContext } from "../../kinds/step-context.js";
import { contextOf } from "./reconcile-routes.js";

/** Without agents, a later change may be a person's. Unit: ms. */
const REPAIR_WITHIN_MS = 300_000;
/** A repair is reported for long enough to reach the history and the receivers (readiness-monitor.ts). Unit: ms. */
const REPAIR_SHOWN_MS = 20_000;
/** A second repair within so many reads points to another writer, and is reported for as many. */
const CONTESTED_READS = 10;
/** A read that fails counts only if it fails again after this pause. Unit: ms. */
const CONFIRM_MS = 2000;
/** A provider's tool may need a second of processor time and 80 MB. */
const CONCURRENT_READS = 4;
const READ_HOLD_MS = 2000;

/** The witness, as far as a watch needs it. */
export interface Leadership {
  state(): Pick<State, "config" | "groups" | "witnesses">;
  isLeader(): boolean;
  /** The cluster time, once a majority has confirmed that this witness leads; null if none does. */
  confirm(): Promise<number | null>;
  /** The group's findings have changed. */
  report(group: string): void;
}

interface RouteProblem {
  readonly code: RouteFinding;
  readonly message: string;
  /** Absent: it stands until the next read. */
  readonly until?: Deadline;
}

interface Watch extends Pick<StepContext, "config" | "group" | "witness" | "signal"> {
  readonly leadership: Leadership;
  /** The group when the watch began. */
  readonly state: GroupState;
  readonly controller: AbortController;
  readonly findings: Map<ReadableRoute, RouteProblem>;
  readonly contestedUntil: Map<ReadableRoute, Deadline>;
}

export class RouteWatch {
  readonly #watches = new Map<string, Watch>();
  /** The commands that run, each with its group. */
  readonly #repairs = new Map<Promise<unknown>, string>();
  readonly #pacer = new Pacer(CONCURRENT_READS, READ_HOLD_MS);
  readonly #witness: string;
  readonly #warn: (fields: object, message: string) => void;

  constructor(witness: string, warn: (fields: object, message: string) => void) {
    this.#witness = witness;
    this.#warn = warn;
  }

  /** Ends the watches that are out of date, and begins those that are missing. */
  update(leadership: Leadership): void {
    for (const [id, watch] of this.#watches) if (!isCurrent(watch)) void this.end(id);
    // A witness that is still starting has no state.
    if (!leadership.isLeader()) return;
    const { config, groups } = leadership.state();
    if (config === null) return;
    for (const group of config.groups) {
      const state = lookup(groups, group.id);
      if (!group.route.some(isReadable) || this.#watches.has(group.id) || !isSettled(state)) continue;
      const controller = new AbortController();
      const { signal } = controller;
      setMaxListeners(0, signal);
      const context = { config, group, witness: this.#witness, signal };
      const watch: Watch = {
        ...context,
        leadership,
        state,
        controller,
        findings: new Map(),
        contestedUntil: new Map(),
      };
      this.#watches.set(group.id, watch);
      for (const route of group.route.filter(isReadable)) void this.#follow(route, watch);
    }
  }

  /** Ends the group's watch, and waits until no repair of it runs. */
  async end(id: string): Promise<void> {
    const watch = this.#watches.get(id);
    this.#watches.delete(id);
    watch?.controller.abort();
    if (watch?.findings.size) watch.leadership.report(id);
    for (const [repair, group] of this.#repairs) if (group === id) await repair;
  }

  async close(): Promise<void> {
    for (const { controller } of this.#watches.values()) controller.abort();
    await Promise.all(this.#repairs.keys());
  }

  faultsOf({ id }: GroupConfig): Fault[] {
    return [...(this.#watches.get(id)?.findings.values() ?? [])]
      .filter(({ until }) => until === undefined || until.leftMs > 0)
      .map(({ code, message }) => ({ step: "route", site: null, stops: "nobody", code, message }));
  }

  async #follow(route: ReadableRoute, watch: Watch): Promise<void> {
    while (!watch.signal.aborted) {
      const next = Deadline.in(route.read.everyMs);
      await this.#check(route, watch).catch((err: unknown) =>
        this.#warn({ err }, "reading a route ended with an internal error: please report it"),
      );
      await pause(next.leftMs, watch.signal);
    }
  }

  async #check(route: ReadableRoute, watch: Watch): Promise<void> {
    const read = (): Promise<Reading> => this.#pacer.runAt(route, () => readValue(route, watch));
    const [known, primary] = [watch.findings.get(route), watch.state.ticket.site];
    let reading = await read();
    if (reading.kind === "failed" && known?.code !== "route_unreadable")
      reading = await pause(CONFIRM_MS, watch.signal).then(read);
    if (reading.kind === "failed")
      return this.#note(route, watch, { code: "route_unreadable", message: reading.text });
    if (reading.site === primary) return this.#note(route, watch, known?.until?.leftMs ? known : null);
    const obstacle =
      reading.site === null
        ? "Move it back by hand, or correct `values`"
        : await this.#repair(route, watch, reading);
    if (obstacle === null) return;
    const message = `the route does not point to the primary, ${primary}: ${reading.text}. ${obstacle}`;
    this.#note(route, watch, { code: "route_mismatch", message });
  }

  /** Returns why the route is still wrong; null if it is repaired, or no longer this watch's concern. */
  async #repair(route: ReadableRoute, watch: Watch, { site }: Reading): Promise<string | null> {
    const { group, findings, contestedUntil } = watch;
    // After the read, which may have taken long: another leader may have made this change.
    const nowMs = await watch.leadership.confirm();
    if (nowMs === null || !isCurrent(watch)) return null;
    const last = switchToRepeat(watch, nowMs);
    if (typeof last === "string")
      return `It is left there, because ${last}: move it back by hand, or run \`pointsman switchover ${group.id} --to ${site}\``;
    const isContested = (contestedUntil.get(route)?.leftMs ?? 0) > 0;
    const advice = isContested
      ? ". This keeps happening: find out what else moves it, or put the group on hold"
      : "";
    const message = `the route pointed to site ${site}, so the leader ran ${route.command[0]} to move it back to ${last.plan.to}${advice}`;
    // A repair that keeps failing is one finding, not two in turn.
    if (!findings.has(route)) this.#note(route, watch, { code: "route_repeated", message });
    const context = { ...last, plan: { ...last.plan, from: site }, deadlineMs: route.timeoutMs };
    const repair = repeatMove(route, context);
    this.#repairs.set(repair, group.id);
    const moved = await repair.finally(() => this.#repairs.delete(repair));
    if (moved.kind !== "done") return `Moving it back failed: ${describeFailure(moved)}`;
    this.#warn({ group: group.id, code: "route_repeated" }, message);
    if ((await verifyMove(route, context, group.verify.timeoutMs)).kind !== "done")
      return "Repeating the command did not help: check it, and whether something else moves the route";
    const contestedMs = Math.max(REPAIR_SHOWN_MS, CONTESTED_READS * route.read.everyMs);
    contestedUntil.set(route, Deadline.in(contestedMs));
    const until = Deadline.in(isContested ? contestedMs : REPAIR_SHOWN_MS);
    this.#note(route, watch, { code: isContested ? "route_contested" : "route_repeated", message, until });
    return null;
  }

  #note(route: ReadableRoute, watch: Watch, finding: RouteProblem | null): void {
    if (!isCurrent(watch)) return;
    const known = watch.findings.get(route);
    if (finding === null) watch.findings.delete(route);
    else watch.findings.set(route, finding);
    if (known?.code !== finding?.code) watch.leadership.report(watch.group.id);
  }
}

function isCurrent({ leadership, group, state, signal }: Watch): boolean {
  const { config, groups } = leadership.state();
  const now = lookup(groups, group.id);
  if (signal.aborted || !leadership.isLeader() || config === null || !isSettled(now)) return false;
  return findGroup(config, group.id) === group && now.lastEpoch === state.lastEpoch;
}

/** The last switch, or why it must not be repeated. */
function switchToRepeat(watch: Watch, nowMs: number): StepContext | string {
  const { group, witness, signal } = watch;
  const now = watch.leadership.state();
  const [config, state] = [now.config ?? watch.config, lookup(now.groups, group.id) ?? watch.state];
  if (state.mode === "hold") return "the group is on hold";
  const last = contextOf(state, group, config, witness, signal);
  if (last === null) return "the last switch did not finish";
  const { to, kind, startedAtMs, startedWallMs = 0, endedAtMs } = last.plan;
  const verdicts = evaluateGroup(config, group, now.witnesses, state);
  if (!verdicts.some(({ site, verdict }) => site === to && verdict === "up")) return `site ${to} is not up`;
  // Cluster time stands still while the witnesses are down, which is when people move routes by hand.
  const ageMs = Math.max(nowMs, startedAtMs + Date.now() - startedWallMs) - (endedAtMs ?? 0);
  const mayBeOutdated = kind !== "initial" && ageMs <= REPAIR_WITHIN_MS;
  return group.fence.kind === "agent" || mayBeOutdated ? last : "a person may have moved it";
}
