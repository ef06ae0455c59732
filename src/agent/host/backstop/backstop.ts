/**
 * What keeps clients out when the gate's table is gone, as after `nft flush ruleset`.
 *
 * A group whose gate is shut has policies in the kernel (policies.ts). They go just before its gate opens, and come
 * back when it shuts: by this process, or else by the guard (guard.ts), which knows when each lease ends.
 *
 * The gate works without all this. So a policy that cannot be added is only reported, whereas one that cannot be
 * removed keeps the group from being served.
 *
 * Whoever else adds or removes a policy changes their number, which is cheap to ask for. Only then are they listed.
 */
import { isDeepStrictEqual } from "node:util";
import type { GroupResources, Port } from "../../../config/host-config.js";
import { baseEnvironment, runCommand } from "../../../io/exec/run-command.js";
import { NFT_ANSWER_MAX, TOOL_MS_MAX } from "../../../io/limits/host.js";
import { ipBatch } from "../addresses/ip-shell.js";
import { batches, type Enqueue, oneAtATime } from "../batches.js";
import { firstLine, HostError } from "../host-error.js";
import { type PublicSocket, publicSockets } from "../public-sockets.js";
import { hostMs } from "../route.js";
import { toolFailed } from "../tools.js";
import { BackstopGuard } from "./guard.js";
import {
  addCommand,
  COUNT,
  FLAG,
  firstPriority,
  hasTooManyPorts,
  type Policy,
  policiesOf,
  prioritiesFrom,
  readCount,
  readPolicies,
  readSurroundings,
  removeCommand,
  type Surroundings,
} from "./policies.js";

/** The pause between two looks at the policies. It doubles while looks fail, as those start programs. Unit: ms. */
const LOOK_MS = 5000;
const LOOK_MS_MAX = 600_000;
/** The most commands in one request to `ip`, so that the renewal of an address never waits long. */
const COMMANDS_MAX = 500;
const TRIES = 3;

export interface BackstopOptions {
  readonly cluster: string;
  readonly agent: string;
  readonly groups: readonly GroupResources[];
  /** Called once with each reason why a flush could open this host. */
  readonly onWeak: (error: HostError) => void;
}

