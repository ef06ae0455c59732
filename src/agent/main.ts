/**
 * Builds an agent out of its pure core, its host, and the connections to the witnesses.
 *
 * Order of start: the file, the disk, the host (whatever a previous process left is adopted or shut), and only then the
 * first report. Order of stop: everything is released, the witnesses are notified, the host is cleaned up. A handover
 * leaves the host as it is, and ends by saving the handover state. An agent also runs inside a witness (`pointsman run
 * --agent FILE`); it talks to that witness as to any other.
 */

import { randomInt } from "node:crypto";
import type { AgentConfig } from "../config/agent-file.js";
import { withWitnesses, witnessHosts } from "../config/agent-witnesses.js";
import { commandsOfAgent } from "../config/commands.js";
import { reportedPorts } from "../config/ports.js";
import { Agent } from "../core/agent/agent.js";
import type { AgentEvent } from "../core/agent/contract.js";
import type { HandoverState } from "../core/agent/handover-state.js";
import type { AgentReport } from "../core/model/agents/agent.js";
import { describeChange } from "../core/model/agents/service-change.js";
import { lookup } from "../core/model/group.js";
import { withDeadline } from "../io/deadline.js";
import type { Log } from "../io/log/log.js";
import type { TlsEndpoint } from "../io/tls/certificate-policy.js";
import { TlsPins } from "../io/tls/pins.js";
import { warnOfCommands } from "../runtime/command-warnings.js";
import { codeOf, logFailure, messageOf } from "../runtime/failure.js";
import { warnOfNode } from "../runtime/node-warning.js";
import { sleepClock } from "../runtime/sleep-clock.js";
import { openAgentTls, watchFiles } from "../runtime/tls.js";
import { formatProblem } from "../schema/problem.js";
import { claimName } from "./agent-name.js";
import { answerLeave } from "./answer-leave.js";
import { Balancers } from "./balancers.js";
import { forgetRemovedDatabases, HostedDatabase, openDatabases } from "./databases.js";
import { EpochFile, epochPath, newGroups, type OpenedEpochs } from "./epoch-file.js";
import { endFounding, observedAtFounding } from "./founding.js";
import { loadHandover, saveHandover, tryDisk } from "./handover-file.js";
import type { HostStart } from "./host/contract.js";
import { describeWatch, type Found } from "./host/find-process.js";
import { addressesFound, followFound, withServices } from "./host/found-addresses.js";
import { LinuxHost } from "./host/host.js";
import { HostPreflight } from "./host/preflight.js";
import { hostMs } from "./host/route.js";
import { RestartWatch } from "./host/systemd/restart-watch.js";
import { ShutdownDelay } from "./host/systemd/shutdown-delay.js";
import { hasSystemd } from "./host/systemd/systemctl.js";
import { type Look, watchProcess } from "./host/watch-process.js";
import { hostId } from "./host-id.js";
import { Departures } from "./leave/departures.js";
import { forgetPastEpochs, freedGroups, leftGroups, withoutLeft } from "./leave/record.js";
import { Links } from "./links.js";
import { ListeningCheck } from "./listening/check.js";
import { KnownListeners } from "./listening/known-listeners.js";
import { ServiceUnits } from "./listening/service-units.js";
import { UnfencedCheck } from "./listening/unfenced.js";
import { watchMachineIds } from "./machine-ids.js";
import { loadMembers, saveMembers } from "./members-file.js";
import { AgentRuntime } from "./runtime.js";
import { markNewData, TLS_BY_DEFAULT, withTlsDefault } from "./tls-default.js";

