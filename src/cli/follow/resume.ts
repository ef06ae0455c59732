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

export async function resume(group: string, options: ResumeOptions, cli: Cli): Promise<void> {
  const mayAsk = !options.yes && process.stdin.isTTY;
  const accepted = await withClient(options, cli.note, async (client) => {
    // A script is only warned, and its write may outlast a failure that the read does not.
    const seen = await client.explain({ group }).catch((error) => (mayAsk ? Promise.reject(error) : null));
    const request = { kind: "resume", group, by: options.by } as const;
    const { code, withheld, message } = seen?.report.standing ?? {};
    if (seen === null || code !== "hold_blocks" || withheld === undefined) return client.write(request);
    cli.note(`${cli.paint.yellow("warning:")} ${group} will fail over to ${withheld.to} at once: ${message}`);
    if (!mayAsk) return client.write(request);
    if (!(await confirmed("Resume, and fail over? [y/N] "))) throw calledOffError(`${group} stays on hold`);
    return client.write({ ...request, ifIndex: seen.asOfIndex });
  });
  printAccepted(accepted, options, cli);
}
