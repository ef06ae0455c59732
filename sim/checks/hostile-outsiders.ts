/**
 * Outsiders cannot disturb the cluster (S8). While the only faults are failed services and hostile services, name
 * servers, unauthenticated connections and clients: the leader stays leader, agents keep their leases, a witness
 * reports a service up or down only on answers that can be evaluated, and a plan ends soon unless its own name server
 * is at fault.
 */
import type { TargetConfig } from "../../src/core/model/config.js";
import { allTargets } from "../../src/core/model/config.js";
import type { ProbeResult, View } from "../../src/core/model/observation.js";
import { isPlanned } from "../../src/core/model/together.js";
import type { Plan } from "../fault-plan.js";
import { OUTSIDER_KINDS } from "../faults/all.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import { EVALUATION_MS } from "../world/outside.js";
import type { World } from "../world.js";
import { isSentByLeader, watchRaftMessages } from "./raft-messages.js";

/** One attempt of every step of a plan on a busy witness, including the wait for the old site's lease. Unit: ms. */
const PLAN_MS = 2000;
/** The deadline of a hook, and an election timeout. Unit: ms. */
const TAKEOVER_MS = 2600;

/** True if all faults of the plan come from outsiders. */
export function hasOnlyOutsiderFaults({ faults, loss, turnMs = 0, delayMs, diskMs }: Plan): boolean {
  const isQuick = delayMs[1] <= 15 && diskMs[1] <= 5;
  return loss === 0 && turnMs === 0 && isQuick && faults.every(({ kind }) => OUTSIDER_KINDS.includes(kind));
}

/** Starts the check; the returned function ends it, before other faults begin. */
export function watchHostileOutsiders(world: World, hosts: Hosts): () => void {
  let isOver = false;
  const checks = [watchLeader(world), watchPlans(world)];
  const checkLeases = watchLeases(world, hosts);
  const opinions = new Opinions(world);
  world.watch({
    onInput: ({ id }, input) => {
      if (isOver) return;
      if (input.kind === "probed") opinions.onResult(id, input.target, input.result);
      if (input.kind !== "tick" || id !== world.processes[0]?.id) return;
      checkLeases();
      for (const check of checks) check();
    },
    onEffect: ({ id }, effect) => {
      if (isOver || effect.kind !== "send" || effect.message.kind !== "view") return;
      if (effect.message.view.witness === id) opinions.onView(effect.message.view);
    },
  });
  return () => {
    isOver = true;
  };
}

/** Leadership changes only by a voluntary transfer. */
function watchLeader(world: World): () => void {
  let term = 0;
  let leader = 0;
  // A former leader that has not heard of its successor yet may repeat its offer after that one has made its own.
  const handedOverIn = new Set<number>();
  let broken: string | null = null;
  watchRaftMessages(world, ({ id }, message) => {
    if (message.type === "MsgTimeoutNow") handedOverIn.add(message.term);
    if (!isSentByLeader(message) || message.term <= term) return;
    if (leader !== 0 && !handedOverIn.has(term))
      broken ??= `${id} leads in term ${message.term} in place of node ${leader}`;
    term = message.term;
    leader = message.from;
  });
  return () => {
    if (broken !== null) throw new Violation("S8 NoElection", `nothing but hostile outsiders, and ${broken}`);
  };
}

/** Once a host admits traffic under a ticket, it keeps doing so while the ticket is held. */
function watchLeases(world: World, hosts: Hosts): () => void {
  const opened = new Map<string, number>();
  return () => {
    const [newest] = world.processes
      .flatMap(({ witness }) => (witness === null ? [] : [witness.state]))
      .sort((a, b) => b.appliedIndex - a.appliedIndex);
    for (const { id, ticket, plan } of Object.values(newest?.groups ?? {})) {
      if (ticket.status !== "held" || plan?.status === "running") continue;
      for (const host of hosts.all) {
        if (host.site !== ticket.site || !host.gates.has(id)) continue;
        const name = `${host.agent} ${id}`;
        if (host.passes(id)) opened.set(name, ticket.epoch);
        else if (opened.get(name) === ticket.epoch)
          throw new Violation(
            "S8 NoLeaseLost",
            `nothing but hostile outsiders, and ${name} is shut in epoch ${ticket.epoch}`,
          );
      }
    }
  };
}

