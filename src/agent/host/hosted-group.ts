/**
 * One group's ticket on this host: the gate, and behind it addresses, routes and their announcement.
 *
 * The gate alone decides who serves. It is armed first and shut first; everything else may be late, or fail, without
 * traffic reaching a second site. So only what keeps the group from being served is a failure of `open`, and a renewal
 * waits for the gate alone: lifetimes and routes are extended in the background.
 */

import {
  type GroupResources,
  ownAddresses,
  type RouteAnnouncement,
  type VirtualAddress,
} from "../../config/host-config.js";
import type { Slot } from "../../core/agent/contract.js";
import { watchRemoval } from "./addresses/address-watch.js";
import { Addresses } from "./addresses/addresses.js";
import { Announcer } from "./addresses/announcer.js";
import type { IsThere } from "./addresses/interface.js";
import { ipBatch } from "./addresses/ip-shell.js";
import { KeepalivedLease } from "./addresses/keepalived.js";
import { type Enqueue, oneAtATime } from "./batches.js";
import { BirdRoute } from "./bgp/bird.js";
import { ExabgpRoute } from "./bgp/exabgp.js";
import { HostError } from "./host-error.js";
import { awaitConnections, resetConnections } from "./nftables/connections.js";
import type { Spared } from "./nftables/drain-rules.js";
import type { Gate } from "./nftables/gate.js";
import { hostMs, type Route, type RouteLease } from "./route.js";

interface Armed {
  readonly forMs: number;
  readonly untilMs: number;
}

/** What a group needs from the host as a whole. */
export interface GroupHost {
  readonly gate: Gate;
  /** The addresses of all groups. */
  readonly virtual: readonly VirtualAddress[];
  /** The witnesses, and the ports of the host's databases. */
  readonly spared: () => Spared;
  readonly onProblem: (error: HostError) => void;
  readonly onTakenOver: () => void;
}

/** An interface may disappear briefly while the network is reconfigured. Unit: ms. */
const AWAY_MS = 3000;
/** A granted lease is opened or renewed within half its length; after this share of it, the request went unanswered. */
const UNANSWERED_SHARE = 0.75;
/**
 * How often removed addresses are put back between two renewals. Without a limit, we would race with a program that
 * keeps removing them; `ip address flush` gives up after ten rounds.
 */
const RESTORES_MAX = 4;

export class HostedGroup {
  readonly #group: GroupResources;
  readonly #host: GroupHost;
  readonly #gate: Gate;
  readonly #onProblem: (error: HostError) => void;
  readonly #addresses: Addresses;
  readonly #announcer: Announcer;
  readonly #routes: readonly Route[];
  readonly #armed = new Map<Slot, Armed>();
  /** Messages that were already reported. */
  #reported: ReadonlySet<string> = new Set();
  readonly #enqueue: Enqueue = oneAtATime();
  /** What the last `open` still does behind the gate. */
  #behind: Promise<unknown> = Promise.resolve();
  /** The search for foreign addresses, while one runs. */
  #takingOver: Promise<void> | null = null;
  /** What was opened; null after the gate was confirmed shut. */
  #lease: RouteLease | null = null;
  /** Between the beginning of an `open` and that of a `close`. */
  #isServing = false;
  /** Ends the watch for removed addresses; null: there is none. */
  #unwatch: (() => void) | null = null;
  #restoresLeft = 0;
  /** When the last request behind the shut gate counts as unanswered (`hostMs`). Once that has passed, it stays. */
  #answerByMs = Number.POSITIVE_INFINITY;
  /** An interface that is not there: since when (`performance.now()`), and what was found. Null: all are there. */
  #missing: { readonly since: number; isChecked: boolean; trouble: string | null } | null = null;

