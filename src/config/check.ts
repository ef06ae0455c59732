/**
 * Consistency rules for the configuration: references resolve, nothing is duplicated, timings fit.
 *
 * Runs on whatever could be read (`Draft`), so that these problems are reported together with shape errors. What is
 * valid but unwise is in advise.ts.
 */

import type { SiteId } from "../core/base/ids.js";
import {
  agentHookMs,
  agentsAt,
  holderTimerMs,
  LEASE_DEFAULTS,
  leaseTerms,
} from "../core/model/agents/lease.js";
import {
  type ClusterConfig,
  type DnsRecordSet,
  type EmbeddedDnsConfig,
  type GroupConfig,
  type SingleProbe,
  type Timings,
  WITNESSES_MAX,
} from "../core/model/config.js";
import type { RouteConfig } from "../core/model/route.js";
import { FRAME_BYTES_MAX, OBSERVATIONS_MAX } from "../io/limits/peers.js";
import { isInside } from "../kinds/routes/zone/zone-names.js";
import type { Draft, Find } from "../schema/draft.js";
import {
  type Finding,
  findingAt,
  listNames,
  nearest,
  type Path,
  repeated,
  showValue,
} from "../schema/problem.js";
import { formatDuration, plainHost } from "../schema/values.js";
import { checkCommand, commandsOfGroup } from "./commands.js";
import { checkLongNames, checkRouteKinds, checkRoutes } from "./route-check.js";
import { probesOfGroup } from "./single-probes.js";
import { checkRetry, checkSteps } from "./step-check.js";
import { checkTogether } from "./together-check.js";

/** Everything that contradicts itself. */
export function checkDraft(draft: Draft): Finding[] {
  const findings: Finding[] = [];
  const find: Find = (code, path, message, remedy, value = null) => {
    findings.push(findingAt(code, path, message, remedy, value));
  };
  const findNew: Find = (code, path, message, remedy, value = null) => {
    findings.push({ code, path, message, remedy, value, wasAccepted: true });
  };
  const sites = draft.sites === null ? null : new Set(draft.sites);
  checkSites(draft, find);
  checkWitnesses(draft, sites, find, findNew);
  checkLeaders(draft, find);
  if (draft.timings !== null) checkTimings(draft.timings, find);
  if (draft.dns !== null && draft.dns !== "absent") checkZones(draft.dns, find);
  for (const group of draft.groups) checkGroup(group, sites, find);
  checkHeartbeats(draft.groups, find);
  checkSharedNames(draft, find);
  checkAgents(draft, find);
  checkTogether(draft, find);
  checkTargetCount(draft, findNew);
  checkRouteKinds(draft, find, findNew);
  for (const group of draft.groups) {
    checkUrls(group, findNew);
    checkLongNames(group, findNew);
    findings.push(...commandsOfGroup(group).flatMap(({ command, path }) => checkCommand(command, path)));
  }
  return findings;
}

/** Witnesses report on an agent as they do on a target. */
function checkTargetCount({ groups }: Draft, find: Find): void {
  let count = 0;
  for (const group of groups)
    for (const { site, targets } of group.sites) count += targets.length + agentsAt(group, site).length;
  if (count <= OBSERVATIONS_MAX) return;
  const message = `has ${count} targets, the agents of each group included, but witnesses can exchange observations of at most ${OBSERVATIONS_MAX}`;
  find("out_of_range", ["groups"], message, "Remove targets, or split the groups between clusters.");
}

/** The configuration is replicated as one log entry, with room for its envelope. Unit: bytes. */
const REPLICATED_BYTES_MAX = FRAME_BYTES_MAX - 64 * 1024;

/** With defaults and aliases filled in, a configuration is several times as long as its file. */
export function checkReplicatedSize(config: ClusterConfig): Finding[] {
  const bytes = Buffer.byteLength(JSON.stringify(config));
  if (bytes <= REPLICATED_BYTES_MAX) return [];
  const message = `takes ${bytes} bytes with all defaults filled in, but witnesses can send each other at most ${REPLICATED_BYTES_MAX}`;
  const remedy = "Remove targets, or split the groups between clusters.";
  return [{ code: "out_of_range", path: ["groups"], message, remedy, value: null, wasAccepted: true }];
}

function checkSites({ sites }: Draft, find: Find): void {
  for (const [at, site] of repeated(sites ?? []))
    find("duplicate", ["sites", at], "appears twice", "Name each site once.", site);
}

/** The sites that the configuration names; null: they could not be read. */
type KnownSites = ReadonlySet<SiteId> | null;

