/**
 * Waits for a switch to end.
 *
 * It polls the status instead of using a stream. Each response is complete, so the wait survives the loss of the leader
 * or of the witness being polled. If a later plan replaced ours between two polls, the result comes from our plan's
 * closing record in the history.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { Epoch } from "../core/base/ids.js";
import { lossClause } from "../core/model/database/text.js";
import type { AuditKind, Plan } from "../core/model/state.js";
import { describeOutage } from "../core/model/status/move-outage.js";
import { Deadline } from "../io/net/deadline.js";
import type { AcceptedResponse } from "../protocol/admin/wire.js";
import { hasUnrecognized } from "../protocol/protobuf/unrecognized.js";
import { span } from "../text/words.js";
import { ask, cutOff, expectKind } from "./ask.js";
import { AdminError, usage } from "./error.js";
import { duration, type Settings } from "./settings.js";

export interface WaitOptions {
  /** After this time the wait fails with `still_running`; the switch continues. Default: 300 000. */
  readonly timeoutMs?: number;
  /** Called with the plan and its steps at each poll, about three times a second. `nowMs` is cluster time. */
  readonly onProgress?: (plan: Plan, nowMs: number) => void;
}

/** How a switch ended. */
export interface SwitchResult {
  /** True: all steps are done, and the new site is primary. False: it failed, or was rolled back. */
  readonly reached: boolean;
  readonly message: string;
  /** Null if a later plan has replaced it. */
  readonly plan: Plan | null;
  /** The group was on hold when the switch ended. */
  readonly isHeld: boolean;
}

const POLL_INTERVAL_MS = 300;
/** Records that close a plan. */
const CLOSING: ReadonlySet<AuditKind> = new Set<AuditKind>(["plan_done", "plan_failed", "plan_rolled_back"]);

/** The state of the plan at one poll. */
type Poll =
  | { readonly kind: "waiting"; readonly plan: Plan | null; readonly nowMs: number }
  | { readonly kind: "ended"; readonly plan: Plan; readonly nowMs: number; readonly isHeld: boolean }
  /** A later plan has replaced it; `closing` holds the records that say how ours ended. */
  | { readonly kind: "replaced"; readonly reached: boolean; readonly closing: readonly string[] };

/** Throws `AdminError` `still_running` on timeout. */
export async function waitForSwitch(
  settings: Settings,
  group: string,
  { index, epoch }: AcceptedResponse,
  { timeoutMs = 300_000, onProgress }: WaitOptions,
): Promise<SwitchResult> {
  if (typeof epoch !== "number")
    throw usage("no switch was started: give the answer of switchover or approve");
  const deadline = Deadline.in(duration("timeoutMs", timeoutMs));
  let isUnreachable = false;
  while (deadline.leftMs > 0) {
    const timeout = Math.min(settings.timeout, deadline.leftMs);
    const poll = await pollPlan(group, epoch, index, { ...settings, timeout }).catch((error: unknown) => {
      if (!(error instanceof AdminError) || error.kind !== "unreachable") throw error;
      // The plan continues without us, so one note is enough.
      if (!isUnreachable) settings.note(`${error.message}. The switch continues; retrying`);
      isUnreachable = true;
      return null;
    });
    if (poll !== null) {
      isUnreachable = false;
      if (poll.kind === "replaced") {
        const message = poll.closing.join("; ") || "a later plan replaced it";
        return { reached: poll.reached, message, plan: null, isHeld: false };
      }
      if (poll.plan !== null) onProgress?.(poll.plan, poll.nowMs);
      if (poll.kind === "ended") return resultOf(poll.plan, poll.isHeld);
    }
    await sleep(POLL_INTERVAL_MS);
  }
  const message = `the switch of ${group} has not ended after ${span(timeoutMs)}, and goes on`;
  throw new AdminError("unknown", "still_running", message, { index, epoch });
}

/** Appends the duration only on success: after a failure's reason it would read as part of the reason. */
function resultOf(plan: Plan, isHeld: boolean): SwitchResult {
  const reached = plan.status === "done";
  const took = plan.endedAtMs === null ? "" : ` in ${span(plan.endedAtMs - plan.startedAtMs)}`;
  const message = reached ? `all steps are done${took}` : (plan.endReason ?? `the plan ${plan.status}`);
  const outage = plan.outage === undefined ? "" : `; ${describeOutage(plan.outage)}`;
  return { reached, message: message + outage + lossClause(plan), plan, isHeld };
}

async function pollPlan(group: string, epoch: Epoch, decidedAt: number, options: Settings): Promise<Poll> {
  const { answer } = await ask<Poll>({ ...options, note: () => undefined }, async (connection, deadline) => {
    const response = await connection.request(
      { kind: "status", linearizable: false, filter: { groups: [group] } },
      deadline.leftMs,
    );
    if (response.kind === "refused") return response;
    const { status } = expectKind(response, "status");
    const nowMs = status.clusterTimeMs;
    if (status.raft.applied < decidedAt && status.raft.leader === null) return cutOff(status.witness);
    const state = status.groups.find((candidate) => candidate.group.id === group)?.group;
    // A follower may not have applied the decision yet.
    if (status.raft.applied < decidedAt || state === undefined || state.lastEpoch < epoch) {
      return { kind: "waiting", plan: null, nowMs };
    }
    const { plan } = state;
    if (plan !== null && plan.epoch === epoch) {
      const isRunning = hasUnrecognized(plan.status) ? plan.endedAtMs === null : plan.status === "running";
      if (isRunning) return { kind: "waiting", plan, nowMs };
      return { kind: "ended", plan, nowMs, isHeld: state.mode === "hold" };
    }
    const page = await connection.history(
      { group, since: { index: decidedAt - 1, seq: null }, limit: 2000 },
      deadline.leftMs,
    );
    if (!("records" in page)) return page;
    const closing = page.records.filter((record) => CLOSING.has(record.kind) && record.epoch === epoch);
    // A grant is not enough: a plan that failed at a later step had one too, and its rollback may be unfinished.
    return {
      kind: "replaced",
      reached: closing.some((record) => record.kind === "plan_done"),
      closing: closing.map((record) => record.message),
    };
  });
  return answer;
}
