/**
 * Makes a shutdown wait for the agent, while the host's services, witness and network still run.
 *
 * systemd stops units in the reverse order of their start. So a transient unit that starts after all others is the
 * first to be stopped, and its `ExecStop` delays the rest: it creates a file, and waits until the agent has removed it.
 * It does nothing unless the whole system is stopping and the agent is alive.
 */
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import type { HostConfig } from "../../../config/host-config.js";
import { SHUTDOWN_WAIT_MS } from "../../../core/agent/shutdown.js";
import { oneLine } from "../../../io/log/printable.js";
import { tryTool } from "../tools.js";
import { AGENT_UNIT } from "./database-units.js";
import { LEASE_DIRECTORY } from "./service-deadline.js";
import type { HostedServices } from "./services.js";
import { hasSystemd, systemctl } from "./systemctl.js";
import { WaitingStops } from "./waiting-stops.js";

/**
 * `$1` holds the agent's pid, and `$1.asked` is the request. It is a file, because `systemctl daemon-reload` garbles
 * the shell syntax in a transient unit's commands. An agent that is just restarting gets 5 s to write its pid.
 */
const SCRIPT = `[ "$(systemctl is-system-running)" = stopping ] && [ -e "$1" ] || exit 0
trap 'rm -f "$1.asked"' EXIT
trap exit TERM
: > "$1.asked"
tries=0
while [ -e "$1.asked" ]; do
  if ! read -r pid < "$1" || [ ! -e "/proc/$pid" ]; then
    [ $((tries += 1)) -le 50 ] && systemctl --quiet is-active ${AGENT_UNIT} || exit 0
  fi
  sleep 0.1
done
`;
/** Unit: ms. */
const POLL_MS = { request: 200, stops: 50, cancellation: 5_000, install: 5_000 } as const;
/** For the agent to notice the request, and to send its last report. Unit: ms. */
const MARGIN_MS = 5_000;

interface Listeners {
  onBegun(): void;
  /** The host stays up after all. */
  onCancelled(): void;
  onFailed(message: string): void;
}

export class ShutdownDelay {
  readonly #unit: string;
  readonly #pidFile: string;
  readonly #request: string;
  readonly #properties: readonly string[];
  readonly #listeners: Listeners;
  /** Only an agent that systemd runs is restarted after a cancelled shutdown. */
  readonly #isInUse: boolean;
  #timer: NodeJS.Timeout | undefined;
  #retry: NodeJS.Timeout | undefined;
  #hasFailed = false;
  #hasBegun = false;
  #isClosed = false;

  constructor(config: HostConfig, services: ReadonlyMap<string, HostedServices>, listeners: Listeners) {
    const name = `${config.cluster}.${config.agent}`;
    this.#unit = `pointsman-shutdown-${name}.service`;
    this.#pidFile = `${LEASE_DIRECTORY}/${name}.shutdown`;
    this.#request = `${this.#pidFile}.asked`;
    this.#listeners = listeners;
    this.#isInUse = config.groups.length > 0 && process.env["INVOCATION_ID"] !== undefined && hasSystemd();
    const hosted = [...services.values()];
    const stopMs = Math.max(0, ...hosted.map((one) => one.stopMs));
    const first = [...hosted.map(({ deadline }) => deadline.unit), ...unitsOf(config)];
    this.#properties = [
      ...["Type=oneshot", "RemainAfterExit=yes", "IgnoreOnIsolate=yes"],
      // systemd-run drops a single backslash.
      ...first.map((unit) => `After=${unit.replaceAll("\\", "\\\\")}`),
      `TimeoutStopSec=${SHUTDOWN_WAIT_MS + stopMs + MARGIN_MS}ms`,
      `ExecStop=/bin/sh ${this.#pidFile}.sh ${this.#pidFile}`,
    ];
  }

  /** Answers the unit from now on, including one that an earlier process has left. */
  watch(): void {
    if (!this.#isInUse) return;
    try {
      mkdirSync(LEASE_DIRECTORY, { recursive: true, mode: 0o755 });
      writeFileSync(`${this.#pidFile}.sh`, SCRIPT, { mode: 0o600 });
      writeFileSync(this.#pidFile, `${process.pid}\n`);
    } catch (error) {
      this.#fail(`cannot write ${this.#pidFile} (${(error as NodeJS.ErrnoException).code})`);
    }
    this.#every(POLL_MS.request, () => {
      if (!existsSync(this.#request)) return;
      this.#hasBegun = true;
      const stops = new WaitingStops();
      this.#every(POLL_MS.stops, () => void stops.hurry());
      this.#listeners.onBegun();
    });
  }

  /** Replaces the unit, since the agent's file may have changed. */
  install(): void {
    if (this.#isInUse) void this.#replaceUnit();
  }

  letProceed(): void {
    rmSync(this.#request, { force: true });
    this.#every(POLL_MS.cancellation, () => void this.#lookForCancellation());
  }

  /** Never rejects. `hasSuccessor`: the unit stays for the next process. */
  async close(hasSuccessor: boolean): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    clearTimeout(this.#retry);
    if (!this.#isInUse || hasSuccessor || this.#hasFailed) return;
    rmSync(this.#pidFile, { force: true });
    if (!this.#hasBegun) await systemctl(["stop", "--no-block", this.#unit]);
  }

  async #lookForCancellation(): Promise<void> {
    const { output } = await systemctl(["is-system-running"]);
    if (/^(running|degraded)$/m.test(output) && !this.#isClosed) this.#listeners.onCancelled();
  }

  async #replaceUnit(): Promise<void> {
    const isOver = (): boolean => this.#hasBegun || this.#isClosed;
    if (!isOver()) await systemctl(["stop", this.#unit]);
    if (isOver()) return;
    const { exitCode, output } = await tryTool("systemd-run", [
      ...["--collect", "--no-block", "--no-ask-password", `--unit=${this.#unit}`],
      "--description=Pointsman's wait for its groups to move before a shutdown",
      ...this.#properties.map((property) => `--property=${property}`),
      "/bin/true",
    ]);
    // Its start would otherwise wait for the end of the boot, which one hanging unit can put off for ever.
    if (exitCode === 0 && !isOver())
      await systemctl(["start", "--no-block", "--job-mode=ignore-dependencies", this.#unit]);
    if (exitCode === 0 || isOver()) return;
    this.#fail(`systemd-run failed (${oneLine(output, 120)})`);
    if (process.getuid?.() === 0) this.#retry = setTimeout(() => this.install(), POLL_MS.install).unref();
  }

  #fail(why: string): void {
    const remedy = `the agent must run as root, as in ${AGENT_UNIT}. Until then, switch over before a reboot`;
    if (!this.#hasFailed)
      this.#listeners.onFailed(`a shutdown will not move the groups first: ${why}; ${remedy}`);
    this.#hasFailed = true;
  }

  #every(ms: number, work: () => void): void {
    clearInterval(this.#timer);
    this.#timer = setInterval(work, ms).unref();
  }
}

/** The targets stand for the enabled services. The others may run without being enabled. */
function unitsOf({ groups }: HostConfig): readonly string[] {
  const named = groups.flatMap(({ services = [], watches = [], database }) => [
    ...services.map(({ unit }) => unit),
    ...watches.flatMap(({ kind, name }) => (kind === "unit" ? name : [])),
    ...(database?.unit ? [database.unit] : []),
  ]);
  const withSuffix = (name: string): string =>
    /\.(service|socket|mount|timer|path|target|scope)$/.test(name) ? name : `${name}.service`;
  return ["multi-user.target", "default.target", AGENT_UNIT, ...new Set(named.map(withSuffix))];
}
