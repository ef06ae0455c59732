/**
 * Valid but unwise settings: warnings of `config check`, each with a stable code, a path and a remedy.
 *
 * Functions of the configuration, and of round trips where somebody measured them; patterns are tried, which takes
 * time. A warning never stops a witness: a lab may have two sites on one host on purpose.
 */

import type { SiteId, WitnessId } from "../core/base/ids.js";
import { holderTimerMs, KERNEL_SLACK_MS, LEASE_DEFAULTS, leaseTerms } from "../core/model/agents/lease.js";
import {
  type ClusterConfig,
  type GroupConfig,
  type GroupSite,
  isSingleProbe,
  majority,
  type SingleProbe,
  type TargetConfig,
} from "../core/model/config.js";
import { isZoneRoute } from "../core/model/route.js";
import { cacheSeconds, failoverBound, routeTtlSeconds } from "../core/witness/status/failover-bound.js";
import { BODY_MAX } from "../io/limits/probes.js";
import { isSecretName } from "../io/secrets/detect.js";
import { modeWarning } from "../io/tls/warnings.js";
import { checkConfigOf } from "../kinds/checks/configs.js";
import { findSlowInput } from "../kinds/checks/http/pattern.js";
import { checkSpecOf } from "../kinds/checks/specs.js";
import { notifierConfigOf } from "../kinds/notifiers/configs.js";
import { routeConfigOf } from "../kinds/routes/configs.js";
import { isEmbedded } from "../kinds/routes/embedded/spec.js";
import { isInside } from "../kinds/routes/zone/zone-names.js";
import type { Advice, Warn } from "../schema/advice-codes.js";
import type { Path } from "../schema/problem.js";
import { formatDuration, plainHost } from "../schema/values.js";
import { commandsOfGroup, commandsOfReceivers } from "./commands.js";
import { CORES_ADVISED_MAX, MEMORY_ADVISED_MAX, witnessCost } from "./cost.js";
import { adviseData } from "./data.js";
import { probesOfGroup, singleProbes } from "./single-probes.js";

/** A measured round trip between two witnesses. */
export interface MeasuredRtt {
  readonly from: WitnessId;
  readonly to: WitnessId;
  readonly rttMs: number;
}

/** An election needs a round trip, and a heartbeat lost must not start one: ten round trips leave room for both. */
const ELECTION_RTTS = 10;
/** Time a WAN exchange needs, whatever the interval; below it, overlapping probes are intended. Unit: ms. */
const TIMEOUT_ADVISED_MAX_MS = 250;
const EXEC_INTERVAL_ADVISED_MIN_MS = 1000;
/** Total time limit for testing patterns; a witness's configuration load waits for 5 s. Unit: ms. */
const PATTERN_TEST_BUDGET_MS = 1000;
const FALSE_ALARM_ADVISED = { min: 1e-12, max: 1e-3 };

/** Below this a time to live buys little: resolvers have minima of their own, and queries have a cost. Unit: ms. */
const TTL_ADVISED_MAX_MS = 10_000;

/** Everything unwise in the configuration, in no promised order. */
export function adviseConfig(config: ClusterConfig, measured: readonly MeasuredRtt[] = []): Advice[] {
  const advice: Advice[] = [];
  const warn: Warn = (code, path, message, remedy) => {
    advice.push({ code, path, message, remedy });
  };
  adviseWitnesses(config, warn);
  advisePeers(config, warn);
  adviseRecords(config, warn);
  adviseTimings(config, measured, warn);
  adviseCost(config, warn);
  adviseTls(config, warn);
  adviseZones(config, warn);
  for (const group of config.groups) adviseGroup(config, group, warn);
  advisePatterns(config, warn);
  for (const { command, path } of commandsOfReceivers(config.notify ?? []))
    adviseCommand(command, path, warn);
  for (const { id, channel } of config.notify ?? [])
    notifierConfigOf(channel).advise?.(channel, ["notify", id], warn);
  return advice;
}

function adviseCost(config: ClusterConfig, warn: Warn): void {
  const { targets, probesPerSecond, cpuCores, memoryBytes } = witnessCost(config);
  const split = "split the groups between clusters; more witnesses do not help, as each probes every target.";
  if (cpuCores > CORES_ADVISED_MAX) {
    const message = `${Math.round(probesPerSecond)} probes a second take about ${Math.round(cpuCores * 100)} % of a core at each witness; above ${CORES_ADVISED_MAX * 100} % too little is left for a failover`;
    warn("too_many_probes", ["groups"], message, `Write a longer \`probes.interval\`, or ${split}`);
  }
  if (memoryBytes > MEMORY_ADVISED_MAX) {
    const message = `${targets} targets take about ${Math.round(memoryBytes / 1e6)} MB at each witness`;
    warn(
      "much_memory",
      ["groups"],
      message,
      `Make sure that their machines have that much memory, or ${split}`,
    );
  }
}

