/**
 * `pointsman approve GROUP [--to SITE] [--wait]`: carry out the switch that is proposed for a group in mode `approve`.
 */
import type { Command } from "commander";
import { siteId } from "../../core/base/ids.js";
import type { Cli } from "../../text/terminal.js";
import { followPlan, withWaiting } from "../follow/plan.js";
import {
  groupArgument,
  parseName,
  reasonOption,
  type WaitOptions,
  withChangeOptions,
} from "../request/options.js";
import { askWrite } from "../request/write.js";

interface ApproveOptions extends WaitOptions {
  readonly to?: string;
  readonly by: string;
  readonly reason?: string;
}

export function registerApprove(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("approve")
    .description("carry out the proposed switch; it is checked again first")
    .addArgument(groupArgument())
    .option("--to <site>", "approve only if this site is proposed", parseName)
    .addOption(reasonOption());
  withChangeOptions(withWaiting(command), user).action(async (group: string, options: ApproveOptions) => {
    const { to = null, by, reason = "" } = options;
    const site = to === null ? null : siteId(to);
    const accepted = await askWrite({ kind: "approve", group, to: site, by, reason }, options, cli);
    await followPlan({ group, what: "approved switch", to }, accepted, options, cli);
  });
}
