/**
 * An operator who does only what the status says. Remedies are found in the messages that people read, so a message
 * that names none, or one that does not help, leaves the group not ready and fails the run.
 */

import { siteId } from "../../src/core/base/ids.js";
import type { GroupReport, StatusReport } from "../../src/core/model/admin.js";
import type { Host } from "../hosts/host.js";
import type { Operator } from "./operator.js";

type Remedy = (operator: Operator, found: RegExpExecArray, group: string) => void;

const BY = { by: "ben", reason: "" };

/** Every remedy whose pattern is in a message is used. */
const REMEDIES: readonly (readonly [RegExp, Remedy])[] = [
  [
    /agent (\S+) runs on two machines: the one at (\S+) gets no lease/g,
    (operator, [, agent, copy]) => dropCopy(operator, agent, copy),
  ],
  [
    /agent (\S+) reports from a new machine.*?`pointsman rejoin (\S+) --site (\w) --accept-host (\S+?)`/g,
    (operator, [, agent, group = "", site = "", acceptHost = ""]) => {
      if (operator.machineOf(agent ?? "")?.machine !== acceptHost) dropCopy(operator, agent, acceptHost);
      else operator.ask({ kind: "rejoin", group, site: siteId(site), acceptHost, by: BY.by });
    },
  ],
  [
    /agent ([^\s,]+)[^:]*a cluster that was replaced[^:]*: stop the agent and start it again/g,
    (operator, [, agent]) => stopAndStart(operator, agent),
  ],
  [
    /stop and start agents? ([^(]+) \(/g,
    (operator, [, agents = ""]) => stopAndStart(operator, ...agents.split(", ")),
  ],
  [
    /agent (\S+), at \S+, is not in the configuration.*: add it .* or stop it/g,
    (operator, [, agent]) => reconcile(operator, agent),
  ],
  [
    /agent (\S+) has (?:never reported|not reported for)/g,
    (operator, [, agent]) => reconcile(operator, agent),
  ],
  [
    /(?:start|nothing is heard from) agents? ([\w-]+(?:, [\w-]+)*)/g,
    (operator, [, agents = ""]) => reconcile(operator, ...agents.split(", ")),
  ],
  [
    /nothing is heard from (.+?), which .*: start it, or remove it/g,
    (operator, [, agents = ""]) => reconcile(operator, ...agents.split(/, | and /)),
  ],
  [
    /start its agents \((.*?)\), or take them out/g,
    (operator, [, agents = ""]) => reconcile(operator, ...agents.split(/, | and /)),
  ],
  [
    /`pointsman switchover (\S+) --to (\w) --primary-off`/g,
    (operator, [, group = "", to = ""]) => void operator.switchover(group, to, { primaryOff: true }),
  ],
  [
    /`pointsman switchover (\S+) --to (\w) (?:--primary-down )?--despite-checks`/g,
    (operator, [, group = "", to = ""]) => force(operator, group, to),
  ],
  [
    /its host has left (\S+): bring it back/g,
    ({ machines }, [, group = ""]) => {
      for (const host of machines) host.departures.forget([group]);
    },
  ],
  [/check which site serves, and name it/g, (operator, _, group) => nameServing(operator, group)],
  [/name the site that has your data/g, (operator, _, group) => nameSource(operator, group)],
  [
    /somebody else has changed|no configuration that is known|the record is from a later switch/gi,
    (operator, _, group) => operator.scene.world.outside.deleteName(group),
  ],
  [
    /`pointsman resume ?(\S*)`|[Tt]hen resume|and resume/g,
    (operator, [, named], group) => resume(operator, named || group),
  ],
  [
    /start the database (?:and the agent )?at (\w)/g,
    (operator, [, site], group) => startDatabaseAt(operator, group, site),
  ],
  [
    /Restore what one of them lacks|its database is not running: start it/g,
    (operator, _, group) => startDatabases(operator, group),
  ],
  [
    /`pointsman approve (\S+?)[ `]/g,
    (operator, [, group = ""]) => void operator.ask({ kind: "approve", group, to: null, ...BY }),
  ],
  [
    /`pointsman rejoin (\S+) .*?--site (\w).*?--discard/g,
    (operator, [, group = "", site = ""]) =>
      void operator.ask({ kind: "rejoin", group, site: siteId(site), discard: true, by: BY.by }),
  ],
  [
    /`pointsman rejoin (\S+) --site (\w) --accept-restore`/g,
    (operator, [, group = "", site = ""]) =>
      void operator.ask({ kind: "rejoin", group, site: siteId(site), acceptRestore: true, by: BY.by }),
  ],
];

/** All that the status says about a group. */
export function wordsOf({ readiness, standing, failsafe, group, clients }: GroupReport): string[] {
  const { obstacles = [], warnings = [] } = readiness ?? {};
  const lines = [...obstacles, ...warnings, standing].map(({ message }) => message);
  return [...lines, failsafe?.message ?? "", group.holdReason ?? "", clients?.message ?? ""];
}

export function statusOf(operator: Operator): StatusReport | null {
  const answer = operator.ask({ kind: "status", linearizable: false });
  return answer?.kind === "status" ? answer.status : null;
}

/** Uses each remedy once; with `only`, those whose text matches it. */
export function followRemedies(operator: Operator, report: GroupReport, only: RegExp = /./): void {
  // The command line adds this to a proposal.
  const approval = report.group.proposal === null ? [] : [`\`pointsman approve ${report.group.id}\``];
  follow(operator, report.group.id, [...wordsOf(report), ...approval].join("\n"), only);
}

export function follow(operator: Operator, group: string, text: string, only: RegExp = /./): void {
  for (const [pattern, remedy] of REMEDIES) {
    const found = new Map([...text.matchAll(pattern)].map((one) => [one.slice(1).join(), one]));
    for (const one of found.values()) if (only.test(one[0])) remedy(operator, one, group);
  }
}

/** The refusal may say that another site has the newer data. */
function resume(operator: Operator, group: string): void {
  const answer = operator.ask({ kind: "resume", group, by: BY.by });
  if (answer?.kind === "refused")
    follow(operator, group, answer.message, /--despite-checks|--accept-restore/);
}

function nameServing(operator: Operator, group: string): void {
  const running = operator.machines.find(({ services }) => services.get(group)?.isUp)?.site;
  const site = running ?? operator.scene.world.outside.name(group)?.site ?? [...operator.layout.keys()][0];
  if (site !== undefined) operator.switchover(group, site);
}

/** The operator knows where clients last wrote. */
function nameSource(operator: Operator, group: string): void {
  const databases = operator.scene.hosts.databases(group).filter(({ log }) => log.length > 0);
  const [newest] = databases.toSorted((one, other) => other.acknowledgedAtMs - one.acknowledgedAtMs);
  newest?.start();
  if (newest !== undefined) operator.switchover(group, newest.site, { despiteChecks: true });
}

/** During a hold, no agent starts a server that has crashed. */
function startDatabases({ scene, state }: Operator, group: string): void {
  if (state?.groups[group]?.mode !== "hold") return;
  for (const host of scene.hosts.all) if (host.isRunning) host.databases.get(group)?.database.start();
}

function startDatabaseAt({ machines }: Operator, group: string, site: string | undefined): void {
  for (const host of machines.filter((one) => one.site === site)) {
    host.start();
    host.databases.get(group)?.database.start();
  }
}

/** The refusal may name a further flag. */
function force(operator: Operator, group: string, to: string): void {
  let answer = operator.switchover(group, to, { primaryDown: true, despiteChecks: true });
  if (answer?.kind === "refused" && answer.message.includes("leave out --primary-down"))
    answer = operator.switchover(group, to, { despiteChecks: true });
  if (answer?.kind === "refused" && answer.message.includes("--primary-off"))
    operator.switchover(group, to, { primaryOff: true, despiteChecks: true });
}

function hostsNamed({ scene }: Operator, agent: string | undefined): readonly Host[] {
  return scene.hosts.all.filter((host) => host.agent === agent && !host.isScrapped);
}

/** Where the cluster has mistaken the original for the copy, the operator knows better, and reboots the original. */
function dropCopy(operator: Operator, agent: string | undefined, address: string | undefined): void {
  const original = operator.machineOf(agent ?? "");
  for (const host of hostsNamed(operator, agent)) if (host !== original) host.scrap();
  if (original === undefined || original.machine !== address) return;
  original.powerOff();
  original.start();
}

function stopAndStart(operator: Operator, ...agents: (string | undefined)[]): void {
  for (const host of agents.flatMap((agent) => hostsNamed(operator, agent))) {
    host.stop();
    host.start();
  }
}

/** An agent that should be in service is started and listed; any other is switched off and taken out. */
function reconcile(operator: Operator, ...agents: (string | undefined)[]): void {
  const inService = [...operator.layout.values()].flat();
  for (const agent of agents) {
    const hosts = hostsNamed(operator, agent);
    if (inService.includes(agent ?? "")) operator.machineOf(agent ?? "")?.start();
    else for (const host of hosts) host.scrap();
  }
  if (!operator.isApplied) operator.applyOnce();
}
