/**
 * Assembles one witness process from the core and its drivers, and shuts it down in order.
 *
 * Startup order: the configuration, the disk, the network, and only then the witness, so that failures are reported
 * before anything is promised. Shutdown order: the witness hands over, the servers close, and the disk closes last.
 */

import { randomInt } from "node:crypto";
import { join, resolve } from "node:path";
import type { AgentConfig } from "../config/agent-file.js";
import { commandsOfCluster } from "../config/commands.js";
import { witnessCost } from "../config/cost.js";
import { withDefaultsInForce } from "../config/inherit.js";
import { loadInChild, parseInChild } from "../config/load-in-child.js";
import type { LocalConfig } from "../config/local-file.js";
import { readConfigText } from "../config/read-file.js";
import { assert } from "../core/base/assert.js";
import { NO_ACCESS } from "../core/model/access.js";
import { siteOfAgent, stopsOfAgent } from "../core/model/agents/lease.js";
import type { ClusterConfig, WitnessConfig } from "../core/model/config.js";
import { lookup } from "../core/model/group.js";
import { balancerAgentsOf } from "../core/model/route.js";
import type { State } from "../core/model/state.js";
import type { Input } from "../core/witness/contract.js";
import { Witness } from "../core/witness/witness.js";
import type { StartupState } from "../format/startup-state.js";
import { createLog, type Log, type LogFormat, type LogLevel } from "../io/log/log.js";
import { protectSecretsOf } from "../io/secrets/protect.js";
import { TlsFiles } from "../io/tls/files.js";
import { Logins } from "../io/tls/logins.js";
import { People } from "../io/tls/people.js";
import { createProber } from "../kinds/checks/prober.js";
import { loadRouteDrivers } from "../kinds/routes/drivers.js";
import { ANY_SITE } from "../protocol/transport/agent-inbound.js";
import { openTransport } from "../protocol/transport/transport.js";
import { warnOfCommands } from "../runtime/command-warnings.js";
import { EXIT_CONFIG, EXIT_UNAVAILABLE, logFailure } from "../runtime/failure.js";
import { warnOfNode } from "../runtime/node-warning.js";
import { boottimeClock } from "../runtime/sleep-clock.js";
import { type Closer, closeAll, onStopSignal } from "../runtime/stop.js";
import { reportTls, watchFiles } from "../runtime/tls.js";
import { mergeWarnings } from "../schema/merge-warnings.js";
import { type ConfigProblem, formatPath, formatProblem } from "../schema/problem.js";
import { leaderMembersOf, refuseForwarded } from "./admin/pipeline.js";
import { defaultLocalFile, LocalFile, LocalRules } from "./config/local.js";
import { startRefusal } from "./config/new-file.js";
import { type OwnConfig, OwnFile } from "./config/own-file.js";
import { listeningOf } from "./config/own-settings.js";
import { storedConfig, storedState } from "./config/stored.js";
import { acceptConfigChanges } from "./config/wiring.js";
import { watchCredentials } from "./credential-warnings.js";
import { logEvent } from "./event-log.js";
import { announceFailures } from "./failure-announcer.js";
import { Tallies } from "./metrics/server.js";
import { Notifications } from "./notifications.js";
import { switchoverPreflightOf } from "./preflight/switchover.js";
import { logProxies } from "./proxy-notice.js";
import { reconcileRoutes } from "./route-reconciler.js";
import { Runtime } from "./runtime.js";
import { type Served, startServers } from "./servers.js";
import { Actuator } from "./steps/actuator.js";
import { openStorage } from "./storage/storage.js";
import { tuneEngineForProbes } from "./v8-settings.js";
import { type Drivers, witnessWorld } from "./world.js";

export interface RunOptions {
  /** The configuration file. It is optional if there is a local file and the data directory has a configuration. */
  readonly configFile?: string | undefined;
  /** Defaults to the local file beside `configFile`, if there is one. */
  readonly localFile?: string | undefined;
  /** Which witness of the configuration this process is. Defaults to the name in the local file. */
  readonly witness?: string | undefined;
  readonly dataDir: string;
  /** The file of an agent that lives in the same process, if any. */
  readonly agentFile?: string;
  /** Whether a browser on this machine may act in the dashboard without a login. */
  readonly localActions?: boolean;
  readonly logLevel?: LogLevel;
  readonly logFormat?: LogFormat;
}

/** The contents of the files. */
interface Loaded {
  readonly identity: { readonly cluster: string; readonly witness: string };
  readonly localFile: LocalFile;
  readonly local: LocalConfig;
  /** The configuration file, or null if none was given. */
  readonly own: OwnConfig | null;
  /** The agent that lives in this process, or null. */
  readonly agent: AgentConfig | null;
}

