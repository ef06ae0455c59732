/**
 * An agent reports the end of a watched process as soon as it has lasted for `confirm` (S4), and neither before that
 * nor after the process is back (S5). It never claims to have just seen a process that has ended. Times are those of
 * the agent's own ticks.
 */
import { FEW_GROUPS, GAP_PER_GROUP_MS } from "../../src/core/model/agents/agent-pace.js";
import { type Host, PROCESS_CONFIRM_MS, PROCESS_ENDED } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";

/** What one run of an agent knows and has reported. Unit: ms. */
interface Told {
  nowMs: number;
  /** It was asked to stop, and gives up every group anyway. */
  isStopping?: true;
  /** By group. */
  readonly absentSinceMs: Map<string, number>;
  readonly hasTrouble: Map<string, boolean>;
  /** How many prompts came while the process ran. */
  looks: number;
}

export function watchProcesses(hosts: Hosts): void {
  const runs = new Map<Host, Told>();
  const { onStep } = hosts;
  hosts.onStep = (host, input, effects) => {
    onStep(host, input, effects);
    if (input.kind === "restored") runs.delete(host);
    // The first run of each agent started before this check was attached.
    const told: Told = runs.get(host) ?? {
      nowMs: host.clock.monoMs(0),
      absentSinceMs: new Map(),
      hasTrouble: new Map(),
      looks: 0,
    };
    runs.set(host, told);
    if (input.kind === "tick" || input.kind === "restored") told.nowMs = input.monoMs;
    if (input.kind === "prompted" && host.processEndedAtMs === null) told.looks++;
    if (input.kind === "stop") told.isStopping = true;
    if (told.isStopping) return;
    const { nowMs, absentSinceMs, hasTrouble } = told;
    if (input.kind === "watched" && input.absent === null) absentSinceMs.delete(input.group);
    else if (input.kind === "watched" && !absentSinceMs.has(input.group))
      absentSinceMs.set(input.group, nowMs);
    const isOver = (group: string, forMs = 0): boolean =>
      nowMs - (absentSinceMs.get(group) ?? nowMs) >= PROCESS_CONFIRM_MS + forMs;
    for (const effect of effects)
      for (const { group, trouble, looks = 0 } of effect.kind === "report" ? effect.report.groups : []) {
        hasTrouble.set(group, trouble !== null);
        if (looks > told.looks)
          throw new Violation(
            "S5 LookIsTrue",
            `${host.agent} claims to have seen the ended process of ${group}`,
          );
        if (trouble === PROCESS_ENDED && !isOver(group))
          throw new Violation(
            "S5 NoFalseAlarm",
            `${host.agent} wrongly reports that the process of ${group} has ended`,
          );
      }
    const gapMs = host.gates.size > FEW_GROUPS ? host.gates.size * GAP_PER_GROUP_MS : 0;
    for (const group of absentSinceMs.keys())
      if (isOver(group, gapMs) && hasTrouble.get(group) === false)
        throw new Violation(
          "S4 EndIsReported",
          `${host.agent} does not report that the process of ${group} has ended`,
        );
  };
}
