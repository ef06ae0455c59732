/** Ends a hold, but not into a failover that the person has not been told about. */
import type { Cli } from "../../text/terminal.js";
import { calledOffError } from "../exit-codes.js";
import { printAccepted } from "../render/accepted.js";
import { withClient } from "../request/ask.js";
import { confirmed } from "../request/confirm.js";
import type { ChangeOptions } from "../request/options.js";

export interface ResumeOptions extends ChangeOptions {
  readonly yes: boolean;
}

/** Without a terminal nobody could answer, so it only warns. */
export async function resume(group: string, options: ResumeOptions, cli: Cli): Promise<void> {
  const accepted = await withClient(options, cli.note, async (client) => {
    const { report, asOfIndex } = await client.explain({ group });
    const { code, withheld, message } = report.standing;
    const request = { kind: "resume", group, by: options.by } as const;
    if (code !== "hold_blocks" || withheld === undefined) return client.write(request);
    cli.note(`${cli.paint.yellow("warning:")} ${group} will fail over to ${withheld.to} at once: ${message}`);
    if (options.yes || !process.stdin.isTTY) return client.write(request);
    if (!(await confirmed("Resume, and fail over? [y/N] "))) throw calledOffError(`${group} stays on hold`);
    return client.write({ ...request, ifIndex: asOfIndex });
  });
  printAccepted(accepted, options, cli);
}
