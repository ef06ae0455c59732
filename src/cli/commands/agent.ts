/**
 * `pointsman agent`: holds the resources of this site's tickets, in the foreground, until it is stopped or hands over.
 *
 * Its subcommands are `agent check`, which checks a host before it is relied on, `agent reload`, which replaces the
 * running process, `agent units`, which ties services to the lease, and `agent fence`, which shuts the gate without an
 * agent. That covers the time from boot to the agent's start, when the host's services may already answer.
 */
import { fileURLToPath } from "node:url";
import type { Command } from "commander";
import type { AgentConfig } from "../../config/agent-file.js";
import type { Cli } from "../../text/terminal.js";
import { CliError, EXIT, usageError } from "../exit-codes.js";
import { type LogOptions, withLogOptions } from "../foreground.js";

interface AgentOptions extends LogOptions {
  readonly config: string;
  readonly pidFile?: string;
}

const DEFAULT_FILE = "/etc/pointsman/agent.yaml";

export function registerAgent(program: Command, cli: Cli): void {
  const agent = withLogOptions(
    program
      .command("agent")
      .description(
        "run the agent of this host: it holds addresses, ports and routes while its site is primary",
      )
      .option("--config <file>", "the agent's configuration file", DEFAULT_FILE)
      .option("--pid-file <file>", "write the process id there; it changes with each reload"),
  ).action(async ({ config, ...options }: AgentOptions) => {
    // The file is checked while the program loads: after a crash, the last lease is running out meanwhile.
    const { loadAgentFile } = await import("../../agent/checked-file.js");
    const loading = loadAgentFile(config, options.pidFile);
    const { runAgent } = await import("../../agent/process.js");
    cli.finish(await runAgent(await loading, { ...options, file: config }));
  });
  const file = (): string => agent.opts<AgentOptions>().config;
  registerCheck(agent, file, cli);
  registerReload(agent, cli);
  registerFence(agent, file, cli);
  registerUnits(agent, file, cli);
}

function registerUnits(agent: Command, file: () => string, cli: Cli): void {
  agent
    .command("units")
    .description(
      "set up systemd: tie the file's `services` to the lease, give the agent access to its `database`, and keep needrestart away",
    )
    .action(async () => {
      const { setUpUnits } = await import("../setup/agent-units.js");
      const config = await loadFile(file(), cli);
      await (await import("../../agent/founding.js")).markFounding(config, cli.note);
      await setUpUnits(config, (change) => cli.out(change));
      cli.out("The units are up to date. If the agent is running: systemctl reload pointsman-agent");
    });
}

function registerReload(agent: Command, cli: Cli): void {
  agent
    .command("reload")
    .description(
      "update the units, and replace the running agent with this program and the current file, without interrupting traffic",
    )
    .action(async () => {
      const { startSuccessor } = await import("../../agent/reload.js");
      const { config, pidFile, logLevel, logFormat } = agent.opts<AgentOptions>();
      const { setUpUnitsForReload } = await import("../setup/agent-units.js");
      if (!(await setUpUnitsForReload(config, pidFile, (change) => cli.out(change)))) return;
      const code = await startSuccessor([
        fileURLToPath(new URL("../main.js", import.meta.url)),
        ...["agent", "--config", config, "--log-level", logLevel, "--log-format", logFormat],
        ...(pidFile === undefined ? [] : ["--pid-file", pidFile]),
      ]);
      if (code === EXIT.ok) return;
      const message =
        "the new process did not start; its log says why (with systemd: journalctl -u pointsman-agent)";
      throw new CliError(
        Object.values(EXIT).find((exit) => exit === code) ?? EXIT.internal,
        "reload_failed",
        message,
      );
    });
}

function registerCheck(agent: Command, file: () => string, cli: Cli): void {
  agent
    .command("check")
    .description("check whether this host meets the needs of the agent's file, and which witnesses answer")
    .option("--json", "print machine-readable JSON", false)
    .action(async ({ json }: { readonly json: boolean }) => {
      const { checkAgent } = await import("../check/agent.js");
      const { renderAgentCheck } = await import("../render/agent-check.js");
      const check = await checkAgent(file());
      if (json) cli.json(check);
      else cli.out(renderAgentCheck(check, cli.paint));
      if (!check.ok) cli.finish(check.errors.length > 0 ? EXIT.config : EXIT.unavailable);
    });
}

