/** `pointsman takeover` in the simulator: the same requests, by an operator who confirms whatever is shown. */
import { siteId } from "../../src/core/base/ids.js";
import type { AdminResponse, Refusal } from "../../src/core/model/admin.js";
import type { TakeoverReport, TakeoverRequest } from "../../src/core/model/takeover.js";
import type { Process, World } from "../world.js";

const POLL_MS = 200;
const TIMEOUT_MS = 60_000;

export interface TakeoverCommand {
  readonly to: string;
  readonly despiteChecks?: boolean;
  /** The operator interrupts the command after this long. */
  readonly timeoutMs?: number;
  /** Called between the question and its answer. */
  readonly onAsked?: (report: TakeoverReport) => void;
}

/** Runs the world until the command ends. Null: the witness stopped answering, or the operator gave up. */
export function takeOver(
  world: World,
  at: Process,
  command: TakeoverCommand,
): TakeoverReport | Refusal | null {
  const { to, despiteChecks = false, timeoutMs = TIMEOUT_MS, onAsked } = command;
  let request: TakeoverRequest = { kind: "takeover", to: siteId(to), despiteChecks, by: "ann" };
  for (let waitedMs = 0; waitedMs < timeoutMs; waitedMs += POLL_MS) {
    const answers: AdminResponse[] = [];
    world.request(at, request, (answer) => answers.push(answer));
    world.run(POLL_MS);
    const [answer] = answers;
    if (answer?.kind !== "takeover") return answer?.kind === "refused" ? answer : null;
    if (answer.report.stage === "ended") return answer.report;
    if (answer.report.stage !== "ready") continue;
    onAsked?.(answer.report);
    request = { ...request, confirmed: answer.report.confirmation };
  }
  return null;
}
