/**
 * The announce step: notify everybody who is listed, side by side. Each is tried, whatever becomes of the others.
 *
 * A repeated attempt notifies only the subscribers that were missed; one at another witness notifies all, and the
 * idempotency key lets them notice.
 *
 * A switch that failed has no such step: the leader notifies subscribers as soon as it has ended.
 */

import type { AnnounceConfig } from "../../core/model/config.js";
import type { DataLoss } from "../../core/model/database/data.js";
import { lossClause } from "../../core/model/database/text.js";
import { planName } from "../../core/model/plan-text.js";
import type { StepOutcome } from "../../core/model/state.js";
import { postWebhook, showUrl } from "../../io/http/webhook.js";
import { pause } from "../../io/net/pause.js";
import { join, type Part } from "../../io/outcome.js";
import { runHook } from "../../kinds/hook.js";
import type { CompletedRoutes } from "../../kinds/routes/completed-routes.js";
import { describeStep, type StepContext, type StepDescription } from "../../kinds/step-context.js";

/** How the switch ended. */
type Result = "done" | "failed" | "rolled_back";

/** Attempts to report a failure to a recipient that does not answer, and the pause between them. */
const FAILURE_ATTEMPTS = 5;
const FAILURE_PAUSE_MS = 5000;

/** What a webhook receives: the facts, and how the plan went so far. */
export interface Announcement extends StepDescription {
  readonly result: Result;
  /** One sentence, under the name that chat services look for. */
  readonly text: string;
  readonly loss?: DataLoss;
  readonly steps: readonly {
    readonly step: string;
    readonly status: string;
    readonly attempts: number;
    /** Null while it has not ended. */
    readonly tookMs: number | null;
    readonly code: string | null;
    readonly message: string | null;
  }[];
}

/** Announces the plan's end. Never rejects. */
export async function announceStep(
  context: StepContext,
  completed: Pick<CompletedRoutes, "once">,
): Promise<StepOutcome> {
  const parts = context.group.announce.map(async (to): Promise<Part> => {
    const outcome = await completed.once(context.key, to, () => announceTo(to, context));
    return { name: nameOf(to), outcome };
  });
  return join(await Promise.all(parts));
}

/**
 * Notifies subscribers of the context's failed or undone plan; resolves with the ones that it missed.
 * Never rejects.
 */
export async function announceFailure(context: StepContext): Promise<Part[]> {
  const failuresByRecipient = context.group.announce
    .filter(({ failures }) => failures === true)
    .map(async (to): Promise<Part[]> => {
      for (let attempt = 1; ; attempt++) {
        const outcome = await announceTo(to, { ...context, key: { ...context.key, attempt } });
        if (outcome.kind === "done") return [];
        const isLast = attempt === FAILURE_ATTEMPTS || !outcome.retriable;
        if (!isLast) await pause(FAILURE_PAUSE_MS, context.signal);
        if (isLast || context.signal.aborted) return [{ name: nameOf(to), outcome }];
      }
    });
  return (await Promise.all(failuresByRecipient)).flat();
}

/** While the step of the plan runs, all before it went well. */
function resultOf({ plan: { status } }: StepContext): Result {
  return status === "running" ? "done" : status;
}

function nameOf(to: AnnounceConfig): string {
  return "url" in to ? `webhook ${showUrl(to.url)}` : `command ${to.hook.command[0] ?? ""}`;
}

function announceTo(to: AnnounceConfig, context: StepContext): Promise<StepOutcome> {
  if ("hook" in to) return runHook(to.hook, context, { result: resultOf(context), loss: context.plan.loss });
  const announcement = announce(context);
  return postWebhook({
    url: to.url,
    caFile: to.caFile,
    body: announcement,
    idempotencyKey: announcement.idempotencyKey,
    timeoutMs: Math.min(to.timeoutMs, context.deadlineMs),
    signal: context.signal,
  });
}

function announce(context: StepContext): Announcement {
  const { plan } = context;
  const facts = describeStep(context);
  const from = plan.from === null ? "" : ` from ${plan.from}`;
  const result = resultOf(context);
  const what =
    result === "done"
      ? `group ${facts.group} moved${from} to ${plan.to} (${planName(plan.kind)}): ${plan.reason}`
      : `${planName(plan.kind)} of group ${facts.group}${from} to ${plan.to} ${result === "failed" ? "FAILED" : "was undone"}: ${plan.endReason}`;
  return {
    ...facts,
    result,
    text: `${what}${lossClause(plan)} (cluster ${facts.cluster})`,
    ...(plan.loss && { loss: plan.loss }),
    steps: plan.steps
      .filter(({ step }) => step !== "announce")
      .map(({ step, status, attempt, begunAtMs, finishedAtMs, outcome }) => ({
        step,
        status,
        attempts: attempt,
        tookMs: begunAtMs === null || finishedAtMs === null ? null : finishedAtMs - begunAtMs,
        code: outcome?.code ?? null,
        message: outcome?.message ?? null,
      })),
  };
}