export class Backstop {
  /** Why the policies are not as they should be; null: they are. */
  failure: HostError | null = null;
  #groups: readonly GroupResources[];
  readonly #first: number;
  readonly #guard: BackstopGuard;
  readonly #onWeak: BackstopOptions["onWeak"];
  readonly #reported = new Set<string>();
  /** By group: until when (`hostMs`) its clients may pass; infinite for a bypassed gate. All others are shut. */
  readonly #passing = new Map<string, number>();
  #sockets: readonly PublicSocket[] = [];
  #surroundings: Surroundings | null = null;
  /** By group, for those that have any. */
  #policies = new Map<string, { readonly all: readonly Policy[]; readonly commands: string }>();
  /** Ours in the kernel, by selector; null: they have to be listed. */
  #present: Map<string, Policy> | null = null;
  #foreignCount = 0;
  /** `ip` has never listed the policies, and has said that it cannot. So there are none. */
  #isUnsupported: boolean | null = null;
  #state: "new" | "guarded" | "ended" = "new";
  #isWriteDue = false;
  #lookAtMs = 0;
  #lookMs = LOOK_MS;
  readonly #enqueue: Enqueue = oneAtATime();
  readonly #unblock = batches<void, void>(this.#enqueue, async (batch) => {
    await this.#removeBlocks();
    for (const { resolve } of batch) resolve();
  });
  readonly #settle = batches<void, void>(this.#enqueue, async (batch) => {
    await this.#settleAll();
    for (const { resolve } of batch) resolve();
  });

  constructor({ cluster, agent, groups, onWeak }: BackstopOptions) {
    this.#groups = groups;
    this.#first = firstPriority(cluster, agent);
    this.#onWeak = onWeak;
    this.#guard = new BackstopGuard(cluster, agent, prioritiesFrom(this.#first), (why) =>
      this.#weak(
        `if the firewall is flushed while this agent is dead or frozen, nothing ends its lease, because it has no guard (${why})`,
      ),
    );
  }

  /** Call it as early as possible, so that the previous process's guard knows who has taken over. */
  claim(): void {
    if (this.#groups.some(isGuarded)) this.#guard.claim();
  }

  /** For an agent. `passing`: as `pass` takes them; all other groups are shut. The work continues in the background. */
  start(passing: ReadonlyMap<string, number>): void {
    this.#plan();
    if (this.#policies.size === 0) this.#guard.dismiss();
    else this.#state = "guarded";
    for (const [group, untilMs] of passing) this.#hold(group, untilMs);
    this.#write();
    void this.#settle();
    if (this.#groups.some(hasTooManyPorts)) this.look();
  }

  /** For the fence at boot: shuts all groups but these. Never rejects. */
  lay(bypassed: readonly string[]): Promise<void> {
    for (const group of bypassed) this.#passing.set(group, Number.POSITIVE_INFINITY);
    this.#plan();
    return this.#settle();
  }

  /** Lets the group's clients pass until then (`hostMs`), or for ever. A renewal waits for nothing. */
  async pass(group: string, untilMs: number): Promise<void> {
    if (!this.#policies.has(group) || untilMs <= hostMs()) return;
    const isRenewal = !this.#isShut(group) && Number.isFinite(untilMs);
    this.#hold(group, untilMs);
    this.#writeSoon();
    if (isRenewal) return;
    try {
      await this.#unblock();
    } catch (error) {
      this.#passing.delete(group);
      throw error;
    } finally {
      void this.#settle();
    }
  }

  /** The work continues in the background, and the guard keeps the group's lease until it is done. */
  shut(group: string): void {
    if (this.#passing.delete(group)) void this.#settle();
  }

  /** `groups`: the same as before, except for the sources that their ports allow. */
  updateAllowed(groups: readonly GroupResources[]): void {
    this.#groups = groups;
    this.#plan();
    void this.#settle();
  }

  /** Call it every second. Now and then it follows the host's addresses and listeners, and undoes others' changes. */
  look(): void {
    if (this.#state !== "guarded" || performance.now() < this.#lookAtMs) return;
    this.#lookAtMs = performance.now() + this.#lookMs;
    this.#guard.keepRunning();
    void this.#findListeners()
      .then(() => this.#enqueue(() => this.#correct()))
      .catch(() => undefined);
  }

  idle(): Promise<void> {
    return this.#enqueue(async () => {});
  }

  /** Leaves only the policies of these groups, which are shut. Never rejects. */
  async stop(staying: readonly GroupResources[]): Promise<void> {
    this.#groups = staying;
    this.#passing.clear();
    this.#plan();
    await this.#settle();
    if (this.#policies.size === 0) this.#guard.dismiss();
    this.#state = "ended";
  }

  /** Leaves policies and guard to a successor. */
  leave(): void {
    this.#write();
    this.#state = "ended";
  }

  async #findListeners(): Promise<void> {
    if (this.#groups.some(hasTooManyPorts))
      this.#sockets = await publicSockets(this.#sockets).catch(() => this.#sockets);
  }

  async #correct(): Promise<void> {
    const count = readCount((await ipBatch([COUNT]).catch(() => null))?.output ?? "");
    if (count !== this.#foreignCount + (this.#present?.size ?? 0)) this.#present = null;
    const hasPorts = this.#groups.some(({ ports }) => ports !== null);
    if (hasPorts && !isDeepStrictEqual(this.#surroundings, this.#readSurroundings())) this.#plan();
    else if (this.#present !== null && this.failure === null) return;
    await this.#settleAll();
    this.#lookMs = this.failure === null ? LOOK_MS : Math.min(2 * this.#lookMs, LOOK_MS_MAX);
  }

  #readSurroundings(): Surroundings {
    return readSurroundings(
      this.#groups,
      this.#sockets.map(({ protocol, port }): Port => ({ protocol, port })),
    );
  }

  #plan(): void {
    const surroundings = this.#readSurroundings();
    this.#surroundings = surroundings;
    this.#policies = new Map(
      this.#groups.filter(isGuarded).map((group) => {
        const all = policiesOf(group, surroundings, this.#first);
        return [group.group, { all, commands: all.map((one) => `${addCommand(one)}\n`).join("") }];
      }),
    );
    for (const [group, untilMs] of this.#passing) this.#hold(group, untilMs);
  }

  #hold(group: string, untilMs: number): void {
    this.#passing.set(group, untilMs);
    const commands = this.#policies.get(group)?.commands;
    if (commands !== undefined && Number.isFinite(untilMs)) this.#guard.hold(group, untilMs, commands);
    else this.#guard.forget(group);
  }

  #write(): void {
    this.#isWriteDue = false;
    if (this.#state !== "guarded" || this.#guard.write() === "in_time") return;
    this.#present = null;
    void this.#settle();
    // The guard may still be adding policies.
    this.#lookAtMs = 0;
  }

  /** Groups are renewed together. */
  #writeSoon(): void {
    if (!this.#isWriteDue) setImmediate(() => this.#isWriteDue && this.#write());
    this.#isWriteDue = true;
  }

  /** Only what an opening gate has to wait for. */
  async #removeBlocks(): Promise<void> {
    this.#write();
    for (let attempt = 1; this.#isUnsupported !== true; attempt++) {
      try {
        return await this.#remove(await this.#unwanted(({ blocks }) => blocks));
      } catch (error) {
        if (attempt === TRIES) throw error;
      }
    }
  }

  /** Never rejects. */
  async #settleAll(): Promise<void> {
    for (let attempt = 1; attempt <= TRIES && this.#state !== "ended"; attempt++) {
      try {
        const shut = this.#shutGroups();
        const present = await this.#list();
        const missing = this.#wanted(shut).filter(
          (one) => !isDeepStrictEqual(present.get(one.selector), one),
        );
        await this.#run(missing.map(addCommand));
        for (const one of missing) present.set(one.selector, one);
        await this.#remove(await this.#unwanted(({ blocks }) => blocks));
        await this.#remove(await this.#unwanted(({ blocks }) => !blocks));
        for (const group of shut) if (this.#isShut(group)) this.#guard.forget(group);
        this.#write();
        this.failure = null;
        return;
      } catch (error) {
        if (attempt < TRIES && this.#isUnsupported !== true) continue;
        // An agent that only changes balancers needs no `ip`.
        if (this.#policies.size === 0 && this.#isUnsupported === true) return;
        this.failure = this.#weak(
          `a flush of the firewall would open it: ${(error as Error).message}. Install the package iproute2 (iproute on RHEL), and load the kernel module xfrm_user`,
        );
        return;
      }
    }
  }

  #isShut(group: string): boolean {
    return (this.#passing.get(group) ?? 0) <= hostMs();
  }

  #shutGroups(): string[] {
    return [...this.#policies.keys()].filter((group) => this.#isShut(group));
  }

  #wanted(groups: readonly string[]): Policy[] {
    return groups.flatMap((group) => this.#policies.get(group)?.all ?? []);
  }

  async #unwanted(isChosen: (policy: Policy) => boolean): Promise<Policy[]> {
    const present = await this.#list();
    const shut = this.#shutGroups();
    const wanted = new Set(this.#wanted(shut).map(({ selector }) => selector));
    return [...present.values()].filter((one) => isChosen(one) && !wanted.has(one.selector));
  }

  async #remove(policies: readonly Policy[]): Promise<void> {
    await this.#run(policies.map(removeCommand));
    for (const { selector } of policies) this.#present?.delete(selector);
  }

  async #run(commands: readonly string[]): Promise<void> {
    try {
      for (let at = 0; at < commands.length; at += COMMANDS_MAX) {
        const { output, hasFailed } = await ipBatch(commands.slice(at, at + COMMANDS_MAX));
        if (hasFailed) throw refused(output);
      }
    } catch (error) {
      this.#present = null;
      throw error;
    }
  }

  /** In a process of its own, because `ip` exits after a listing. */
  async #list(): Promise<Map<string, Policy>> {
    if (this.#present !== null) return this.#present;
    const { exitCode, spawnError, stdout, output, outputCut } = await runCommand({
      command: ["ip", "-oneline", "-batch", "-"],
      configured: null,
      env: baseEnvironment({ LC_ALL: "C" }),
      stdinText: `${COUNT}\nxfrm policy list ${FLAG}\n`,
      timeoutMs: TOOL_MS_MAX,
      outputLimit: NFT_ANSWER_MAX,
    });
    const count = readCount(stdout);
    if (exitCode !== 0 || outputCut || count === null) {
      if (spawnError?.code === "ENOENT" || (exitCode !== null && count === null))
        this.#isUnsupported ??= true;
      throw refused(spawnError?.code ?? output);
    }
    this.#isUnsupported = false;
    // What this agent had under another name is in the way of its groups all the same.
    const selectors = new Set(this.#wanted([...this.#policies.keys()]).map(({ selector }) => selector));
    const priorities = prioritiesFrom(this.#first);
    const own = readPolicies(stdout).filter(
      (one) => priorities.includes(one.priority) || selectors.has(one.selector),
    );
    this.#foreignCount = count - own.length;
    this.#present = new Map(own.map((one) => [one.selector, one]));
    return this.#present;
  }

  #weak(what: string): HostError {
    const error = new HostError("hands_gate_weak", `the gate works, but ${what}`);
    if (!this.#reported.has(what)) this.#onWeak(error);
    this.#reported.add(what);
    return error;
  }
}

function isGuarded({ addresses, ports }: GroupResources): boolean {
  return addresses.length > 0 || ports !== null;
}

function refused(output: string): HostError {
  return toolFailed(["ip", "xfrm", "policy"], `ip failed (${firstLine(output)})`);
}
