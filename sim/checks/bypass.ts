/**
 * A host whose disk says that a group is only observed shuts its gate once it reaches anybody who knows better: a
 * witness, with or without a leader, or an agent of another site (docs/internals/protocol.md, H6).
 */
import type { AgentReply } from "../../src/core/model/agents/agent.js";
import type { Host } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import { leads, type Process, type World } from "../world.js";

const POLL_MS = 100;
/** A lease without a reply, a question and its answer, and the order to the kernel. Unit: ms. */
const WITHIN_MS = 3000;

/** No leader opens a shut gate of a group that any cluster has enabled, whatever its own state says. */
function watchShutGates(world: World, hosts: Hosts): void {
  const enabled = new Set<string>();
  /** A reply may arrive after its group was enabled, and the next one then shuts the gate again. */
  const enabledWhenSent = new WeakMap<AgentReply, ReadonlySet<string>>();
  world.watch({
    onEffect: (_, effect) => {
      const message = effect.kind === "send" ? effect.message : effect;
      if (message.kind === "agent_reply" && !enabledWhenSent.has(message.reply))
        enabledWhenSent.set(message.reply, new Set(enabled));
    },
    onState: (process) => {
      if (!leads(process)) return;
      for (const { id, ticket, leave } of Object.values(process.witness?.state.groups ?? {}))
        if (leave !== undefined) enabled.delete(id);
        else if (ticket.lease !== undefined) enabled.add(id);
    },
  });
  const { onStep } = hosts;
  hosts.onStep = (host, input, effects) => {
    onStep(host, input, effects);
    const known = input.kind === "reply" ? enabledWhenSent.get(input.reply) : undefined;
    for (const effect of effects)
      if (effect.kind === "bypass" && known?.has(effect.group) && !host.gates.get(effect.group)?.isBypassed)
        throw new Violation(
          "S1 ShutStaysShut",
          `${host.agent} opens its gate of ${effect.group} without a lease`,
        );
  };
}

export function watchBypass(world: World, hosts: Hosts): void {
  watchShutGates(world, hosts);
  const { agenda, network } = world;
  /** By host and group. */
  const gated = new Set<string>();
  const dueSinceMs = new Map<string, number>();
  const heardIndex = new Map<Host, number>();
  const { onStep } = hosts;
  hosts.onStep = (host, input, effects) => {
    onStep(host, input, effects);
    const key = (group: string): string => `${host.id} ${group}`;
    if (input.kind === "restored") for (const group of host.groups) gated.delete(key(group));
    if (input.kind === "restored") heardIndex.delete(host);
    if (input.kind !== "reply" || input.reply.incarnation !== host.incarnation) return;
    heardIndex.set(host, Math.max(heardIndex.get(host) ?? 0, input.reply.index));
    for (const reply of input.reply.groups) gated[reply.gated === true ? "add" : "delete"](key(reply.group));
  };
  const canTell = (process: Process, host: Host, group: string): boolean => {
    const { config, groups } = process.witness?.state ?? {};
    const { lease, ungated } = groups?.[group]?.ticket ?? {};
    const sites = config?.groups.find(({ id }) => id === group)?.sites ?? [];
    // A witness that has missed a leave and an add does not know better, and its replies are dropped (H3).
    const isCurrent = (process.witness?.state.appliedIndex ?? 0) >= (heardIndex.get(host) ?? 0);
    const isSteady = !process.paused && process.witness?.context.role.leader === null && isCurrent;
    return (
      (isSteady || process.witness?.context.isReady === true) &&
      !process.paused &&
      lease !== undefined &&
      ungated === undefined &&
      sites.some(({ agents }) => agents?.includes(host.agent)) &&
      host.cutFrom === null &&
      network.isSound(`site ${host.site}`, process.id)
    );
  };
  const canAnswer = (other: Host, host: Host, group: string): boolean =>
    hosts.hasDirectPath &&
    host.memory[group]?.peers?.some(({ agent }) => agent === other.agent) === true &&
    gated.has(`${other.id} ${group}`) &&
    other.isResponsive &&
    other.cutFrom === null &&
    host.cutFrom === "witnesses" &&
    network.isSound(`site ${host.site}`, `site ${other.site}`);
  const poll = (): void => {
    agenda.in(POLL_MS, poll);
    for (const host of hosts.all)
      for (const [group, { isBypassed }] of host.gates) {
        const key = `${host.id} ${group}`;
        const isDue =
          isBypassed &&
          network.loss === 0 &&
          host.isResponsive &&
          host.canOpen &&
          (world.processes.some((process) => canTell(process, host, group)) ||
            hosts.all.some((other) => canAnswer(other, host, group)));
        if (!isDue) dueSinceMs.delete(key);
        else if (!dueSinceMs.has(key)) dueSinceMs.set(key, agenda.nowMs);
        if (agenda.nowMs - (dueSinceMs.get(key) ?? agenda.nowMs) > WITHIN_MS)
          throw new Violation(
            "S1 BypassEnds",
            `${host.agent} lets the traffic of ${group} in without a lease`,
          );
      }
  };
  poll();
}
