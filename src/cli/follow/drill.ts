/**
 * Runs a drill: two ordinary switchovers, the second once DNS caches have expired and the cluster allows it.
 *
 * The cluster sees only the reason given for the moves. A drill that ends early therefore leaves the group where it is,
 * and reports where that is. It never moves a group that somebody else has moved or put on hold meanwhile.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { AdminClient } from "../../client/admin-client.js";
import { AdminError } from "../../client/error.js";
import type { GroupReport } from "../../core/model/admin.js";
import { currentStep } from "../../core/model/group.js";
import { outageMsOf } from "../../core/model/move.js";
import type { GroupState, Plan } from "../../core/model/state.js";
import { PART_CHECKS } from "../../core/model/status/clients.js";
import { fitnessAt } from "../../core/model/status/diagnose.js";
import { describeOutage } from "../../core/model/status/move-outage.js";
import type { Obstacle, Readiness } from "../../core/model/status/readiness.js";
import { Deadline } from "../../io/net/deadline.js";
import type { AcceptedResponse } from "../../protocol/admin/wire.js";
import { type Cli, printable } from "../../text/terminal.js";
import { span } from "../../text/words.js";
import { CliError, cliErrorOf, EXIT, exitOfRefusal } from "../exit-codes.js";
import {
  type DrillMove,
  type DrillResult,
  formatGroupState,
  formatOutage,
  movingTo,
} from "../render/drill.js";
import type { ChangeOptions } from "../request/options.js";
import { outageSince } from "./client-outage.js";
import { askDespite, refusalsAt, statusOn } from "./refused-clients.js";

export interface DrillOptions extends ChangeOptions {
  readonly to?: string;
  readonly reason?: string;
  /** Unit: ms. */
  readonly stay: number;
  /** For each move, and for the wait between them. Unit: ms. */
  readonly waitTimeout: number;
}

const POLL_MS = 500;
/** For how long after `enable` a database's standby is waited for, whatever its readiness. Unit: ms. */
const NEW_GROUP_MS = 60_000;
/** How long the last clients get at the other site, after their caches have expired. Unit: ms. */
const BEYOND_TTL_MS = 2000;
/** How long the client check may take to pass after that, on top of its interval. Unit: ms. */
const PASS_WITHIN_MS = 15_000;

interface Start {
  readonly home: string;
  readonly to: string;
  readonly before: GroupState;
  /** The longest TTL among the groups that move. Unit: ms. */
  readonly cacheMs: number;
  /** Undefined: the group has no client check. */
  readonly clients: GroupReport["clients"];
  /** The known reasons why the other site would refuse clients. */
  readonly refusals: readonly Obstacle[];
}
/** Except during a plain wait, each preview tests write access, which counts against a provider's rate limit. */
const FRESH_CHECK_EVERY_MS = 5000;

/** Throws `CliError` or `AdminError` unless the group went there and came back. */
export async function runDrill(
  client: AdminClient,
  group: string,
  options: DrillOptions,
  cli: Cli,
): Promise<DrillResult> {
  await awaitStandby(client, group, options, cli);
  const patience = Deadline.in(options.patience);
  for (;;) {
    const start = await checkStart(client, group, options.to).catch((error: unknown) => {
      if (error instanceof AdminError && error.kind === "unreachable" && patience.leftMs > 0) return null;
      throw error;
    });
    if (start !== null) {
      await askDespite(start.refusals, options.json, cli);
      return new Drill(client, start, options, cli).run();
    }
    await sleep(POLL_MS);
  }
}

