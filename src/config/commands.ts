/**
 * The commands that a configuration names, in one list: every validation covers them all.
 */

import type { ClusterConfig, GroupConfig } from "../core/model/config.js";
import type { ReceiverConfig } from "../core/model/notify.js";
import type { StepName } from "../core/model/step.js";
import { commandAsList } from "../io/exec/command-as-list.js";
import { startFault } from "../io/exec/start-fault.js";
import { checkSpecOf } from "../kinds/checks/specs.js";
import { notifierSpecOf } from "../kinds/notifiers/specs.js";
import { type ExecRoute, isReadable } from "../kinds/routes/exec/spec.js";
import type { ExecHook } from "../kinds/routes/spec.js";
import { routeSpecOf } from "../kinds/routes/specs.js";
import type { Advice } from "../schema/advice-codes.js";
import type { Finding, Path } from "../schema/problem.js";
import type { GroupResources } from "./host-config.js";
import { probesOfGroup } from "./single-probes.js";

/** A program of the user's with its arguments. */
export interface ConfiguredCommand {
  readonly path: Path;
  readonly command: readonly string[];
}

/** All that a witness may have to run. */
export function commandsOfCluster({ groups, notify = [] }: ClusterConfig): ConfiguredCommand[] {
  return [...groups.flatMap(commandsOfGroup), ...commandsOfReceivers(notify)];
}

/** The commands that are notified of events. */
export function commandsOfReceivers(receivers: readonly ReceiverConfig[]): ConfiguredCommand[] {
  return receivers.flatMap(({ id, channel }) => {
    const command = notifierSpecOf(channel).command?.(channel);
    return command === undefined ? [] : [{ path: ["notify", id, channel.kind], command }];
  });
}

/** The commands of one group. */
export function commandsOfGroup(group: GroupConfig): ConfiguredCommand[] {
  const hooks = hooksOf(group);
  const found = (at: Path, command: readonly string[] | undefined): ConfiguredCommand[] =>
    command === undefined ? [] : [{ path: ["groups", group.id, ...at], command }];
  const ownCommand = ({ at, hook }: StepHook): ConfiguredCommand[] => found([...at, "exec"], hook.command);
  return [
    ...hooks.filter(({ step }) => step !== "announce").flatMap(ownCommand),
    ...hooks.flatMap(({ step, at, hook }) =>
      found([...at, ...(step === "route" ? ["exec"] : []), "rehearse"], hook.rehearse),
    ),
    ...group.route.flatMap((one, at) =>
      isReadable(one) ? found(["route", at, "exec", "read"], one.read.command) : [],
    ),
    ...hooks.filter(({ step }) => step === "announce").flatMap(ownCommand),
    ...probesOfGroup(group).flatMap(({ probe, path }) =>
      found([...path, "exec"], checkSpecOf(probe).command?.(probe)),
    ),
  ];
}

/** A hook of a group, and its path in the group's configuration. */
export interface StepHook {
  readonly step: StepName;
  readonly at: Path;
  readonly hook: ExecHook & Pick<ExecRoute, "values" | "read">;
  /** The `powerOff` hook: it runs only if the fence is stuck, so a switch may begin without it. */
  readonly isPowerOff?: true;
}

/** Every command that a witness runs in a switch of the group. Scripts that call `precheck` may omit `announce`. */
export function hooksOf({ fence, powerOff, drain, promote, route, announce = [] }: GroupConfig): StepHook[] {
  const found: StepHook[] = [];
  if (fence.kind === "exec") found.push({ step: "fence", at: ["fence"], hook: fence.hook });
  if (powerOff !== undefined)
    found.push({ step: "fence", at: ["powerOff"], hook: powerOff, isPowerOff: true });
  if (drain !== null) found.push({ step: "drain", at: ["drain"], hook: drain });
  if (promote !== null) found.push({ step: "promote", at: ["promote"], hook: promote });
  for (const [at, one] of route.entries()) {
    const hook = routeSpecOf(one).hook?.(one);
    if (hook !== undefined) found.push({ step: "route", at: ["route", at], hook });
  }
  for (const [at, one] of announce.entries())
    if ("hook" in one) found.push({ step: "announce", at: ["announce", at], hook: one.hook });
  return found;
}

/** The hooks of an agent's file. */
export function commandsOfAgent({ group, hooks }: GroupResources): ConfiguredCommand[] {
  return Object.entries(hooks).flatMap(([name, hook]) =>
    Object.entries({ exec: hook?.command, rehearse: hook?.rehearse }).flatMap(([key, command]) =>
      command === undefined ? [] : [{ path: ["groups", group, name, key], command }],
    ),
  );
}

/** Commands do not run in a shell, so a program and its arguments in one string name a nonexistent program. */
export function checkCommand([program = ""]: readonly string[], path: Path): Finding[] {
  const list = commandAsList(program);
  if (list === null) return [];
  const message = "has the program and its arguments in one word";
  const remedy = `Write ${list}.`;
  return [{ code: "invalid", path, message, remedy, about: "command", value: null, wasAccepted: true }];
}

/** What cannot be started on this machine, by this user; each program once. Never rejects. */
export async function adviseCommandsHere(commands: readonly ConfiguredCommand[]): Promise<Advice[]> {
  const programs = new Map<string, Path>();
  for (const { command, path } of commands) {
    const [program = ""] = command;
    // Commands with their arguments in one string are reported wherever the file is read.
    if (!programs.has(program) && commandAsList(program) === null) programs.set(program, path);
  }
  const advice: Advice[] = [];
  for (const [program, path] of programs) {
    const fault = await startFault(program);
    if (fault === null) continue;
    const remedy = `${fault.remedy.charAt(0).toUpperCase()}${fault.remedy.slice(1)}.`;
    advice.push({ code: "command_cannot_start", path, message: fault.message, remedy });
  }
  return advice;
}