/** The settings that a witness starts with. */
interface Settings {
  readonly config: ClusterConfig;
  readonly hash: string;
  /** This witness's entry, with the addresses that it listens on. */
  readonly self: WitnessConfig;
  readonly applied: Served["applied"];
  /** The certificates, or undefined if the configuration has no `tls`. */
  readonly files: TlsFiles | undefined;
}

const monoMs = boottimeClock();

/** Runs one witness until it is stopped; resolves with the exit code. Never rejects. */
export async function runWitness(options: RunOptions): Promise<number> {
  // Every log line includes the term.
  let term = 0;
  const { configFile = "", localFile: named } = options;
  const localFile = new LocalFile(named ?? defaultLocalFile(configFile), named === undefined);
  const local = await localFile.read();
  const witness = options.witness ?? (local.kind === "accepted" ? local.config.witness : undefined);
  const log = createLog({
    witness: witness ?? "",
    level: options.logLevel ?? "info",
    format: options.logFormat ?? "auto",
    output: 1,
    context: () => ({ term }),
  });
  const loaded =
    local.kind === "refused"
      ? refuseFile(local.errors, log)
      : await load({ ...options, witness }, localFile, local.config, log);
  if (loaded === null) return EXIT_CONFIG;
  const closers: Closer[] = [];
  const onTerm = (now: number): void => {
    term = now;
  };
  try {
    return await run(options, loaded, onTerm, log, closers);
  } catch (thrown) {
    return logFailure(log, thrown);
  } finally {
    await closeAll(closers, log);
  }
}

/** Returns null, and logs why, if a file has errors. */
async function load(
  options: RunOptions,
  localFile: LocalFile,
  local: LocalConfig,
  log: Log,
): Promise<Loaded | null> {
  const { configFile, witness, agentFile } = options;
  const refuse = (what: string): null => {
    log.error({ code: "local_file" }, `${localFile.path} ${what}`);
    return null;
  };
  if (witness === undefined)
    return refuse("does not say which witness this is: add `witness`, or give --witness");
  if ((local.witness ?? witness) !== witness)
    return refuse(`belongs to witness ${local.witness}, but --witness is ${witness}`);
  const own = configFile === undefined ? undefined : await loadOwn(configFile, witness, log);
  if (own === null) return null;
  const cluster = own?.config.cluster ?? local.cluster;
  if (cluster === undefined) return refuse("does not name the cluster: add `cluster`, or give --config");
  if ((local.cluster ?? cluster) !== cluster)
    return refuse(`names cluster ${local.cluster}, but ${configFile} names ${cluster}`);
  warnOfNode(log);
  const loaded = { identity: { cluster, witness }, localFile, local, own: own ?? null };
  if (agentFile === undefined) return { ...loaded, agent: null };
  const agent = await loadInChild("agent", agentFile);
  if (agent.kind === "accepted") return { ...loaded, agent: { ...agent.config, file: resolve(agentFile) } };
  return refuseFile(agent.errors, log);
}

/** Logs the errors of a file. */
function refuseFile(errors: readonly ConfigProblem[], log: Log): null {
  for (const problem of errors) log.error({ code: problem.code }, formatProblem(problem));
  return null;
}

/** Reads the configuration file. Returns null, and logs why, if it has errors. */
async function loadOwn(configFile: string, witness: string, log: Log): Promise<Loaded["own"]> {
  const text = await readConfigText(configFile);
  if (typeof text !== "string") return refuseFile([text], log);
  const cluster = await parseInChild("cluster", text, configFile);
  if (cluster.kind === "refused") return refuseFile(cluster.errors, log);
  for (const { warning, more } of mergeWarnings(cluster.warnings)) {
    const { code, path, message, remedy } = warning;
    log.warn({ code }, `${formatPath(path)}${more}: ${message}. ${remedy}`);
  }
  warnOfCommands(commandsOfCluster(cluster.config), log);
  const { witnesses } = cluster.config;
  if (!witnesses.some(({ id }) => id === witness)) {
    const known = witnesses.map(({ id }) => id).join(", ");
    log.error(
      { code: "unknown_witness" },
      `${configFile} has no witness ${witness}; give --witness one of: ${known}`,
    );
    return null;
  }
  return { ...cluster, text, path: configFile };
}

/**
 * Reads the settings from the data directory if the cluster stores the configuration, otherwise from the file.
 * Returns null, and logs why, if the witness cannot start with them.
 */
