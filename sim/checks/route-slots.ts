/**
 * A leader respects the name server's limit on concurrent route steps, and starts them in priority order (S6).
 */

import { findGroup } from "../../src/core/model/config.js";
import { decodeEnvelopes } from "../../src/core/model/log/command-codec.js";
import { serverLimitsOf } from "../../src/core/model/route.js";
import type { StepKey } from "../../src/core/model/state.js";
import { Violation } from "../violation.js";
import { leads, type Process, type World } from "../world.js";

const NAME = "S6 RouteSlots";

export function watchRouteSlots(world: World): void {
  const { config } = world.options;
  // All simulated groups have the same name server.
  const limit = Math.min(
    ...config.groups.flatMap((group) => serverLimitsOf(group).map((server) => server.limit)),
  );
  if (config.groups.length <= limit) return;
  const running = new Map<Process, Set<string>>();
  const hadSlots = new Map<Process, readonly string[]>();
  const slotsAt = ({ witness }: Process): readonly string[] => witness?.groupsWithRouteSlots ?? [];
  const nameOf = ({ group, epoch, step, attempt }: StepKey): string => `${group} ${epoch} ${step} ${attempt}`;
  const priorityOf = (group: string): number => findGroup(config, group)?.priority ?? 0;

  /** The groups whose first attempt at the route is all that their plan waits for, in both states of this step. */
  const waitingAt = ({ seen, witness }: Process): readonly string[] =>
    Object.values(seen?.groups ?? {}).flatMap((group) => {
      const { id, plan, ticket } = group;
      const step = plan?.status === "running" && plan.aborted === null ? plan.steps[plan.cursor] : undefined;
      const isNext = step?.step === "route" && step.status === "pending" && ticket.epoch === plan?.epoch;
      const isFree = witness?.state.groups[id] === group && !witness.context.isProposed(`group ${id}`);
      return isNext && isFree ? [id] : [];
    });

  const checkBegun = (process: Process, group: string): void => {
    // A group keeps its slot while Raft accepts no proposals, so it may start later than its turn.
    if (hadSlots.get(process)?.includes(group) === true) return;
    const holders = slotsAt(process);
    const passedOver = waitingAt(process).find(
      (other) => priorityOf(other) > priorityOf(group) && !holders.includes(other),
    );
    if (passedOver !== undefined)
      throw new Violation(
        NAME,
        `${process.id} begins to route ${group}, and ${passedOver} is more important`,
      );
  };

  world.watch({
    onStart: (process) => void running.delete(process),
    onStep: (process) => void hadSlots.set(process, slotsAt(process)),
    onInput: (process, input) => {
      if (input.kind === "actuated") running.get(process)?.delete(nameOf(input.key));
    },
    onEffect: (process, effect) => {
      if (effect.kind === "cancel") running.get(process)?.delete(nameOf(effect.key));
      if (effect.kind === "actuate" && effect.key.step === "route") {
        const steps = (running.get(process) ?? new Set()).add(nameOf(effect.key));
        running.set(process, steps);
        if (steps.size > limit)
          throw new Violation(
            NAME,
            `${process.id} runs ${steps.size} route steps, and the server takes ${limit}`,
          );
      }
      if (effect.kind !== "persist" || !leads(process)) return;
      for (const { type, data, term } of effect.entries) {
        const isOwn =
          type === "EntryNormal" && data.length > 0 && term === process.witness?.state.appliedTerm;
        const envelopes = isOwn ? decodeEnvelopes(data) : [];
        for (const { command } of "error" in envelopes ? [] : envelopes)
          if (command.kind === "begin" && command.key.step === "route" && command.key.attempt === 1)
            checkBegun(process, command.key.group);
      }
    },
  });
}