/**
 * A plan ends in time if the group's name server was healthy throughout. It gets extra time after a leadership
 * transfer, because the next leader waits until the previous leader's hooks must have ended.
 */
function watchPlans(world: World): () => void {
  const sinceMs = new Map<string, number>();
  /** By witness, group and site: until when a probe may be waiting for a late answer. */
  const lateUntilMs = new Map<string, number>();
  world.watch({
    onEffect: (process, effect) => {
      if (effect.kind === "probe" && world.outside.steadyAnswer(effect.target, process.id) === "late")
        lateUntilMs.set(
          `${process.id} ${effect.target.split("/", 2).join("/")}`,
          world.agenda.nowMs + effect.timeoutMs + EVALUATION_MS,
        );
      if (effect.kind !== "publish" || effect.event.kind !== "role") return;
      for (const id of sinceMs.keys()) sinceMs.set(id, world.agenda.nowMs + TAKEOVER_MS);
    },
  });
  return () => {
    const { nowMs } = world.agenda;
    for (const { id } of world.options.config.groups) {
      const isRunning = world.processes.some(
        ({ witness }) => witness?.state.groups[id]?.plan?.status === "running",
      );
      if (!isRunning || world.outside.namesState(id) !== null || awaitsLateAnswer(world, id, lateUntilMs))
        sinceMs.delete(id);
      else if (!sinceMs.has(id)) sinceMs.set(id, nowMs);
      const ms = nowMs - (sinceMs.get(id) ?? nowMs);
      if (ms > PLAN_MS)
        throw new Violation(
          "S8 NoGroupWaits",
          `a plan of ${id} has been running for ${ms} ms, although its name server is healthy`,
        );
    }
  };
}

/** A planned move stops nothing until its new site has answered once more, however long that site takes. */
function awaitsLateAnswer(
  { processes, agenda }: World,
  id: string,
  lateUntilMs: ReadonlyMap<string, number>,
): boolean {
  return processes.some((process) => {
    const plan = process.witness?.state.groups[id]?.plan;
    if (plan == null || !isPlanned(plan) || plan.cursor > 0) return false;
    return agenda.nowMs < (lateUntilMs.get(`${process.id} ${id}/${plan.to}`) ?? 0);
  });
}

/** The recent results of one witness's probes of one target. */
interface Run {
  /** Refusals since the last good answer, or since `fall` consecutive answers that could not be evaluated. */
  refusals: number;
  unjudged: number;
  /** There was a good answer since the witness last reported anything but up. */
  isAnswered: boolean;
  isUp: boolean;
}

class Opinions {
  readonly #targets: ReadonlyMap<string, TargetConfig>;
  readonly #runs = new Map<string, Run>();

  constructor({ options }: World) {
    this.#targets = new Map(allTargets(options.config).map(({ key, target }) => [key, target]));
  }

  onResult(witness: string, target: string, { kind }: ProbeResult): void {
    const run = this.#run(witness, target);
    const { fall = 1 } = this.#targets.get(target) ?? {};
    run.unjudged = kind === "failed" ? run.unjudged + 1 : 0;
    if (kind === "definite") run.refusals++;
    if (kind === "ok" || run.unjudged >= fall) run.refusals = 0;
    if (kind === "ok") run.isAnswered = true;
  }

  onView({ witness, observations }: View): void {
    for (const { target, opinion } of observations) {
      const config = this.#targets.get(target);
      if (config === undefined) continue;
      const run = this.#run(witness, target);
      const isUp = opinion === "up";
      if (isUp && !run.isUp && !run.isAnswered)
        throw new Violation("S8 UnjudgedIsUnknown", `${witness} calls ${target} up without a good answer`);
      // At least one probe per interval, so this many more span `confirm`.
      const more = config.confirmMs ? Math.ceil(config.confirmMs / config.intervalMs) + 1 : 0;
      if (run.refusals >= config.fall + more && opinion !== "down")
        throw new Violation(
          "S8 RefusalsCount",
          `${witness} calls ${target} ${opinion} after ${run.refusals} refusals without a good answer`,
        );
      if (!isUp) run.isAnswered = false;
      run.isUp = isUp;
    }
  }

  #run(witness: string, target: string): Run {
    const name = `${witness} ${target}`;
    const known = this.#runs.get(name) ?? { refusals: 0, unjudged: 0, isAnswered: false, isUp: false };
    this.#runs.set(name, known);
    return known;
  }
}