function adviseTls(config: ClusterConfig, warn: Warn): void {
  const open = modeWarning(config);
  if (open !== null)
    warn(open.code, config.tls === undefined ? ["tls"] : ["tls", "mode"], open.message, open.remedy);
  if (config.tls?.expired === "refuse")
    warn(
      "expired_refused",
      ["tls", "expired"],
      "when the certificates expire, or a clock is wrong, nothing fails over and sites with agents stop serving",
      "Leave it out unless your rules demand it.",
    );
}

function adviseWitnesses(config: ClusterConfig, warn: Warn): void {
  const { witnesses } = config;
  const count = witnesses.length;
  const needed = majority(config);
  if (count < 3) {
    const names =
      count === 1 ? "one witness decides alone" : "two witnesses need each other for every decision";
    // Nothing is decided while every group only observes.
    if (config.groups.some(({ mode }) => mode !== "observe"))
      warn("few_witnesses", ["witnesses"], names, "Use three: one at each site and one anywhere else.");
  } else if (count % 2 === 0) {
    const message = `${count} witnesses tolerate the loss of ${count - needed}, as do ${count - 1}`;
    warn("even_witnesses", ["witnesses"], message, "Use an odd number.");
  }
  for (const site of count < 3 ? [] : config.sites) {
    const here = witnesses.filter((witness) => witness.site === site.id);
    if (count - here.length >= needed) continue;
    const remedy = remedyForMajorityAt(config, site.id);
    const message = `site ${site.id} holds ${here.length} of ${count} witnesses: without it there is no majority`;
    if (remedy !== null) warn("site_holds_majority", ["witnesses"], message, remedy);
  }
  // Only a cluster that has several carriers can have forgotten one.
  for (const witness of witnesses.some(({ peers }) => peers.length > 1) ? witnesses : []) {
    if (witness.peers.length > 1) continue;
    const message = `witness ${witness.id} has one address: a failure of that carrier cuts it off`;
    warn(
      "single_peer_address",
      ["witnesses", witness.id, "peer"],
      message,
      "List one address for each carrier.",
    );
  }
}

/** Null: it is the setup for two locations, where no primary needs the standby site or its witnesses. */
function remedyForMajorityAt({ groups, witnesses }: ClusterConfig, site: SiteId): string | null {
  const elsewhere = "Move a witness elsewhere, ideally to a third location.";
  const hasTwoLocations =
    witnesses.every((one) => one.site !== null) && new Set(witnesses.map((one) => one.site)).size === 2;
  const leased = groups.filter(({ fence }) => fence.kind === "agent");
  if (!hasTwoLocations || leased.length === 0) return elsewhere;
  if (leased.some(({ failsafe }) => failsafe !== "always"))
    return `${elsewhere} With only two, write \`failsafe: always\` and keep the third witness at the standby site.`;
  return groups.some(({ sites }) => sites[0]?.site === site)
    ? "Move the third witness to the standby site, or better to a third location."
    : null;
}

const ANY_ADDRESS = /^(0\.0\.0\.0|\[::\])(:|$)/;
const LOOPBACK = /^(127\.[\d.]+|\[::1\]|localhost)(:|$)/;

/** Such addresses are right only where all witnesses run on one machine. */
function advisePeers({ witnesses }: ClusterConfig, warn: Warn): void {
  const isLocal = (peer: string): boolean =>
    [ANY_ADDRESS, LOOPBACK].some((form) => form.test(plainHost(peer)));
  for (const { id, peers } of witnesses) {
    if (witnesses.every((other) => other.id === id || other.peers.every(isLocal))) continue;
    peers.forEach((peer, at) => {
      if (!isLocal(peer)) return;
      const message = `witnesses on other machines cannot reach ${peer}`;
      const remedy = "Write the address at which the others reach this witness.";
      warn("peer_not_reachable", ["witnesses", id, "peer", at], message, remedy);
    });
  }
}

