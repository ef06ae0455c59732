/** Previews a switchover step by step: what each step runs, its maximum duration, and how long it took recently. */
import { isReadable } from "../../kinds/routes/exec/spec.js";
import type { SiteId } from "../base/ids.js";
import type { PlanPreview, StepPreview } from "../model/admin.js";
import { stopMsOf } from "../model/agents/lease.js";
import type { GroupConfig } from "../model/config.js";
import { DATA_STOP_MS } from "../model/database/data.js";
import { takenFrom } from "../model/group.js";
import { movesOf } from "../model/move.js";
import { fieldsOf } from "../model/old-records.js";
import { primaryChecks } from "../model/primary-checks.js";
import type { AuditRecord, GroupState, StepName } from "../model/state.js";
import { attemptsOf, deadlineMs, retryAtMs, stepsOf } from "./steps.js";

/** The number of recent runs of a step that are considered. */
const RUNS_MAX = 21;

/**
 * The steps of a switchover to `to` under the current configuration. `history`: the retained records, oldest first;
 * they supply the steps' durations if the group has no recorded moves.
 */
export function previewSteps(
  group: GroupConfig,
  state: GroupState,
  to: SiteId,
  history: readonly AuditRecord[],
): Pick<PlanPreview, "from" | "steps"> {
  const from = takenFrom(state.ticket, to);
  const runs = movesOf(state).flatMap((move) => move.steps.filter(({ status }) => status === "done"));
  const steps = stepsOf(group, "switchover", from, state.ticket).map((step): StepPreview => {
    const attempts = attemptsOf(group, step);
    const took =
      state.moves === undefined
        ? durations(history, group.id, step)
        : runs
            .filter((run) => run.step === step)
            .map((run) => (run.finishedAtMs ?? 0) - (run.begunAtMs ?? 0));
    took.sort((a, b) => a - b);
    return {
      step,
      what: describe(group, step, from, to),
      deadlineMs: deadlineMs(group, step),
      longestMs: Number.isFinite(attempts) ? longestMs(group, step, attempts) : null,
      usualMs: took[Math.floor(took.length / 2)] ?? null,
      runs: took.length,
    };
  });
  return { from, steps };
}

/** All attempts, each to its deadline, and the pauses between them. */
function longestMs(group: GroupConfig, step: StepName, attempts: number): number {
  let ms = attempts * deadlineMs(group, step);
  const record = { step, status: "failed", begunAtMs: 0, finishedAtMs: 0, by: null, outcome: null } as const;
  for (let attempt = 1; attempt < attempts; attempt++) ms += retryAtMs(group, { ...record, attempt });
  return ms;
}

/** The durations of the step's latest successful runs. */
function durations(history: readonly AuditRecord[], group: string, step: StepName): number[] {
  const own = history.filter((record) => record.group === group && record.step === step);
  const took = own.flatMap((record, i) => {
    const begun = own[i - 1];
    const isRun =
      record.kind === "step_finished" && begun?.kind === "step_begun" && begun.epoch === record.epoch;
    return isRun && fieldsOf(record).result === "done" ? [record.atMs - begun.atMs] : [];
  });
  return took.slice(-RUNS_MAX);
}

function describe(group: GroupConfig, step: StepName, from: SiteId | null, to: SiteId): string {
  const { drain, promote, fence, verify } = group;
  const runs = (command: readonly string[] | undefined): string =>
    command === undefined ? "" : `run ${command[0]}`;
  const ofData = (text: string): string => (group.data === undefined ? "" : text);
  switch (step) {
    case "precheck":
      return `check that a majority of the witnesses sees ${to} up${ofData(", and its database fit")}`;
    case "drain":
      return `let ${from} finish its work: ${runs(drain?.command) || "by its routes and agents"}${ofData(`; stop its database, and confirm that ${to} has every write`)}`;
    case "fence":
      return fence.kind === "exec"
        ? `keep ${from} from serving: ${runs(fence.hook.command)}`
        : `wait until the lease of ${from} has ended${stopMsOf(group) > DATA_STOP_MS ? ", and its services have stopped" : ""}`;
    case "promote":
      return `prepare ${to} to serve: ${runs(promote?.command) || "by its agents"}${ofData("; promote its database")}${stopMsOf(group) > DATA_STOP_MS ? "; start its services" : ""}`;
    case "route": {
      const routes = group.route.map((route) => `${route.kind}${"zone" in route ? ` ${route.zone}` : ""}`);
      return `send traffic to ${to}: ${routes.join(", ") || "by its agents"}`;
    }
    case "verify": {
      const isCold = primaryChecks(group).length > 0;
      const write = ofData("commit a test write; ");
      if (isCold && group.route.length === 0) return `${write}wait until the service passes its checks`;
      if (write !== "" && group.route.length === 0)
        return `commit a test write${verify.probe === undefined ? "" : ", and check the service"}`;
      const whom = verify.resolvers.length === 0 ? "" : ` and ${verify.resolvers.length} resolvers`;
      const reads = group.route
        .filter(isReadable)
        .map(({ read }) => `the value that ${read.command[0]} reads`);
      const isOnlyRead = reads.length > 0 && reads.length === group.route.length;
      const checked = isOnlyRead ? reads : [`the answers of the authoritative servers${whom}`, ...reads];
      return `${write}check ${checked.join(", and ")}${verify.probe === undefined && !isCold ? "" : ", and the service itself"}`;
    }
    case "announce":
      return `send ${group.announce.length} ${group.announce.length === 1 ? "notification" : "notifications"}`;
  }
}
