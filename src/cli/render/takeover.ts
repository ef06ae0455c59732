/** What `takeover` says before it asks, and when it has ended. */
import type { TakeoverReport } from "../../core/model/takeover.js";
import { columns, indent } from "../../text/table.js";
import type { Cli } from "../../text/terminal.js";
import { instant, listed, span } from "../../text/words.js";

type Screen = Pick<Cli, "paint">;

export function beforeTakeover(report: TakeoverReport, nowMs: number, { paint }: Screen): string[] {
  const { witness, hasTakenOver, answering, silent, knownUntilWallMs } = report;
  const off = whatMustBeOff(report);
  const groups = groupLines(report.groups.filter(({ stage }) => stage !== "done"));
  const known =
    knownUntilWallMs === null
      ? ""
      : `${instant(knownUntilWallMs)}, ${span(Math.max(0, nowMs - knownUntilWallMs))} ago`;
  const situation = hasTakenOver
    ? [`${witness} has taken over already. These groups are left:`]
    : [
        `${witness} cannot form a majority.${silent.length === 0 ? "" : ` No answer from ${listed(silent)}.`}${answering.length === 0 ? "" : ` It reaches ${listed(answering)}.`}`,
        `${witness} would become the only voting witness, and then:`,
      ];
  const risks = [
    ...(off === "" ? [] : [`SPLIT BRAIN, unless ${off}.`]),
    `A dead site and a cut link look the same from here. Keep the lost machines off until they can reach ${witness}, or they can serve beside the new primary.`,
    "Writes that had not reached the new primary are lost.",
    ...(hasTakenOver || known === ""
      ? []
      : [
          `Decisions that had not reached ${witness} are discarded. Its last record is from ${known}. Hosts that got an agent since then must be off too, unless they are named above.`,
        ]),
  ];
  return [
    ...situation,
    ...groups,
    "",
    paint.bold("What can go wrong:"),
    ...risks.map((risk) => `  - ${risk}`),
    "",
  ];
}

export function takeoverQuestion(report: TakeoverReport): string {
  const off = whatMustBeOff(report);
  return off === "" ? "Take over? [y/N] " : `Take over? Say yes only if ${off}. [y/N] `;
}

export function afterTakeover({ witness, groups }: TakeoverReport, { paint }: Screen): string[] {
  return [
    paint.bold(`${witness} has taken over.`),
    ...groupLines(groups),
    "",
    `Do not restart ${witness} now: it is the only voting witness.`,
    `Start the lost machines only once they can reach ${witness}. They then rejoin by themselves.`,
    "Keep a former primary's service stopped until you have rebuilt it as a standby, unless its group has `data` (docs/incidents/no-leader.md#after-a-takeover).",
  ];
}

/** Such as "site a is powered off"; empty if nothing has to be. */
function whatMustBeOff({ silent, confirmation: { sites, agents } }: TakeoverReport): string {
  const all = [
    ...sites.map((site) => `site ${site}`),
    ...agents.map((agent) => `the host of agent ${agent}`),
  ];
  const are = (names: readonly string[], state: string): string[] =>
    names.length === 0 ? [] : [`${listed(names)} ${names.length === 1 ? "is" : "are"} ${state}`];
  return [...are(all, "powered off"), ...are(silent, "not running")].join(", and ");
}

function groupLines(groups: TakeoverReport["groups"]): string[] {
  const rows = groups.map(({ group, stage, message }) => [
    group,
    stage === "blocked" ? `NOT MOVED: ${message}` : message,
  ]);
  return indent(columns(rows), 2);
}
