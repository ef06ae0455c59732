/**
 * Compares what `status` says about clients with a test's own client. The harnesses call it whenever they have waited
 * for a settled state, so a wrong word fails whichever test brings it about.
 */
import type { GroupReport, StatusReport } from "../../src/core/model/admin.js";
import { type UntilOptions, until } from "./until.js";

export type Outcome = "served" | "refused";

export interface Comparison {
  readonly groups: readonly string[];
  /** How to ask each witness, by name. Leave out those of older releases, and those that are off or cut off. */
  readonly witnesses: Readonly<Record<string, () => Promise<Pick<StatusReport, "groups">>>>;
  /** Whether an attempt that begins now is served. Rejects if the client itself gives no result. */
  readonly isServed: () => Promise<boolean>;
  /** True: the service also runs before its group is added, or after it has left. */
  readonly mayLackGroups?: boolean;
}

/** A witness may lack the evidence of an outage, but not that of service in a settled cluster. */
const TRUE_WORDS: Readonly<Record<Outcome, readonly string[]>> = {
  served: ["served"],
  refused: ["not_served", "unknown"],
};

/** Waits until the client has that outcome, and every witness agrees with it at the same time. */
export async function expectTrueStatus(
  outcome: Outcome,
  { groups, witnesses, isServed, mayLackGroups = false }: Comparison,
  options: UntilOptions = {},
): Promise<void> {
  const objection = (group: string, report: GroupReport | undefined): string | null => {
    if (report === undefined) return mayLackGroups ? null : `knows no group ${group}`;
    const { clients, fence, data } = report;
    if (clients === undefined)
      return fence === "agent" || data !== undefined ? `says nothing about the clients of ${group}` : null;
    if (TRUE_WORDS[outcome].includes(clients.state)) return null;
    return `says ${clients.state} for ${group}: ${clients.message}`;
  };
  const objectionsOf = async ([name, ask]: [string, Comparison["witnesses"][string]]): Promise<string[]> => {
    try {
      const reports = new Map((await ask()).groups.map((report) => [report.group.id, report]));
      return groups.flatMap((id) => objection(id, reports.get(id)) ?? []).map((text) => `${name} ${text}`);
    } catch (error) {
      return [`${name} gives no status: ${error}`];
    }
  };
  const agrees = async (): Promise<true> => {
    const [wasServed, ...byWitness] = await Promise.all([
      isServed(),
      ...Object.entries(witnesses).map(objectionsOf),
    ]);
    const seen: Outcome = wasServed ? "served" : "refused";
    const objections = byWitness.flat();
    if (seen === outcome && objections.length === 0) return true;
    throw new Error([`the client is ${seen}`, ...objections].join("; "));
  };
  await until(`the client is ${outcome}, and the status agrees`, agrees, { everyMs: 250, ...options });
}
