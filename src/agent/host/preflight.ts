/**
 * The preflight checks of a running agent: when each one runs, and who is notified of a change.
 *
 * The checks are divided among a few queues. A queue runs one check at a time and a limited number per round, and
 * resumes there in the next round. So the idle cost is bounded however many groups there are, and a hung file system
 * blocks only one queue and one thread. Nothing here shares a queue or a process with the gate.
 */

import type { GroupResources, HostConfig, ProcessWatch } from "../../config/host-config.js";
import type { AgentGroupReply, AgentReply } from "../../core/model/agents/agent.js";
import { type HostFault, isCaution, refusesClients } from "../../core/model/status/readiness.js";
import { describeFailure } from "../../kinds/hook.js";
import { hardwareAddresses } from "./addresses/interface.js";
import { describeWatch, type Found } from "./find-process.js";
import { type Rehearsal, runWithFacts } from "./hooks.js";
import {
  addressChecks,
  type Check,
  type CheckedDatabase,
  databaseChecks,
  type GroupFault,
  type Holders,
  hookChecks,
  hostChecks,
  routeChecks,
  serviceChecks,
  toolChecks,
  writeChecks,
} from "./preflight-checks.js";
import type { HostedServices } from "./systemd/services.js";

/** Interval between rounds of checks that start no process. Unit: ms. */
const QUICK_MS = 2000;
/** The same for checks that start a process or write: normally, and while they find an urgent fault. Unit: ms. */
const SLOW_MS = 20_000;
const SLOW_BLOCKED_MS = 6000;
/** Delay of a database's check after a change of role, since its dozen programs would slow the switch. Unit: ms. */
const SWITCH_MS = 1000;
/** A check that takes longer is reported. A batch of addresses may wait a second for each one's ping. Unit: ms. */
const STUCK_MS = 120_000;
/** The same for a write: a switch waits this long for an agent to serve. Unit: ms. */
const WRITE_STUCK_MS = 10_000;
/** Maximum number of checks per round. */
const QUICK_CHECKS = 32;
/** The same for batches of addresses; each address takes one of the 1,024 entries of the neighbour table. */
const ADDRESS_BATCHES = 4;

export interface PreflightOptions extends Omit<HostConfig, "watchdog"> {
  readonly dataDir: string;
  readonly epochFile: string;
  readonly services?: ReadonlyMap<string, HostedServices>;
  readonly databases?: ReadonlyMap<string, CheckedDatabase>;
  /** What the running host has found itself; it concerns all groups. */
  readonly hostFaults: () => readonly HostFault[];
  /** Checks the ports that an earlier leave keeps shut. */
  readonly shutPorts?: Check["run"];
  /** Checks that running servers would listen at the addresses that move. */
  readonly listening?: Check["run"];
  /** Checks that the fenced units listen on no further port. */
  readonly unfenced?: Check["run"];
  /** The faults of a group have changed; those that block come first. Before the first call it has none. */
  readonly onChecked: (group: string, faults: readonly HostFault[]) => void;
  readonly log: Readonly<Record<"warn" | "info", (fields: Record<string, unknown>, message: string) => void>>;
}

type Source = Check | ProcessWatch | "host";

interface Queue {
  readonly checks: readonly Check[];
  readonly perRound: number;
  readonly everyMs: number;
  next: number;
  /** `performance.now()` */
  dueAt: number;
  running: { readonly check: Check; readonly since: number } | null;
}

/** The time limit of a rehearsal, the same as for a witness's hooks. Unit: ms. */
const REHEARSAL_MS = 8000;

export class HostPreflight {
  readonly #options: PreflightOptions;
  readonly #holders = new ReportedHolders();
  readonly #queues: readonly Queue[];
  readonly #addresses: Queue;
  readonly #rehearsals: Queue;
  readonly #databases: Queue;
  readonly #shutPorts: Queue;
  readonly #listening: Queue;
  readonly #stopping = new AbortController();
  /** The faults of each check or watch that found any. */
  readonly #found = new Map<Source, readonly GroupFault[]>();
  /** The faults last passed to `onChecked`, as JSON, for each group that has any. */
  #reported = new Map<string, string>();
  /** Faults not yet passed to it. */
  readonly #unreported = new Map<string, readonly HostFault[]>();
  /** The codes of the faults that were logged, by message. */
  #logged = new Map<string, string>();
  #hardware = { text: "", readAt: Number.NEGATIVE_INFINITY };
  #timer: NodeJS.Timeout | null = null;

