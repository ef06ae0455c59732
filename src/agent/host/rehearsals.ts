/**
 * Runs the `rehearse` commands of an agent's hooks. Only they can show that a hook works as the agent's user and inside
 * its sandbox. A hook is rehearsed where it would run next: `promote` at a standby, the others at the primary.
 */
import type { GroupResources, HostConfig } from "../../config/host-config.js";
import { oneLine } from "../../io/log/printable.js";
import { withoutAdvice } from "../../kinds/hook.js";
import { type Rehearsal, runWithFacts } from "./hooks.js";
import type { Check, GroupFault, Holders } from "./preflight-checks.js";

/** The same as for a witness's hooks. Unit: ms. */
const REHEARSAL_MS = 8000;

export function rehearsalChecks(
  config: Omit<HostConfig, "watchdog">,
  holders: Holders,
  signal: AbortSignal,
): Check[] {
  const checksOf = (resources: GroupResources, name: Rehearsal["name"]): Check[] => {
    const { group, hooks } = resources;
    const hook = hooks[name];
    if (hook?.rehearse === undefined) return [];
    const dryRun = { command: hook.rehearse, timeoutMs: hook.timeoutMs };
    const isPromote = name === "promote";
    let fault: GroupFault | null = null;
    // While no site holds the group, only a repair is looked for.
    const isDue = (): boolean => {
      const isElsewhere = holders.isElsewhere(group);
      return isElsewhere === null ? fault !== null : isElsewhere === isPromote;
    };
    const rehearse = async (): Promise<GroupFault | null> => {
      const entry = holders.entryOf(group);
      if (entry === undefined || !isDue()) return null;
      const plan = {
        kind: "rehearsal",
        from: entry.primary,
        to: isPromote ? config.site : null,
        reason: "",
      } as const;
      const order = {
        name,
        group,
        epoch: entry.held ?? entry.over,
        attempt: 1,
        plan,
        deadlineMs: REHEARSAL_MS,
      };
      const outcome = await runWithFacts(config, dryRun, order, signal);
      if (outcome.kind === "done" || !isDue()) return null;
      const lastLine = oneLine(outcome.detail.split("\n").at(-1) ?? "");
      const message = `the rehearsal of ${name} fails: ${withoutAdvice(outcome.message)}${lastLine && `: ${lastLine}`}`;
      // A time or a count in the output must not make it a new fault in each round.
      const isSame = fault?.message.replaceAll(/\d+/g, "") === message.replaceAll(/\d+/g, "");
      return isSame ? fault : { group, code: "rehearsal_failed", message, blocks: isPromote };
    };
    const run = async (): Promise<GroupFault[]> => {
      fault = await rehearse();
      return fault === null ? [] : [fault];
    };
    return [{ what: `hook ${name}`, groups: [resources], run }];
  };
  return config.groups.flatMap((group) =>
    (["promote", "drain", "demote"] as const).flatMap((name) => checksOf(group, name)),
  );
}