/** Fine enough for the shortest lease that a configuration may have. Unit: ms. */
const TICK_MS = 20;
/** How long a stopping agent waits for the witnesses to receive its last report. Unit: ms. */
const LAST_REPORT_MS = 1_000;
/** The same in a handover, where the successor's time is running; and the wait for addresses and routes. Unit: ms. */
const HANDOVER_MS = { report: 50, host: 250 } as const;
/** A predecessor that was killed takes a moment to let go of its name. Unit: ms. */
const NAME_MS = 1_000;
/** After a restart, checks and watches leave the processor to the first renewal for this long. Unit: ms. */
const HEAD_START_MS = 500;
/** Delay before a failed agent inside a witness is restarted. Unit: ms. */
const RESTART_MS = 10_000;

/** A running agent. */
export interface RunningAgent {
  /** Resolves with the exit code when it has ended, whatever the cause. */
  readonly ended: Promise<number>;
  /** Releases everything; `ended` follows. */
  stop(): void;
  /** Leaves everything to a successor; `ended` follows. */
  handOver(): void;
}

/** Keeps an agent running inside another process, until the returned function is called and has resolved. */
export function keepAgent(config: AgentConfig, log: Log): () => Promise<void> {
  let running: RunningAgent | null = null;
  let isStopping = false;
  let wake = (): void => undefined;
  const work = async (): Promise<void> => {
    while (!isStopping) {
      try {
        running = await startAgent({ ...config, inWitness: true }, log);
        // Asked to stop while it started.
        if (isStopping) running.stop();
        await running.ended;
      } catch (thrown) {
        logFailure(log, thrown);
      }
      running = null;
      if (isStopping) return;
      log.warn({}, `the agent will be started again in ${RESTART_MS / 1000} s; the witness is not affected`);
      await new Promise<void>((resolve) => {
        wake = resolve;
        setTimeout(resolve, RESTART_MS).unref();
      });
    }
  };
  const done = work();
  return () => {
    isStopping = true;
    running?.stop();
    wake();
    return done;
  };
}

/**
 * Starts an agent. Rejects with a `HostError` or a `StorageError` when this host or its disk cannot hold anything.
 * `relieve`: ends a running agent of this name. It is called as late as possible, when little is left that can fail.
 */
