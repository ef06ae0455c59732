/**
 * Builds an agent out of the pure holder of tickets, its host, and the connections to the witnesses.
 *
 * Order of start: the file, the disk, the host (whatever a previous incarnation left is shut first), and only then the
 * witnesses. Order of stop: everything is released, the witnesses are notified, the host is cleaned up. An agent also
 * runs inside a witness (`pointsman run --agent FILE`); it talks to that witness as to any other.
 */
import { randomInt } from "node:crypto";
import { createServer } from "node:net";
import type { AgentConfig } from "../config/agent-file.js";
import { commandsOfAgent } from "../config/commands.js";
import { loadInChild } from "../config/load-in-child.js";
import { Holder } from "../core/agent/agent.js";
import type { AgentEvent } from "../core/agent/contract.js";
import { createLog, type Log, type LogFormat, type LogLevel } from "../io/log/log.js";
import type { TlsEndpoint } from "../io/tls/certificate-policy.js";
import { TlsPins } from "../io/tls/pins.js";
import { openAgentTransport } from "../protocol/transport/agent-transport.js";
import { warnOfCommands } from "../runtime/command-warnings.js";
import { codeOf, EXIT_CONFIG, EXIT_UNAVAILABLE, logFailure, messageOf } from "../runtime/failure.js";
import { sleepClock } from "../runtime/sleep-clock.js";
import { onStopSignal } from "../runtime/stop.js";
import { openAgentTls, watchFiles } from "../runtime/tls.js";
import { formatProblem } from "../schema/problem.js";
import { Balancers } from "./balancers.js";
import { EpochFile } from "./epoch-file.js";
import { describeWatch, type Found } from "./host/find-process.js";
import { addressesFound } from "./host/found-addresses.js";
import { LinuxHost } from "./host/host.js";
import { HostPreflight } from "./host/preflight.js";
import { watchProcess } from "./host/watch-process.js";
import { AgentRuntime } from "./runtime.js";

export interface AgentOptions {
  readonly configFile: string;
  readonly logLevel?: LogLevel;
  readonly logFormat?: LogFormat;
}

/** Fine enough for the shortest lease that a configuration may have. Unit: ms. */
const TICK_MS = 20;
/** How long a stopping agent waits for the witnesses to receive its last report. Unit: ms. */
const LAST_REPORT_MS = 1_000;
/** Delay before a failed agent inside a witness is restarted. Unit: ms. */
const RESTART_MS = 10_000;

/** A running agent. */
export interface RunningAgent {
  /** Resolves with the exit code when it has ended, whatever the cause. */
  readonly ended: Promise<number>;
  /** Releases everything; `ended` follows. */
  stop(): void;
}

/** Runs one agent until it is stopped; resolves with the exit code. Never rejects. */
export async function runAgent(options: AgentOptions): Promise<number> {
  const { logLevel: level = "info", logFormat: format = "auto" } = options;
  const log = createLog({ witness: null, level, format, output: 1 });
  const loaded = await loadInChild("agent", options.configFile);
  if (loaded.kind === "refused") {
    for (const problem of loaded.errors) log.error({ code: problem.code }, formatProblem(problem));
    return EXIT_CONFIG;
  }
  const own = log.child({ agent: loaded.config.agent });
  try {
    const agent = await startAgent(loaded.config, own);
    // After a second signal the kernel ends what is still open.
    const stopListening = onStopSignal(own, agent.stop, () => process.exit(EXIT_UNAVAILABLE));
    const code = await agent.ended;
    stopListening();
    return code;
  } catch (thrown) {
    return logFailure(own, thrown);
  }
}