function checkReference(site: SiteId, path: Path, known: KnownSites, find: Find): void {
  if (known === null || known.has(site)) return;
  const near = nearest(site, [...known]);
  const remedy =
    near === null ? `Add it to \`sites\`, or name one of ${listNames([...known])}.` : `Did you mean ${near}?`;
  find("unknown_reference", path, "is not a configured site", remedy, site);
}

function checkWitnesses(draft: Draft, sites: KnownSites, find: Find, findNew: Find): void {
  const { witnesses } = draft;
  if (witnesses === null) return;
  if (witnesses.length > WITNESSES_MAX) {
    const message = `names ${witnesses.length} witnesses`;
    find("out_of_range", ["witnesses"], message, `Use 3 or 5; at most ${WITNESSES_MAX} are accepted.`);
  }
  const users = new Map<string, { readonly name: string; readonly address: string }>();
  for (const witness of witnesses) {
    const base = ["witnesses", witness.id];
    if (witness.site !== null) checkReference(witness.site, [...base, "site"], sites, find);
    const addresses: [Path, string][] = [
      ...witness.peers.map((peer, at): [Path, string] => [[...base, "peer", at], peer]),
      [[...base, "admin"], witness.admin],
    ];
    if (witness.dns !== null) addresses.push([[...base, "dns"], witness.dns]);
    if (witness.metrics !== undefined) addresses.push([[...base, "metrics"], witness.metrics]);
    if (witness.dashboard !== undefined) addresses.push([[...base, "dashboard"], witness.dashboard]);
    for (const [path, address] of addresses) {
      const key = plainHost(address);
      const user = users.get(key);
      if (user !== undefined) {
        const message = `is already used by ${user.name}`;
        const remedy = "Give each its own address or port.";
        // An IPv6 address has many spellings, which can hide a duplicate.
        const report = user.address === address ? find : findNew;
        report("duplicate", path, message, remedy, address);
      }
      users.set(key, { name: `witness ${witness.id}`, address });
    }
    if (witness.dns !== null && draft.dns === "absent") {
      const remedy = "Add a `dns:` section with its zones, or leave this address out.";
      find("unknown_reference", [...base, "dns"], "has no zones to answer for", remedy, witness.dns);
    }
  }
}

function checkLeaders({ leaders, witnesses }: Draft, find: Find): void {
  for (const [at, leader] of repeated(leaders))
    find("duplicate", ["leaders", at], "appears twice", "Name each witness once.", leader);
  if (witnesses === null) return;
  const known = witnesses.map(({ id }) => id);
  const all = new Set(known);
  leaders.forEach((leader, at) => {
    if (all.has(leader)) return;
    const near = nearest(leader, known);
    const remedy = near === null ? `Name one of ${listNames(known)}.` : `Did you mean ${near}?`;
    find("unknown_reference", ["leaders", at], "is not a configured witness", remedy, leader);
  });
}

/** Relations without which elections never settle or a healthy witness looks lost. */
function checkTimings(timings: Timings, find: Find): void {
  const { tickMs, heartbeatMs, electionMinMs, electionMaxMs, viewIntervalMs, viewTimeoutMs } = timings;
  const contradict = (key: string, valueMs: number, message: string, remedy: string): void =>
    find("contradiction", ["timings", key], message, remedy, formatDuration(valueMs));
  const at = formatDuration;
  if (tickMs > heartbeatMs) {
    contradict(
      "tick",
      tickMs,
      `is longer than the heartbeat of ${at(heartbeatMs)}`,
      "A heartbeat takes at least one tick.",
    );
  }
  if (heartbeatMs * 3 > electionMinMs) {
    const message = `leaves no room for a lost heartbeat (heartbeat ${at(heartbeatMs)})`;
    contradict(
      "electionMin",
      electionMinMs,
      message,
      `Write at least three heartbeats, ${at(heartbeatMs * 3)}.`,
    );
  }
  if (electionMaxMs < electionMinMs + 2 * tickMs) {
    const message = `is too close to electionMin (${at(electionMinMs)}): each timeout is drawn between the two`;
    contradict(
      "electionMax",
      electionMaxMs,
      message,
      `Write at least ${at(electionMinMs + 2 * tickMs)}; twice electionMin is usual.`,
    );
  }
  if (viewTimeoutMs < viewIntervalMs * 2) {
    const message = `leaves no room for a lost view (viewInterval ${at(viewIntervalMs)})`;
    contradict(
      "viewTimeout",
      viewTimeoutMs,
      message,
      `Write at least two intervals, ${at(viewIntervalMs * 2)}.`,
    );
  }
  const terms = leaseTerms(timings);
  if (2 * terms.renewEveryMs > holderTimerMs(terms)) {
    const message = `leaves no room for a lost renewal (lease ${at(timings.leaseMs ?? LEASE_DEFAULTS[timings.profile].leaseMs)})`;
    const most = Math.floor(holderTimerMs(terms) / 2);
    const remedy = most < 20 ? "Write a longer lease." : `Write at most ${at(most)}, or a longer lease.`;
    contradict("renewEvery", terms.renewEveryMs, message, remedy);
  }
}

