/**
 * Turns a write that names a group into the command for the log, or into a refusal that says why not.
 *
 * Judged by the leader's own knowledge at this moment; `apply` judges the command again at its place in the log.
 */
import { assertNever } from "../base/assert.js";
import type { SiteId } from "../base/ids.js";
import { judgeGroup } from "../health/health.js";
import {
  type AccessWrite,
  type ConfigWrite,
  type MemberWrite,
  type PlanPreview,
  type Refusal,
  refuse,
  unknownGroupText,
  type WriteRequest,
} from "../model/admin.js";
import type { Command } from "../model/command.js";
import { type ClusterConfig, findGroup } from "../model/config.js";
import type { State } from "../model/state.js";
import { planSteps, previewSwitchover } from "../plan/plan.js";
import { type HeardView, judgeApproval, judgeSwitchover, type PolicyInput } from "../policy/policy.js";
import { abortRefusal } from "../state-machine/abort.js";
import { configureRefusal } from "../state-machine/apply-config.js";
import { isResumable } from "../state-machine/apply-group.js";
import { adoptRefusal, changeRefusal } from "../state-machine/config-versions.js";
import { nextEpoch } from "./conductor.js";
import { readinessOf } from "./readiness.js";

/** Writes that name a group. */
export type GroupWrite = Exclude<
  WriteRequest,
  { kind: "transfer" } | MemberWrite | AccessWrite | ConfigWrite
>;

/** The refusal for a group that is not configured. */
export function unknownGroup(config: ClusterConfig | null, group: string): Refusal {
  return config === null
    ? refuse("not_ready", "no configuration is replicated yet; try again")
    : refuse(
        "unknown_group",
        unknownGroupText(
          group,
          config.groups.map(({ id }) => id),
        ),
      );
}

/** The command that carries a change of the configuration. */
export function commandOfConfigWrite({ session: _, ...write }: ConfigWrite): Command {
  return write.kind === "config_adopt" ? write : { ...write, kind: "configure" };
}

/** Why the cluster would refuse the write now; null: it would not. Any witness can tell. */
export function configWriteRefusal(state: State, write: ConfigWrite): Refusal | null {
  if (write.kind === "config_adopt") return adoptRefusal(state, write);
  const refusal = changeRefusal(state, write.config.version - 1);
  if (refusal !== null) return refusal;
  const conflict = configureRefusal(state, write.config);
  return conflict === null ? null : refuse("config_conflict", conflict);
}

/** What a switchover to that site would do now, or null when there is no such group. Nothing is written for it. */
export function previewPlan(
  state: State,
  witnesses: State["witnesses"],
  nowMs: number,
  asked: { readonly group: string; readonly to: SiteId },
): PlanPreview | null {
  const { config, groups, history } = state;
  const group = config === null ? undefined : findGroup(config, asked.group);
  const current = groups[asked.group];
  if (config === null || group === undefined || current === undefined) return null;
  const { to } = asked;
  const verdicts = judgeGroup(config, group, witnesses, current);
  const input = { config, group, state: current, verdicts, nowMs };
  const judged = judgeSwitchover(input, to);
  const refusal =
    judged.kind === "ok" ? null : { code: judged.code, message: judged.message, remedy: judged.remedy };
  const readiness = readinessOf({ ...state, witnesses }, input);
  return { group: group.id, to, refusal, readiness, ...previewSwitchover(group, current, to, history) };
}

/**
 * `witnesses`: their records without what this leader cannot know to be true now; `heard`: their views. `nowMs`:
 * cluster time.
 */
export function judgeGroupWrite(
  state: State,
  { witnesses, heard }: { readonly witnesses: State["witnesses"]; readonly heard: readonly HeardView[] },
  nowMs: number,
  write: GroupWrite,
): Command | Refusal {
  const { config, groups } = state;
  const group = config === null ? undefined : findGroup(config, write.group);
  const current = groups[write.group];
  if (config === null || group === undefined || current === undefined)
    return unknownGroup(config, write.group);
  const input = (): PolicyInput => {
    const verdicts = judgeGroup(config, group, witnesses, current);
    return { config, group, state: current, verdicts, nowMs, heard };
  };
  const { by, ifEpoch = current.lastEpoch } = write;
  if (ifEpoch !== current.lastEpoch) {
    const message = `${group.id} has changed: its epoch is ${current.lastEpoch} now, not ${ifEpoch}; nothing was done`;
    return refuse("outdated", message);
  }
  switch (write.kind) {
    case "hold":
      return { kind: "hold", group: group.id, by, reason: write.reason };
    case "resume":
      return isResumable(current, group)
        ? { kind: "resume", group: group.id, by }
        : refuse("not_held", `group ${group.id} is not on hold`);
    case "switchover": {
      const judged = judgeSwitchover(input(), write.to, write.despiteChecks);
      if (judged.kind === "refused") return refuse(judged.code, judged.message);
      const { from, evidence, despite } = judged;
      const asked = write.reason === "" ? `asked for by ${by}` : `${write.reason} (asked for by ${by})`;
      return {
        kind: "decide",
        group: group.id,
        epoch: nextEpoch(current.lastEpoch),
        plan: "switchover",
        from,
        to: write.to,
        steps: planSteps(group, "switchover", from, current.ticket),
        reason: despite === null ? asked : `${asked}, although site ${write.to} ${despite}`,
        evidence,
        by,
      };
    }
    case "approve": {
      const judged = judgeApproval(input(), write.to);
      if (judged.kind === "refused") return refuse(judged.code, judged.message);
      const { plan, from, to, evidence, proposal } = judged;
      const approval = write.reason === "" ? `approved by ${by}` : `approved by ${by}: ${write.reason}`;
      return {
        kind: "decide",
        group: group.id,
        epoch: nextEpoch(current.lastEpoch),
        plan,
        from,
        to,
        steps: planSteps(group, plan, from, current.ticket),
        reason: `${judged.reason} (${approval})`,
        evidence,
        by,
        approves: proposal.index,
      };
    }
    case "reject": {
      const { proposal } = current;
      if (proposal === null) return refuse("not_proposed", `nothing of group ${group.id} waits for approval`);
      if (write.to !== undefined && write.to !== proposal.to)
        return refuse(
          "outdated",
          `what is proposed is a ${proposal.plan} to ${proposal.to}, not to ${write.to}`,
        );
      return { kind: "reject", group: group.id, proposal: proposal.index, by, reason: write.reason };
    }
    case "abort": {
      const refusal = abortRefusal(current);
      if (refusal !== null) return refuse(refusal.code, refusal.message);
      return { kind: "abort", group: group.id, epoch: current.lastEpoch, by, reason: write.reason };
    }
    default:
      return assertNever(write, "write");
  }
}
