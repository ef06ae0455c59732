/**
 * `pointsman switchover GROUP --to SITE [--wait]`: move a group to another site, step by step.
 */
import type { Command } from "commander";
import { siteId } from "../../core/base/ids.js";
import { Deadline } from "../../io/net/deadline.js";
import type { Cli } from "../../text/terminal.js";
import { followPlan, type PlanOptions, withWaiting } from "../follow/plan.js";
import { switchWithPrimaryOff } from "../follow/primary-off.js";
import { askWhenReady } from "../follow/readiness.js";
import { groupArgument, parseName, reasonOption, withChangeOptions } from "../request/options.js";

interface SwitchoverOptions extends PlanOptions {
  readonly to: string;
  readonly by: string;
  readonly reason?: string;
  readonly despiteChecks?: true;
  readonly primaryDown?: true;
  readonly primaryOff?: true;
}

export function registerSwitchover(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("switchover")
    .description("move a group to another site, step by step; a failed step usually rolls the move back")
    .addArgument(groupArgument())
    .requiredOption("--to <site>", "site that becomes primary", parseName)
    .addOption(reasonOption())
    .option(
      "--primary-down",
      "force a failover: skips the drain, so writes not yet replicated may be lost. Refused unless the primary is down for this group or one that moves with it",
    )
    .option(
      "--primary-off",
      "go on although silent hosts may be serving on the failsafe. You vouch that they are powered off (not cut off, paused or hibernating) and stay off until the command ends. Skips the drain of a site that is down; implies --wait. With --to the present primary, it only declares removed or unknown agents off",
    )
    .option(
      "--despite-checks",
      "move even if the site fails a promotion check or a preflight check; also skips the drain if the old site is down. You accept the risk of losing data",
    );
  withChangeOptions(withWaiting(command), user).action(async (group: string, options: SwitchoverOptions) => {
    const { to, by, reason = "", despiteChecks, primaryDown, primaryOff } = options;
    const request = {
      kind: "switchover",
      group,
      to: siteId(to),
      by,
      reason,
      ...(despiteChecks === true ? { despiteChecks } : {}),
      ...(primaryDown === true ? { primaryDown } : {}),
    } as const;
    if (primaryOff === true) return switchWithPrimaryOff({ ...request, primaryOff }, options, cli);
    const deadline = Deadline.in(options.waitTimeout);
    const accepted = await askWhenReady(request, options, deadline, cli);
    const waitTimeout = deadline.leftMs;
    await followPlan({ group, what: "switchover", to }, accepted, { ...options, waitTimeout }, cli);
  });
}
