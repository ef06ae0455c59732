/** Problems as text, for tests of their wording. */
import type { GroupReport, StatusReport } from "../../src/core/model/admin.js";
import { clusterProblems } from "../../src/text/problems/cluster.js";
import { alarmsOf, groupProblems } from "../../src/text/problems/find.js";
import { describeProblem } from "../../src/text/problems/wording.js";

/** Nothing is known but the group's report. */
export const alone = (nowMs = 0) => ({ nowMs, witnesses: [], members: [], agentsOf: () => [] });

export const clusterWarnings = (status: StatusReport): string[] =>
  clusterProblems(status).map((one) => describeProblem(one, status.clusterTimeMs));

export const groupWarnings = (report: GroupReport): string[] =>
  groupProblems(report, alone()).map((one) => describeProblem(one));

export const groupFindings = (report: GroupReport, nowMs: number) =>
  alarmsOf(groupProblems(report, alone(nowMs))).map((one) => ({
    level: one.severity,
    text: describeProblem(one, nowMs),
  }));
