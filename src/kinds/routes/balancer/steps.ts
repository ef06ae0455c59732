/**
 * Balancers that agents change (nginx, IPVS): drained, switched and verified like HAProxy (haproxy/steps.ts).
 * The agents compare the epochs.
 */

import type { StepOutcome } from "../../../core/model/state.js";
import { Deadline } from "../../../io/net/deadline.js";
import { pause } from "../../../io/net/pause.js";
import { done, failed, unknown } from "../../../io/outcome.js";
import type { AskBalancer, BalancerAnswer, BalancerOrder } from "../../balancers/contract.js";
import { isPlannedMove, type StepContext } from "../../step-context.js";
import { joinInstances, SILENCE_MS } from "../haproxy/steps.js";
import type { BalancerRoute } from "./spec.js";

const INTERVAL_MS = 200;
/** Extra time for a drain's last session count after its deadline. Unit: ms. */
const LAST_COUNT_MS = 800;
const RETRIABLE: readonly string[] = ["balancer_failed", "balancer_down", "balancer_ineffective"];

/** What an answer means; null: ask again. */
type Evaluator = (answer: BalancerAnswer) => StepOutcome | null;

export function switchByAgents(
  route: BalancerRoute,
  context: StepContext,
  ask: AskBalancer,
): Promise<StepOutcome> {
  return askEach(route, context, ask, "switch", route.timeoutMs, ({ message }) => done(message));
}

export function verifyByAgents(
  route: BalancerRoute,
  context: StepContext,
  ask: AskBalancer,
): Promise<StepOutcome> {
  return askEach(route, context, ask, "verify", context.group.verify.timeoutMs, ({ message }) =>
    done(message),
  );
}

export async function drainByAgents(
  route: BalancerRoute,
  context: StepContext,
  ask: AskBalancer,
): Promise<StepOutcome> {
  const { drain } = route;
  if (drain === null) return done("nothing to drain");
  const until = Deadline.in(drain.timeoutMs);
  return askEach(route, context, ask, "drain", drain.timeoutMs + LAST_COUNT_MS, ({ sessions, message }) => {
    // The agent says so if it had to count more than the balancer's own sessions.
    const left = `${sessions} sessions are left (${message})`;
    if (sessions <= drain.sessions) return done(`drained: ${left}`);
    return until.leftMs === 0 ? done(`draining timed out: ${left}`) : null;
  });
}

/** Repeats the switch where it is not in force. Returns the agents that changed something. */
export async function reconcileByAgents(
  route: BalancerRoute,
  context: StepContext,
  ask: AskBalancer,
): Promise<string[]> {
  const limits = { timeoutMs: context.deadlineMs, signal: context.signal };
  const results = await Promise.all(
    route.agents.map((agent) => ask(agent, orderOf("switch", context), limits)),
  );
  return route.agents.filter((_, at) => results[at]?.answer?.changed === true);
}

export function unreachableText(agent: string): string {
  return `agent ${agent}, which changes a balancer, does not answer: check that it runs this release and reaches the witnesses (\`pointsman agent check\` on its host)`;
}

function orderOf(action: BalancerOrder["action"], { key, plan }: StepContext): BalancerOrder {
  return { action, group: key.group, site: plan.to, epoch: key.epoch };
}

async function askEach(
  route: BalancerRoute,
  context: StepContext,
  ask: AskBalancer,
  action: BalancerOrder["action"],
  timeoutMs: number,
  evaluate: Evaluator,
): Promise<StepOutcome> {
  const { signal } = context;
  const isPlanned = isPlannedMove(context);
  const deadline = Deadline.in(Math.min(timeoutMs, context.deadlineMs));
  const silence = isPlanned ? deadline : deadline.within(SILENCE_MS);
  const askOne = async (agent: string) => {
    let last: BalancerAnswer | null = null;
    let mayHaveArrived = false;
    while (!signal.aborted && (last === null ? silence : deadline).leftMs > 0) {
      // The switch has had all its time already, so an agent that hangs is not waited for again.
      const limits = {
        timeoutMs: (action === "verify" && last === null ? silence : deadline).leftMs,
        signal,
      };
      const { answer, isSent } = await ask(agent, orderOf(action, context), limits);
      mayHaveArrived ||= isSent;
      last = answer ?? last;
      const outcome = answer === null ? null : outcomeOf(agent, answer, evaluate);
      if (outcome !== null) return { name: agent, outcome, isSilent: outcome.code === "balancer_down" };
      await pause(Math.min(INTERVAL_MS, deadline.leftMs), signal);
    }
    if (last !== null && last.code !== "ok")
      return {
        name: agent,
        outcome: failed(last.code, `agent ${agent}: ${last.message}`, true),
        isSilent: false,
      };
    const message = unreachableText(agent);
    const outcome = mayHaveArrived
      ? unknown("balancer_unreachable", message)
      : failed("balancer_unreachable", message, true);
    return { name: agent, outcome, isSilent: last === null };
  };
  return joinInstances(await Promise.all(route.agents.map(askOne)), isPlanned);
}

function outcomeOf(agent: string, answer: BalancerAnswer, evaluate: Evaluator): StepOutcome | null {
  if (answer.code === "balancer_not_ready") return null;
  const outcome =
    answer.code === "ok"
      ? evaluate(answer)
      : failed(answer.code, answer.message, RETRIABLE.includes(answer.code));
  return outcome && { ...outcome, message: `agent ${agent}: ${outcome.message}` };
}
