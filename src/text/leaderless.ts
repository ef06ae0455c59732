/**
 * What a witness without a leader tells people. Its replicated state is old; only its own probes and what agents tell
 * it are current. It cannot tell a lost majority from its own isolation, so asking the others comes first. Pure.
 */

import type { GroupReport, StatusReport } from "../core/model/admin.js";
import type { Member } from "../core/model/members.js";
import { leaderProblem } from "./problems/cluster.js";
import { describeProblem } from "./problems/wording.js";
import { isElection, unservedOf } from "./service.js";
import { type Cell, columns } from "./table.js";
import { type Paint, printable } from "./terminal.js";
import { whyNotReady } from "./witness-health.js";
import { listed, span } from "./words.js";

export interface NextStep {
  /** A sentence without a full stop. */
  readonly text: string;
  readonly commands: readonly string[];
}

/** "w-b last heard from a leader 12 s ago". */
export function lastHeard({ witness, leaderContactAgeMs }: StatusReport): string {
  return leaderContactAgeMs === null
    ? `${witness} has not heard from a leader since it started`
    : `${witness} last heard from a leader ${span(leaderContactAgeMs)} ago`;
}

/** When the replicated state was last known to be current: "12 s ago". */
export function lastLed({ witness, raft, leaderContactAgeMs }: StatusReport): string {
  if (raft.outdated !== undefined) return "some time ago";
  return leaderContactAgeMs === null ? `before ${witness} started` : `${span(leaderContactAgeMs)} ago`;
}

/** What to do, in order. */
export function nextSteps(status: StatusReport): NextStep[] {
  const voters = status.members.flatMap(({ member }) => (member.role === "voter" ? [member] : []));
  const others = voters.filter(({ witness }) => witness !== status.witness);
  if (status.raft.outdated !== undefined) {
    const leader = others.find(({ witness }) => witness === status.raft.leader);
    const text = "Ask another witness, from here or with `sudo pointsman status` on its machine";
    return [{ text, commands: (leader === undefined ? others : [leader]).map(statusCommand) }];
  }
  if (isElection(status))
    return [{ text: "Wait a few seconds: this may be an ordinary election", commands: [] }];
  const { unheard = [] } = status;
  const heard = unheard.length === 0 ? [] : others.filter(({ witness }) => !unheard.includes(witness));
  if (2 * (heard.length + 1) > voters.length && heard.length > 0)
    return [
      {
        text: "Ask a witness that answers, from here or with `sudo pointsman status` on its machine",
        commands: heard.map(statusCommand),
      },
      { text: `Start ${listed(unheard)}, or repair the link from ${status.witness}`, commands: [] },
    ];
  const needed =
    voters.length === 0 ? "most of them" : `${Math.floor(voters.length / 2) + 1} of ${voters.length}`;
  const isOnFailsafe = status.groups.some(({ failsafe }) => failsafe?.state === "in_use");
  const caution = isOnFailsafe ? ". Do not stop an agent meanwhile" : "";
  return [
    {
      text: `Ask the other witnesses, in case only ${status.witness} is cut off; from here, or with \`sudo pointsman status\` on their machines`,
      commands: others.map(statusCommand),
    },
    {
      text: `Start the witnesses that are down (\`systemctl start pointsman@NAME\`), or repair the network: ${needed} must reach each other${caution}`,
      commands: [],
    },
    takeoverStep(status) ?? {
      text: "If they are lost for good, see docs/incidents/no-leader.md",
      commands: [],
    },
  ];
}

/** A wildcard address is useless in a command, so the host of the peer address replaces it. */
function statusCommand({ admin, peers: [peer = "HOST"] }: Member): string {
  const address = admin.replace(/^(0\.0\.0\.0|\[::\])(?=:)/, () => peer.replace(/:\d+$/, ""));
  return `pointsman status --address ${address}`;
}

/** Null unless a group is not served, and a site other than this witness's is down and serves no group. */
function takeoverStep(status: StatusReport): NextStep | null {
  const home = status.members.find(({ member }) => member.witness === status.witness)?.member.site;
  const alive = new Set([home]);
  for (const { group, ownProbes = [], failsafe, clients } of status.groups) {
    for (const { site, opinion } of ownProbes) if (opinion === "up") alive.add(site);
    if (failsafe?.state === "in_use" || clients?.state === "served") alive.add(group.ticket.site);
  }
  for (const report of status.groups) {
    const { group, ownProbes = [], failsafe } = report;
    const lost = ownProbes.flatMap(({ site, opinion }) =>
      opinion === "down" && !alive.has(site) ? [site] : [],
    );
    // A takeover moves no observed group.
    if (group.observed !== undefined || lost.length === 0 || unservedOf(report, status) === null) continue;
    const primary = group.ticket.site;
    // A primary that survives needs a takeover only if its agents have lost their lease.
    const survives = primary !== null && !lost.includes(primary);
    if (survives && (failsafe === undefined || failsafe.state === "in_use")) continue;
    const standby =
      ownProbes.find(({ opinion }) => opinion === "up") ?? ownProbes.find(({ site }) => site === home);
    const to = survives ? primary : standby?.site;
    if (to === undefined) continue;
    const sites = lost.length === 1 ? `site ${lost[0]} is` : `sites ${listed(lost)} are`;
    return {
      text: `Only if ${sites} really lost and powered off, run this on a surviving witness's machine (docs/incidents/no-leader.md#take-over)`,
      commands: [`sudo pointsman takeover --to ${to}`],
    };
  }
  return null;
}

/** The steps as a numbered list, with each command in a line of its own. */
export function renderNextSteps(status: StatusReport, paint: Paint): string[] {
  const lines = nextSteps(status).flatMap(({ text, commands }, at) => [
    `  ${at + 1}. ${text}${commands.length === 0 ? "." : ":"}`,
    ...commands.map((command) => `       ${paint.bold(command)}`),
  ]);
  return ["What to do", ...lines];
}

/** All that a witness with `raft.outdated` shows. It names no primary, because others know better. */
export function renderOutdated(report: StatusReport, paint: Paint): string {
  const status = printable(report);
  const faults = whyNotReady(status).filter(([code]) => code === "recovering" || code === "disk_stalled");
  return [
    paint.red(describeProblem(leaderProblem(status))),
    ...faults.map(([, message]) => paint.yellow(`! ${message}`)),
    "",
    ...renderNextSteps(status, paint),
  ].join("\n");
}

/** Each site's last verdict, beside what this witness's own probes say now. */
export function renderOwnProbes(
  { sites, ownProbes }: GroupReport,
  status: StatusReport,
  paint: Paint,
): string[] {
  const old = (text: string): Cell => ({ text, paint: paint.dim });
  const now = (site: string): Cell => {
    const { opinion = "unknown", text = "not reported" } = ownProbes?.find((one) => one.site === site) ?? {};
    if (opinion === "up") return { text: "up", paint: paint.green };
    return opinion === "down"
      ? { text: `DOWN: ${text}`, paint: paint.red }
      : { text: `${opinion}: ${text}`, paint: paint.yellow };
  };
  return columns([
    ["site", lastLed(status), `${status.witness} sees now`].map(old),
    ...sites.map(({ site, verdict }) => [site, old(`was ${verdict}`), now(site)]),
  ]);
}