function adviseTimings(config: ClusterConfig, measured: readonly MeasuredRtt[], warn: Warn): void {
  const { timings } = config;
  adviseLease(config, warn);
  const worst = measured.reduce<MeasuredRtt | null>(
    (a, b) => (a === null || b.rttMs > a.rttMs ? b : a),
    null,
  );
  if (worst !== null && timings.electionMinMs < worst.rttMs * ELECTION_RTTS) {
    const rtt = `${Math.round(worst.rttMs * 10) / 10}ms`;
    const message = `${formatDuration(timings.electionMinMs)} is less than ${ELECTION_RTTS} round trips of ${rtt} (${worst.from} to ${worst.to})`;
    const least = formatDuration(Math.ceil((worst.rttMs * ELECTION_RTTS) / 100) * 100);
    warn("election_below_rtt", ["timings", "electionMin"], message, `Write at least ${least}.`);
  }
  if (timings.viewTimeoutMs < timings.viewIntervalMs * 4) {
    const message = `${formatDuration(timings.viewTimeoutMs)} tolerates the loss of only ${Math.floor(timings.viewTimeoutMs / timings.viewIntervalMs) - 1} views in a row`;
    warn(
      "view_timeout_tight",
      ["timings", "viewTimeout"],
      message,
      `Write at least ${formatDuration(timings.viewIntervalMs * 4)}.`,
    );
  }
}

/** The default of `maxslewrate` in chrony.conf(5), as a fraction. */
const CHRONY_SLEW = 1 / 12;

/** A primary whose leader is lost has to live on its last lease until the next leader answers. */
function adviseLease({ timings, groups }: ClusterConfig, warn: Warn): void {
  if (!groups.some(({ fence }) => fence.kind === "agent")) return;
  const terms = leaseTerms(timings);
  if (terms.maxClockDrift < CHRONY_SLEW) {
    const message = `${Math.round(terms.maxClockDrift * 1e4) / 100}% is less than the 8.3% by which a stock chrony changes a clock's rate, so two sites may serve at once`;
    warn("drift_below_chrony", ["timings", "maxClockDrift"], message, "Remove the key.");
  }
  const neededMs = timings.electionMaxMs + terms.renewEveryMs;
  if (holderTimerMs(terms) >= neededMs) return;
  const message = `${formatDuration(timings.leaseMs ?? LEASE_DEFAULTS[timings.profile].leaseMs)} may run out while a new leader is elected (electionMax ${formatDuration(timings.electionMaxMs)})`;
  const least = Math.ceil((neededMs + KERNEL_SLACK_MS) / (1 - terms.maxClockDrift) / 100) * 100;
  warn("lease_below_election", ["timings", "lease"], message, `Write at least ${formatDuration(least)}.`);
}

function adviseZones({ dns }: ClusterConfig, warn: Warn): void {
  for (const zone of dns?.zones ?? []) {
    for (const server of zone.nameServers) {
      const hasAddress = zone.records.some(
        (set) => set.name === server && (set.type === "A" || set.type === "AAAA"),
      );
      if (hasAddress || !isInside(server, zone.name)) continue;
      const path = ["dns", "zones", zone.name, "nameServers"];
      warn(
        "name_server_without_address",
        path,
        `${server} has no A or AAAA record`,
        "Add one under the zone's `records`.",
      );
    }
  }
}

function adviseGroup(config: ClusterConfig, group: GroupConfig, warn: Warn): void {
  const path = ["groups", group.id];
  if (group.sites.length === 1) {
    warn("single_site_group", [...path, "sites"], "the group has one site", "Add a standby.");
  }
  if (group.route.length === 0 && group.promote === null && group.fence.kind !== "agent") {
    warn(
      "nothing_moves",
      [...path, "route"],
      "neither a route nor a promote hook",
      "Add `route:` or `promote:`.",
    );
  }
  const { budget, holdDownMs } = group;
  if (budget !== undefined && budget.switches * holdDownMs >= budget.withinMs) {
    const message = `${budget.switches} switches take longer than ${formatDuration(budget.withinMs)}: the hold-down is ${formatDuration(holdDownMs)}`;
    const remedy = `Write a period longer than ${formatDuration(budget.switches * holdDownMs)}, or fewer switches.`;
    warn("budget_never_spent", [...path, "budget"], message, remedy);
  }
  adviseData(group, path, warn);
  adviseRoutes(config, group, path, warn);
  for (const at of group.sites) {
    for (const target of at.targets)
      adviseTarget(target, [...path, "sites", at.site, "targets", target.id], warn);
  }
  for (const one of probesOfGroup({ ...group, sites: [] }, path)) adviseProbe(one.probe, one.path, warn);
  adviseDuplicates(group, path, warn);
  for (const { command, path: place } of commandsOfGroup(group)) adviseCommand(command, place, warn);
  group.announce.forEach((one, at) => {
    if (!("url" in one) || !one.url.startsWith("http:")) return;
    warn("webhook_clear_text", [...path, "announce", at, "webhook"], "sent over http", "Use https.");
  });
}

