/**
 * The gate of every group in the kernel: it opens for as long as a timer runs that was started before the lease was
 * requested, and shuts by itself.
 *
 * Why the gate cannot open late, whatever is paused, killed or frozen midway: each change to the table is one
 * transaction that deletes the previous change's number (set `turn`) and adds its own. A change that runs after a later
 * one, from a tool that was frozen or left behind by a previous process, finds a different number and fails entirely.
 * So changes apply in order or not at all. `arm` starts the timer of a slot that passes no traffic. `open` adds the
 * rule that passes traffic through that slot, and never touches a timer: if it runs late, the slot has expired and
 * nothing passes. Changes of different groups that wait together share a transaction, because `nft` reads the sets and
 * chains of all groups for each one.
 *
 * A new process takes the turn first, so that no earlier one can change anything any more. Only then does it read which
 * gates are open, and it keeps the ones that it can adopt (adoption.ts).
 *
 * `nft flush ruleset`, which some hosts run whenever their firewall is restarted, removes our table too, and saved
 * rules bring back an old one. So the table is checked whenever any table is deleted, and every second. If its number
 * is not ours, it is installed again as it was. Until then the backstop (../backstop) keeps out what the gate would.
 */
import { randomInt } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { GroupResources } from "../../../config/host-config.js";
import type { Slot } from "../../../core/agent/contract.js";
import { isCrash, isTimeout, retryLost } from "../../../io/exec/kept-process.js";
import { Backstop } from "../backstop/backstop.js";
import { batches, type Enqueue, oneAtATime, type Waiting } from "../batches.js";
import { firstLine, HostError } from "../host-error.js";
import { hostMs } from "../route.js";
import { type AdoptedGate, adoptionOf, fingerprints, isBuiltFrom } from "./adoption.js";
import { holdBack, type Spared } from "./drain-rules.js";
import { askNft, crashedNft, gateFeatures, refusedHost, tryRules } from "./gate-features.js";
import { type GateListing, type GuardedAddress, readListing } from "./gate-listing.js";
import {
  endTimers,
  type GateFeatures,
  GateRules,
  listTables,
  removeTables,
  tableName,
} from "./gate-rules.js";
import { kernelWallMs } from "./kernel-clock.js";
import { NftShell, oneLine } from "./nft-shell.js";
import { TableWatch } from "./table-watch.js";

/** How often the table is checked while nothing else happens. */
const CHECK_MS = 1000;
/** Maximum attempts at a change when the `nft` process is lost. */
const TRIES = 3;
/** The same for a check, whose failure the witnesses should hear of soon. */
const CHECK_TRIES = 2;
/** How often a change is repeated because the tables were lost. A restart of the firewall flushes twice. */
const LOSSES_MAX = 5;
/** For each attempt: the time that `nft` has to restore a timer, which is shorter by that much. Unit: ms. */
const RESTORE_MS: readonly number[] = [50, 100, 200, 400, 800];
/** The most groups in one transaction, so that a renewal never waits long for the one before. */
const GROUPS_MAX = 50;
const SLOTS: readonly Slot[] = [0, 1];
const ALL_FEATURES: GateFeatures = { egress: true, time: true };
/** These features only matter to a gate that opens. */
export const FOR_SHUT: GateFeatures = { egress: false, time: false };

export interface GateOptions {
  readonly cluster: string;
  readonly agent: string;
  readonly groups: readonly GroupResources[];
  /** The tables had to be installed again. */
  readonly onLost: (error: HostError) => void;
  /** The backstop is incomplete. */
  readonly onWeak?: (error: HostError) => void;
  /** Removes addresses of an earlier process whose gates are shut and about to go. If it rejects, the gates stay. */
  readonly clear?: (addresses: readonly GuardedAddress[]) => Promise<void>;
  /** The clock that `meta time` of nftables reads. Unit: ms since 1970. */
  readonly wallMs?: () => number;
}

/** Prepares one group's part of a transaction, just before that is sent. `wallMs`: the time, read before it is sent. */
type GroupChange = (
  rules: GateRules,
  wallMs: () => number,
) => { readonly commands: readonly string[]; done(): void };