  constructor(options: PreflightOptions) {
    this.#options = options;
    const { groups, dataDir, shutPorts, listening, unfenced } = options;
    const queue = (checks: readonly Check[], perRound: number, everyMs: number): Queue => {
      return { checks, perRound, everyMs, next: 0, dueAt: 0, running: null };
    };
    this.#addresses = queue(addressChecks(groups, this.#holders), ADDRESS_BATCHES, SLOW_MS);
    this.#rehearsals = queue(
      rehearsalChecks(options, this.#holders, this.#stopping.signal),
      QUICK_CHECKS,
      SLOW_MS,
    );
    this.#databases = queue(databaseChecks(groups, this.#holders, options.databases), QUICK_CHECKS, SLOW_MS);
    const shutChecks =
      shutPorts && groups.length > 0 ? [{ what: "the shut ports", groups, run: shutPorts }] : [];
    this.#shutPorts = queue(shutChecks, 1, SLOW_MS);
    const moving = groups.filter(({ addresses }) => addresses.length > 0);
    const listeningChecks =
      listening && moving.length > 0
        ? [{ what: "the listening servers", groups: moving, run: listening }]
        : [];
    this.#listening = queue(listeningChecks, 1, SLOW_MS);
    const fenced = groups.filter(({ ports }) => ports !== null);
    const portChecks =
      unfenced && fenced.length > 0 ? [{ what: "the open ports", groups: fenced, run: unfenced }] : [];
    this.#queues = [
      queue(hostChecks(groups, dataDir), QUICK_CHECKS, 0),
      queue(hookChecks(groups), QUICK_CHECKS, 0),
      queue(routeChecks(groups), QUICK_CHECKS / 4, 0),
      queue(toolChecks(groups), QUICK_CHECKS, SLOW_MS),
      queue(writeChecks(groups, options.epochFile), QUICK_CHECKS, SLOW_MS),
      queue(serviceChecks(groups, options.services), QUICK_CHECKS, SLOW_MS),
      this.#databases,
      this.#rehearsals,
      this.#shutPorts,
      this.#listening,
      queue(portChecks, 1, SLOW_MS),
      this.#addresses,
    ];
  }

  start(): void {
    this.#timer = setInterval(() => this.#tick(), QUICK_MS);
    this.#tick();
  }

  stop(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
    this.#stopping.abort();
  }

  /** For the agent's reports (`AgentReport.hardware`). */
  get hardware(): string {
    if (this.#addresses.checks.length > 0 && performance.now() > this.#hardware.readAt + SLOW_MS)
      this.#hardware = { text: hardwareAddresses().join(" "), readAt: performance.now() };
    return this.#hardware.text;
  }

  /** A reply of the leader, which says which hosts are expected to answer for the addresses. */
  onReply(reply: AgentReply): void {
    if (this.#holders.take(reply)) this.#addresses.dueAt = 0;
  }

  /** `pointsman enable` is waiting to print the line that the network configuration must lose. */
  onAddressTaken(): void {
    this.#addresses.dueAt = 0;
    if (this.#timer !== null) this.#tick();
  }

  /** What a database lacks depends on its role. */
  onDatabaseChanged(): void {
    this.#databases.dueAt = Math.min(this.#databases.dueAt, performance.now() + SWITCH_MS);
  }

  /** The new rules may shut ports. */
  onFirewallChanged(): void {
    this.#shutPorts.dueAt = 0;
  }

  /** The witnesses have said which ports they check. */
  onPortsChanged(): void {
    this.#listening.dueAt = 0;
  }

  /** A watch that cannot tell is a warning: the end of its process would go unnoticed. */
  onWatched(group: string, watch: ProcessWatch, found: Found): void {
    if (found.kind !== "unknown") return this.#keep(watch, []);
    // The first reason stays, because a tool's output may include the time.
    if (this.#found.has(watch)) return;
    const remedy =
      "Correct `watch` in the agent's file, or give the agent's service the access that it lacks";
    const message = `cannot tell whether ${describeWatch(watch)} runs: ${found.why}. ${remedy}`;
    this.#keep(watch, [{ group, code: "hands_watch_failed", message, blocks: false }]);
  }

  #tick(): void {
    const { groups, hostFaults } = this.#options;
    this.#keep(
      "host",
      hostFaults().flatMap((fault) => groups.map(({ group }) => ({ ...fault, group }))),
    );
    if (this.#rehearsals.checks.length > 0 && this.#holders.hasMoved()) this.#rehearsals.dueAt = 0;
    const now = performance.now();
    for (const queue of this.#queues) {
      const { running, dueAt, checks } = queue;
      if (running === null && now >= dueAt && checks.length > 0) void this.#round(queue);
      else if (running !== null && now > running.since + (running.check.isWrite ? WRITE_STUCK_MS : STUCK_MS))
        this.#keep(running.check, stuck(running.check));
    }
  }

  async #round(queue: Queue): Promise<void> {
    const { checks, perRound, everyMs } = queue;
    const startedAt = performance.now();
    queue.dueAt = startedAt + everyMs;
    for (let left = Math.min(perRound, checks.length); left > 0 && this.#timer !== null; left--) {
      const check = checks[queue.next];
      if (check === undefined) break;
      queue.next = (queue.next + 1) % checks.length;
      queue.running = { check, since: performance.now() };
      const before = this.#found.get(check) ?? [];
      this.#keep(check, await check.run().catch(() => before));
    }
    queue.running = null;
    const isUrgent = (fault: HostFault): boolean =>
      fault.blocks || refusesClients(fault) || (queue === this.#databases && !isCaution(fault));
    if (checks.some((check) => this.#found.get(check)?.some(isUrgent)))
      queue.dueAt = Math.min(queue.dueAt, startedAt + SLOW_BLOCKED_MS - QUICK_MS / 2);
  }

  #keep(source: Source, faults: readonly GroupFault[]): void {
    if (this.#timer === null || JSON.stringify(faults) === JSON.stringify(this.#found.get(source) ?? []))
      return;
    if (faults.length === 0) this.#found.delete(source);
    else this.#found.set(source, faults);
    const all = [...this.#found.values()]
      .flat()
      .sort((a, b) => Number(b.blocks) - Number(a.blocks) || (a.message < b.message ? -1 : 1));
    this.#log(all);
    this.#report(all);
  }

  #report(all: readonly GroupFault[]): void {
    const byGroup = new Map<string, HostFault[]>([...this.#reported.keys()].map((group) => [group, []]));
    for (const { group, ...fault } of all) byGroup.set(group, [...(byGroup.get(group) ?? []), fault]);
    const before = this.#reported;
    this.#reported = new Map();
    for (const [group, faults] of byGroup) {
      const text = JSON.stringify(faults);
      if (faults.length > 0) this.#reported.set(group, text);
      if (text === before.get(group)) continue;
      if (this.#unreported.size === 0) setImmediate(() => this.#reportNext());
      this.#unreported.set(group, faults);
    }
  }

  /** One group at a time, so that a fault of a thousand groups does not hold up the renewal of their leases. */
  #reportNext(): void {
    const [next] = this.#unreported;
    if (next === undefined || this.#timer === null) return;
    this.#unreported.delete(next[0]);
    if (this.#unreported.size > 0) setImmediate(() => this.#reportNext());
    this.#options.onChecked(...next);
  }

  /** One line for a fault, however many groups it concerns. */
  #log(all: readonly GroupFault[]): void {
    const { log } = this.#options;
    const before = this.#logged;
    this.#logged = new Map(all.map(({ message, code }) => [message, code]));
    for (const [message, code] of before)
      if (!this.#logged.has(message))
        log.info({ event: "preflight", code }, `this fault is gone: ${message}`);
    for (const [message, code] of this.#logged) {
      if (before.has(message)) continue;
      const faults = all.filter((fault) => fault.message === message);
      const blocks = faults.some((fault) => fault.blocks);
      log.warn(
        { event: "preflight", code, blocks, groups: faults.map(({ group }) => group) },
        blocks ? `this host could not take over: ${message}` : message,
      );
    }
  }
}

function stuck({ what, groups, isWrite }: Check): GroupFault[] {
  const message = `the check of ${what} has not ended. Look for a file system that does not answer`;
  return groups.map(({ group }) => ({ group, code: "hands_check_stuck", message, blocks: isWrite === true }));
}

class ReportedHolders implements Holders {
  #reply: AgentReply | null = null;
  /** The last list that was heard; the same object until it changes. */
  #known = { text: "", list: [] as readonly string[] };
  #primaries = "";

  /** Whether any group's primary has changed since the last call. */
  hasMoved(): boolean {
    const before = this.#primaries;
    this.#primaries = this.#reply?.groups.map(({ primary }) => primary).join() ?? "";
    return this.#primaries !== before;
  }

  /** True: there is a new list of hardware addresses. */
  take(reply: AgentReply): boolean {
    if (reply.index < (this.#reply?.index ?? 0)) return false;
    this.#reply = reply;
    const { holderHardware: text } = reply;
    if (text === undefined || text === this.#known.text) return false;
    this.#known = { text, list: text.split(" ") };
    return true;
  }

  get hardware(): readonly string[] | null {
    return this.#reply?.holderHardware === undefined ? null : this.#known.list;
  }

  entryOf(group: string): AgentGroupReply | undefined {
    return this.#reply?.groups.find((one) => one.group === group);
  }

  isElsewhere(group: string): boolean | null {
    const entry = this.entryOf(group);
    return entry === undefined || entry.primary === null ? null : entry.held === null;
  }
}

/**
 * Runs the `rehearse` commands of an agent's hooks. Only they can show that a hook works as the agent's user and inside
 * its sandbox. A hook is rehearsed where it would run next: `promote` at a standby, the others at the primary.
 */
function rehearsalChecks(
  config: Omit<HostConfig, "watchdog">,
  holders: Holders,
  signal: AbortSignal,
): Check[] {
  const checksOf = (resources: GroupResources, name: Rehearsal["name"]): Check[] => {
    const { group, hooks } = resources;
    const hook = hooks[name];
    if (hook?.rehearse === undefined) return [];
    const dryRun = { command: hook.rehearse, timeoutMs: hook.timeoutMs };
    const isPromote = name === "promote";
    let fault: GroupFault | null = null;
    // While no site holds the group, only a repair is looked for.
    const isDue = (): boolean => {
      const isElsewhere = holders.isElsewhere(group);
      return isElsewhere === null ? fault !== null : isElsewhere === isPromote;
    };
    const rehearse = async (): Promise<GroupFault | null> => {
      const entry = holders.entryOf(group);
      if (entry === undefined || !isDue()) return null;
      const plan = {
        kind: "rehearsal",
        from: entry.primary,
        to: isPromote ? config.site : null,
        reason: "",
      } as const;
      const order = {
        name,
        group,
        epoch: entry.held ?? entry.over,
        attempt: 1,
        plan,
        deadlineMs: REHEARSAL_MS,
      };
      const outcome = await runWithFacts(config, dryRun, order, signal);
      if (outcome.kind === "done" || !isDue()) return null;
      const message = `the test run of hook ${name} fails: ${describeFailure(outcome)}`;
      // A time or a count in the output must not make it a new fault in each round.
      const isSame = fault?.message.replaceAll(/\d+/g, "") === message.replaceAll(/\d+/g, "");
      return isSame ? fault : { group, code: "rehearsal_failed", message, blocks: isPromote };
    };
    const run = async (): Promise<GroupFault[]> => {
      fault = await rehearse();
      return fault === null ? [] : [fault];
    };
    return [{ what: `hook ${name}`, groups: [resources], run }];
  };
  return config.groups.flatMap((group) =>
    (["promote", "drain", "demote"] as const).flatMap((name) => checksOf(group, name)),
  );
}
