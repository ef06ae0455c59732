/**
 * A rehearsal: the production core runs an operator's own configuration through a disaster scenario, in virtual time.
 *
 * The run starts with a cluster that has been up for a long time: every automatic group has its primary, and stability
 * and hold-down have passed. Only then does the scenario's clock start, unless the scenario says `serving`, in which
 * case it starts with the cluster. `ASSUMPTIONS` lists what the rehearsal assumes about the real world (how long hooks
 * take, how far apart sites are); the scenario can override that.
 */
import { allTargets, type ClusterConfig } from "../../src/core/model/config.js";
import type { GroupState, Plan, State } from "../../src/core/model/state.js";
import { watchOnePrimary } from "../checks/one-primary.js";
import { Hosts } from "../hosts/hosts.js";
import { World } from "../world.js";
import { Recorder, type Recording } from "./recorder.js";
import { type Expectation, type Line, servingSite } from "./scenario.js";
import { ScenarioPlayer } from "./scenario-player.js";

export interface Verdict {
  readonly line: number;
  readonly text: string;
  readonly ok: boolean;
  /** Time from the previous line until it was met; null if it was not met, or is about time passing. Unit: ms. */
  readonly tookMs: number | null;
  /** What happened instead; empty if it was met. */
  readonly instead: string;
}

/** One switch that the scenario brought about. */
export interface Switch {
  readonly group: string;
  readonly plan: Plan;
  /** Since the scenario began. */
  readonly decidedAtMs: number;
  /** Since the last event before the decision, which is assumed to be its cause; null: there was none. */
  readonly afterMs: number | null;
  readonly cause: string | null;
}

export interface Rehearsal {
  readonly seed: number;
  readonly ok: boolean;
  /** How long it took until the scenario began; the recording's times include it. */
  readonly beganAtMs: number;
  readonly lengthMs: number;
  readonly verdicts: readonly Verdict[];
  readonly switches: readonly Switch[];
  /** What did not go as the scenario assumed, such as a refused request. */
  readonly remarks: readonly string[];
  readonly recording: Recording;
  /** How each group ended. */
  readonly groups: readonly GroupState[];
}

/** The assumptions of a rehearsal, for display. */
export const ASSUMPTIONS =
  "assumed: packets take 5 to 15 ms between any two places, and one in 200 is late; your hooks succeed at once (the event `hook` changes that); services are up; your name servers and providers can always be reached";

const DELAY_MS = [5, 15] as const;
/** The first election, the first plan, and a margin. */
const BEGIN_MS_MAX = 120_000;
const SETTLE_MS = 5_000;
/** How long the run goes on after its last line, unless it says `end`. */
const REST_MS = 30_000;

/** Plays the scenario once. Throws only for bugs. */
export function rehearse(config: ClusterConfig, lines: readonly Line[], seed: number): Rehearsal {
  const world = new World({ seed, config, loss: 0, delayMs: DELAY_MS });
  const hosts = new Hosts(world);
  watchOnePrimary(world, hosts);
  const recorder = new Recorder(world, hosts);
  failStandbyChecks(world, config, lines);
  setUpDatabases(hosts, config, lines);
  const begun = lines[0]?.happening.verb === "serving" || settle(world, recorder, config);
  const beganAtMs = world.agenda.nowMs;
  const remarks = begun ? [] : ["not every automatic group has a primary yet; the scenario begins anyway"];
  const stage = new ScenarioPlayer(world, hosts, config);
  stage.onRefused = (message) => remarks.push(message);
  const checker = new ExpectationChecker(world, recorder, hosts);
  for (const { atMs, number, text, happening } of lines) {
    world.run(Math.max(0, beganAtMs + atMs - world.agenda.nowMs));
    if (happening.verb === "expect") checker.expect({ line: number, text }, happening.what);
    else if (happening.verb !== "end") stage.play(happening);
    recorder.look();
  }
  if (lines.at(-1)?.happening.verb !== "end") {
    // Until every expectation is decided, and a little longer.
    world.runUntil(() => checker.isDone, checker.longestMs);
    world.run(REST_MS);
  }
  const verdicts = checker.verdicts();
  return {
    seed,
    ok: verdicts.every(({ ok }) => ok),
    beganAtMs,
    lengthMs: world.agenda.nowMs - beganAtMs,
    verdicts,
    switches: switchesOf(recorder, lines, beganAtMs),
    remarks,
    recording: recorder,
    groups: Object.values(recorder.state?.groups ?? {}),
  };
}

/** Fails primary-only checks at the other sites; otherwise all would appear to serve and none would be chosen. */
function failStandbyChecks(world: World, config: ClusterConfig, lines: readonly Line[]): void {
  for (const { key, group, site, target } of allTargets(config)) {
    const serving = servingSite(lines, group.id) ?? group.sites[0]?.site ?? "";
    if (target.atPrimary) world.coldServices.serve(group.id, serving);
    else if (target.passesAt === "primary" && site !== serving) world.outside.set(key, "wrong");
  }
}