async function settingsAtStart(
  { identity, own, local }: Loaded,
  state: State,
  diskId: string,
  log: Log,
): Promise<Settings | null> {
  const kept = storedConfig(state, { ...identity, diskId }, own?.config ?? null);
  if (kept === null && own === null)
    log.error(
      { code: "local_file" },
      "the data directory has no configuration with this witness yet: give --config for this start",
    );
  if (kept === null) return own && settingsOf(own, identity.witness, local, log);
  const settings = await settingsOf(kept, identity.witness, local, log);
  if (settings === null) return null;
  const servers = ["metrics", "dashboard"] as const;
  const inFile = own?.config.witnesses.find(({ id }) => id === identity.witness);
  for (const key of servers.filter((one) => inFile?.[one] !== undefined && settings.self[one] === undefined))
    log.warn(
      { code: "config_differs" },
      `the file gives this witness a ${key} address, but the configuration in force does not: to use it, add it with \`pointsman config apply\``,
    );
  return { ...settings, applied: servers.filter((key) => local.listen?.[key] === undefined) };
}

/** Returns null, and logs why, if the certificates cannot be used. */
async function settingsOf(
  { config, hash }: Pick<Settings, "config" | "hash">,
  witness: string,
  { listen, tls }: LocalConfig,
  log: Log,
): Promise<Settings | null> {
  const listed = config.witnesses.find(({ id }) => id === witness);
  assert(listed !== undefined, "a witness starts with a configuration that lists it");
  const self = listeningOf(listed, listen);
  const directory = tls?.directory ?? config.tls?.directory ?? "";
  const files =
    config.tls && new TlsFiles({ directory, kind: "witness", id: self.id, isOptional: false, log });
  await files?.read();
  return files?.current === null ? null : { config, hash, self, applied: [], files };
}

/** Starts everything, and waits for the end; resolves with the exit code. `closers` close what was opened. */
async function run(
  { dataDir, localActions = false }: RunOptions,
  loaded: Loaded,
  onTerm: (term: number) => void,
  log: Log,
  closers: Closer[],
): Promise<number> {
  const { identity, agent } = loaded;
  // A witness without an agent keeps none of its code in memory.
  const keepAgent = agent && (await import("../agent/main.js")).keepAgent;
  const { storage, restored } = await openStorage({ directory: dataDir, identity });
  closers.push(() => storage.close());
  logRepairs(restored, log);
  logProxies(log);
  const stored = storedState(restored);
  const own =
    loaded.own && stored.config
      ? { ...loaded.own, ...withDefaultsInForce(loaded.own, stored.config) }
      : loaded.own;
  const settings = await settingsAtStart({ ...loaded, own }, stored, restored.diskId, log);
  const refusal = own && (await startRefusal({ own, settings, isNew: stored.config === null, dataDir }));
  if (refusal !== null) log.error({ code: "missing" }, refusal);
  if (settings === null || refusal !== null) return EXIT_CONFIG;
  const { config, hash, self, files } = settings;

  // Peers and the leader tell a new incarnation from the former one by this number; it only has to differ.
  const incarnation = randomInt(2 ** 47);
  const seed = randomInt(2 ** 32);
  tuneEngineForProbes(witnessCost(config));
  const witness = new Witness({ self: self.id, config, configHash: hash, seed, incarnation });

  const prober = proberFor(witness);
  closers.push(() => prober.close());
  await loadRouteDrivers(config);
  const actuator = new Actuator({
    witness: self.id,
    config: () => witness.state.config,
    askBalancer: (...order) => transport.askBalancer(...order),
    log,
  });
  closers.push(() => actuator.close());
  // Agents may connect before the witness knows its own state.
  let isRestored = false;
  const restoredState = (): State | null => (isRestored ? witness.state : null);
  const currentConfig = (): ClusterConfig => restoredState()?.config ?? config;
  const tls = files &&
    config.tls && { ...config.tls, files, access: () => restoredState()?.access ?? NO_ACCESS };
  if (files !== undefined) closers.push(watchFiles(files, log));
  const transport = await openTransport({
    cluster: config.cluster,
    self: self.id,
    disk: restored.diskId,
    incarnation,
    listen: self.peers,
    peers: config.witnesses
      .filter(({ id }) => id !== self.id)
      .map(({ id, peers }) => ({ witness: id, addresses: peers })),
    heartbeatMs: config.timings.heartbeatMs,
    onMessage: (from, message, disk, logVersion) => {
      if (message.kind === "trial" || message.kind === "trial_answer" || message.kind === "config_version")
        return isRestored ? onConfigMessage(from, message) : undefined;
      if (message.kind === "members_request" || message.kind === "members_answer")
        return isRestored ? void leaderMembers.onMessage(from, message) : undefined;
      const post = (): void => runtime.postSoon({ kind: "message", from, disk, logVersion, message });
      if (message.kind !== "forward" || message.write.kind !== "switchover") return post();
      // If the check itself fails, the steps will report any problem.
      void refuseForwarded(message, preflight).then((response) => {
        if (response === null) post();
        else
          transport.send(from, { kind: "forwarded", request: message.request, response }, { urgent: true });
      }, post);
    },
    onSnapshotSent: (to, index, ok) => runtime.post({ kind: "snapshot_sent", to, index, ok }),
    agents: {
      siteOf: (name) => siteOfAnyAgent(currentConfig(), name),
      stopsOf: (name) => stopsOfAgent(currentConfig(), name),
      config: currentConfig,
      members: () => (tls ? restoredState() : null),
      onReport: (report) => runtime.postSoon({ kind: "agent_report", report, monoMs: monoMs() }),
      onRefused: (name, why) => runtime.postSoon({ kind: "agent_refused", agent: name, why }),
    },
    tls,
    log,
  });
  closers.push(() => transport.close());

  const tallies = new Tallies();
  const notifications = new Notifications(self.id, log);
  closers.push(() => notifications.close());
  const drivers = { storage, transport, prober, actuator, notifications, tallies, log };
  const world = witnessWorld(drivers);
  const runtime: Runtime = new Runtime(witness, world, `${self.id}-${incarnation}`);
  connectOutputs(runtime, drivers, onTerm);
  closers.push(reconcileRoutes(runtime, actuator));
  announceFailures(runtime, actuator);
  const preflight = switchoverPreflightOf(self.id, runtime, actuator);
  const leaderMembers = leaderMembersOf(runtime, transport);
  const ownFile = own && new OwnFile(self.id, own, dataDir, log);
  const rules = new LocalRules(
    loaded.localFile,
    loaded.local,
    own?.config ?? null,
    restoredState,
    log,
    ownFile,
  );
  const { onMessage: onConfigMessage, ...configApi } = acceptConfigChanges(
    { self: self.id, own, started: { config, self }, rules, ownFile, runtime, drivers },
    closers,
  );
  const logins = new Logins(tls ?? null, log, await People.open(join(dataDir, "people.json")));
  const parts = { witness, runtime, drivers, preflight, leaderMembers, logins, ownFile, monoMs };
  await startServers({ ...settings, ...parts, ...configApi, dataDir, localActions }, closers);

  runtime.post(restoredInput(restored));
  isRestored = true;
  rules.warnOfForbidden();
  void protectSecretsOf(witness.state.config ?? config);
  closers.push(runtime.startClock(config.timings.tickMs, monoMs));
  closers.push(
    watchCredentials(self.id, runtime, () => reportTls(config, logins, transport.machines()), log),
  );

  const stopAgent = agent && keepAgent?.(agent, log.child({ agent: agent.agent }));
  // Also runs when the witness stops by itself, so that the agent releases what it holds cleanly.
  closers.push(async () => stopAgent?.());
  const stop = async (): Promise<void> => {
    // Stop the agent first, while there are still witnesses to report to.
    await stopAgent?.();
    runtime.post({ kind: "stop" });
  };
  closers.push(
    onStopSignal(
      log,
      () => void stop(),
      () => world.endAtOnce(EXIT_UNAVAILABLE),
    ),
  );
  log.info({ data: dataDir, disk: restored.diskId, admin: self.admin, peers: self.peers }, "witness started");
  return await world.ended;
}