function adviseTarget(target: TargetConfig, path: Path, warn: Warn): void {
  if (target.probe.kind === "heartbeat") return;
  const { intervalMs, timeoutMs, falseAlarm } = target;
  if (timeoutMs > Math.max(intervalMs, TIMEOUT_ADVISED_MAX_MS)) {
    const message = `timeout ${formatDuration(timeoutMs)} is longer than the interval ${formatDuration(intervalMs)}`;
    warn(
      "probe_timeout_over_interval",
      [...path, "timeout"],
      message,
      "Shorten the timeout or lengthen the interval.",
    );
  }
  if (falseAlarm < FALSE_ALARM_ADVISED.min || falseAlarm > FALSE_ALARM_ADVISED.max) {
    const effect =
      falseAlarm > FALSE_ALARM_ADVISED.max
        ? "a lossy link will look like a dead target"
        : "a dead target on a lossy link is noticed very late";
    const remedy = `Write ${FALSE_ALARM_ADVISED.min} to ${FALSE_ALARM_ADVISED.max}; the default is 1e-6.`;
    warn("false_alarm_extreme", [...path, "falseAlarm"], `with ${falseAlarm} ${effect}`, remedy);
  }
  const probes = singleProbes(target.probe, path);
  const program = probes.find(({ probe }) => checkSpecOf(probe).startsProcess)?.probe;
  if (program !== undefined && intervalMs < EXEC_INTERVAL_ADVISED_MIN_MS) {
    const message = `every witness starts a process every ${formatDuration(intervalMs)}`;
    warn("exec_probe_fast", [...path, "interval"], message, `Write 1s or more for ${program.kind} probes.`);
  }
  for (const one of probes) adviseProbe(one.probe, one.path, warn);
}

function adviseProbe(probe: SingleProbe, path: Path, warn: Warn): void {
  checkConfigOf(probe).advise?.(probe, [...path, probe.kind], warn);
  if ("tls" in probe && probe.tls?.verify === false) {
    warn(
      "tls_unverified",
      [...path, probe.kind, "tls"],
      "certificates are not verified",
      "Give the issuer instead: tls: { caFile: /etc/... }.",
    );
  }
}

/** Tries each pattern once on long lines. */
function advisePatterns({ groups }: ClusterConfig, warn: Warn): void {
  const tried = new Map<string, string | null>();
  const untilMs = performance.now() + PATTERN_TEST_BUDGET_MS;
  const advise = (probe: SingleProbe | undefined, path: Path): void => {
    const found = probe && checkConfigOf(probe).pattern?.(probe);
    if (!found) return;
    const { pattern } = found;
    if (!tried.has(pattern) && performance.now() < untilMs) tried.set(pattern, findSlowInput(pattern));
    const line = tried.get(pattern) ?? null;
    if (line === null) return;
    const message = `takes too long on a page of ${BODY_MAX / 1024} KiB (${line})`;
    const remedy =
      "Search for fixed text (contains), or avoid repetitions (* and +) that precede it or are nested.";
    warn("slow_pattern", [...path, probe.kind, ...found.path], message, remedy);
  };
  for (const group of groups) {
    const path = ["groups", group.id];
    for (const one of probesOfGroup(group, path)) advise(one.probe, one.path);
    advise(group.verify?.probe, [...path, "verify", "probe"]);
  }
}

/**
 * The same probe twice is a copy-and-paste error; at two sites it makes both fail together, and no standby
 * is left.
 */