/** Waits while a newly enabled group's standby gets ready, because `enable` suggests a drill at once. */
async function awaitStandby(
  client: AdminClient,
  group: string,
  options: DrillOptions,
  cli: Cli,
): Promise<void> {
  const deadline = Deadline.in(options.waitTimeout);
  for (let isFirst = true; deadline.leftMs > 0; isFirst = false) {
    const status = await statusOn(client, group);
    const report = status?.groups.find((one) => one.group.id === group);
    const plan = report?.group.plan;
    if (status === null || report === undefined || plan?.kind !== "initial" || plan.status !== "done") return;
    // A new standby is briefly "not ready", between its first report and its first passing check.
    const isNew = status.clusterTimeMs - (plan.endedAtMs ?? 0) < NEW_GROUP_MS && report.data !== undefined;
    if (!isNew && report.readiness.state !== "pending") return;
    const { refusal } = await client.plan({ group, to: options.to ?? standbyOf(report) });
    if (refusal?.code !== "not_eligible") return;
    if (isFirst)
      cli.note(printable(`not yet: ${refusal.message}. Waiting for up to ${span(deadline.leftMs)}`));
    await sleep(Math.min(refusal.remedy === "wait" ? POLL_MS : FRESH_CHECK_EVERY_MS, deadline.leftMs));
  }
}

/** If none would take over, any other site: the plan for it will say what is wrong. */
function standbyOf({ group, sites, readiness }: GroupReport): string {
  return readiness.to ?? (sites.find(({ site }) => site !== group.ticket.site) ?? sites[0])?.site ?? "";
}

/** Refuses a drill that could not begin, or could not come back. */
async function checkStart(client: AdminClient, group: string, wanted?: string): Promise<Start> {
  const to = wanted ?? standbyOf((await client.explain({ group })).report);
  const { refusal } = await client.plan({ group, to });
  if (refusal !== null) throw notBegun(exitOfRefusal(refusal.code), refusal.code, refusal.message);
  const report = await reportOf(client, group);
  const { group: before, sites, together = [], clients } = report;
  let cacheMs = report.cacheMs ?? 0;
  const { status, site: home } = before.ticket;
  const noWayBack = (why: string): CliError =>
    notBegun(EXIT.refused, "drill_no_way_back", `${why}; see \`pointsman explain ${group}\``);
  if (status !== "held" || home === null || home === to || before.plan?.status !== "done")
    throw noWayBack(`${group} has no settled primary to come back to`);
  const { verdict, fault } = sites.find(({ site }) => site === home) ?? {};
  if (verdict !== "up") throw noWayBack(`${group} could not come back, because site ${home} is not up`);
  if (fault !== undefined)
    throw noWayBack(`${group} could not come back, because site ${home} fails a preflight check (${fault})`);
  for (const id of together) {
    const other = await reportOf(client, id);
    cacheMs = Math.max(cacheMs, other.cacheMs ?? 0);
    const there = other.sites.find(({ site }) => site === home);
    if (other.group.ticket.site !== home || there?.verdict !== "up" || there.fault !== undefined)
      throw noWayBack(
        `${id}, which moves together with ${group}, is not at ${home} or could not come back there`,
      );
  }
  return { home, to, before, cacheMs, clients, refusals: refusalsAt(to, report.readiness) };
}

function notBegun(exit: number, code: string, why: string): CliError {
  return new CliError(exit, code, printable(`the drill did not begin, and nothing was moved: ${why}`));
}

/** The group's state, confirmed by a majority. */
async function reportOf(client: AdminClient, group: string): Promise<GroupReport> {
  const { groups } = await client.status({ linearizable: true, filter: { groups: [group] } });
  const report = groups.find((one) => one.group.id === group);
  if (report !== undefined) return report;
  throw new CliError(EXIT.refused, "unknown_group", `group ${group} is no longer configured`);
}

class Drill {
  readonly #client: AdminClient;
  readonly #start: Start;
  readonly #group: string;
  readonly #home: string;
  readonly #options: DrillOptions & Pick<Start, "to">;
  readonly #cli: Cli;
  readonly #interrupted: AbortSignal;
  /** The moves that have ended, successfully or not. */
  readonly #moves: DrillMove[] = [];
  /** The first site at which the client check did not recover, as a sentence. */
  #unserved: string | null = null;

