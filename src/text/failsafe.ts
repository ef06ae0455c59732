/** The state of the failsafe as text. Pure. */
import type { GroupReport, StatusReport } from "../core/model/admin.js";
import type { FailsafeStatus } from "../core/model/agents/failsafe-status.js";
import { isLed } from "./service.js";
import type { Paint } from "./terminal.js";

/** Above this number, the groups that serve on the failsafe are counted instead of named. */
const NAMED_MAX = 3;
/** An agent's report older than this may be out of date. Unit: ms. */
export const AGENT_OLD_MS = 2_000;

/** "b-1 answers (direct)", or the state and its reason. */
function formatFailsafe({ state, message }: FailsafeStatus): string {
  if (state === "available") return message;
  const name =
    state === "pending" ? "not yet" : state === "off" ? state : state.replace("_", " ").toUpperCase();
  return `${name}: ${message}`;
}

/** The group's line; none if agents do not fence it. */
export function failsafeLines({ failsafe }: GroupReport, status: StatusReport, paint: Paint): string[] {
  if (failsafe === undefined) return [];
  if (failsafe.state === "available" && !isLed(status))
    return [paint.yellow(`failsafe: no agent tells ${status.witness} that it is in use`)];
  const line = `failsafe: ${formatFailsafe(failsafe)}`;
  return [["available", "pending", "off"].includes(failsafe.state) ? line : paint.yellow(line)];
}

/** "a keeps serving shop with the consent of agent b-1"; null if no group depends on the failsafe. */
export function formatInUse(failsafes: readonly (FailsafeStatus | undefined)[]): string | null {
  const messages = failsafes.flatMap((one) => (one?.state === "in_use" ? [one.message] : []));
  if (messages.length === 0) return null;
  return messages.length > NAMED_MAX ? `${messages.length} groups keep being served` : messages.join("; ");
}