function checkZones(dns: EmbeddedDnsConfig, find: Find): void {
  for (const zone of dns.zones) {
    const path = ["dns", "zones", zone.name];
    for (const set of zone.records) {
      if (!isInside(set.name, zone.name)) {
        find(
          "contradiction",
          [...path, "records", set.name],
          "lies outside the zone",
          `Only names at or below ${zone.name} belong here.`,
        );
      }
    }
    checkCnames(zone.records, [...path, "records"], find);
    checkApex(zone.records, zone.name, [...path, "records"], find);
  }
}

/** The zone's own name has SOA and NS records, and so no CNAME (RFC 1912 section 2.4). */
function checkApex(records: readonly DnsRecordSet[], zone: string, path: Path, find: Find): void {
  if (!records.some((set) => set.name === zone && set.type === "CNAME" && !set.isAbsent)) return;
  const remedy = "Write A and AAAA records there, or move a name below it.";
  find("contradiction", [...path, zone, "CNAME"], "is a CNAME for the zone itself", remedy);
}

/** A name with a CNAME has nothing else (RFC 1034 section 3.6.2), and one value. */
function checkCnames(sets: readonly DnsRecordSet[], path: Path, find: Find): void {
  const records = sets.filter(({ isAbsent }) => !isAbsent);
  // Each type of a name is one set.
  const shared = new Set(repeated(records.map(({ name }) => name)).map(([, name]) => name));
  for (const set of records) {
    const [twice] = repeated(set.values);
    if (twice !== undefined) {
      find("duplicate", [...path, set.name, set.type], "has a value twice", "Write it once.", twice[1]);
    }
    if (set.type !== "CNAME") continue;
    if (set.values.length > 1) {
      find("contradiction", [...path, set.name, "CNAME"], "has more than one value", "A name has one CNAME.");
    }
    if (shared.has(set.name)) {
      const remedy = "A name with a CNAME has no other records: drop one.";
      find("contradiction", [...path, set.name], "has a CNAME alongside other records", remedy);
    }
  }
}

function checkGroup(group: GroupConfig, sites: KnownSites, find: Find): void {
  const path = ["groups", group.id];
  for (const at of group.sites) {
    const sitePath = [...path, "sites", at.site];
    checkReference(at.site, sitePath, sites, find);
    const isCold = at.targets.some((target) => target.atPrimary);
    if (!at.targets.some((target) => target.required) && !(isCold && group.fence.kind === "agent")) {
      const remedy = isCold
        ? "Add a check of the host, such as its SSH port: `required: primary` cannot show that a standby is up."
        : "Leave `required` out for at least one: a site without required targets can never be down.";
      find("contradiction", [...sitePath, "targets"], "has no required target", remedy);
    }
    checkCnames(at.records, [...sitePath, "records"], find);
    for (const route of group.route)
      if ("zone" in route) checkApex(at.records, route.zone, [...sitePath, "records"], find);
  }
  checkRecordsAgree(group, path, find);
  checkRoutes(group, path, find);
  checkSteps(group, path, find);
  checkRetry(group.retry, [...path, "retry"], find);
}

/** With one name at two sites, the heartbeats of the standby would hide that the primary is dead. */
function checkHeartbeats(groups: readonly GroupConfig[], find: Find): void {
  const sites = new Map<string, string>();
  for (const group of groups)
    for (const { site, targets } of group.sites)
      for (const { id, probe } of targets) {
        if (probe.kind !== "heartbeat") continue;
        const first = sites.get(probe.name) ?? site;
        sites.set(probe.name, first);
        if (first === site) continue;
        const path = ["groups", group.id, "sites", site, "targets", id, "heartbeat", "name"];
        const remedy = `Give each site its own name, such as ${probe.name}-${site}.`;
        find("contradiction", path, `is also a heartbeat of site ${first}`, remedy, probe.name);
      }
}

