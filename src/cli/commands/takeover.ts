/** `pointsman takeover --to SITE`: carry on without a lost majority of the witnesses, and move the groups. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Command, Option } from "commander";
import { siteId } from "../../core/base/ids.js";
import type { AdminResponse } from "../../core/model/admin.js";
import type { TakeoverReport, TakeoverRequest } from "../../core/model/takeover.js";
import { Deadline } from "../../io/net/deadline.js";
import { type Cli, printable } from "../../text/terminal.js";
import { plural } from "../../text/words.js";
import { CliError, calledOffError, EXIT } from "../exit-codes.js";
import { afterTakeover, beforeTakeover, takeoverQuestion } from "../render/takeover.js";
import { ask, askRequest, expectKind } from "../request/ask.js";
import { confirmed } from "../request/confirm.js";
import {
  type ClientOptions,
  parseDuration,
  parseName,
  withBy,
  withClientOptions,
} from "../request/options.js";

interface TakeoverOptions extends ClientOptions {
  readonly to: string;
  readonly by: string;
  readonly primaryOff?: true;
  readonly despiteChecks?: true;
  readonly waitTimeout: number;
}

/** Pause between two requests. Unit: ms. */
const POLL_MS = 200;
const UNFINISHED = "Keep the old site off, and repeat the command at the same witness";

export function registerTakeover(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("takeover")
    .description("when most witnesses are lost: carry on with a surviving one, and move the groups to a site")
    .requiredOption("--to <site>", "site that becomes primary", parseName)
    .option(
      "--primary-off",
      "do not ask. You vouch that the silent sites and witnesses are powered off (not cut off, paused or hibernating) and stay off until they can reach this witness",
    )
    .option(
      "--despite-checks",
      "move even if the site fails a promotion check. You accept the risk of losing data",
    )
    .addOption(
      new Option("--wait-timeout <duration>", "stop waiting after this time; running switches continue")
        .argParser(parseDuration)
        .default(300_000, "5m"),
    );
  withClientOptions(withBy(command, user)).action((options: TakeoverOptions) => takeOver(options, cli));
}

async function takeOver(given: TakeoverOptions, cli: Cli): Promise<void> {
  const { to, by, despiteChecks, json } = given;
  const request: TakeoverRequest = {
    kind: "takeover",
    to: siteId(to),
    by,
    ...(despiteChecks && { despiteChecks }),
  };
  const first = await ask<AdminResponse>(given, cli.note, (witness, { leftMs }) =>
    witness.request(request, leftMs),
  );
  // Only one witness may take over.
  const options = { ...given, address: [first.address] };
  const { witness, stage } = printable(expectKind(first.answer, "takeover").report);
  if (stage === "calling") cli.note(`${witness} is calling the other witnesses and the agents…`);
  const before = await repeatUntil("ready", request, options, cli);
  for (const line of beforeTakeover(before, Date.now(), cli)) (json ? cli.note : cli.out)(line);
  await vouch(before, options);
  cli.note(`${witness} is taking over…`);
  const confirmedRequest = { ...request, confirmed: before.confirmation };
  const after = await repeatUntil("ended", confirmedRequest, options, cli).catch((error: unknown) => {
    if (!(error instanceof CliError) || error.exit !== EXIT.unreachable) throw error;
    throw new CliError(
      EXIT.unknown,
      "unknown_outcome",
      `${witness} stopped answering, and may have taken over. ${UNFINISHED}`,
    );
  });
  if (!json) cli.out(afterTakeover(after, cli).join("\n"));
  const blocked = after.groups.filter((group) => group.stage !== "done").length;
  if (blocked === 0) return json ? cli.json(after) : undefined;
  const message = `${witness} has taken over, but left ${plural(blocked, "group")} on hold; agents let no traffic in for such a group`;
  throw new CliError(EXIT.unfinished, "plan_failed", message, { groups: after.groups });
}

async function vouch(report: TakeoverReport, { primaryOff, json }: TakeoverOptions): Promise<void> {
  if (primaryOff === true) return;
  if (!process.stdin.isTTY || json)
    throw calledOffError("nothing was changed. To confirm without a terminal, add --primary-off", { report });
  if (!(await confirmed(takeoverQuestion(report)))) throw calledOffError("nothing was changed");
}

/** Repeats the request until the report has that stage, and prints what running groups are doing. */
async function repeatUntil(
  stage: TakeoverReport["stage"],
  request: TakeoverRequest,
  options: TakeoverOptions,
  cli: Cli,
): Promise<TakeoverReport> {
  const deadline = Deadline.in(options.waitTimeout);
  const printed = new Map<string, string>();
  while (deadline.leftMs > 0 && !cli.interrupted.aborted) {
    const report = printable((await askRequest(options, cli.note, request, "takeover")).report);
    if (report.stage === stage) return report;
    for (const { group, message } of report.groups.filter((one) => one.stage === "running")) {
      if (printed.get(group) !== message) cli.note(`${group}: ${message}`);
      printed.set(group, message);
    }
    await sleep(POLL_MS);
  }
  if (request.confirmed === undefined) throw calledOffError("stopped waiting; nothing was changed");
  throw new CliError(
    EXIT.unknown,
    "still_running",
    `stopped waiting, and the takeover is not complete. ${UNFINISHED}`,
  );
}