function proberFor(witness: Witness): Drivers["prober"] {
  return createProber({
    primaryOf: (group) => {
      const { ticket, observed } = lookup(witness.state.groups, group) ?? {};
      return ticket?.status === "held" ? ticket.site : (observed?.site ?? null);
    },
    hasData: (group) => lookup(witness.state.groups, group)?.source !== undefined,
  });
}

/** Like `siteOfAgent`, but also knows the agents of balancers, which may run at any site. */
function siteOfAnyAgent(config: ClusterConfig, name: string): string | null {
  return siteOfAgent(config, name) ?? (balancerAgentsOf(config.groups).includes(name) ? ANY_SITE : null);
}

/** Passes the core's replies and events to the transport, the metrics and the log. */
function connectOutputs(
  runtime: Runtime,
  { transport, tallies, log }: Drivers,
  onTerm: (term: number) => void,
): void {
  runtime.onAgentReply((reply) => transport.reply(reply));
  runtime.subscribe((event) => {
    tallies.onEvent(event);
    if (event.kind === "role") {
      onTerm(event.term);
      if (event.role !== "leader") transport.abandonSnapshots();
    }
    logEvent(log, event);
  });
}

/** The core's first input: the contents of the data directory. */
function restoredInput(restored: StartupState): Input {
  const { hardState, base, entries, snapshot, adopted, diskId: disk, recovering } = restored;
  return {
    kind: "restored",
    monoMs: monoMs(),
    hardState,
    base,
    entries,
    snapshot,
    adopted,
    disk,
    recovering,
  };
}

function logRepairs({ notices, recovering }: StartupState, log: Log): void {
  for (const notice of notices) log.warn({ code: "storage_repaired" }, notice);
  if (recovering !== null) log.error({ code: "recovering", ...recovering }, recovering.reason);
}