/** Keeps an agent running inside another process, until the returned function is called and has resolved. */
export function keepAgent(config: AgentConfig, log: Log): () => Promise<void> {
  let running: RunningAgent | null = null;
  let isStopping = false;
  let wake = (): void => undefined;
  const work = async (): Promise<void> => {
    while (!isStopping) {
      try {
        running = await startAgent(config, log);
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

/** Starts an agent. Rejects with a `HostError` or a `StorageError` when this host or its disk cannot hold anything. */
export async function startAgent(config: AgentConfig, log: Log): Promise<RunningAgent> {
  const { cluster, agent, site, groups, warnings = [] } = config;
  for (const problem of warnings) log.warn({ code: problem.code }, formatProblem(problem));
  warnOfCommands(groups.flatMap(commandsOfAgent), log);
  const release = await claimName(`${cluster}/${agent}`);
  let host: LinuxHost | null = null;
  try {
    const epochs = await EpochFile.open(config.dataDir, { cluster, agent });
    if (epochs.notice !== null) log.warn({ code: "storage_repaired" }, epochs.notice);
    host = new LinuxHost(config, (group, error) =>
      log.warn({ code: error.code, ...(group === null ? {} : { group }) }, error.message),
    );
    const found = await addressesFound(groups);
    await host.start();
    const balancers = new Balancers(config.balancers ?? [], ({ group, epoch }, message) =>
      log.info({ event: "balancer", group, epoch }, `${group}: ${message} (epoch ${epoch})`),
    );
    for (const problem of await balancers.prepare()) log.warn({ code: "balancer_failed" }, problem);
    const tls = await openAgentTls(config, log);
    const pins = await TlsPins.open(config.dataDir, (message) => log.error({ code: "tls_files" }, message));
    log.info(
      { site, groups: groups.map(({ group }) => group), data: config.dataDir },
      `agent ${agent} of site ${site} started${groups.length === 0 ? "" : "; it lets no traffic in until the witnesses give it a ticket"}`,
    );
    return run(config, log, { host, balancers, epochs, release, found, tls, pins });
  } catch (thrown) {
    await host?.stop().catch(() => undefined);
    release();
    throw thrown;
  }
}

interface Parts {
  readonly host: LinuxHost;
  readonly balancers: Balancers;
  readonly epochs: Awaited<ReturnType<typeof EpochFile.open>>;
  readonly release: () => void;
  readonly tls: TlsEndpoint;
  readonly pins: TlsPins;
  /** What served the groups here until now. */
  readonly found: Readonly<Record<string, string>>;
}

function run(
  config: AgentConfig,
  log: Log,
  { host, balancers, epochs, release, found, tls, pins }: Parts,
): RunningAgent {
  const { cluster, agent, site, groups } = config;
  const incarnation = randomInt(2 ** 47);
  const watches = Object.fromEntries(groups.map(({ group, watches = [] }) => [group, watches]));
  const holder = new Holder({
    agent,
    site,
    incarnation,
    groups: groups.map(({ group }) => group),
    ...(config.listen === undefined ? {} : { address: config.listen }),
    found,
    watches,
  });
  const ending = new AbortController();
  let end: (code: number) => void = () => undefined;
  const ended = new Promise<number>((resolve) => {
    end = resolve;
  });
  const preflight = new HostPreflight({
    groups,
    dataDir: config.dataDir,
    onChecked: (group, faults) => runtime.post({ kind: "checked", group, faults }),
    log,
  });
  const transport = openAgentTransport({
    cluster,
    agent,
    site,
    incarnation,
    witnesses: config.witnesses,
    listen: config.listen,
    onReply: (reply) => {
      preflight.onReply(reply);
      runtime.post({ kind: "reply", reply });
    },
    onMessage: (message, isDirect) => runtime.post({ kind: "message", message, isDirect }),
    onReconnected: () => runtime.post({ kind: "reconnected" }),
    onOrder: (order) => balancers.carryOut(order),
    // Neighbours may have learnt something else while the link was down.
    onBack: () => host.announce(),
    tls,
    pins,
    log,
  });
  const stopWatching = watchFiles(tls.files, log);
  let stopClock = (): void => undefined;
  const close = async (code: number): Promise<void> => {
    stopClock();
    preflight.stop();
    ending.abort();
    await transport.settle(LAST_REPORT_MS);
    transport.close();
    stopWatching();
    await host.stop().catch((thrown: unknown) => logFailure(log, thrown));
    await pins.saved;
    release();
    end(code);
  };
  const runtime: AgentRuntime = new AgentRuntime(holder, {
    host,
    persist: (memory) => epochs.file.write(memory),
    onDiskFailed: (thrown) =>
      log.error(
        { code: codeOf(thrown) ?? "internal" },
        `${messageOf(thrown)}. Until it can write again, the agent keeps what it holds and takes nothing new`,
      ),
    report: (report) => {
      const troubles = host.troubles();
      const withHost = report.groups.map((claim) => ({
        ...claim,
        trouble: claim.trouble ?? troubles.get(claim.group) ?? null,
      }));
      transport.send({ ...report, groups: withHost, hardware: preflight.hardware });
    },
    send: transport.sendMessage,
    publish: (event) => logEvent(log, event),
    halt: (code, reason, thrown) => {
      if (thrown === null) log.info({}, reason);
      else log.fatal({ code: "internal", exit: code, err: thrown }, `${reason}: ${messageOf(thrown)}`);
      void close(code);
    },
  });
  runtime.post({ kind: "restored", monoMs: monoMs(), memory: epochs.memory });
  stopClock = runtime.startClock(TICK_MS, { monoMs, asleepMs: sleepClock() });
  preflight.start();
  watchProcesses(config, runtime, log, ending.signal);
  return { ended, stop: () => runtime.post({ kind: "stop" }) };
}

function watchProcesses({ groups }: AgentConfig, runtime: AgentRuntime, log: Log, signal: AbortSignal): void {
  for (const { group, watches = [] } of groups)
    for (const [at, watch] of watches.entries()) {
      const onFound = (found: Found): void => {
        if (found.kind === "unknown") {
          const message = `cannot tell whether ${describeWatch(watch)} runs: ${found.why}`;
          return log.warn({ code: "hands_watch_failed", group }, message);
        }
        const absent = found.kind === "absent" ? found.why : null;
        runtime.post({ kind: "watched", group, watch: at, absent });
        log.info({ event: "watch", group }, `${group}: ${absent ?? `${describeWatch(watch)} runs`}`);
      };
      void watchProcess(watch, onFound, signal);
    }
}

/**
 * Two agents of one name on one host would undo each other's gates. The name is claimed with an abstract socket, which
 * disappears with the process and has the same scope as the gate: one network namespace. Returns the function that
 * releases it.
 */
function claimName(name: string): Promise<() => void> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.unref();
    server.once("error", (error: NodeJS.ErrnoException) => {
      if (error.code !== "EADDRINUSE") return resolve(() => undefined);
      const message = `an agent ${name} is running on this host already: stop it, or give this one another name (\`agent\` in its file)`;
      reject(Object.assign(new Error(message), { code: "agent_running" }));
    });
    server.listen({ path: `\0pointsman-agent/${name}`.slice(0, 100) }, () => resolve(() => server.close()));
  });
}

function monoMs(): number {
  return Math.floor(performance.now());
}

function logEvent(log: Log, event: AgentEvent): void {
  if (event.kind === "warning") return log.warn({ code: event.code }, event.message);
  const { group, epoch, reason } = event;
  const fields = { event: "gate", group, ...(epoch === null ? {} : { epoch }) };
  log.info(
    fields,
    epoch === null
      ? `${group}: this host no longer lets traffic in: ${reason}`
      : `${group}: this host lets traffic in (epoch ${epoch})`,
  );
}