export async function startAgent(
  written: AgentConfig,
  log: Log,
  relieve?: () => Promise<void>,
): Promise<RunningAgent> {
  const config = withoutLeft(written, (message) => log.warn({}, message));
  const { cluster, agent, site, groups, dataDir, warnings = [] } = config;
  for (const problem of warnings) log.warn({ code: problem.code }, formatProblem(problem));
  warnOfCommands(groups.flatMap(commandsOfAgent), log);
  // The witness around it has said so already.
  if (config.inWitness !== true) warnOfNode(log);
  const members = await loadMembers(config);
  const current = { ...config, groups: withWitnesses(groups, (members ?? config).witnesses) };
  const host = new LinuxHost(current, (group, error) =>
    log.warn({ code: error.code, ...(group === null ? {} : { group }) }, error.message),
  );
  host.witnesses = witnessHosts((members ?? config).witnesses);
  let release = relieve === undefined ? await claimName(`${cluster}/${agent}`) : null;
  let isHostTaken = false;
  let links: Links | null = null;
  try {
    const { memory } = await EpochFile.read(dataDir, { cluster, agent });
    const [found, tls, opened] = await Promise.all([
      // After a group's first epoch nobody asks.
      addressesFound(groups.filter(({ group }) => !lookup(memory, group)?.seen)),
      withTlsDefault(config).then((full) => openAgentTls(full, log)),
      openDatabases(config),
    ]);
    if (config.tls === undefined && tls.mode === "require" && tls.files.current === null)
      log.error({ code: "tls_files" }, TLS_BY_DEFAULT);
    const pins = await TlsPins.open(dataDir, (message) => log.error({ code: "tls_files" }, message));
    const incarnation = randomInt(2 ** 47);
    links = new Links(config, { incarnation, tls, pins, log, members });
    if (relieve !== undefined) {
      tryDisk(config);
      await Promise.all([host.rehearse(), links.reached()]);
      await relieve();
    }
    release ??= await claimName(`${cluster}/${agent}`, NAME_MS);
    isHostTaken = true;
    forgetRemovedDatabases(config);
    await forgetPastEpochs({ cluster, agent, dataDir });
    const fresh = await newGroups(
      dataDir,
      config,
      groups.map(({ group }) => group),
    );
    const founding = await observedAtFounding(config, (message) => log.warn({}, message));
    const {
      turn,
      openGates,
      bypassed = [],
    } = await host.start([...fresh, ...founding, ...freedGroups(config)]);
    const observed = founding.filter(
      (group) => bypassed.includes(group) && lookup(memory, group)?.ungated !== true,
    );
    if (observed.length === 0) await endFounding(dataDir);
    const deadlines: Record<string, number> = {};
    for (const [group, services] of host.services) deadlines[group] = await services.adopt();
    const serving = await withServices(found, host.services);
    const saved = loadHandover(config, turn);
    if (saved !== null) host.inherit(saved.host);
    await markNewData(config);
    // The writer of handover state has made its epochs durable.
    const epochs = await (saved === null ? EpochFile.open : EpochFile.read)(dataDir, { cluster, agent });
    if (epochs.notice !== null) log.warn({ code: "storage_repaired" }, epochs.notice);
    const balancers = new Balancers(config.balancers ?? [], ({ group, epoch }, message) =>
      log.info({ event: "balancer", group, epoch }, `${group}: ${message} (epoch ${epoch})`),
    );
    for (const problem of await balancers.prepare()) log.warn({ code: "balancer_failed" }, problem);
    const isResuming = saved !== null || openGates.size > 0;
    const until =
      groups.length === 0 || bypassed.length > 0
        ? ""
        : "; it lets no traffic in until the witnesses give it a ticket";
    log.info(
      { site, groups: groups.map(({ group }) => group), data: config.dataDir },
      `agent ${agent} of site ${site} started${isResuming ? "; it continues where the previous process left off" : until}`,
    );
    const databases = new Map(
      [...opened].map(([group, one]) => [group, new HostedDatabase(config, group, one, log)]),
    );
    const parts = { host, databases, balancers, epochs, release, found, tls, pins, links, incarnation };
    return run(config, log, {
      ...parts,
      serving,
      openGates,
      bypassed,
      observed,
      deadlines,
      note: saved?.note,
    });
  } catch (thrown) {
    links?.transport.close();
    // Until then the host may be another process's.
    await (isHostTaken ? host.stop() : host.leave()).catch(() => undefined);
    release?.();
    throw thrown;
  }
}

interface Parts {
  readonly host: LinuxHost;
  readonly databases: ReadonlyMap<string, HostedDatabase>;
  readonly balancers: Balancers;
  readonly epochs: OpenedEpochs;
  readonly release: () => void;
  readonly tls: TlsEndpoint;
  readonly pins: TlsPins;
  readonly links: Links;
  readonly incarnation: number;
  /** The addresses that served the groups here until now. */
  readonly found: Readonly<Record<string, string>>;
  /** The same, with the services that run without a lease. */
  readonly serving: Readonly<Record<string, string>>;
  readonly openGates: HostStart["openGates"];
  readonly bypassed: readonly string[];
  readonly observed: readonly string[];
  readonly deadlines: Readonly<Record<string, number>>;
  readonly note: HandoverState | undefined;
}