/** Each site must list the same names: a switch that leaves one name behind is half done. */
function checkRecordsAgree(group: GroupConfig, path: Path, find: Find): void {
  const keysOf = (records: readonly DnsRecordSet[]): string[] => records.map((set) => set.name);
  const all = new Set(group.sites.flatMap((at) => keysOf(at.records)));
  for (const at of group.sites) {
    const own = new Set(keysOf(at.records));
    const missing = [...all].filter((key) => !own.has(key));
    if (missing.length === 0) continue;
    const remedy = "Every site of a group needs records for the same names; their types may differ.";
    find("contradiction", [...path, "sites", at.site, "records"], `lacks ${listNames(missing)}`, remedy);
  }
}

/** Spaces around a URL and line breaks in it are dropped on use, so the URL called would not be the one shown. */
function checkUrls(config: GroupConfig, findNew: Find): void {
  const { id, verify, announce, route } = config;
  const group = ["groups", id];
  const urlOf = (one: SingleProbe | RouteConfig, path: Path): [Path, string | null] => [
    [...path, one.kind, "url"],
    "url" in one ? one.url : null,
  ];
  const urls: (readonly [Path, string | null])[] = [
    ...probesOfGroup(config, group).map(({ probe, path }) => urlOf(probe, path)),
    ...(verify.probe === undefined ? [] : [urlOf(verify.probe, [...group, "verify", "probe"])]),
    ...announce.map((one, at): [Path, string | null] => [
      [...group, "announce", at, "webhook"],
      "url" in one ? one.url : null,
    ]),
    ...route.map((one, at) => urlOf(one, [...group, "route", at])),
  ];
  for (const [path, url] of urls) {
    if (url === null || !/[\t\r\n]|^\s|\s$/.test(url)) continue;
    const remedy = "Write the URL on one line, without surrounding spaces.";
    findNew(
      "invalid",
      path,
      "has a line break, a tab, or a leading or trailing space",
      remedy,
      showValue(path, url),
    );
  }
}

/** With `data`, a switch waits only for the agent of a site's leading database. */
function waitsForEveryAgent(group: GroupConfig): boolean {
  const { data, fence } = group;
  if (data !== undefined) return fence.kind === "agent" && fence.stopMs !== undefined;
  return (agentHookMs(group, "drain") ?? agentHookMs(group, "promote")) !== null;
}

/** An agent is a process at one site; it may hold tickets of several groups there. */
function checkAgents({ groups }: Draft, find: Find): void {
  const homes = new Map<string, SiteId>();
  for (const group of groups) {
    for (const { site, agents, anyAgent } of group.sites) {
      const path = ["groups", group.id, "sites", site, "agents"];
      if (agents !== undefined && group.fence.kind !== "agent") {
        const remedy = "Write `fence: agent` for the group, or leave the agents out.";
        find("contradiction", path, "has no effect, because agents do not fence the group", remedy);
      }
      if (anyAgent === true && waitsForEveryAgent(group)) {
        const remedy =
          group.data !== undefined
            ? "List the agents without `any`: services need all of them."
            : "Write `fence: agent`, and run hooks through the group's `drain` and `promote`, or through Keepalived's `notify`.";
        find(
          "contradiction",
          path,
          "allows an agent to be absent, but the switch waits for the hooks and services of every agent",
          remedy,
        );
      }
      const here = agentsAt(group, site);
      const placeOf = (at: number): Path => (agents === undefined ? path.slice(0, -1) : [...path, at]);
      for (const [at, agent] of repeated(here))
        find("duplicate", placeOf(at), "appears twice", "Name each agent once.", agent);
      here.forEach((agent, at) => {
        const home = homes.get(agent) ?? site;
        homes.set(agent, home);
        if (home === site) return;
        const remedy =
          "Give each site's agents their own names; without `agents`, an agent has the name of its site.";
        find("duplicate", placeOf(at), `is already an agent of site ${home}`, remedy, agent);
      });
    }
  }
}

/** A name belongs to one group, and not to the fixed records of a zone. */
function checkSharedNames({ groups, dns }: Draft, find: Find): void {
  const owners = new Map<string, string>();
  if (dns !== null && dns !== "absent") {
    for (const zone of dns.zones) {
      for (const set of zone.records) owners.set(set.name, `the fixed records of zone ${zone.name}`);
    }
  }
  for (const group of groups) {
    const mine = `group ${group.id}`;
    for (const at of group.sites) {
      for (const set of at.records) {
        const owner = owners.get(set.name) ?? mine;
        owners.set(set.name, owner);
        if (owner === mine) continue;
        const place = ["groups", group.id, "sites", at.site, "records", set.name];
        find("duplicate", place, `already belongs to ${owner}`, "A name moves with one group.", null);
      }
    }
  }
}
