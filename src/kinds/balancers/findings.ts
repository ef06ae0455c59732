/**
 * The findings of a check travel as further lines in the message of an `ok` answer. Any other code would
 * make a witness refuse planned moves, even for a warning.
 */
import { FAULTS_MAX } from "../../core/model/status/readiness.js";
import { HOST_MESSAGE_MAX } from "../../io/limits/host.js";
import { oneLine } from "../../io/log/printable.js";
import { BALANCER_CODES, type BalancerFinding } from "./contract.js";

export function ineffective(message: string): BalancerFinding {
  return { code: "balancer_ineffective", message };
}

export function atRisk(message: string): BalancerFinding {
  return { code: "balancer_at_risk", message };
}

export function isWarning({ code }: BalancerFinding): boolean {
  return code === "balancer_at_risk";
}

/** Keeps as many as a witness reports, warnings last. */
export function formatFindings(findings: readonly BalancerFinding[]): string {
  return findings
    .toSorted((one, other) => Number(isWarning(one)) - Number(isWarning(other)))
    .slice(0, FAULTS_MAX)
    .map(({ code, message }) => `\n${code}: ${oneLine(message, HOST_MESSAGE_MAX / FAULTS_MAX)}`)
    .join("");
}

/** An unknown code, from a newer agent, becomes a warning. */
export function parseFindings(text: string): BalancerFinding[] {
  return [...text.matchAll(/\n(\w+): (.*)/g)].map(([, code = "", message = ""]) =>
    Object.hasOwn(BALANCER_CODES, code)
      ? { code: code as BalancerFinding["code"], message }
      : atRisk(message),
  );
}