  constructor(client: AdminClient, start: Start, options: DrillOptions, cli: Cli) {
    this.#client = client;
    this.#start = start;
    this.#group = start.before.id;
    this.#home = start.home;
    this.#options = { ...options, to: start.to };
    this.#cli = cli;
    this.#interrupted = cli.interrupted;
  }

  async run(): Promise<DrillResult> {
    const { to } = this.#options;
    const first = await this.#switchover(1, to).catch(async (error: unknown) => {
      if (!(error instanceof AdminError) || error.kind === "unknown") throw await this.#ended(error);
      throw notBegun(EXIT[error.kind], error.code, error.message);
    });
    try {
      const there = await this.#follow(first, this.#home, to);
      if (there.from !== this.#home)
        throw overtaken(`somebody else moved ${this.#group} to ${there.from} first`);
      await this.#stay(there, this.#options.stay, () => this.#checkUntouched(there));
      const back = await this.#follow(await this.#beginWayBack(there), to, this.#home);
      if (this.#start.clients !== undefined)
        await this.#stay(back, 0, () => reportOf(this.#client, this.#group));
      if (this.#unserved !== null) throw new CliError(EXIT.unfinished, "drill_not_served", this.#unserved);
      const { readiness = null } = (await reportOf(this.#client, this.#group).catch(() => null)) ?? {};
      const stayedMs = back.startedAtMs - there.endedAtMs;
      const obstacles = knownObstacles(this.#start.refusals, readiness);
      return { group: this.#group, from: this.#home, to, there, back, stayedMs, readiness, obstacles };
    } catch (error) {
      throw await this.#ended(error);
    }
  }

  /** Both reasons have the same length, so the second cannot be refused as too long if the first was accepted. */
  #switchover(number: 1 | 2, to: string): Promise<AcceptedResponse> {
    const { by, reason } = this.#options;
    const why = `drill, move ${number} of 2${reason === undefined ? "" : `: ${reason}`}`;
    return this.#client.switchover({ group: this.#group, to, by, reason: why, drill: true });
  }

  /** Waits for the end of a move; throws unless it reached its site. */
  async #follow(accepted: AcceptedResponse, from: string, to: string): Promise<DrillMove> {
    const group = this.#group;
    const { waitTimeout } = this.#options;
    this.#say(`moving ${group} from ${from} to ${to}`);
    const onProgress = (plan: Plan, nowMs: number): void => {
      const step = currentStep(plan)?.step;
      if (step !== undefined) this.#cli.progress(`${step}, after ${span(nowMs - plan.startedAtMs)}`);
    };
    const { reached, message } = await this.#unlessInterrupted(
      this.#client.waitForSwitch(group, accepted, { timeoutMs: waitTimeout, onProgress }),
    );
    // The witness that answers now may be a little behind the one that saw the end.
    const move = await this.#until(Deadline.in(waitTimeout), async () => {
      const { moves } = await this.#client.moves({ group });
      return moves.find(({ epoch }) => epoch === accepted.epoch) ?? null;
    });
    if (move === null)
      throw new CliError(EXIT.unknown, "admin_no_answer", `no witness has the times of the move to ${to}`);
    const measured = { ...move, tookMs: move.endedAtMs - move.startedAtMs, outageMs: outageMsOf(move) };
    this.#moves.push(measured);
    if (!reached)
      throw new CliError(EXIT.unfinished, "plan_failed", `the move to ${to} did not succeed: ${message}`);
    const outage = move.outage === undefined ? "" : `; ${describeOutage(move.outage)}`;
    this.#say(`${to} is primary after ${span(measured.tookMs)}${outage}`);
    return measured;
  }

  /** Waits until clients that cache the name have followed the move, and adds what the client check measured to it. */
  async #stay(move: DrillMove, leastMs: number, look: () => Promise<GroupReport>): Promise<void> {
    const { cacheMs, clients: before } = this.#start;
    const stayMs = Math.max(leastMs, cacheMs === 0 ? 0 : cacheMs + BEYOND_TTL_MS);
    const why = stayMs > leastMs ? `, beyond the TTL of ${span(cacheMs)}` : "";
    if (stayMs > 0) this.#say(`staying at ${move.to} for ${span(stayMs)}${why}`);
    let clients: GroupReport["clients"];
    // A drill must not prolong an outage that it has caused.
    const isLost = async (): Promise<boolean> => {
      ({ clients } = await look());
      return clients?.state === "not_served" && before?.state !== "not_served" && this.#moves.length === 1;
    };
    await this.#until(Deadline.in(stayMs), async () => (await isLost()) || null);
    if (before === undefined) return;
    const isChecked = before.measured !== undefined;
    await this.#until(Deadline.in(PASS_WITHIN_MS + (before.measured?.intervalMs ?? 0)), async () => {
      if (await isLost()) return true;
      if (clients?.state !== "served" && (!isChecked || clients?.isInterrupted)) return null;
      if (!isChecked) return true;
      const { untilMs = 0, outages = [] } = clients?.measured ?? {};
      return (untilMs > move.endedAtMs + cacheMs && outages.at(-1)?.untilMs !== null) || null;
    });
    const outage = outageSince(clients?.measured, move.startedAtMs);
    const isFailing = clients?.state === "not_served" || outage?.isOver === false;
    // If the others see it pass, the answering witness has only measured its own trouble.
    if (isChecked) {
      move.clients = isFailing && clients?.state === "served" ? null : outage;
      this.#say(`client check failed: ${formatOutage(move.clients)}`);
    }
    // A passing `client` check does not show that a gate or a database has recovered.
    const hasPartFailed = Object.values(PART_CHECKS).includes(clients?.check ?? "");
    const hasRecovered = this.#moves.length === 2 && outage?.isOver === true && !hasPartFailed;
    if (isFailing && clients?.state !== "served" && !hasRecovered)
      this.#unserved ??= `clients were not served at ${move.to}: ${clients?.message}`;
  }

  /** The old site may be down for a while after it was drained or fenced, so every refusal is waited out. */
  async #beginWayBack(there: DrillMove): Promise<AcceptedResponse> {
    const { waitTimeout } = this.#options;
    const home = this.#home;
    let obstacle: string | null = null;
    const waitFor = (why: string): null => {
      if (obstacle === null) this.#say(`waiting for up to ${span(waitTimeout)} to move back: ${why}`);
      obstacle = why;
      return null;
    };
    const deadline = Deadline.in(waitTimeout);
    const pause = () => this.#unlessInterrupted(sleep(Math.min(FRESH_CHECK_EVERY_MS, deadline.leftMs)));
    for (;;) {
      // Only the preview is read meanwhile: each refusal of the switchover itself would be an entry in the log.
      const isAllowed = await this.#until(deadline, async () => {
        const { verdict = "up", answer = "it has not been judged yet" } =
          fitnessAt(await this.#checkUntouched(there), home) ?? {};
        if (verdict !== "up") return waitFor(`the database at ${home} has to rejoin first (${answer})`);
        const { refusal } = await this.#client.plan({ group: this.#group, to: home });
        await this.#checkUntouched(there);
        if (refusal === null) return true;
        waitFor(refusal.message);
        if (refusal.remedy !== "wait") await pause();
        return null;
      });
      if (isAllowed === null) break;
      // Ctrl-C does not cut this short, so that the outcome is known.
      const accepted = await this.#switchover(2, home).catch((error: unknown) => {
        if (!(error instanceof AdminError)) throw error;
        const mayPass = ["not_eligible", "plan_running", "already_primary"].includes(error.code);
        if (error.kind !== "unreachable" && !mayPass) throw error;
        return waitFor(error.message);
      });
      if (accepted !== null) return accepted;
      if (deadline.leftMs === 0) break;
      await pause();
    }
    const message = `the move back to ${home} was not possible within ${span(waitTimeout)} (--wait-timeout): ${obstacle ?? "no leader answered"}`;
    throw new CliError(EXIT.unfinished, "drill_no_way_back", message);
  }

  async #checkUntouched(there: DrillMove): Promise<GroupReport> {
    const report = await reportOf(this.#client, this.#group);
    const { plan, lastEpoch, mode, holdReason } = report.group;
    if (lastEpoch !== there.epoch)
      throw overtaken(`a ${plan?.kind} to ${plan?.to} began meanwhile, because ${plan?.reason}`);
    if (mode === "hold" && this.#start.before.mode !== "hold")
      throw overtaken(`${this.#group} was put on hold meanwhile (${holdReason})`);
    return report;
  }

  /** Polls until there is a result, even while no leader answers; null on timeout. */
  async #until<T>(deadline: Deadline, look: () => Promise<T | null>): Promise<T | null> {
    for (;;) {
      const found = await this.#unlessInterrupted(look()).catch((error: unknown) => {
        if (error instanceof AdminError && error.kind === "unreachable") return null;
        throw error;
      });
      if (found !== null || deadline.leftMs === 0) return found;
      await this.#unlessInterrupted(sleep(Math.min(POLL_MS, deadline.leftMs)));
    }
  }

  #unlessInterrupted<T>(work: Promise<T>): Promise<T> {
    const signal = this.#interrupted;
    return new Promise((resolve, reject) => {
      const stop = (): void =>
        reject(new CliError(EXIT.unfinished, "drill_interrupted", "it was interrupted"));
      if (signal.aborted) stop();
      signal.addEventListener("abort", stop);
      work.then(resolve, reject).finally(() => signal.removeEventListener("abort", stop));
    });
  }

  /** The error that ends a drill early, including the group's current state. */
  async #ended(thrown: unknown): Promise<unknown> {
    const error = thrown instanceof AdminError ? cliErrorOf(thrown) : thrown;
    if (!(error instanceof CliError)) return error;
    const group = this.#group;
    const look = async (): Promise<GroupState> => (await reportOf(this.#client, group)).group;
    // The state is only final once the rollback of a failed move, or the other switch, has ended.
    const atRest = async (): Promise<GroupState | null> =>
      look().then((now) => (movingTo(now) === null ? now : null));
    const waits = error.code === "plan_failed" || error.code === "drill_overtaken";
    const rested = waits
      ? await this.#until(Deadline.in(this.#options.waitTimeout), atRest).catch(() => null)
      : null;
    const state = rested ?? (await look().catch(() => null));
    const isAtRest = state !== null && movingTo(state) === null;
    const lines = [
      `the drill ${error.code === "drill_not_served" ? "failed" : "ended early"}: ${error.message}`,
      ...formatGroupState(group, this.#home, state),
    ];
    const [there = null, back = null] = this.#moves;
    const primary = isAtRest && state.ticket.status === "held" ? state.ticket.site : null;
    const facts = { group, from: this.#home, to: this.#options.to, there, back, primary };
    // Exit codes 1 and 3 would promise that nothing was done.
    const exit = isAtRest && error.exit !== EXIT.unknown ? EXIT.unfinished : EXIT.unknown;
    return new CliError(exit, error.code, printable(lines).join("\n"), facts);
  }

  #say(text: string): void {
    if (this.#options.json) this.#cli.note(printable(text));
    else this.#cli.out(printable(text));
  }
}

/** The reasons not to call the drill a success. A hold is deliberate, so it is none. */
function knownObstacles(refusals: readonly Obstacle[], after: Readiness | null): readonly Obstacle[] {
  const lasting = after?.state === "not_ready" ? after.obstacles.filter(({ code }) => code !== "hold") : [];
  return [...new Map([...refusals, ...lasting].map((one) => [one.message, one])).values()];
}

function overtaken(message: string): CliError {
  return new CliError(EXIT.unfinished, "drill_overtaken", message);
}
