/** Starts and stops one group's units for the agent's core, and verifies the result from their state. */
import type { HostConfig, ServiceConfig } from "../../../config/host-config.js";
import type { HostFault } from "../../../core/model/status/readiness.js";
import { oneLine } from "../../../io/log/printable.js";
import { HostError } from "../host-error.js";
import { watchdogTimeoutMs } from "../watchdog.js";
import { bootCycleFaults } from "./boot-cycles.js";
import { type Binding, bindingFaults, readBindings } from "./service-bindings.js";
import { ServiceDeadline } from "./service-deadline.js";
import { isActive, isRestarting, isStopped, systemctl, type Unit } from "./systemctl.js";
import { hasCrashed } from "./unit-watch.js";

/** For the lease unit to notice its deadline, and for systemd's own work. Unit: ms. */
const MARGIN_MS = 1000;
/** systemd and the switch have their own time limits for a start. Unit: ms. */
const START_MS_MAX = 3_600_000;
/** More than the deadline's rounding. Unit: ms. */
const JUST_PAST_MS = 50;

/** By group, for those that have services. */
export function servicesOf(config: HostConfig): ReadonlyMap<string, HostedServices> {
  const resetMs = config.watchdog === null ? 0 : watchdogTimeoutMs(config.watchdog);
  const hosted = new Map<string, HostedServices>();
  for (const { group, services } of config.groups) {
    if (services === undefined) continue;
    hosted.set(group, new HostedServices(services, new ServiceDeadline(config.cluster, group), resetMs));
  }
  return hosted;
}

export class HostedServices {
  readonly deadline: ServiceDeadline;
  /** The longest that they take to stop. Unit: ms. */
  readonly stopMs: number;
  /** The same, and then the time that the watchdog takes to reset the host if they have not. Unit: ms. */
  readonly needMs: number;
  /** Why the deadline could not be written the last time; null: it could. */
  #failure: HostError | null = null;
  readonly #services: readonly ServiceConfig[];
  /** The last deadline; null once they are known to be stopped. */
  #untilMonoMs: number | null = null;
  #starting = new AbortController();

  constructor(services: readonly ServiceConfig[], deadline: ServiceDeadline, resetMs: number) {
    this.#services = services;
    this.deadline = deadline;
    this.stopMs = services.reduce((sum, { stopMs }) => sum + stopMs, MARGIN_MS);
    this.needMs = this.stopMs + resetMs;
  }

  /** They may be running under a lease. */
  get mayRun(): boolean {
    return this.#untilMonoMs !== null && !this.isOpenEnded;
  }

  /** They have never had a lease, and are left alone. */
  get isOpenEnded(): boolean {
    return this.#untilMonoMs === Number.POSITIVE_INFINITY;
  }

  /** Whether any of them runs without ever having had a lease. If systemd does not answer, one might. */
  async runWithoutLease(): Promise<boolean> {
    if (!this.isOpenEnded) return false;
    const bindings = await this.bindings().catch(() => null);
    return bindings?.some(({ unit }) => !isStopped(unit)) ?? true;
  }

  /** They should have stopped by now, and only a reset is certain to stop them. */
  get isOverdue(): boolean {
    return this.#untilMonoMs !== null && performance.now() > this.#untilMonoMs + this.stopMs;
  }

  /** Rejects with `hands_tool_failed`, as do the next two. */
  bindings(): Promise<readonly Binding[]> {
    return readBindings(this.#services, this.deadline.unit);
  }

  async faults(): Promise<readonly HostFault[]> {
    const faults = bindingFaults(await this.bindings(), this.deadline.unit);
    const failure = this.#failure;
    return failure === null
      ? faults
      : [...faults, { code: failure.code, message: failure.message, blocks: false }];
  }

  /** Faults that keep no unit from being tied, started or stopped. Rejects with `hands_tool_failed`. */
  async cautions(): Promise<readonly HostFault[]> {
    return bootCycleFaults(await this.bindings());
  }

  /** The deadline that a new process begins with. Units that ran before there was one keep running. */
  async adopt(): Promise<number> {
    const written = this.deadline.read();
    const areRunning = written === null && (await this.bindings()).some(({ unit }) => !isStopped(unit));
    this.#untilMonoMs = written ?? (areRunning ? Number.POSITIVE_INFINITY : 0);
    return this.#untilMonoMs;
  }

  setDeadline(untilMonoMs: number): void {
    this.#untilMonoMs = untilMonoMs;
    this.#write(untilMonoMs);
  }

  /** Rejects with the reason unless all are running. Despite a `refusal` or a fault, those that run are left alone. */
  async start(refusal: string | null): Promise<void> {
    const { signal } = this.#starting;
    const before = await this.bindings();
    // An active unit may be waiting for its turn to stop.
    const names = before
      .filter(({ unit, isListed }) => isListed && !isRestarting(unit) && (!isActive(unit) || unit.Job !== ""))
      .map(({ unit }) => unit.Id);
    const obstacle =
      refusal ?? this.#failure?.message ?? bindingFaults(before, this.deadline.unit)[0]?.message;
    if (obstacle !== undefined && names.length > 0) throw new Error(obstacle);
    // A unit that has crashed too often would not start.
    if (before.some(({ unit, isListed }) => isListed && unit.ActiveState === "failed"))
      await systemctl(["reset-failed", "--", ...names]);
    // A mount that could not be stopped has outlasted the lease's unit.
    const { output } = await systemctl(["start", "--", this.deadline.unit, ...names], START_MS_MAX, signal);
    // A worker may have done its work already. One that crashes at once has not started.
    const hasStarted = (one: Unit): boolean =>
      isActive(one) || (isRestarting(one) && !(names.includes(one.Id) && hasCrashed(one)));
    const unit = (await this.bindings()).find((one) => one.isListed && !hasStarted(one.unit))?.unit;
    if (unit === undefined) return;
    const state = unit.ConditionResult === "no" ? "a condition of the unit is not met" : unit.ActiveState;
    const why = unit.Result === "success" ? oneLine(output, 120) || state : unit.Result;
    throw new Error(`unit ${unit.Id} did not start (${why}): see \`journalctl -u '${unit.Id}'\``);
  }

  /** Ends the deadline too. Rejects with the reason unless all have stopped, and nothing can start them. */
  async stop(): Promise<void> {
    this.#starting.abort();
    this.#starting = new AbortController();
    // A successor learns from the file when the stop began, and so when it is overdue.
    this.#write(Math.min(this.deadline.read() ?? 0, performance.now() - JUST_PAST_MS));
    await systemctl(
      ["stop", "--", this.deadline.unit, ...this.#services.map(({ unit }) => unit).reverse()],
      this.stopMs,
    );
    const unit = (await this.bindings()).findLast((one) => !isStopped(one.unit))?.unit;
    if (unit !== undefined)
      throw new Error(
        unit.Id.endsWith(".mount")
          ? `unit ${unit.Id} is still mounted: end what uses it (\`fuser -vm ${unit.Where}\` lists that)`
          : `unit ${unit.Id} has not stopped: see \`systemctl status ${unit.Id}\``,
      );
    if (this.#failure !== null && (this.deadline.read() ?? 0) > performance.now()) throw this.#failure;
    this.#untilMonoMs = null;
  }

  #write(untilMonoMs: number): void {
    try {
      this.deadline.write(untilMonoMs);
      this.#failure = null;
    } catch (error) {
      const message = `cannot write ${this.deadline.file} (${(error as NodeJS.ErrnoException).code}): make room in /run, and let the agent write there`;
      this.#failure = new HostError("hands_data_unwritable", message, error);
    }
  }
}