function adviseDuplicates(group: GroupConfig, path: Path, warn: Warn): void {
  const seen = new Map<string, { at: GroupSite; target: TargetConfig }>();
  for (const at of group.sites) {
    for (const target of at.targets) {
      const key = JSON.stringify(target.probe);
      const first = seen.get(key);
      seen.set(key, first ?? { at, target });
      const { probe } = target;
      if (first === undefined || (isSingleProbe(probe) && checkConfigOf(probe).isRelative?.(probe))) continue;
      const place = [...path, "sites", at.site, "targets", target.id];
      const message = `is probed exactly like ${first.at.site}/${first.target.id}`;
      warn("duplicate_probe", place, message, "Correct the address, or drop one of the two.");
    }
  }
  const copied = group.client && seen.get(JSON.stringify(group.client.probe));
  if (
    copied === undefined ||
    singleProbes(copied.target.probe).some(({ probe }) => checkConfigOf(probe).isRelative?.(probe))
  )
    return;
  const message = `is probed exactly like ${copied.at.site}/${copied.target.id}, so it would not follow a move`;
  warn("duplicate_probe", [...path, "client"], message, "Probe the name or address that clients use.");
}

function adviseCommand(command: readonly string[], path: Path, warn: Warn): void {
  const suspicious = command
    .slice(1)
    .some((argument) => /^-{0,2}[\w-]+=/.test(argument) && isSecretName(argument.split("=", 1)[0] ?? ""));
  if (!suspicious) return;
  warn(
    "command_with_secret",
    path,
    "an argument looks like a secret",
    "Let the command read its secret from a file.",
  );
}

/** Warns of record types that only some sites have. */
function adviseRecords({ groups }: ClusterConfig, warn: Warn): void {
  for (const group of groups) adviseAbsentTypes(group, warn);
}

/** A missing type may be an oversight. A CNAME at one site and addresses at another is surely intended. */
function adviseAbsentTypes({ id, sites }: GroupConfig, warn: Warn): void {
  for (const { site, records } of sites) {
    const aliases = new Set(
      records.flatMap((set) => (set.type === "CNAME" && !set.isAbsent ? [set.name] : [])),
    );
    for (const { name, type, isAbsent } of records) {
      if (!isAbsent || type === "CNAME" || aliases.has(name)) continue;
      const message = `has no ${type} record, which another site has: it is deleted while site ${site} is primary`;
      const path = ["groups", id, "sites", site, "records", name];
      warn("type_at_some_sites", path, message, "Add it if the site can serve it.");
    }
  }
}

/** Warns of unwise settings in the routes of one group, and in the checks made after they move. */
function adviseRoutes(config: ClusterConfig, group: GroupConfig, path: Path, warn: Warn): void {
  if (group.route.length === 0) return;
  const ttlMs = cacheSeconds(config, group) * 1000;
  const { totalMs } = failoverBound(config, group);
  group.route.forEach((route, at) => {
    const ownMs = routeTtlSeconds(config, route) * 1000;
    if (ownMs > Math.max(totalMs, TTL_ADVISED_MAX_MS)) {
      const message = `caches may hold the old answer for ${formatDuration(ownMs)}, a failover takes at most ${formatDuration(totalMs)}`;
      const place = isEmbedded(route) ? ["dns", "zones", route.zone] : [...path, "route", at, route.kind];
      warn("ttl_over_failover", [...place, "ttl"], message, "Lower the ttl.");
    }
    routeConfigOf(route.kind).advise?.(
      { route, group, path: [...path, "route", at, route.kind] },
      warn,
      config,
    );
  });
  if (group.route.some(isZoneRoute)) adviseCaches(group, ttlMs, path, warn);
}

function adviseCaches(group: GroupConfig, ttlMs: number, path: Path, warn: Warn): void {
  const ttl = formatDuration(ttlMs);
  if (group.holdDownMs < ttlMs) {
    const message = `${formatDuration(group.holdDownMs)} is shorter than the ttl of ${ttl}`;
    warn("hold_down_below_ttl", [...path, "holdDown"], message, `Write at least ${ttl}.`);
  }
  if (group.verify.resolvers.length === 0) {
    // Unless `servers` narrows them, all of the zone's name servers are verified, and resolvers can only follow.
    if (group.verify.servers.length === 0) return;
    const message = "only the listed servers are queried, and clients' resolvers may ask others";
    warn(
      "no_resolvers",
      [...path, "verify"],
      message,
      "List the resolvers that your clients use: verify: { resolvers: [...] }.",
    );
  } else if (group.verify.timeoutMs <= ttlMs) {
    const message = `${formatDuration(group.verify.timeoutMs)} is not longer than the ttl of ${ttl}, for which resolvers may keep the old answer`;
    warn("verify_below_ttl", [...path, "verify", "timeout"], message, `Write more than ${ttl}.`);
  }
}
