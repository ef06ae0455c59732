/**
 * A planned move cuts no request that ends in time, and leaves no client hanging (S6). New connections are held back
 * only for such a move, and only while a leader is carrying it out.
 */
import type { AgentEffect, AgentInput } from "../../src/core/agent/contract.js";
import type { AgentGroupReply, AgentReply } from "../../src/core/model/agents/agent.js";
import { findGroup } from "../../src/core/model/config.js";
import type { State } from "../../src/core/model/state.js";
import type { Host } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

const FINISH = "S6 RequestsFinish";
const ENDS = "S6 HoldingBackEnds";
const RESET = "S6 NobodyHangs";
/** The longest that clients may be held back after the leader's last word. Unit: ms. */
const HELD_BACK_MAX_MS = 10_000;

/** What one process of an agent has been told about a group, and has done. */
interface Seen {
  reply: AgentGroupReply;
  isHoldingBack: boolean;
  /** Its last wait for connections. `epoch`: that of the plan. */
  wait?: { readonly run: number; readonly epoch: number; readonly sinceMonoMs: number; isOver: boolean };
}

interface Process {
  readonly incarnation: number;
  index: number;
  readonly groups: Map<string, Seen>;
}

export function watchDrains(world: World, hosts: Hosts): void {
  const processes = new Map<Host, Process>();
  /** The plans, as group and epoch, during which the old site has let new connections in again, with its agent. */
  const reopened = new Map<string, string>();

  const { onStep } = hosts;
  hosts.onStep = (host, input, effects) => {
    onStep(host, input, effects);
    let process = processes.get(host);
    if (process?.incarnation !== host.incarnation) {
      process = { incarnation: host.incarnation, index: 0, groups: new Map() };
      processes.set(host, process);
    }
    const replies = input.kind === "reply" ? heed(host, process, input.reply) : [];
    if (input.kind === "hooked")
      for (const { wait } of process.groups.values()) if (wait?.run === input.run) wait.isOver = true;
    for (const effect of effects) check(host, process, input, effect);
    for (const { group, requestsMs } of replies)
      if (requestsMs === undefined && process.groups.get(group)?.isHoldingBack && host.isResponsive)
        throw new Violation(ENDS, `${host.agent} holds back clients of ${group}, although the move is over`);
  };

  function check(host: Host, { groups }: Process, input: AgentInput, effect: AgentEffect): void {
    const { nowMs } = world.agenda;
    const requireDrained = (group: string, what: string): void => {
      const { reply, wait } = groups.get(group) ?? {};
      if (reply?.requestsMs === undefined || reply.held === null) return;
      // The agent knows the time only as of its last tick.
      const justNowMs = nowMs - 2 * world.options.config.timings.tickMs;
      if (!wait?.isOver || !host.gates.get(group)?.holdsBackSince(wait.sinceMonoMs, justNowMs))
        throw new Violation(FINISH, `${host.agent} ${what} while requests of ${group} may be running`);
    };
    if (effect.kind === "hook" && effect.hook.name === "drain")
      requireDrained(effect.hook.group, "runs its drain hook");
    if (effect.kind === "report")
      for (const { group, outcomes } of effect.report.groups)
        if (outcomes.some(({ key, outcome }) => key.step === "drain" && outcome.kind === "done"))
          requireDrained(group, "reports the drain as done");
    const seen = "group" in effect ? groups.get(effect.group) : undefined;
    if (seen === undefined) return;
    const { group, held, over, primary, orders } = seen.reply;
    if (effect.kind === "await_requests") {
      const epoch = orders[0]?.key.epoch ?? 0;
      seen.wait = { run: effect.run, epoch, sinceMonoMs: host.clock.monoMs(nowMs), isOver: false };
      reopened.delete(`${group} ${epoch}`);
    } else if (effect.kind === "hold_back") {
      seen.isHoldingBack = effect.forMs > 0;
      if (seen.isHoldingBack && (input.kind !== "reply" || effect.forMs > HELD_BACK_MAX_MS))
        throw new Violation(ENDS, `${host.agent} holds back clients of ${group} without the leader's word`);
      if (!seen.isHoldingBack && held !== null && seen.wait !== undefined)
        reopened.set(`${group} ${seen.wait.epoch}`, host.agent);
    } else if (effect.kind === "close") {
      const hasLeft = held === null && primary !== host.site && over >= (host.gates.get(group)?.epoch ?? 0);
      if (effect.isFinal && held !== null)
        throw new Violation(RESET, `${host.agent} resets connections of ${group}, which it still holds`);
      if (!effect.isFinal && hasLeft && effect.reason.endsWith("is over"))
        throw new Violation(RESET, `${host.agent} gives up ${group}, and leaves its connections hanging`);
    }
  }

  world.watch({
    onEffect: ({ witness }, effect) => {
      if (effect.kind === "agent_reply" && witness?.state.appliedIndex === effect.reply.index)
        checkReply(witness.state, effect.reply);
    },
    onState: ({ witness }) => {
      if (witness === null || !hosts.all.length) return;
      for (const { id, ticket, plan } of Object.values(witness.state.groups)) {
        if (plan?.status !== "running") continue;
        const agent = ticket.epoch === plan.epoch ? reopened.get(`${id} ${plan.epoch}`) : undefined;
        if (agent !== undefined && plan.aborted == null)
          throw new Violation(FINISH, `${agent} let new clients of ${id} in between the drain and the fence`);
        const group = witness.state.config === null ? undefined : findGroup(witness.state.config, id);
        const hasNoHook =
          group?.fence.kind === "agent" && group.fence.drainMs === null && group.drain === null;
        const isUrgent = plan.kind === "failover" || (plan.leavesDownSite === true && hasNoHook);
        if (isUrgent && plan.steps.some(({ step }) => step === "drain"))
          throw new Violation(
            ENDS,
            `the ${plan.kind} of ${id} waits for the requests of a site that is down`,
          );
      }
    },
  });
}

/** The groups of a reply that the process obeys. */
function heed(host: Host, process: Process, reply: AgentReply): readonly AgentGroupReply[] {
  if (reply.agent !== host.agent || reply.incarnation !== host.incarnation || reply.index < process.index)
    return [];
  process.index = reply.index;
  if (!host.isResponsive) return [];
  for (const one of reply.groups)
    process.groups.set(one.group, { isHoldingBack: false, ...process.groups.get(one.group), reply: one });
  return reply.groups;
}

function checkReply({ groups }: State, { agent, groups: replies }: AgentReply): void {
  for (const { group, requestsMs } of replies) {
    const plan = groups[group]?.plan;
    if (requestsMs !== undefined && (plan?.status !== "running" || plan.kind === "failover"))
      throw new Violation(ENDS, `${agent} is told to hold back clients of ${group} outside a planned move`);
  }
}
