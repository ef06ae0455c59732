/**
 * An event costs what it touches (S8). Work is counted, not timed:
 *
 * - A leader does not judge a group again and again whose primary is well and to which nothing has happened.
 * - A witness sends its view a few times a tick at most, and no message of it grows with the document.
 * - Of a large view only what has changed travels, and a few other groups in turn.
 * - A tick starts no more probes than the pace allows.
 */
import { memoize } from "../../src/core/base/memoize.js";
import { allTargets, type ClusterConfig, groupOfTarget } from "../../src/core/model/config.js";
import { watchedOf } from "../../src/core/model/lease.js";
import { logVersionOf } from "../../src/core/model/log-version.js";
import type { ViewPart } from "../../src/core/model/observation.js";
import type { State } from "../../src/core/model/state.js";
import type { PolicyInput } from "../../src/core/policy/policy.js";
import { isFirstRelease } from "../releases.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";

const NAME = "S8 Cost";
/** A leader that hands over can write nothing for an election timeout, and tries at each tick. */
const JUDGED_IN_VAIN_MAX = 60;
/** For a change, for the steady pace, for a new leader, and for somebody who lacks a part. */
const SENDINGS_A_TICK_MAX = 4;
/** As in core/witness/view-exchange.ts. */
const SMALL_VIEW = 64;
const PART_FACTOR = 4;

export function watchCost(world: World): void {
  watchJudgements(world);
  watchViews(world);
  watchProbes(world);
}

function watchJudgements(world: World): void {
  /** By group: what the leader's state said when it was last judged, and how often it has been judged since. */
  const judged = new Map<string, { readonly facts: readonly unknown[]; count: number }>();
  const onJudged = ({ id, witness }: Process, input: PolicyInput): void => {
    const { group, partners = [] } = input;
    const set = [input, ...partners];
    if (witness === null || !set.every(needsNothing)) return;
    const facts = [
      witness,
      witness["context"].role,
      ...set.flatMap((one) => [one.state, ...recordsOf(witness.state, one.group)]),
    ];
    const last = judged.get(group.id);
    if (last === undefined || facts.some((fact, at) => fact !== last.facts[at]))
      judged.set(group.id, { facts, count: 0 });
    else if (++last.count > JUDGED_IN_VAIN_MAX)
      throw new Violation(
        NAME,
        `${id} has judged ${group.id} ${last.count} times, and nothing has happened to it`,
      );
  };
  const wrap = (process: Process): void => {
    const conductor = isFirstRelease(process.release) ? undefined : process.witness?.["conductor"];
    if (conductor === undefined) return;
    const decide = conductor["decide"].bind(conductor);
    conductor["decide"] = (input: PolicyInput, isComplete: boolean) => {
      onJudged(process, input);
      return decide(input, isComplete);
    };
  };
  for (const process of world.processes) wrap(process);
  world.watch({
    onStart: wrap,
    onInput: (_, input) => {
      // A probe that failed may change a view, and leave the state as it is.
      if (input.kind === "probed" && input.result.kind !== "ok") judged.delete(groupOfTarget(input.target));
    },
  });
}

function needsNothing({ group, state, verdicts }: PolicyInput): boolean {
  const isWell = verdicts.every(({ verdict }) => verdict === "up") && state.plan?.status === "done";
  const isFirst = group.failback.kind === "manual" || state.ticket.site === group.sites[0]?.site;
  const own = verdicts.find(({ site }) => site === state.ticket.site)?.targets ?? [];
  const isDegraded = own.some(({ weight, verdict }) => weight !== undefined && verdict === "down");
  return isWell && isFirst && !isDegraded && state.proposal === null && state.ticket.ungated === undefined;
}

function recordsOf({ witnesses, config }: State, group: PolicyInput["group"]): readonly unknown[] {
  return [
    config,
    ...Object.values(witnesses).flatMap(({ sinceMs, observations, preflights }) => [
      sinceMs,
      preflights?.[group.id],
      ...watchedOf(group).map(({ key }) => observations[key]),
    ]),
  ];
}

function watchViews(world: World): void {
  const { smallView = SMALL_VIEW, config } = world.options;
  const sizesOf = memoize(({ groups }: ClusterConfig) => groups.map((group) => watchedOf(group).length));
  /** The largest group of any version so far. */
  let groupSize = Math.max(...sizesOf(config));
  /** By witness: its sendings of this tick, each with the observations that it repeated. */
  const sendings = new Map<Process, Map<number, Set<string>>>();
  const asked = new Set<Process>();

  const judgePart = (process: Process, { groups, seq }: ViewPart, repeated: Set<string>): void => {
    groupSize = Math.max(groupSize, ...sizesOf(process.witness?.state.config ?? config));
    const count = groups.reduce((sum, { observations }) => sum + observations.length, 0);
    if (count >= PART_FACTOR * smallView + groupSize)
      throw new Violation(NAME, `${process.id} sends a part of ${count} observations`);
    for (const { changedSeq, observations } of groups)
      if (changedSeq < seq) for (const { target } of observations) repeated.add(target);
    if (repeated.size >= smallView + groupSize && !asked.has(process))
      throw new Violation(NAME, `${process.id} repeats ${repeated.size} observations that nobody asked for`);
  };

  world.watch({
    onInput: (process, input) => {
      if (input.kind === "tick") sendings.delete(process);
      if (input.kind === "message" && input.message.kind === "view_request") asked.add(process);
    },
    onEffect: (process, effect) => {
      if (effect.kind !== "send" || isFirstRelease(process.release)) return;
      const { message } = effect;
      if (message.kind !== "view" && message.kind !== "view_part") return;
      const { witness, seq } = message.kind === "view" ? message.view : message.part;
      if (witness !== process.id) return;
      const ofTick = sendings.get(process) ?? new Map<number, Set<string>>();
      const repeated = ofTick.get(seq) ?? new Set();
      sendings.set(process, ofTick.set(seq, repeated));
      if (ofTick.size > SENDINGS_A_TICK_MAX)
        throw new Violation(NAME, `${process.id} sends its view ${ofTick.size} times in one tick`);
      if (message.kind === "view_part") return judgePart(process, message.part, repeated);
      const count = message.view.observations.length;
      if (count > smallView && logVersionOf(process.seen ?? {}) >= 3)
        throw new Violation(NAME, `${process.id} sends ${count} observations in one message`);
    },
  });
}

function watchProbes(world: World): void {
  const { config } = world.options;
  const { tickMs } = config.timings;
  const asked = allTargets(config).reduce((sum, { target }) => sum + tickMs / target.intervalMs, 0);
  const most = Math.ceil(Math.max(32, 0.75 * tickMs, 1.25 * asked)) + 1;
  const allowed = new Map<Process, number>();
  let isNewStep = true;
  world.watch({
    onInput: (process, input) => {
      // One step may take several ticks.
      if (input.kind === "tick") allowed.set(process, most + (isNewStep ? 0 : (allowed.get(process) ?? 0)));
      isNewStep = false;
    },
    onEffect: (process, effect) => {
      isNewStep = true;
      if (effect.kind !== "probe" || isFirstRelease(process.release)) return;
      const left = (allowed.get(process) ?? 0) - 1;
      allowed.set(process, left);
      if (left < 0) throw new Violation(NAME, `${process.id} starts more than ${most} probes in one tick`);
    },
  });
}