function run(config: AgentConfig, log: Log, parts: Parts): RunningAgent {
  const { host, databases, balancers, epochs, release, tls, pins, links } = parts;
  const { found, serving, incarnation, openGates, deadlines, note } = parts;
  const { agent, site, groups } = config;
  const { transport } = links;
  const watches = Object.fromEntries(groups.map(({ group, watches = [] }) => [group, watches]));
  const id = hostId();
  const looks: Looks = new Map(groups.map(({ group }) => [group, new Map()]));
  const machineIds = watchMachineIds(
    groups.flatMap(({ addresses }) => addresses.map(({ address }) => address)),
  );
  const holder = new Agent({
    agent,
    site,
    incarnation,
    ...(id !== null && { host: id }),
    groups: groups.map(({ group }) => group),
    ...(config.listen === undefined ? {} : { address: config.listen }),
    found: serving,
    watches,
    services: Object.fromEntries([...host.services].map(([group, { needMs }]) => [group, needMs])),
  });
  const left = [...leftGroups(config)].map(([group, record]) => ({ group, ...record }));
  const departures = new Departures(config, host, databases, log);
  let lastReport: AgentReport | undefined;
  let durable = epochs.memory;
  const ending = new AbortController();
  let end: (code: number) => void = () => undefined;
  const ended = new Promise<number>((resolve) => {
    end = resolve;
  });
  const listening = new ListeningCheck(config);
  const listeners = new KnownListeners();
  const unfenced = new UnfencedCheck(config, listeners);
  const units = new ServiceUnits(groups, listeners);
  const restarts = new RestartWatch({
    units,
    served: () =>
      lastReport?.groups.flatMap((one) => (one.serving !== null || one.ungated ? one.group : [])) ?? [],
    onChange: (group, change) => {
      runtime.post({ kind: "service", group, change });
      if (change !== null) log.info({ event: "watch", group }, `${group}: ${describeChange(change)}`);
    },
  });
  const fences = new Map(groups.map(({ group, ports }) => [group, ports && reportedPorts(ports)]));
  const indirect = new Set(
    groups.flatMap(({ group, keepalived }) => (keepalived === undefined ? [] : group)),
  );
  /** By the trouble that its absence is reported as. */
  const absentUnits = new Map<string, string>();
  const shutdown = new ShutdownDelay(config, host.services, {
    onBegun: () => {
      log.info({ event: "shutdown" }, "this host is shutting down, and waits until its groups have moved");
      runtime.post({ kind: "shutdown" });
    },
    // This process has promised never to start its services again.
    onCancelled: () => void runtime.handOver(),
    onFailed: (message) => log.warn({ code: "hands_tool_failed" }, message),
  });
  const preflight = new HostPreflight({
    ...config,
    epochFile: epochPath(config.dataDir),
    services: host.services,
    databases,
    hostFaults: () => host.faults(),
    shutPorts: () => departures.checkPorts(),
    listening: () => listening.faults(),
    unfenced: () => unfenced.faults(),
    onChecked: (group, faults) => runtime.post({ kind: "checked", group, faults }),
    log,
  });
  host.onGateLost = () => preflight.onFirewallChanged();
  host.onAddressTaken = () => preflight.onAddressTaken();
  let saving = Promise.resolve();
  const onFailed = (thrown: unknown): void =>
    log.warn(
      { code: codeOf(thrown) ?? "internal" },
      `could not keep the witnesses' addresses: ${messageOf(thrown)}`,
    );
  links.attach({
    onMembers: (members) => {
      host.witnesses = witnessHosts(members.witnesses);
      host.updateAllowed(withWitnesses(groups, members.witnesses)).catch(onFailed);
      saving = saving.then(() => saveMembers(config, members)).catch(onFailed);
    },
    onPorts: (ports) => {
      listening.onPorts(ports);
      units.onPorts(ports);
      preflight.onPortsChanged();
    },
    onReply: (reply) => {
      preflight.onReply(reply);
      runtime.post({ kind: "reply", reply });
    },
    onMessage: (message, isDirect) => runtime.post({ kind: "message", message, isDirect }),
    onReconnected: () => runtime.post({ kind: "reconnected" }),
    onPrompted: () => {
      runtime.post({ kind: "prompted", running: runningNow(looks) });
      restarts.onPrompted();
    },
    onOrder: (order) => balancers.carryOut(order),
    onLeaveQuery: async (query) => lastReport && answerLeave(departures, lastReport, query),
    // Neighbours may have learnt something else while the link was down.
    onBack: () => host.announce(),
  });
  const stopWatching = watchFiles(tls.files, log);
  let stopClock = (): void => undefined;
  let isStopping = false;
  const close = async (code: number, last?: HandoverState): Promise<void> => {
    stopClock();
    clearTimeout(headStart);
    preflight.stop();
    ending.abort();
    const delayEnded = shutdown.close(last !== undefined);
    const jobsEnded = Promise.all([...databases.values()].map((one) => one.close()));
    if (last === undefined) await transport.settle(LAST_REPORT_MS);
    else
      await Promise.all([
        transport.settle(HANDOVER_MS.report),
        withDeadline(host.idle(), HANDOVER_MS.host, null),
      ]);
    transport.close();
    stopWatching();
    // A stop that arrives during a handover wins.
    if (last === undefined || isStopping)
      await host.stop().catch((thrown: unknown) => logFailure(log, thrown));
    else await leave(config, host, runtime.isDurable ? last : null, log);
    await withDeadline(pins.saved, last === undefined ? LAST_REPORT_MS : HANDOVER_MS.report, null);
    // A stop lets a rewind finish. A handover has waited for that already.
    await (last === undefined ? jobsEnded : withDeadline(jobsEnded, HANDOVER_MS.report, null));
    await delayEnded;
    release();
    end(code);
  };
  const runtime: AgentRuntime = new AgentRuntime(holder, {
    host,
    databases,
    departures,
    persist: async (memory) => {
      await epochs.file.write(memory);
      durable = memory;
    },
    onDiskFailed: (thrown) =>
      log.error(
        { code: codeOf(thrown) ?? "internal" },
        `${messageOf(thrown)}. Until it can write again, the agent keeps what it holds and takes nothing new`,
      ),
    report: (report) => {
      lastReport = report;
      const troubles = host.troubles();
      const withHost = report.groups.map((claim) => {
        const ports = fences.get(claim.group);
        const unit = absentUnits.get(claim.trouble ?? "");
        return {
          ...claim,
          trouble: claim.trouble ?? troubles.get(claim.group) ?? null,
          ...(ports && { ports }),
          ...(unit && { unit }),
          ...(indirect.has(claim.group) && { isIndirect: true }),
        };
      });
      departures.reclaimPorts(report, durable);
      transport.send({
        ...departures.withRemarks(report),
        groups: withHost,
        hardware: preflight.hardware,
        machineIds: machineIds(),
        ...(config.inWitness && { inWitness: true }),
      });
    },
    send: transport.sendMessage,
    letShutDown: () => shutdown.letProceed(),
    publish: (event) => {
      logEvent(log, event);
      const isAnswer = event.kind === "bypassed" || event.kind === "bypass_ended";
      if (isAnswer && parts.observed.includes(event.group)) void endFounding(config.dataDir);
    },
    halt: (code, reason, thrown, last) => {
      if (thrown === null) log.info({}, reason);
      else log.fatal({ code: "internal", exit: code, err: thrown }, `${reason}: ${messageOf(thrown)}`);
      void close(code, last);
    },
  });
  runtime.post({
    kind: "restored",
    monoMs: monoMs(),
    memory: epochs.memory,
    bypassed: parts.bypassed,
    observed: parts.observed,
    left,
    deadlines,
    databases: Object.fromEntries([...databases].map(([group, one]) => [group, one.adopt()])),
    openGates: Object.fromEntries(
      [...openGates].map(([group, { slot, untilMs }]) => [
        group,
        { slot, leftMs: Math.floor(untilMs - hostMs()) },
      ]),
    ),
    ...(note === undefined ? {} : { note }),
  });
  stopClock = runtime.startClock(TICK_MS, { monoMs, asleepMs: sleepClock() });
  for (const [group, database] of databases) {
    let role = "";
    let following: string | undefined;
    void database.watch((facts) => {
      if (facts.role !== role || facts.following !== following) preflight.onDatabaseChanged();
      ({ role, following } = facts);
      runtime.post({ kind: "data_read", group, facts });
    }, ending.signal);
  }
  void followFound(groups, host, found, (now) => runtime.post({ kind: "found", found: now }), ending.signal);
  shutdown.watch();
  const headStart = setTimeout(
    () => {
      shutdown.install();
      preflight.start();
      if (hasSystemd() && groups.length > 0) void restarts.run(ending.signal);
      watchProcesses(config, runtime, preflight, looks, absentUnits, log, ending.signal);
    },
    note !== undefined || openGates.size > 0 ? HEAD_START_MS : 0,
  );
  return {
    ended,
    stop: () => {
      isStopping = true;
      runtime.post({ kind: "stop" });
    },
    handOver: () => {
      if (!runtime.handOver())
        log.info({}, "the agent will hand over when its hooks and database jobs have ended");
    },
  };
}