/** When a slot's timer ends: at the earliest by `hostMs`, and by the wall clock. */
interface Armed {
  readonly untilMs: number;
  readonly untilWallMs: number;
}

/** What a new process found. */
export interface GateStart {
  readonly features: GateFeatures;
  /** The turn that it took over; null: there was no table. */
  readonly turn: number | null;
  /** By group. All other gates are shut. */
  readonly openGates: ReadonlyMap<string, AdoptedGate>;
}

/** A group must wait for one of its changes to end before it asks for the next. */
export class Gate {
  /** Why the last periodic check could neither read nor restore the table; null: it could. */
  failure: HostError | null = null;
  readonly backstop: Backstop;
  #options: GateOptions;
  readonly #table: string;
  readonly #wallMs: () => number;
  readonly #shell = new NftShell();
  /** By group: the slot whose timer lets traffic in. */
  readonly #open = new Map<string, Slot>();
  /** By group and slot. */
  readonly #armed = new Map<string, Armed>();
  /** By group: whose new connections are held back, and until when (`hostMs`). */
  readonly #heldBack = new Map<string, { readonly spared: Spared; readonly untilMs: number }>();
  /** The groups whose traffic passes without a lease, also when the tables are installed again. */
  #bypassed = new Set<string>();
  #features: GateFeatures | null = null;
  #rules: GateRules | null = null;
  #turn = 0;
  readonly #enqueue: Enqueue = oneAtATime();
  readonly #changeGroup = batches<GroupChange, void>(
    this.#enqueue,
    (batch) => this.#changeAll(batch),
    GROUPS_MAX,
  );
  #checkTimer: NodeJS.Timeout | null = null;
  /** Checks that queue up behind a slow `nft` would keep the renewals waiting, so those that wait are one. */
  readonly #checkSoon = batches<void, void>(this.#enqueue, async (batch) => {
    try {
      await this.#check();
      this.failure = null;
    } catch (error) {
      this.failure ??= error instanceof HostError ? error : refusedHost((error as Error).message);
    }
    for (const { resolve } of batch) resolve();
  });
  readonly #watch = new TableWatch(() => void this.#checkSoon());

  constructor(options: GateOptions) {
    this.#options = options;
    this.#table = tableName(options.cluster, options.agent);
    this.#wallMs = options.wallMs ?? kernelWallMs;
    this.backstop = new Backstop({ ...options, onWeak: (error) => options.onWeak?.(error) });
  }

  /**
   * Starts `nft` and has it try the rules under another name, while another process may still be serving. Rejects with
   * `hands_no_nft`.
   */
  rehearse(): Promise<void> {
    return this.#enqueue(async () => {
      const features = { ...(await this.#probe()), egress: false };
      const refusal = await tryRules(this.#shell, this.#options.groups, features);
      if (refusal !== "") throw refusedHost(refusal);
    });
  }

  /**
   * Takes the tables over, or installs them. Rejects with `hands_no_nft` when it cannot hold a gate at all. `fresh`:
   * the groups whose gates are bypassed, unless they are in effect already.
   */
  async start(fresh: readonly string[] = []): Promise<GateStart> {
    this.#bypassed = new Set(fresh);
    this.backstop.claim();
    const found = await this.#enqueue(() => this.#takeOver());
    this.backstop.start(
      new Map([
        ...[...found.openGates].map(([group, { untilMs }]) => [group, untilMs] as const),
        ...[...this.#bypassed].map((group) => [group, Number.POSITIVE_INFINITY] as const),
      ]),
    );
    this.#stopChecking();
    this.#watch.start();
    let isChecking = false;
    this.#checkTimer = setInterval(async () => {
      this.backstop.look();
      if (isChecking) return;
      isChecking = true;
      await this.#checkSoon();
      isChecking = false;
    }, CHECK_MS);
    return found;
  }

  /** Instead of `start`, when no group is left: removes the tables, if there are any. Returns the turn taken over. */
  dismantle(): Promise<number | null> {
    return this.#enqueue(async () => {
      try {
        // Such an agent can do its work without nftables.
        const turn = await this.#takeTurn().catch(() => null);
        if (turn !== null) {
          await this.#survey();
          await this.#ask(removeTables(this.#table).join("; "));
        }
        await this.backstop.stop([]);
        return turn;
      } finally {
        this.#shell.close();
      }
    });
  }

  /** Resolves when the timer runs in the kernel. If traffic passes through that slot, it is stopped first. */
  arm(group: GroupResources, slot: Slot, forMs: number): Promise<void> {
    return this.#changeGroup((rules, wallMs) => {
      const isOpen = this.#open.get(group.group) === slot;
      const armed = { untilMs: hostMs() + forMs, untilWallMs: wallMs() + forMs };
      return {
        commands: [...(isOpen ? rules.shut(group) : []), ...rules.arm(group, slot, Math.floor(forMs))],
        done: () => {
          if (isOpen) this.#open.delete(group.group);
          this.#armed.set(`${group.group} ${slot}`, armed);
        },
      };
    });
  }

  /** Lets traffic in while the timer of this slot runs, ignoring the other slot. */
  async open(group: GroupResources, slot: Slot): Promise<void> {
    const { untilMs = 0, untilWallMs = 0 } = this.#armed.get(`${group.group} ${slot}`) ?? {};
    await this.backstop.pass(group.group, untilMs);
    return this.#changeGroup((rules) => {
      this.#bypassed.delete(group.group);
      return {
        commands: rules.open(group, slot, untilWallMs),
        done: () => this.#open.set(group.group, slot),
      };
    });
  }

  /** Lets everything in, until the next `open` or `shut`. */
  async bypass({ group }: GroupResources): Promise<void> {
    await this.backstop.pass(group, Number.POSITIVE_INFINITY);
    return this.#enqueue(async () => {
      if (this.isBypassed(group)) return;
      await this.#change(this.#installed().bypass(new Set([group])));
      this.#bypassed.add(group);
      this.#open.delete(group);
    });
  }

  /** Holds back the group's new connections for that long; 0 ends that. It opens and shuts nothing. */
  holdBack(group: GroupResources, spared: Spared, forMs: number): Promise<void> {
    return this.#changeGroup((rules) => ({
      commands: holdBack(rules, group, spared, forMs),
      done: () => this.#heldBack.set(group.group, { spared, untilMs: hostMs() + forMs }),
    }));
  }

  /** Changes which sources always pass, without opening or shutting a gate. */
  updateAllowed(groups: readonly GroupResources[]): Promise<void> {
    return this.#enqueue(async () => {
      if (this.#rules === null || isDeepStrictEqual(groups, this.#options.groups)) return;
      this.#options = { ...this.#options, groups };
      const rules = new GateRules(this.#table, groups, this.#rules.features);
      await this.#change([oneLine(`${rules.rewritePorts()}\n${rules.sign(fingerprints(rules))}`)]);
      this.#rules = rules;
      this.backstop.updateAllowed(groups);
    });
  }

  isBypassed(group: string): boolean {
    return this.#bypassed.has(group);
  }

  /** Lets nothing in, and ends both timers. */
  shut(group: GroupResources): Promise<void> {
    const shutting = this.#changeGroup((rules) => {
      this.#bypassed.delete(group.group);
      for (const slot of SLOTS) this.#armed.delete(`${group.group} ${slot}`);
      return {
        commands: [...rules.shut(group), ...rules.disarm(group)],
        done: () => this.#open.delete(group.group),
      };
    });
    // Afterwards, because the gate may refuse a client whom the backstop would only keep waiting.
    return shutting.finally(() => this.backstop.shut(group.group));
  }

  /**
   * Shuts down and removes our tables. But a fence of ports stays, and stays shut: without a ticket its site must not
   * serve. So does everything while an address of ours could not be removed (`isTidy` false).
   */
  async stop(isTidy: boolean): Promise<void> {
    this.#stopChecking();
    await this.#enqueue(async () => {
      const gated = this.#options.groups.filter(({ group }) => !this.isBypassed(group));
      const fenced = gated.flatMap((group) => (group.ports === null ? [] : { ...group, addresses: [] }));
      try {
        if (this.#rules === null) return;
        await this.backstop.stop(isTidy ? fenced : gated);
        if (!isTidy) return;
        if (fenced.length === 0) await this.#ask(removeTables(this.#table).join("; "));
        else await this.#install({ ...this.#rules.features, ...FOR_SHUT }, fenced);
      } finally {
        this.#shell.close();
      }
    });
  }

  /** Finishes the queued changes and leaves the tables as they are. Returns the turn that they have now. */
  leave(): Promise<number> {
    this.#stopChecking();
    return this.#enqueue(async () => {
      this.backstop.leave();
      this.#rules = null;
      this.#shell.close();
      return this.#turn;
    });
  }

  #stopChecking(): void {
    if (this.#checkTimer !== null) clearInterval(this.#checkTimer);
    this.#checkTimer = null;
    this.#watch.stop();
  }

  async #probe(): Promise<GateFeatures> {
    this.#features ??= await gateFeatures(this.#shell);
    return this.#features;
  }

  async #takeOver(): Promise<GateStart> {
    const turn = await this.#takeTurn();
    if (turn === null) return { features: await this.#installAll(), turn, openGates: new Map() };
    const { listing, openGates } = await this.#survey();
    for (const [name, { isBypassed }] of listing.groups) if (!isBypassed) this.#bypassed.delete(name);
    const features = await this.#keepTables(listing, openGates);
    if (features === null) return { features: await this.#installAll(), turn, openGates: new Map() };
    for (const [name, { opening }] of listing.groups)
      if (opening !== null) this.#open.set(name, opening.slot);
    for (const [name, adopted] of openGates) this.#armed.set(`${name} ${adopted.slot}`, adopted);
    return { features, turn, openGates };
  }

  /** Reads the tables, shuts the gates that cannot be adopted, and clears what is behind outdated ones. */
  async #survey(): Promise<{ listing: GateListing; openGates: GateStart["openGates"] }> {
    const at = { hostMs: hostMs(), wallMs: this.#wallMs() };
    const listing = readListing(await this.#ask(listTables(this.#table)));
    const { openGates, outdated } = adoptionOf(listing, this.#options.groups, at);
    const others = [...listing.groups].flatMap(([name, { opening }]) =>
      opening === null || openGates.has(name) ? [] : [name],
    );
    if (others.length > 0) await this.#change(endTimers(this.#table, listing.tables, others));
    await retryLost(async () => this.#options.clear?.([...outdated.values()].flat()));
    return { listing, openGates };
  }

  /**
   * Returns the turn that it replaced; null if there is none, or it cannot be had. Rejects if `nft` does not answer:
   * there may be open gates to adopt.
   */
  async #takeTurn(): Promise<number | null> {
    const ask = (line: string): Promise<number | null> =>
      this.#ask(line).then(turnIn, (error: unknown) => (isTimeout(error) ? Promise.reject(error) : null));
    let found = await ask(this.#turnQuery());
    // A tool of the earlier process may get one more change in between.
    for (let attempt = 0; attempt < TRIES && found !== null; attempt++) {
      const [taken, next] = [found, randomTurn()];
      found = await ask(`${this.#turnChange(taken, next).join("; ")}\n${this.#turnQuery()}`);
      if (found !== next) continue;
      this.#turn = next;
      return taken;
    }
    return null;
  }

  /** Brings the listed tables up to date without shutting these gates. Null: they have to be installed again. */
  async #keepTables(listing: GateListing, openGates: GateStart["openGates"]): Promise<GateFeatures | null> {
    const { groups } = this.#options;
    const rulesWith = (features: GateFeatures): GateRules => new GateRules(this.#table, groups, features);
    // Tables that were built with every feature prove that the kernel has them, which saves the probes.
    if (isBuiltFrom(listing, rulesWith(ALL_FEATURES))) this.#features = ALL_FEATURES;
    const probed = await this.#probe();
    const kept = groups.filter(({ group }) => openGates.has(group));
    for (const rules of [rulesWith(probed), rulesWith({ ...probed, egress: false })]) {
      if (!isBuiltFrom(listing, rules)) {
        if (kept.length === 0) return null;
        const reopen = kept.flatMap((group) => {
          const opening = openGates.get(group.group);
          return opening === undefined ? [] : rules.open(group, opening.slot, opening.untilWallMs);
        });
        const text = [
          rules.rewrite(listing.tables, kept),
          rules.sign(fingerprints(rules)),
          ...reopen,
          ...rules.bypass(this.#bypassed),
        ];
        try {
          await this.#change([oneLine(text.join("\n"))]);
        } catch (error) {
          if (error instanceof HostError && error.code === "hands_gate_refused") continue;
          return null;
        }
      }
      this.#rules = rules;
      return rules.features;
    }
    return null;
  }

  async #installAll(): Promise<GateFeatures> {
    const features = await this.#probe();
    try {
      return await this.#install(features);
    } catch (error) {
      // An interface that is not there cannot have a hook; the rest of the gate does without it.
      if (!features.egress || isTimeout(error)) throw error;
      return await this.#install({ ...features, egress: false });
    }
  }

  async #install(features: GateFeatures, groups = this.#options.groups): Promise<GateFeatures> {
    const rules = new GateRules(this.#table, groups, features);
    const turn = randomTurn();
    const text = [rules.build(turn), rules.sign(fingerprints(rules)), ...rules.bypass(this.#bypassed)].join(
      "\n",
    );
    const answer = await this.#ask(`${oneLine(text)}\n${this.#turnQuery()}`);
    if (turnIn(answer) !== turn) throw refusedHost(answer);
    this.#turn = turn;
    this.#rules = rules;
    return features;
  }

  #installed(): GateRules {
    if (this.#rules !== null) return this.#rules;
    throw new HostError("hands_gate_lost", "the gate was never installed: start the agent again");
  }

  async #changeAll(batch: readonly Waiting<GroupChange, void>[]): Promise<void> {
    let now: number | undefined;
    const wallMs = (): number => (now ??= this.#wallMs());
    const changes = batch.map(({ request }) => request(this.#installed(), wallMs));
    try {
      await this.#change(changes.flatMap(({ commands }) => commands));
    } catch (error) {
      const isRefused = error instanceof HostError && error.code === "hands_gate_refused" && !error.cause;
      if (!isRefused || batch.length === 1) throw error;
      // One group's damaged rules must not cost the others their leases.
      for (const half of [batch.slice(0, batch.length >> 1), batch.slice(batch.length >> 1)])
        await this.#changeAll(half).catch((failure: unknown) => {
          for (const { reject } of half) reject(failure);
        });
      return;
    }
    for (const change of changes) change.done();
    for (const { resolve } of batch) resolve();
  }

  /** Runs one transaction, in order or not at all. */
  async #change(commands: readonly string[]): Promise<void> {
    for (let losses = 1; !(await this.#changeTurn(this.#turn, commands)); losses++) {
      // While the tables are being taken over, the commands depend on what was found in them.
      const mayRepeat = this.#rules !== null && losses <= LOSSES_MAX;
      const error = await this.#reinstall();
      if (!mayRepeat) throw error;
    }
  }

  /** Runs one transaction if the tables have that turn. False: they have another one, or are gone. */
  async #changeTurn(turn: number, commands: readonly string[]): Promise<boolean> {
    const next = randomTurn();
    const line = [...this.#turnChange(turn, next), ...commands].join("; ");
    let lost: unknown;
    for (let attempt = 0; attempt < TRIES; attempt++) {
      let answer: string;
      try {
        answer = await this.#shell.transact(line, this.#turnQuery());
      } catch (error) {
        // It may or may not have run; the next attempt will tell, because both name the same turn.
        lost = error;
        continue;
      }
      const found = turnIn(answer);
      if (found === next) {
        this.#turn = next;
        return true;
      }
      if (found !== turn) return false;
      const message = `nftables refused a change of table ${this.#table}: ${firstLine(answer)}`;
      throw new HostError("hands_gate_refused", message);
    }
    const cause = lost instanceof Error && isCrash(lost) ? crashedNft(lost) : lost;
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new HostError("hands_gate_refused", `the gate could not be changed: ${reason}`, lost);
  }

  #ask(line: string, tries?: number): Promise<string> {
    return askNft(this.#shell, line, tries);
  }

  async #check(): Promise<void> {
    if (this.#rules === null) return;
    const found = turnIn(await this.#ask(this.#turnQuery(), CHECK_TRIES));
    if (found !== this.#turn) await this.#reinstall();
  }

  #turnChange(from: number, to: number): string[] {
    const set = `element inet ${this.#table} turn`;
    return [`delete ${set} { ${from} }`, `add ${set} { ${to} }`];
  }

  #turnQuery(): string {
    return `list set inet ${this.#table} turn`;
  }

  async #reinstall(): Promise<HostError> {
    const isRestored = this.#rules !== null && (await this.#restore(this.#rules).catch(() => false));
    const error = new HostError(
      "hands_gate_lost",
      `somebody else changed or removed the table inet ${this.#table}, as a restart of the firewall may. It is installed again${isRestored ? "" : ", and blocks until the next lease"}`,
    );
    this.#options.onLost(error);
    // The watch may have missed this because it has ended.
    if (this.#checkTimer !== null) this.#watch.start();
    if (isRestored) return error;
    this.#open.clear();
    this.#armed.clear();
    await this.#installAll();
    return error;
  }

  /**
   * Installs the tables as they were, without refusing a client of an open gate. False: that has not succeeded.
   *
   * A timer that is set to what is left of a lease runs too long if `nft` is late. So the timers are started first, a
   * little short, and the rules that use them follow only if the answer has come within that margin.
   */
  async #restore(rules: GateRules): Promise<boolean> {
    for (const marginMs of RESTORE_MS) {
      const listed = await this.#ask(this.#turnQuery());
      const found = /^\s*elements = \{ (0x[0-9a-f]+)/m.exec(listed)?.[1];
      const [turn, byMs] = [randomTurn(), hostMs() + marginMs];
      const timers = rules.groups.flatMap((group) =>
        SLOTS.flatMap((slot) => {
          const forMs = Math.floor((this.#armed.get(`${group.group} ${slot}`)?.untilMs ?? 0) - byMs);
          return forMs > 0 ? { group, slot, forMs } : [];
        }),
      );
      // Tables without rules stop nothing, so this must fail if it runs after any later change.
      const isUnchanged =
        found === undefined
          ? `create table inet ${this.#table}`
          : `delete element inet ${this.#table} turn { ${found} }`;
      const line = oneLine(`${isUnchanged}\n${rules.onlyTimers(turn, timers)}`);
      if (turnIn(await this.#shell.transact(line, this.#turnQuery())) !== turn) continue;
      if (timers.length > 0 && hostMs() > byMs) continue;
      if (await this.#changeTurn(turn, [oneLine(this.#presentRules(rules).join("\n"))])) return true;
    }
    return false;
  }

  /** All chains, with each gate as it is now. */
  #presentRules(rules: GateRules): string[] {
    const ofGroups = rules.groups.flatMap((group) => {
      const slot = this.#open.get(group.group);
      const armed = this.#armed.get(`${group.group} ${slot}`);
      const held = this.#heldBack.get(group.group);
      const heldMs = Math.floor((held?.untilMs ?? 0) - hostMs());
      return [
        ...(slot === undefined || armed === undefined ? [] : rules.open(group, slot, armed.untilWallMs)),
        ...(held === undefined || heldMs <= 0 ? [] : holdBack(rules, group, held.spared, heldMs)),
      ];
    });
    return [
      rules.rewrite([], []),
      rules.sign(fingerprints(rules)),
      ...ofGroups,
      ...rules.bypass(this.#bypassed),
    ];
  }
}

export function turnIn(answer: string): number | null {
  const found = /^\s*elements = \{ (0x[0-9a-f]+) \}/m.exec(answer)?.[1];
  return found === undefined ? null : Number(found);
}

/** Differs from all other turns of this process and of previous ones. */
export function randomTurn(): number {
  return randomInt(1, 2 ** 32);
}
