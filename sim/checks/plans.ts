/**
 * Checks plans from the outside (S6): no step that needs the ticket is ordered before the grant; two witnesses never
 * work on one group at once; a route reported as done was accepted by the name server; no step is abandoned while it
 * could be retried; a step that keeps failing is noted; and a plan marked for rollback is followed by its rollback.
 */
import { currentStep } from "../../src/core/model/group.js";
import type { GroupState } from "../../src/core/model/state.js";
import { needsTicket } from "../../src/core/model/step.js";
import type { Effect } from "../../src/core/witness/contract.js";
import { Violation } from "../violation.js";
import { LACKED } from "../world/outside.js";
import type { Process, World } from "../world.js";

type Order = Extract<Effect, { kind: "actuate" }>;

/** Outcomes caused by the witness itself rather than the outside world. */
const OF_ONE_WITNESS: readonly string[] = [LACKED.key.outcome.code, LACKED.programs.outcome.code];

export function watchPlans(world: World): void {
  const before = new Map<string, GroupState>();
  let appliedIndex = 0;

  const checkOrder = (process: Process, { key }: Order): void => {
    const { group, epoch, step } = key;
    const ticket = process.witness?.state.groups[group]?.ticket;
    const what = `${process.id} orders ${step} of ${group}, epoch ${epoch}`;
    if (needsTicket(step) && !(ticket?.status === "held" && ticket.epoch === epoch))
      throw new Violation("S1 NoOrderWithoutTicket", `${what}: the ticket is ${JSON.stringify(ticket)}`);
  };

  const checkPlan = (was: GroupState, now: GroupState): void => {
    const { plan, id } = now;
    const old = was.plan;
    if (plan === null) return;
    const what = `${plan.kind} of ${id} to ${plan.to}, epoch ${plan.epoch}`;
    if (plan.status === "done" && plan.aborted != null)
      throw new Violation("S6 AbortIsObeyed", `${what} is done, although it was stopped`);
    const isRouted = now.routed !== null && now.routed.epoch !== was.routed?.epoch;
    const names = world.outside.changes.some(
      ({ group, record }) => group === id && record.epoch === now.routed?.epoch,
    );
    if (isRouted && !names)
      throw new Violation("S6 DoneIsDone", `${what}: the name server accepted no such change`);
    const isPlanned = (plan.kind === "switchover" || plan.kind === "failback") && plan.from !== null;
    const code = currentStep(plan)?.outcome?.code ?? "";
    // together.ts checks this kind of ending.
    const followsPartner = plan.endReason?.startsWith("it moves together") === true;
    // decisions.ts checks whether the old site was down.
    const at = currentStep(plan)?.step ?? "precheck";
    const drains = plan.steps.some(({ step }) => step === "drain");
    const mayStay = plan.leavesDownSite === true && (at === "fence" ? !drains : needsTicket(at));
    if (mayStay && plan.status === "rolled_back" && plan.aborted == null && !followsPartner)
      throw new Violation("S6 WayBack", `${what} is rolled back to a site that was down`);
    if (
      isPlanned &&
      !mayStay &&
      !plan.isForShutdown &&
      plan.status === "failed" &&
      !followsPartner &&
      !["stale_epoch", "foreign_change"].includes(code)
    )
      throw new Violation("S6 WayBack", `${what} failed half-way and is not rolled back: ${plan.endReason}`);
    if (old?.epoch === plan.epoch) {
      const step = currentStep(plan);
      const retry = world.options.config.groups.find((group) => group.id === id)?.retry.limit ?? 0;
      const ended = old.status === "running" && (plan.status === "failed" || plan.status === "rolled_back");
      const { retriable = false, code: ending = "" } = step?.outcome ?? {};
      // What one witness lacks the others may have.
      const attempts = Math.max(
        retriable ? retry : 0,
        OF_ONE_WITNESS.includes(ending) ? world.options.config.witnesses.length : 0,
      );
      const last = currentStep(old);
      const isRetried = last?.outcome != null && step?.step === last.step && step.attempt > last.attempt;
      // Each witness may have two turns, and one may have joined.
      const usual = retry + 2 * (world.options.config.witnesses.length + 1);
      if (isRetried && last.attempt >= usual && now.notedCode !== "step_retried")
        throw new Violation("S7 PeopleAreTold", `${what}: ${step.step} keeps failing, and that is not noted`);
      const canRetry = step !== null && step.attempt < attempts;
      if (ended && canRetry && plan.aborted == null && !followsPartner)
        throw new Violation(
          "S6 GivenUpTooSoon",
          `${what}: ${step.step} ended ${step.status}, attempt ${step.attempt}`,
        );
    } else if (old?.status === "rolled_back" && old.epoch === plan.epoch - 1 && plan.kind !== "rollback")
      throw new Violation("S6 RollbackFollows", `${what} follows a plan that was to be rolled back`);
  };

  world.watch({
    onEffect: (process, effect) => {
      if (effect.kind === "actuate") checkOrder(process, effect);
    },
    onState: ({ witness }) => {
      const state = witness?.state;
      if (state === undefined || state.appliedIndex <= appliedIndex) return;
      appliedIndex = state.appliedIndex;
      for (const group of Object.values(state.groups)) {
        const was = before.get(group.id);
        if (was !== undefined && was !== group) checkPlan(was, group);
        before.set(group.id, group);
      }
    },
  });
}
