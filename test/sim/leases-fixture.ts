/** Plays faults against a simulated cluster with agents, and records what their gates do. */
import { SMALL_CLUSTER } from "../../sim/document.js";
import type { Plan } from "../../sim/fault-plan.js";
import type { Fault } from "../../sim/faults/faults.js";
import type { Hosts } from "../../sim/hosts/hosts.js";
import { runSimulation } from "../../sim/run.js";
import type { World } from "../../sim/world.js";

/** A calm cluster with one agent per site; the first grant is done after about three seconds. */
export function plan(faults: readonly Fault[], more: Partial<Plan["cluster"]>, stormMs: number): Plan {
  return {
    format: 1,
    seed: 5,
    cluster: { ...SMALL_CLUSTER, agents: 1, ...more },
    loss: 0,
    delayMs: [1, 5],
    diskMs: [0, 5],
    stormMs,
    faults,
    ending: { kind: "heal", core: ["w-a", "w-b", "w-c"], fails: "refused" },
  };
}

/** What each site's gate did until `stormMs`, and the plans that were decided. */
export function play(faults: readonly Fault[], more: Partial<Plan["cluster"]> = {}, stormMs = 20_000) {
  const log: { readonly atMs: number; readonly open: string }[] = [];
  const outcomes: string[] = [];
  const switches: string[] = [];
  const watch = (world: World, hosts: Hosts): void => {
    const look = (): void => {
      const open = hosts.open("shop").join();
      if (log.at(-1)?.open !== open) log.push({ atMs: world.agenda.nowMs, open });
      if (world.agenda.nowMs < stormMs) world.agenda.in(5, look);
    };
    look();
    world.watch({
      onEffect: (process, effect) => {
        if (effect.kind !== "publish" || effect.event.kind !== "audit" || process.id !== "w-c") return;
        const { record } = effect.event;
        if (world.agenda.nowMs >= stormMs) return;
        if (record.kind === "decision") switches.push(record.message);
        if (record.kind === "step_finished" && record.step === "fence") outcomes.push(record.message);
      },
    });
  };
  const { violation } = runSimulation({ plan: plan(faults, more, stormMs) }, { attach: watch });
  return { violation, log, switches, outcomes };
}