function registerFence(agent: Command, file: () => string, cli: Cli): void {
  agent
    .command("fence")
    .description("show or install the firewall rules that block traffic while this site is not primary")
    .option("--check", "show the rules; changes nothing", false)
    .option(
      "--lay",
      "install them, unless an agent is using its own; run this at boot, before the services start",
      false,
    )
    .action(async ({ check, lay }: { readonly check: boolean; readonly lay: boolean }) => {
      if (check === lay) {
        const message =
          "give --check to see the rules, or --lay to install them at boot. A running agent does that automatically. To take a site out of service: pointsman switchover";
        throw usageError(message);
      }
      const config = await loadFile(file(), cli);
      cli.out(await (check ? blockingRules(config) : installRules(config, cli.note)));
    });
}

/** The rules of a shut gate, for `nft -f`. */
async function blockingRules({ cluster, agent, groups }: AgentConfig): Promise<string> {
  const { GateRules, tableName } = await import("../../agent/host/nftables/gate-rules.js");
  return new GateRules(tableName(cluster, agent), groups, { egress: true, time: true }).build(1);
}

/** Installs the rules unless an agent is using its own, and returns a description of what it did. */
async function installRules(config: AgentConfig, warn: (message: string) => void): Promise<string> {
  const { installShutGate } = await import("../../agent/host/nftables/boot-fence.js");
  const { isClaimed } = await import("../../agent/agent-name.js");
  const { loadHandover } = await import("../../agent/handover-file.js");
  const { tableName } = await import("../../agent/host/nftables/gate-rules.js");
  const { HostError } = await import("../../agent/host/host-error.js");
  const table = tableName(config.cluster, config.agent);
  const { ungatedGroups } = await import("../../agent/epoch-file.js");
  const { freedGroups } = await import("../../agent/leave/record.js");
  const { restoreShutPorts } = await import("../../agent/leave/shut-ports.js");
  const { observedAtFounding } = await import("../../agent/founding.js");
  const founding = await observedAtFounding(config, warn);
  const bypassed = [...new Set([...(await ungatedGroups(config.dataDir, config)), ...founding])];
  const isAgents = (turn: number | null): boolean =>
    isClaimed(`${config.cluster}/${config.agent}`) || loadHandover(config, turn) !== null;
  try {
    await restoreShutPorts(config);
    if (config.groups.length === 0) return "no group needs rules";
    const passing = await installShutGate(
      config,
      [...bypassed, ...freedGroups(config)],
      isAgents,
      ({ message }) => warn(`warning  ${message}`),
    );
    if (passing === null)
      return `table inet ${table} already exists and was not changed: an agent is using it`;
    const observed = bypassed.filter((group) => passing.includes(group));
    const except =
      observed.length === 0 ? "" : `, except that of ${observed.join(", ")} (only observed so far)`;
    return `table inet ${table} is installed and blocks the traffic${except}; an agent opens it`;
  } catch (error) {
    if (error instanceof HostError) throw new CliError(EXIT.unavailable, error.code, error.message);
    throw error;
  }
}

/** Only warns about problems that `agent check` treats as errors. */
async function loadFile(path: string, cli: Cli): Promise<AgentConfig> {
  const { loadAgentConfig } = await import("../../config/agent-file.js");
  const { formatProblem } = await import("../../schema/problem.js");
  const loaded = await loadAgentConfig(path, "start");
  if (loaded.kind === "refused")
    throw new CliError(EXIT.config, "config", loaded.errors.map(formatProblem).join("\n"));
  for (const problem of loaded.config.warnings ?? []) cli.note(`warning  ${formatProblem(problem)}`);
  const { withoutLeft } = await import("../../agent/leave/record.js");
  return withoutLeft(loaded.config, (message) => cli.note(`warning  ${message}`));
}
