/**
 * Follows a plan to its end: prints each step, and ends the command by the plan's result.
 *
 * Waiting reads the status again and again rather than a stream: each answer is complete, so it goes on
 * through the loss of the leader or of the witness that is asked. A plan that was replaced by a later one
 * between two looks is judged by its own closing record in the history.
 */
import { type Command, Option } from "commander";
import type { Epoch } from "../../core/base/ids.js";
import type { AuditKind, Plan } from "../../core/model/state.js";
import type { AcceptedResponse } from "../../drivers/admin/wire.js";
import { CliError, EXIT } from "../exit-codes.js";
import { printAccepted } from "../render/accepted.js";
import { span } from "../render/format.js";
import { renderStep, stepTrouble } from "../render/plan.js";
import { ask, cutOff, expectKind } from "../request/ask.js";
import { parseDuration, type WriteOptions } from "../request/options.js";
import { type Cli, printable } from "../terminal.js";

/** Options of a verb that begins a plan. */
export interface PlanOptions extends WriteOptions {
  readonly wait: boolean;
  readonly waitTimeout: number;
}

const LOOK_EVERY_MS = 300;
/** Records that close a plan. */
const CLOSING: ReadonlySet<AuditKind> = new Set<AuditKind>(["plan_done", "plan_failed", "plan_rolled_back"]);

/** Adds `--wait` and `--wait-timeout`. */
export function withWaiting(command: Command): Command {
  return command
    .option("--wait", "wait until the switch ends, print each step, and exit by the result", false)
    .addOption(
      new Option("--wait-timeout <duration>", "with --wait: stop waiting after this time; the switch goes on")
        .argParser(parseDuration)
        .default(300_000, "5m"),
    );
}

/** What was asked for. `to`: null when the cluster chose the site. */
export interface Asked {
  readonly group: string;
  readonly what: string;
  readonly to: string | null;
}

/** Prints that the plan is decided, and with `--wait` each step until it ends. */
export async function followPlan(
  asked: Asked,
  accepted: AcceptedResponse,
  options: PlanOptions,
  cli: Cli,
): Promise<void> {
  if (!options.wait) {
    printAccepted(accepted, options, cli);
    cli.note(`The switch goes on by itself. To follow it: pointsman watch ${asked.group}`);
    return;
  }
  if (!options.json) printAccepted(accepted, options, cli);
  printResult(asked, await waitForPlan(asked, accepted, options, cli), accepted, options, cli);
}

/** What is known of the plan at one look. */
type Look =
  | { readonly kind: "waiting"; readonly plan: Plan | null; readonly nowMs: number }
  | { readonly kind: "ended"; readonly plan: Plan; readonly nowMs: number; readonly isHeld: boolean }
  /** A later plan stands in its place; `closing` are the records that say how ours ended. */
  | { readonly kind: "replaced"; readonly reached: boolean; readonly closing: readonly string[] };

/** How a plan ended. `plan`: null when a later one stands in its place. */
interface Result {
  readonly reached: boolean;
  readonly message: string;
  readonly plan: Plan | null;
}

async function waitForPlan(
  { group, what }: Asked,
  { index, epoch }: AcceptedResponse,
  options: PlanOptions,
  cli: Cli,
): Promise<Result> {
  if (epoch === null)
    throw new CliError(EXIT.internal, "internal", "the switch was accepted without an epoch");
  const endAt = Date.now() + options.waitTimeout;
  const lastReported = new Map<string, string>();
  let isUnreachable = false;
  while (Date.now() < endAt) {
    const timeout = Math.min(options.timeout, endAt - Date.now());
    const look = await lookAtPlan(group, epoch, index, { ...options, timeout }).catch((error: unknown) => {
      if (!(error instanceof CliError) || error.exit !== EXIT.unreachable) throw error;
      // The plan goes on without us: one note is enough.
      if (!isUnreachable) cli.note(`${error.message}. The switch goes on meanwhile; asking again`);
      isUnreachable = true;
      return null;
    });
    if (look !== null) {
      isUnreachable = false;
      if (look.kind === "replaced") {
        const message = look.closing.join("; ") || "a later plan took its place";
        return { reached: look.reached, message, plan: null };
      }
      if (look.plan !== null && !options.json) printSteps(look.plan, look.nowMs, lastReported, cli);
      if (look.kind === "ended") {
        if (look.isHeld)
          cli.note(`${group} is still on hold. To allow automatic switches again: pointsman resume ${group}`);
        return resultOf(look.plan);
      }
    }
    await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS));
  }
  throw new CliError(
    EXIT.unknown,
    "still_running",
    `the ${what} (epoch ${epoch}) has not ended after ${span(options.waitTimeout)}, and goes on. To follow it: pointsman watch ${group}`,
    { index, epoch },
  );
}

/** How long it took stands behind a success; behind the reason of a failure it would read as part of it. */
function resultOf(plan: Plan): Result {
  const reached = plan.status === "done";
  const took = plan.endedAtMs === null ? "" : ` in ${span(plan.endedAtMs - plan.startedAtMs)}`;
  const message = reached ? `all steps are done${took}` : (plan.endReason ?? `the plan ${plan.status}`);
  return { reached, message, plan };
}

async function lookAtPlan(
  group: string,
  epoch: Epoch,
  decidedAt: number,
  options: PlanOptions,
): Promise<Look> {
  const { answer } = await ask<Look>(
    options,
    () => undefined,
    async (connection, deadline) => {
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
        if (plan.status === "running") return { kind: "waiting", plan, nowMs };
        return { kind: "ended", plan, nowMs, isHeld: state.mode === "hold" };
      }
      const page = await connection.history(
        { group, since: { index: decidedAt - 1, seq: null }, limit: 2000 },
        deadline.leftMs,
      );
      if (!("records" in page)) return page;
      const closing = page.records.filter((record) => CLOSING.has(record.kind) && record.epoch === epoch);
      // A grant is not enough: a plan that failed at a later step had one too, and its rollback may not be through yet.
      return {
        kind: "replaced",
        reached: closing.some((record) => record.kind === "plan_done"),
        closing: closing.map((record) => record.message),
      };
    },
  );
  return answer;
}

/** Prints the steps whose state has changed since they were last printed. */
function printSteps(plan: Plan, nowMs: number, lastReported: Map<string, string>, cli: Cli): void {
  for (const step of plan.steps) {
    if (step.status === "pending") continue;
    const state = `${step.status} ${step.attempt}`;
    if (lastReported.get(step.step) === state) continue;
    lastReported.set(step.step, state);
    const line = renderStep(step, nowMs, cli.paint);
    const trouble = stepTrouble(printable(step));
    cli.out(`  ${line}`);
    if (trouble !== null) cli.out(`    ${cli.paint.red(trouble)}`);
  }
}

/** Prints a plan that reached its site; throws `CliError` for any other. */
function printResult(
  { what, to }: Asked,
  { reached, message, plan }: Result,
  { index, epoch }: AcceptedResponse,
  { json }: PlanOptions,
  cli: Cli,
): void {
  const site = to ?? plan?.to ?? "the proposed site";
  if (!reached) {
    const facts = { index, epoch, plan };
    throw new CliError(
      EXIT.unfinished,
      "plan_failed",
      `the ${what} did not reach ${site}: ${message}`,
      facts,
    );
  }
  if (json) cli.json({ index, epoch, message, plan });
  else cli.out(`${site} is primary: ${printable(message)}`);
}
