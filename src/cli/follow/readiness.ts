/**
 * Requests a switchover. With `--wait`, retries after a temporary refusal: the site is up but not for long enough, it
 * lacks only its agents, or another switch of the group is still running.
 *
 * Meanwhile only the preview is polled, because each refusal of the switchover itself would add a log entry.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { WriteRequest } from "../../core/model/admin.js";
import type { RefusalCode } from "../../core/model/code.js";
import type { Deadline } from "../../io/net/deadline.js";
import type { AcceptedResponse } from "../../protocol/admin/wire.js";
import { type Cli, printable } from "../../text/terminal.js";
import { span } from "../../text/words.js";
import { CliError, EXIT } from "../exit-codes.js";
import { ask, expectKind } from "../request/ask.js";
import type { WaitOptions } from "../request/options.js";
import { askWrite } from "../request/write.js";

type Switchover = Extract<WriteRequest, { readonly kind: "switchover" }>;

/** Refusals that may be temporary. */
const WAITED_FOR: ReadonlySet<string> = new Set<RefusalCode>(["not_eligible", "plan_running"]);
const POLL_MS = 500;

/** Retries until the switchover is accepted or `deadline` passes; throws `CliError` on a permanent refusal. */
export async function askWhenReady(
  request: Switchover,
  options: WaitOptions,
  deadline: Deadline,
  cli: Cli,
): Promise<AcceptedResponse> {
  if (!options.wait) return askWrite(request, options, cli);
  const shown = new Set<string>();
  let unexplained = "";
  for (;;) {
    const patience = Math.min(options.patience, deadline.leftMs);
    const timeout = Math.max(1, Math.min(options.timeout, deadline.leftMs));
    const refusal = await askWrite(request, { ...options, patience, timeout }, cli).catch(
      (error: unknown) => {
        if (error instanceof CliError && WAITED_FOR.has(error.code)) return error;
        throw error;
      },
    );
    if (!(refusal instanceof CliError)) return refusal;
    let obstacle = await look(request, options, deadline);
    // A follower's preview misses problems that only the leader has; a repeated refusal shows that they persist.
    if (obstacle === "lasting" || (obstacle === "none" && refusal.message === unexplained)) throw refusal;
    unexplained = obstacle === "none" ? refusal.message : "";
    if (obstacle === "passing" && !shown.has(refusal.code)) {
      cli.note(printable(`not yet: ${refusal.message}. Trying for up to ${span(deadline.leftMs)}`));
      shown.add(refusal.code);
    }
    do {
      await sleep(Math.min(POLL_MS, deadline.leftMs));
      if (deadline.leftMs === 0) {
        const message = `${refusal.message}; that was still so after ${span(options.waitTimeout)} (--wait-timeout)`;
        throw new CliError(refusal.exit, refusal.code, message, refusal.facts);
      }
      obstacle = await look(request, options, deadline);
    } while (obstacle === "passing");
    // The obstacle is gone or has changed; the cluster's answer will tell.
  }
}

/** What currently blocks the switchover. */
async function look(
  { group, to, despiteChecks }: Switchover,
  options: WaitOptions,
  deadline: Deadline,
): Promise<"none" | "passing" | "lasting"> {
  const timeout = Math.max(1, Math.min(options.timeout, deadline.leftMs));
  try {
    const { answer } = await ask(
      { ...options, timeout },
      () => undefined,
      (connection, limit) => connection.request({ kind: "plan", group, to }, limit.leftMs),
    );
    const { refusal } = expectKind(answer, "plan").preview;
    if (refusal === null) return "none";
    // The preview knows nothing of --despite-checks, and names it when nothing else is in the way.
    if (refusal.remedy === "despite_checks" && despiteChecks === true) return "none";
    return (refusal.remedy ?? "wait") === "wait" ? "passing" : "lasting";
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    return error.exit === EXIT.unreachable && error.code !== "admin_failed" ? "passing" : "lasting";
  }
}
