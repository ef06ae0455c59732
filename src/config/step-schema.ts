/** The keys that control the steps of a switch: hooks, fence, announcements and retries. */
import { z } from "zod";
import type { ExecHook } from "../kinds/routes/spec.js";
import { always, exactlyOne, report, shortOr } from "../schema/combine.js";
import { DEFAULTS } from "../schema/defaults.js";
import { describe, durationDefault, optional } from "../schema/describe.js";
import {
  command,
  contradiction,
  duration,
  filePath,
  flag,
  formatDuration,
  httpUrl,
  integer,
  timeLimit,
  word,
} from "../schema/values.js";

const hookOptions = {
  rehearse: optional(
    command,
    "A dry run of `exec` that you provide: it should change nothing, and fail if `exec` would fail. Every witness runs it in its [preflight checks](guides/hooks.md#dry-runs).",
  ),
  timeout: optional(
    timeLimit,
    "After this time the hook gets SIGTERM, and is killed with its children.",
    durationDefault(DEFAULTS.hookTimeoutMs),
  ),
};
export const hookSchema = z.strictObject({
  exec: describe(command, "The hook's command, run by the leader; install it on every witness."),
  ...hookOptions,
});

/** Only a command can be rehearsed. */
function rehearseNeedsExec(
  { exec, rehearse }: { readonly exec?: unknown; readonly rehearse?: unknown },
  context: z.RefinementCtx,
): void {
  if (exec !== undefined || rehearse === undefined) return;
  const refused = contradiction("belongs to exec", "Remove it: only a command can be rehearsed.");
  report(context, refused, ["rehearse"]);
}

/** What keeps the old site from serving: nothing, the site's agents, or a command that the leader runs. */
export const fenceSchema = shortOr(
  word(["none", "agent"]),
  z
    .strictObject({
      exec: optional(
        command,
        "The hook's command, run by the leader; install it on every witness. Write either `exec` or `agent`.",
      ),
      ...hookOptions,
      agent: optional(
        z.strictObject({
          requests: optional(
            timeLimit,
            "How long a [planned move](guides/planned-moves.md) waits for running requests, while the agents hold back new connections. The guided setup writes `2s`. Without it, the gate shuts on them.",
          ),
          drain: optional(timeLimit, "How long a switch waits for the agents' `drain` hooks."),
          promote: optional(
            timeLimit,
            "How long a switch waits for the agents' `promote` hooks, and for their services to start. With `stop`, the default is 60 s.",
          ),
          stop: optional(
            timeLimit,
            "How long the agents' [services](guides/services.md) may outlast the lease. A failover from a silent site takes this much longer.",
          ),
        }),
        "The long form of `fence: agent`, for agents with hooks or services, or that drain requests.",
      ),
    })
    .superRefine(exactlyOne(["exec", "agent"]), always)
    .superRefine(rehearseNeedsExec)
    .superRefine(({ agent, timeout }, context) => {
      if (agent === undefined || timeout === undefined) return;
      const remedy = "Write a timeout for each hook: { agent: { drain: 10s, promote: 30s } }.";
      report(context, contradiction("belongs to exec", remedy), ["timeout"]);
    }),
);

export const announceSchema = z
  .strictObject({
    webhook: optional(
      httpUrl,
      "Receives a [POST about the switch](reference/switches.md#announce). Write either `webhook` or `exec`.",
    ),
    caFile: optional(filePath, "With `webhook`: the CA certificates to trust (PEM), at every witness.", {
      defaultText: "the system's",
    }),
    exec: optional(command, "A command that runs like a [hook](guides/hooks.md)."),
    rehearse: hookOptions.rehearse,
    timeout: optional(timeLimit, "The time limit for one attempt.", {
      defaultText: `\`${formatDuration(DEFAULTS.webhookTimeoutMs)}\` for a webhook, \`${formatDuration(DEFAULTS.hookTimeoutMs)}\` for a command`,
    }),
    failures: optional(flag, "Also announce a switch that failed or was rolled back.", { default: false }),
  })
  .superRefine(exactlyOne(["webhook", "exec"]), always)
  .superRefine(rehearseNeedsExec)
  .superRefine(({ exec, caFile }, context) => {
    if (exec === undefined || caFile === undefined) return;
    const refused = contradiction(
      "belongs to webhook",
      "Remove it: a command decides for itself which certificates to trust.",
    );
    report(context, refused, ["caFile"]);
  });

export const retryShape = {
  limit: optional(integer(1, 100), "The number of attempts per step.", { default: DEFAULTS.retry.limit }),
  backoff: optional(
    duration({ maxMs: 3_600_000 }),
    "The pause before the second attempt; doubled each time.",
    durationDefault(DEFAULTS.retry.backoffMs),
  ),
  backoffMax: optional(
    duration({ maxMs: 3_600_000 }),
    "The longest pause. If omitted, it is at least `backoff`.",
    durationDefault(DEFAULTS.retry.backoffMaxMs),
  ),
};

const FROM_RETRY = { defaultText: "as in the group's `retry`" };

export const stepSchema = z
  .strictObject({
    deadline: optional(
      timeLimit,
      "The time limit for one attempt. Hooks and routes also have a `timeout`; the shorter applies.",
    ),
    limit: describe(retryShape.limit, "The number of attempts for this step.", FROM_RETRY),
    backoff: describe(
      retryShape.backoff,
      "The pause before the second attempt; doubled each time.",
      FROM_RETRY,
    ),
    backoffMax: describe(retryShape.backoffMax, "The longest pause.", FROM_RETRY),
    onFailure: optional(
      word(["retry", "skip", "rollback", "next", "wait"]),
      "[What to do](reference/switches.md#when-a-step-fails) when the last attempt has failed.",
      { defaultText: "depends on the step and the kind of switch" },
    ),
  })
  .optional();

export type AnnounceSection = z.output<typeof announceSchema>;
type HookSection = z.output<typeof hookSchema>;

/** A hook of a witness or an agent, with its default timeout. */
export function buildHook({ exec, rehearse, timeout }: HookSection): ExecHook {
  return {
    command: exec,
    ...(rehearse === undefined ? {} : { rehearse }),
    timeoutMs: timeout ?? DEFAULTS.hookTimeoutMs,
  };
}
