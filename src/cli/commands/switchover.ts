/**
 * `pointsman switchover GROUP --to SITE [--wait]`: move a group to another site, step by step.
 */
import type { Command } from "commander";
import { siteId } from "../../core/base/ids.js";
import type { StatusReport, WriteRequest } from "../../core/model/admin.js";
import { Deadline } from "../../io/net/deadline.js";
import { type Cli, printable } from "../../text/terminal.js";
import { listed } from "../../text/words.js";
import { calledOffError } from "../exit-codes.js";
import { followPlan, withWaiting } from "../follow/plan.js";
import { askWhenReady } from "../follow/readiness.js";
import { askDespite, refusalsAt, reportOn, warnUnlessServed } from "../follow/refused-clients.js";
import { printAccepted } from "../render/accepted.js";
import { silentAgents } from "../render/agents.js";
import { askRequest, withClient } from "../request/ask.js";
import { confirmed } from "../request/confirm.js";
import {
  groupArgument,
  parseName,
  reasonOption,
  type WaitOptions,
  withChangeOptions,
} from "../request/options.js";
import { askWrite } from "../request/write.js";

type Switchover = Extract<WriteRequest, { readonly kind: "switchover" }>;

/** Maximum wait for the readiness, which must not hold up an urgent move. Unit: ms. */
const LOOK_MS = 2000;

interface SwitchoverOptions extends WaitOptions {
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
    if (options.wait || process.stdin.isTTY) await warnBeforehand(request, options, cli);
    const deadline = Deadline.in(options.waitTimeout);
    const accepted = await askWhenReady(request, options, deadline, cli);
    const waitTimeout = deadline.leftMs;
    const plan = await followPlan(
      { group, what: "switchover", to },
      accepted,
      { ...options, waitTimeout },
      cli,
    );
    if (plan !== null)
      await withClient(options, ignore, (client) => warnUnlessServed(client, plan, deadline.leftMs, cli));
  });
}

/** The switchover's own request reports witnesses that do not answer. */
const ignore = (): void => {};

async function warnBeforehand({ group, to }: Switchover, options: WaitOptions, cli: Cli): Promise<void> {
  const timeout = Math.min(options.timeout, LOOK_MS);
  const report = await withClient({ ...options, timeout }, ignore, (client) => reportOn(client, group));
  await askDespite(refusalsAt(to, report?.readiness), options.json, cli);
}

/**
 * `switchover --primary-off`: shows what the operator vouches for, sends it once, and follows the switch to its end.
 *
 * A refusal is never waited out, because the statement is about the hosts that are silent now. Minutes later it might
 * cover a host that is only cut off.
 * Throws `CliError` if the operator declines, the cluster refuses, or the switch fails.
 */
async function switchWithPrimaryOff(request: Switchover, options: WaitOptions, cli: Cli): Promise<void> {
  const { group, to } = request;
  const look = async (): Promise<StatusReport> =>
    (await askRequest(options, cli.note, { kind: "status", linearizable: true }, "status")).status;
  const stateIn = ({ groups }: StatusReport) => groups.find((one) => one.group.id === group)?.group;
  const before = await look();
  // The cluster refuses an unknown group, with the names of the others.
  if (stateIn(before) !== undefined) await vouch(before, group, options, cli);
  const accepted = await askWrite(request, options, cli);
  const follow = async (epoch: typeof accepted.epoch, what: string): Promise<void> => {
    await followPlan({ group, what, to }, { ...accepted, epoch }, { ...options, wait: true }, cli);
  };
  if (accepted.epoch !== null) return follow(accepted.epoch, "switchover");
  // No plan was started. One that was waiting may have ended already.
  const { plan = null, mode } = stateIn(await look()) ?? {};
  const earlier = stateIn(before)?.plan;
  if (plan?.to === to && (plan.epoch !== earlier?.epoch || earlier.status === "running"))
    return follow(plan.epoch, plan.kind);
  printAccepted(accepted, options, cli);
  if (mode === "hold") cli.note(`${group} is still on hold. To let ${to} serve: pointsman resume ${group}`);
}

/** In a script, the flag itself is the confirmation. */
async function vouch(status: StatusReport, group: string, { json }: WaitOptions, cli: Cli): Promise<void> {
  const moving = status.groups.filter(
    (one) => one.group.id === group || one.together?.includes(group) === true,
  );
  const silent = [...new Set(moving.flatMap((one) => silentAgents(one, status)))];
  const strays = moving
    .flatMap(({ readiness }) => readiness.obstacles)
    .filter(({ code }) => code === "agent_stray");
  for (const message of new Set(strays.map((one) => one.message)))
    cli.note(`This covers a silent stray too: ${printable(message)}.`);
  const none = strays.length === 0 ? "none seems silent now" : "no other seems silent now";
  const now = silent.length === 0 ? none : `now: ${printable(listed(silent))}`;
  cli.note(
    `You vouch that the hosts of the silent agents (${now}) are powered off, and stay off until this command ends.`,
  );
  cli.note("A host that is only cut off, paused or hibernating could serve beside the new primary.");
  if (process.stdin.isTTY && !json && !(await confirmed("Are they powered off? [y/N] ")))
    throw calledOffError("nothing was changed");
}
