/**
 * The cost of an event is proportional to what it affects (S8). Work is counted, not timed:
 *
 * - A leader does not keep evaluating an unchanged group whose primary is healthy.
 * - A witness sends its view at most a few times per tick, and no view message grows with the configuration.
 * - For a large view, only the changes are sent, plus a few other groups in rotation.
 * - A tick starts no more probes than the rate limit allows.
 */
import { memoize } from "../../src/core/base/memoize.js";
import { watchedOf } from "../../src/core/model/agents/lease.js";
import { allTargets, type ClusterConfig, groupOfTarget } from "../../src/core/model/config.js";
import type { ViewPart } from "../../src/core/model/observation.js";
import type { State } from "../../src/core/model/state.js";
import { isClientKey } from "../../src/core/model/status/clients.js";
import type { PolicyInput } from "../../src/core/policy/policy.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";

const NAME = "S8 Cost";
/** During a transfer the leader cannot write for an election timeout, and retries on every tick. */
const IDLE_EVALUATIONS_MAX = 60;
/** One each for a change, the regular interval, a new leader, and a peer that is missing a part. */
const SENDS_PER_TICK_MAX = 4;
/** As in core/witness/views/view-exchange.ts. */
const SMALL_VIEW = 64;
const PART_FACTOR = 4;

export function watchCost(world: World): void {
  watchEvaluations(world);
  watchViews(world);
  watchProbes(world);
}

function watchEvaluations(world: World): void {
  /** By group: the leader's state when it last changed, and the number of evaluations since. */
  const evaluated = new Map<string, { readonly facts: readonly unknown[]; count: number }>();
  const onEvaluated = ({ id, witness }: Process, input: PolicyInput): void => {
    const { group, partners = [] } = input;
    const set = [input, ...partners];
    if (witness === null || !set.every(needsNothing)) return;
    const facts = [
      witness,
      witness.context.role,
      ...set.flatMap((one) => [one.state, ...recordsOf(witness.state, one.group)]),
    ];
    const last = evaluated.get(group.id);
    if (last === undefined || facts.some((fact, at) => fact !== last.facts[at]))
      evaluated.set(group.id, { facts, count: 0 });
    else if (++last.count > IDLE_EVALUATIONS_MAX)
      throw new Violation(
        NAME,
        `${id} has evaluated ${group.id} ${last.count} times without any change to it`,
      );
  };
  const listen = (process: Process): void => {
    process.witness?.watchEvaluations((input) => onEvaluated(process, input));
  };
  for (const process of world.processes) listen(process);
  world.watch({
    onStart: listen,
    onInput: (_, input) => {
      // A probe that failed may change a view, and leave the state as it is.
      if (input.kind === "probed" && input.result.kind !== "ok")
        evaluated.delete(groupOfTarget(input.target));
      // So may a late beat, which shows as a site that is not heard.
      if (input.kind === "message" && input.message.kind === "view_part")
        for (const { group, unheard } of input.message.part.groups)
          if (unheard.length > 0) evaluated.delete(group);
      if (input.kind === "message" && input.message.kind === "view")
        for (const { group } of input.message.view.unheard) evaluated.delete(group);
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
  const sizesOf = memoize(({ groups }: ClusterConfig) =>
    groups.map((group) => watchedOf(group).length + Number(group.client !== undefined)),
  );
  /** The largest group of any version so far. */
  let groupSize = Math.max(...sizesOf(config));
  /** By witness: the views sent in this tick, each with the observations that it repeated. */
  const sendings = new Map<Process, Map<number, Set<string>>>();
  const asked = new Set<Process>();

  const checkPart = (process: Process, { groups, seq }: ViewPart, repeated: Set<string>): void => {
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
      if (effect.kind !== "send") return;
      const { message } = effect;
      if (message.kind !== "view" && message.kind !== "view_part") return;
      const { witness, seq } = message.kind === "view" ? message.view : message.part;
      if (witness !== process.id) return;
      const ofTick = sendings.get(process) ?? new Map<number, Set<string>>();
      const repeated = ofTick.get(seq) ?? new Set();
      sendings.set(process, ofTick.set(seq, repeated));
      if (ofTick.size > SENDS_PER_TICK_MAX)
        throw new Violation(NAME, `${process.id} sends its view ${ofTick.size} times in one tick`);
      if (message.kind === "view_part") return checkPart(process, message.part, repeated);
      const count = message.view.observations.filter(({ target }) => !isClientKey(target)).length;
      if (count > smallView)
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
      if (effect.kind !== "probe") return;
      // Client checks have an allowance of their own.
      if (isClientKey(effect.target)) return;
      const left = (allowed.get(process) ?? 0) - 1;
      allowed.set(process, left);
      if (left < 0) throw new Violation(NAME, `${process.id} starts more than ${most} probes in one tick`);
    },
  });
}