/** Nobody writes to them, so that no rejoin waits for consent. */
function setUpDatabases(hosts: Hosts, { groups }: ClusterConfig, lines: readonly Line[]): void {
  for (const { id, sites } of groups)
    for (const database of hosts.databases(id)) {
      database.setUp(servingSite(lines, id) ?? sites[0]?.site ?? "");
      database.ailments.add("idle");
    }
}

/** Runs until the cluster behaves like one that has been up for a long time. */
function settle(world: World, recorder: Recorder, config: ClusterConfig): boolean {
  const isServed = ({ id, mode }: ClusterConfig["groups"][number]): boolean =>
    mode !== "automatic" || isPrimary(recorder.state, id) !== null;
  const ok = world.runUntil(
    () => recorder.state?.config != null && config.groups.every(isServed),
    BEGIN_MS_MAX,
  );
  const pauseMs = Math.max(
    0,
    ...config.groups.map(({ stabilityMs, holdDownMs }) => Math.max(stabilityMs, holdDownMs)),
  );
  world.run(pauseMs + SETTLE_MS);
  return ok;
}

/** The site that is primary in every sense: it holds the ticket, and the names point at it. */
function isPrimary(state: State | null, group: string): string | null {
  const current = state?.groups[group];
  if (current?.ticket.status !== "held" || current.routed?.site !== current.ticket.site) return null;
  return current.ticket.site;
}

interface Case {
  readonly line: number;
  readonly text: string;
  readonly what: Expectation;
  readonly sinceMs: number;
  readonly epoch: number;
  metAtMs: number | null;
  brokenBy: string | null;
}

/** Evaluates expectations during the run. */
class ExpectationChecker {
  readonly #world: World;
  readonly #recorder: Recorder;
  readonly #hosts: Hosts;
  readonly #cases: Case[] = [];

  constructor(world: World, recorder: Recorder, hosts: Hosts) {
    this.#world = world;
    this.#recorder = recorder;
    this.#hosts = hosts;
    world.watch({ onStep: () => this.#look() });
  }

  get isDone(): boolean {
    return this.#cases.every((one) => one.metAtMs !== null || this.#world.agenda.nowMs > endOf(one));
  }

  /** The longest that any of them may still take. */
  get longestMs(): number {
    return Math.max(0, ...this.#cases.map((one) => endOf(one) - this.#world.agenda.nowMs + 1));
  }

  expect({ line, text }: { readonly line: number; readonly text: string }, what: Expectation): void {
    const epoch = this.#recorder.state?.groups[what.group]?.lastEpoch ?? 0;
    const sinceMs = this.#world.agenda.nowMs;
    this.#cases.push({ line, text, what, sinceMs, epoch, metAtMs: null, brokenBy: null });
    this.#look();
  }

  #look(): void {
    const { nowMs } = this.#world.agenda;
    for (const one of this.#cases) {
      if (nowMs > endOf(one) || one.metAtMs !== null || one.brokenBy !== null) continue;
      const { state } = this.#recorder;
      if (one.what.kind === "primary") {
        const { group, site } = one.what;
        const isServed = !this.#hosts.guards(group) || this.#hosts.open(group).some((open) => open === site);
        if (isPrimary(state, group) === site && isServed) one.metAtMs = nowMs;
      } else {
        const plan = state?.groups[one.what.group]?.plan;
        if (plan != null && plan.epoch > one.epoch)
          one.brokenBy = `${plan.kind} to ${plan.to} began: ${plan.reason}`;
      }
    }
  }

  verdicts(): Verdict[] {
    return this.#cases.map((one): Verdict => {
      const { line, text, what, sinceMs, metAtMs, brokenBy } = one;
      if (what.kind === "stays")
        return { line, text, ok: brokenBy === null, tookMs: null, instead: brokenBy ?? "" };
      const tookMs = metAtMs === null ? null : metAtMs - sinceMs;
      return {
        line,
        text,
        ok: metAtMs !== null,
        tookMs,
        instead: metAtMs === null ? this.#why(what.group) : "",
      };
    });
  }

  #why(group: string): string {
    const current = this.#recorder.state?.groups[group];
    const primary = isPrimary(this.#recorder.state, group);
    const hold = current?.mode === "hold" ? `; on hold: ${current.holdReason}` : "";
    return `${primary === null ? "no site is primary" : `${primary} is primary`} at the end${hold}`;
  }
}

function endOf({ what, sinceMs }: Case): number {
  return sinceMs + (what.kind === "primary" ? what.withinMs : what.forMs);
}

function switchesOf({ plans }: Recording, lines: readonly Line[], beganAtMs: number): Switch[] {
  const happened = lines.filter(({ happening }) => happening.verb !== "expect" && happening.verb !== "end");
  return plans
    .filter(({ atMs }) => atMs >= beganAtMs)
    .map(({ atMs, plan }) => {
      const decidedAtMs = atMs - beganAtMs;
      const cause = happened.findLast((line) => line.atMs <= decidedAtMs);
      const afterMs = cause === undefined ? null : decidedAtMs - cause.atMs;
      return { group: plan.group, plan, decidedAtMs, afterMs, cause: cause?.text ?? null };
    });
}