/** Leaves the host to a successor, and saves the handover state as the last act. Never rejects. */
async function leave(
  config: AgentConfig,
  host: LinuxHost,
  note: HandoverState | null,
  log: Log,
): Promise<void> {
  try {
    const left = await host.leave();
    if (left !== null && note !== null) saveHandover(config, { host: left, note });
  } catch (thrown) {
    const message = `${messageOf(thrown)}. The next process takes over the open gates, but needs a leader to renew them`;
    log.error({ code: codeOf(thrown) ?? "internal" }, message);
  }
}

/** By group, and by the index of its watch. */
type Looks = ReadonlyMap<string, Map<number, Look>>;

function runningNow(looks: Looks): Record<string, number[]> {
  return Object.fromEntries(
    [...looks].map(([group, own]) => [group, [...own].flatMap(([watch, look]) => (look() ? watch : []))]),
  );
}

function watchProcesses(
  { groups }: AgentConfig,
  runtime: AgentRuntime,
  preflight: HostPreflight,
  looks: Looks,
  absentUnits: Map<string, string>,
  log: Log,
  signal: AbortSignal,
): void {
  for (const { group, watches = [] } of groups)
    for (const [at, watch] of watches.entries()) {
      const onFound = (found: Found): void => {
        preflight.onWatched(group, watch, found);
        if (found.kind === "unknown") return;
        const absent = found.kind === "absent" ? found.why : null;
        if (absent !== null && watch.kind === "unit") absentUnits.set(absent, watch.name);
        // A process under `watch` counts as failed at once, because that is what the key is for.
        const change = found.kind === "absent" &&
          watch.toleratesCrash &&
          found.state && { state: found.state, what: describeWatch(watch) };
        runtime.post({ kind: "watched", group, watch: at, absent, ...(change && { change }) });
        const state = found.kind === "restarting" ? "is being restarted by systemd" : "runs";
        log.info({ event: "watch", group }, `${group}: ${absent ?? `${describeWatch(watch)} ${state}`}`);
      };
      void watchProcess(watch, onFound, signal, (look) => looks.get(group)?.set(at, look));
    }
}

function monoMs(): number {
  return Math.floor(performance.now());
}

function logEvent(log: Log, event: AgentEvent): void {
  if (event.kind === "warning") return log.warn({ code: event.code }, event.message);
  const { group } = event;
  const info = (fields: object, text: string): void => log.info(fields, `${group}: ${text}`);
  if (event.kind === "bypassed")
    return info(
      { group },
      "the traffic of this host is left alone until it has a lease, or another site is primary",
    );
  if (event.kind === "bypass_ended")
    return info({ group }, `the gate is shut until this host has a lease: ${event.reason}`);
  if (event.kind === "services")
    return info({ event: "services", group }, `the services ${event.areRunning ? "run" : "are stopped"}`);
  const { epoch, reason } = event;
  if (epoch === null) info({ event: "gate", group }, `this host no longer lets traffic in: ${reason}`);
  else info({ event: "gate", group, epoch }, `this host lets traffic in (epoch ${epoch})`);
}