  constructor(group: GroupResources, host: GroupHost) {
    const { gate, onProblem } = host;
    this.#group = group;
    this.#host = host;
    this.#gate = gate;
    this.#onProblem = onProblem;
    this.#addresses = new Addresses(ownAddresses(group));
    this.#announcer = new Announcer(onProblem);
    const { routes, keepalived } = group;
    this.#routes = [
      ...routes.map(routeOf),
      ...(keepalived === undefined ? [] : [new KeepalivedLease(keepalived)]),
    ];
  }

  /** The lease has expired, and the gate has not been confirmed shut since. */
  get isOverdue(): boolean {
    return this.#lease !== null && this.#lease.untilMs < hostMs();
  }

  /** An interface that was renamed or removed, and did not come back. It is also reported, once. */
  trouble(isThere: IsThere): string | null {
    const missing = this.#group.addresses.find((one) => !isThere(one.interface));
    if (missing === undefined) {
      this.#missing = null;
      return null;
    }
    this.#missing ??= { since: performance.now(), isChecked: false, trouble: null };
    const seen = this.#missing;
    if (!seen.isChecked && performance.now() - seen.since >= AWAY_MS) {
      seen.isChecked = true;
      void this.#try(async () => {
        // An interface may have more names than the one that it is listed by.
        const { output } = await ipBatch([`addr show to ${missing.address} dev ${missing.interface}`]);
        if (!/does not exist/.test(output)) return;
        seen.trouble = `${missing.address} has no interface here: ${missing.interface} is missing, or has another name now (see \`ip link\`)`;
        throw new HostError("hands_address_failed", seen.trouble);
      });
    }
    // A hook may create the interface when the site becomes primary.
    return this.#group.hooks.promote === null ? seen.trouble : null;
  }

  /** Releases what a previous process left behind. Later operations wait for it. */
  start(): void {
    void this.#enqueue(() => Promise.all([this.#try(() => this.#addresses.start()), ...this.#withdraw()]));
  }

  /** Takes over what is behind a gate that admits traffic until then (`hostMs`). Changes nothing on the host. */
  adopt(untilMs: number): void {
    this.#lease = { epoch: 0, untilMs };
    this.#isServing = true;
    void this.#try(async () => {
      await this.#addresses.adopt();
      if (this.#isServing) this.#announcer.resume(this.#addresses.present);
    });
  }

  /** The gate is open, or has not been confirmed shut. */
  get isOpen(): boolean {
    return this.#lease !== null;
  }

  /** Resolves when the operations called so far have ended, also behind the gate. */
  async idle(): Promise<void> {
    await this.#enqueue(async () => {});
    await Promise.all([this.#behind, this.#addresses.idle()]);
    await this.#takingOver;
  }

  /** Stops looking after addresses and routes, which stay until their lease ends. */
  leave(): void {
    this.#stopServing();
    for (const route of this.#routes) route.close();
  }

  arm(slot: Slot, forMs: number): Promise<void> {
    return this.#enqueue(async () => {
      const untilMs = hostMs() + forMs;
      await this.#gate.arm(this.#group, slot, forMs);
      this.#armed.set(slot, { forMs, untilMs });
      // The ticket is held here already: the addresses are added behind the shut gate while the lease request is in
      // flight.
      if (this.#lease === null && !this.#gate.isBypassed(this.#group.group)) {
        if (hostMs() < this.#answerByMs) this.#answerByMs = hostMs() + forMs * UNANSWERED_SHARE;
        this.#addresses.take(forMs, hostMs() < this.#answerByMs).catch(() => {
          // `open` will report it.
        });
      }
    });
  }

  open(slot: Slot, epoch: number, isFresh: boolean): Promise<void> {
    return this.#enqueue(async () => {
      const { forMs, untilMs } = this.#armed.get(slot) ?? { forMs: 0, untilMs: 0 };
      const lease = { epoch, untilMs };
      const isNew = isFresh || this.#lease === null;
      // A host that heard no witness may have heard no neighbour either, so they are asked again.
      if (this.#lease === null && hostMs() >= this.#answerByMs)
        await this.#try(() => this.#addresses.release());
      this.#lease = lease;
      this.#isServing = true;
      await this.#gate.open(this.#group, slot);
      const behind = this.#openBehind(forMs, lease, isNew);
      this.#behind = behind;
      if (isNew) throwAll(await behind);
    });
  }

  holdBack(forMs: number): Promise<void> {
    return this.#enqueue(() => this.#try(() => this.#gate.holdBack(this.#group, this.#spared, forMs)));
  }

  /** Call after `holdBack`. Says how the wait ended, and never rejects. */
  async awaitRequests(limitMs: number, signal: AbortSignal): Promise<string> {
    await this.#enqueue(async () => {});
    return awaitConnections(this.#group, this.#spared, limitMs, signal);
  }

  get #spared(): Spared {
    const { peers, ports } = this.#host.spared();
    return { peers: [...peers, ...(this.#group.ports?.allow ?? [])], ports };
  }

  /**
   * Resolves when nothing passes any more; the next operation waits for the cleanup. `isFinal`: the connections can
   * never continue.
   */
  close(isFinal = false): Promise<void> {
    const shut = this.#enqueue(async () => {
      this.#stopServing();
      await this.#gate.shut(this.#group);
      this.#lease = null;
      this.#answerByMs = Number.POSITIVE_INFINITY;
    });
    // The report that the gate is shut goes first.
    void this.#enqueue(
      () => new Promise<void>((resolve) => setImmediate(() => resolve(this.#release(isFinal)))),
    );
    return shut;
  }

  bypass(): Promise<void> {
    return this.#enqueue(() => this.#gate.bypass(this.#group));
  }

  /** Serves from now on without a lease: the gate is bypassed, and addresses and routes have no time limit. */
  keep(): Promise<void> {
    return this.#enqueue(async () => {
      const epoch = this.#lease?.epoch ?? 0;
      const wasServing = this.#isServing;
      await this.#gate.bypass(this.#group);
      this.#lease = null;
      // The last renewal must not put a time limit back.
      await this.#behind;
      await this.#addresses.adopt();
      const [refused] = await Promise.all([
        this.#addresses.take(Number.POSITIVE_INFINITY),
        ...this.#routes.map((route) => route.keep(epoch)),
      ]);
      if (!wasServing) this.#announcer.announce(this.#addresses.present);
      throwAll(refused.filter(isBlocking));
    });
  }

  /** A link has recovered. */
  announce(): void {
    this.#announcer.again();
  }

  /**
   * Call after `close`. Returns whether no address is left for the gate to guard, including any added by an operator.
   */
  async end(): Promise<boolean> {
    await this.#enqueue(async () => {});
    for (const route of this.#routes) route.close();
    // Keepalived gives its addresses up only a moment later.
    return (await this.#addresses.isClear()) && this.#group.keepalived === undefined;
  }

  /** Addresses, routes and announcements; returns what keeps the group from being served. Never rejects. */
  async #openBehind(forMs: number, lease: RouteLease, isNew: boolean): Promise<HostError[]> {
    const results = await Promise.allSettled([
      this.#addresses.take(forMs),
      ...this.#routes.map((route) => route.announce(lease)),
    ]);
    const errors = results.flatMap((result) =>
      result.status === "rejected" ? [asHostError(result.reason)] : (result.value ?? []),
    );
    const { present } = this.#addresses;
    // A renewal does not wait for this, and may have been overtaken by a `close`.
    if (this.#isServing && (isNew || present.length !== this.#announcer.count))
      this.#announcer.announce(present);
    this.#takingOver ??= this.#takeOver(forMs).finally(() => {
      this.#takingOver = null;
    });
    this.#restoresLeft = RESTORES_MAX;
    // Not before the first renewal, because starting a program would delay a failover.
    if (this.#isServing && !isNew)
      this.#unwatch ??= watchRemoval(ownAddresses(this.#group), () => this.#restore());
    const blocking = errors.filter(isBlocking);
    this.#report(isNew ? errors.filter((error) => !blocking.includes(error)) : errors);
    return blocking;
  }

  #restore(): void {
    const leftMs = (this.#lease?.untilMs ?? 0) - hostMs();
    if (leftMs > 0 && this.#restoresLeft-- > 0) void this.#addresses.restore(leftMs);
  }

  #stopServing(): void {
    this.#isServing = false;
    this.#announcer.stop();
    this.#unwatch?.();
    this.#unwatch = null;
  }

  /** Never rejects. */
  #takeOver(forMs: number): Promise<void> {
    const hasLease = (): boolean => this.#isServing && this.isOpen && !this.isOverdue;
    const onTaken = ({ address, interface: device }: VirtualAddress): void => {
      const message = `somebody else had put ${address} on ${device}. The agent has taken it over, so it goes when the lease ends. Make sure that no network configuration or script adds it again`;
      this.#onProblem(new HostError("hands_address_foreign", message));
      this.#host.onTakenOver();
    };
    return this.#try(() => this.#addresses.takeOver(forMs, this.#host.virtual, hasLease, onTaken));
  }

  /** Addresses and routes. Never rejects. */
  async #release(isFinal: boolean): Promise<void> {
    const withdrawn = this.#withdraw();
    // The kernel sends no reset from an address that is gone.
    if (isFinal) await this.#try(() => resetConnections(this.#group));
    await Promise.all([this.#try(() => this.#addresses.release()), ...withdrawn]);
  }

  /** Reports each error once while it lasts: a lease is renewed several times a second. */
  #report(errors: readonly HostError[]): void {
    for (const error of errors) if (!this.#reported.has(error.message)) this.#onProblem(error);
    this.#reported = new Set(errors.map(({ message }) => message));
  }

  #withdraw(): Promise<void>[] {
    return this.#routes.map((route) => this.#try(() => route.withdraw()));
  }

  async #try(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      this.#onProblem(asHostError(error));
    }
  }
}

function routeOf(route: RouteAnnouncement): Route {
  return route.kind === "bird"
    ? new BirdRoute(route.socket, route.protocol)
    : new ExabgpRoute(route.socket, route.prefix, route.nextHop);
}

/** A doubtful address was added all the same. */
function isBlocking({ code }: HostError): boolean {
  return code !== "hands_address_doubtful";
}

/** Throws one error that combines them all. */
function throwAll(errors: readonly HostError[]): void {
  const [first] = errors;
  if (first === undefined) return;
  throw errors.length === 1
    ? first
    : new HostError(first.code, errors.map(({ message }) => message).join("; "));
}

/** Anything thrown below is either a HostError already, or a bug that the operator has to see. */
function asHostError(error: unknown): HostError {
  if (error instanceof HostError) return error;
  const message = error instanceof Error ? error.message : String(error);
  return new HostError("hands_address_failed", message, error);
}
