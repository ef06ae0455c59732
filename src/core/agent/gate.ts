/**
 * One group's gate: when to request its lease, when to open it, and when to close it.
 *
 * A lease occupies one of the gate's two slots (contract.ts). Its stages are *arming* (the kernel's timer is being
 * started), *asked* (the reports that request it are in flight), *granted*, *opening*, and finally holding the gate
 * open. The next lease uses the other slot, so that the gate stays open during a renewal.
 *
 * Invariants, which docs/internals/protocol.md builds on:
 * - a lease is requested only after its timer has started, and only under an epoch that is on disk;
 * - a reply, or the promises that replace it, open only the slot that was armed for exactly that request;
 * - `released` is claimed only for epochs under which no lease will ever be granted again, and only while nothing is
 *   open and nothing in flight could open it.
 *
 * A timer's expiry is only estimated here. Safety does not depend on the estimate: it only decides when to renew, and
 * what status shows.
 */
import { assert } from "../base/assert.js";
import { type Epoch, epoch, type SiteId } from "../base/ids.js";
import type { AgentGroupReply, LeaseRequest } from "../model/agents/agent.js";
import { holderTimerMs, type LeaseTerms } from "../model/agents/lease.js";
import { cutFaultText } from "../model/status/readiness.js";
import type { AgentContext } from "./agent-context.js";
import type { OpenGate, Slot } from "./contract.js";

interface Lease {
  readonly slot: Slot;
  readonly ask: number;
  readonly epoch: Epoch;
  readonly leaseMs: number;
  /** When `arm` was issued; the timer itself started later. */
  readonly sinceMonoMs: number;
  readonly forMs: number;
  /** `HostClock.wallJumpMs` at that time. */
  readonly wallJumpMs: number;
  stage: "arming" | "asked" | "granted" | "opening" | "open";
  /** The current or latest kernel operation. */
  op: number;
}

interface Failure {
  readonly verb: "arm" | "open" | "close" | "bypass";
  readonly text: string;
  readonly atMonoMs: number;
  /** The number of failures of that operation since it last succeeded. */
  readonly count: number;
  /** The number of successes since then. */
  readonly worked: number;
}

const NONE: Epoch = epoch(0);
/** Longer than an agent's tick. Unit: ms. */
const STEADY_MS = 100;
/** How long a failure of the host's tools stays reported: a site that cannot hold a lease is not a candidate. */
const TROUBLE_MS = 5_000;
/** Failures needed to report trouble. A single one is no reason to move, as the current lease keeps running. */
const FAILURES = 2;
/** Successes needed to clear a failure, so that a site is not abandoned for a problem that is over. */
const SUCCESSES = 3;

export class Gate {
  readonly group: string;
  readonly #context: AgentContext;
  /** The lease that holds the gate open. */
  #open: Lease | null = null;
  /** Granted and not open: it waits for the promotion, or for the kernel. */
  #granted: Lease | null = null;
  /** The lease that is being acquired. */
  #asking: Lease | null = null;
  #held: Epoch | null = null;
  #over: Epoch = NONE;
  #serve = false;
  /** Initially true: an earlier incarnation may have left the gate open. */
  #mayBeOpen = true;
  /** The `close` that has not been answered. */
  #closing: number | null = null;
  #closeReason = "";
  /** `ending`: the kernel has yet to confirm an `open` or a `close`. */
  #bypassed: "yes" | "ending" | "no" = "no";
  /** The last `bypass`. */
  #bypassing: number | null = null;
  #failure: Failure | null = null;
  /** Leases up to this request number are renewed at once. An adopted lease has the number 0. */
  #dueRequest = 0;
  /**
   * The last epoch that this host served under, or may have before a restart; 0 once the leader said that it is over.
   */
  #served: Epoch;
  /** What is behind the gate is not ready for clients. */
  readonly #isBlocked: () => boolean;

  constructor(group: string, served: Epoch, context: AgentContext, isBlocked: () => boolean) {
    this.#isBlocked = isBlocked;
    this.group = group;
    this.#served = served;
    this.#context = context;
  }

  /** Takes over the gate that an earlier process left open under that epoch. The next lease uses the other slot. */
  adopt({ slot, leftMs }: OpenGate, epoch: Epoch, monoMs: number): void {
    this.#open = {
      slot,
      ask: 0,
      epoch,
      leaseMs: 0,
      sinceMonoMs: monoMs,
      forMs: leftMs,
      wallJumpMs: 0,
      stage: "open",
      op: 0,
    };
    const reason = "taken over from the previous process";
    this.#context.publish({ kind: "gate", group: this.group, epoch, reason });
  }

  /** Lets all traffic pass until a lease opens the gate, or until it is closed. */
  bypass(): void {
    this.#bypassed = "yes";
    this.#mayBeOpen = true;
    this.#closing = null;
    this.#bypassing = this.#context.nextOp();
    this.#context.emit({ kind: "bypass", op: this.#bypassing, group: this.group });
  }

  get isBypassed(): boolean {
    return this.#bypassed === "yes";
  }

  /** The kernel lets nothing pass without a lease. */
  get isInEffect(): boolean {
    return this.#bypassed === "no";
  }

  /** Renews the open lease now: with the others, or so that a successor has a whole lease to start in. */
  renewNow(): void {
    this.#dueRequest = (this.#granted ?? this.#open)?.ask ?? 0;
  }

  /** The age of the open lease; 0 if there is none, or its renewal has begun. Unit: ms. */
  unrenewedMs(monoMs: number): number {
    const open = this.#open;
    const granted = this.#granted;
    const asking = this.#asking;
    return open === null || granted !== null || asking !== null ? 0 : monoMs - open.sinceMonoMs;
  }

  /** The timer for a renewal is being started. */
  get isArming(): boolean {
    return this.#open !== null && this.#asking?.stage === "arming";
  }

  /** The gate is shut, or has been renewed since `renewNow`. */
  get isRenewed(): boolean {
    return this.#open === null || this.#open.ask > this.#dueRequest;
  }

  /** The gate is open, and its renewal has had no answer for half the interval between renewals. */
  isOverdue(monoMs: number, { renewEveryMs }: LeaseTerms): boolean {
    const asking = this.#asking;
    return (
      this.#open !== null && asking?.stage === "asked" && monoMs - asking.sinceMonoMs >= renewEveryMs / 2
    );
  }

  /** Whether the leader last said that this host holds the ticket under that epoch. */
  isHeld(epoch: Epoch): boolean {
    return this.#held === epoch;
  }

  /** The epoch under which traffic is let in; null: none is, as far as is known here. */
  serving(monoMs: number): Epoch | null {
    return this.#open !== null && monoMs < endOf(this.#open) ? this.#open.epoch : null;
  }

  /** How much longer traffic is let in. The kernel also ends a lease by the wall clock, which may have jumped. */
  leftMs(monoMs: number): number {
    const open = this.#open;
    if (open === null) return 0;
    return endOf(open) - monoMs - Math.max(0, this.#context.clock.wallJumpMs - open.wallJumpMs);
  }

  /** Why the gate has just shut. `pause`: describes a recent pause of this process, if there was one. */
  whyShut(monoMs: number, pause: string | null): string {
    const failure = this.#failure;
    if (failure?.worked === 0 && monoMs - failure.atMonoMs < TROUBLE_MS)
      return `the agent could not renew it (${cutFaultText(failure.text)})`;
    if (this.#open === null)
      return this.#held === null ? "the witnesses withheld the lease" : this.#closeReason;
    if (pause !== null) return pause;
    return this.#asking?.stage === "asked"
      ? "no leader renewed the lease in time"
      : "renewing the lease took too long";
  }

  get isWaitingForData(): boolean {
    return this.#granted !== null && this.#isBlocked();
  }

  /** Whether that epoch has ended, and this host does not hold a later one. */
  hasLost(epoch: Epoch): boolean {
    return this.#held === null && epoch <= this.#over;
  }

  /** When this process's running lease of the held epoch ends, whether or not its slot is open; null: it has none. */
  leaseEnd(monoMs: number): number | null {
    const lease = this.#granted ?? this.#open;
    return lease?.epoch === this.#held && lease.ask > 0 && monoMs < endOf(lease) ? endOf(lease) : null;
  }

  /** The lease that the next report asks for. */
  get ask(): LeaseRequest | null {
    const asking = this.#asking;
    return asking?.stage === "asked"
      ? { ask: asking.ask, epoch: asking.epoch, leaseMs: asking.leaseMs }
      : null;
  }

  /** The epoch up to which nothing is open or ever will be. */
  get released(): Epoch {
    return this.#mayBeOpen ? NONE : this.#over;
  }

  /** Why no lease can be held here; null if nothing has failed recently. */
  trouble(monoMs: number): string | null {
    const failure = this.#failure;
    const isTrouble = failure !== null && failure.count >= FAILURES && monoMs - failure.atMonoMs < TROUBLE_MS;
    return isTrouble ? failure.text : null;
  }

  /**
   * Processes the leader's reply; `held` is also null for an epoch that is not obeyed. Returns the epoch that this host
   * served under if it has now ended, otherwise null. `site`: this host's.
   */
  onReply(reply: AgentGroupReply, held: Epoch | null, site: SiteId, monoMs: number): Epoch | null {
    this.#held = held;
    this.#serve = reply.serve;
    if (reply.over > this.#over) {
      this.#over = reply.over;
      this.#context.isReportDue = true;
    }
    if (held === null) return this.#shutWhenLost(reply.primary === site);
    if (reply.renewed === this.ask?.ask) this.#grant();
    this.openGranted(monoMs);
    return null;
  }

  /** All failsafe members have promised for the pending request. That replaces only the grant in a leader's reply. */
  onPromised(monoMs: number): void {
    this.#grant();
    this.openGranted(monoMs);
  }

  #grant(): void {
    const asking = this.#asking;
    if (asking === null) return;
    asking.stage = "granted";
    this.#asking = null;
    this.#granted = asking;
  }

  /** The host is being promoted for that epoch, so losing it will require a demotion. */
  onPromoting(epoch: Epoch): void {
    this.#served = epoch;
  }

  /** That epoch is over, and nothing under it waits to be undone. */
  isOver(epoch: Epoch): boolean {
    return epoch <= this.#over && this.#served === NONE;
  }

  /**
   * The ticket is not held here: close whatever may be open, and ignore replies to earlier requests. A site
   * that stays primary under a new epoch, as after a restore, gets no promotion, so nothing may be undone there.
   */
  #shutWhenLost(staysPrimary: boolean): Epoch | null {
    const over = this.#over;
    const served = this.#served;
    const isOver = served > NONE && served <= over && !staysPrimary;
    const hasAny = this.#open !== null || this.#granted !== null || this.#asking !== null;
    if (hasAny) this.dropLeases(isOver ? `epoch ${served} is over` : "the ticket is not held here", isOver);
    if (!isOver) return null;
    this.#served = NONE;
    return served;
  }

  /**
   * An open gate stays open, even under a new epoch; a new holder waits until it is promoted. `promoted`: the epoch of
   * a promotion that is complete, although the leader has yet to say so.
   */
  openGranted(monoMs: number, promoted: Epoch | null = null): void {
    const granted = this.#granted;
    const { group } = this;
    if (granted?.stage !== "granted" || monoMs >= endOf(granted)) return;
    if (!this.#serve && this.#open === null && granted.epoch !== promoted) return;
    if (this.#open === null && this.#isBlocked()) return;
    const { slot, epoch } = granted;
    granted.stage = "opening";
    granted.op = this.#context.nextOp();
    this.#mayBeOpen = true;
    if (this.isBypassed) this.#bypassed = "ending";
    this.#served = epoch;
    const fresh = this.#open === null;
    this.#context.emit({ kind: "open", op: granted.op, group, slot, epoch, fresh });
  }

  /** Like `close`, but a bypass stays, as it depends on no lease. */
  dropLeases(reason: string, isFinal = false): void {
    if (!this.isBypassed) return this.close(reason, isFinal);
    this.#granted = null;
    this.#asking = null;
  }

  /** Shuts the gate and forgets every lease. `isFinal`: it will not open again under the same epoch. */
  close(reason: string, isFinal = false): void {
    // True even if the lease has just expired, because the opening was published.
    const wasOpen = this.#open !== null;
    this.#closeReason = reason;
    if (this.isBypassed) {
      this.#bypassed = "ending";
      this.#context.publish({ kind: "bypass_ended", group: this.group, reason });
    }
    this.#open = null;
    this.#granted = null;
    this.#asking = null;
    this.#closing = this.#context.nextOp();
    this.#context.emit({
      kind: "close",
      op: this.#closing,
      group: this.group,
      reason,
      ...(isFinal && { isFinal }),
    });
    if (wasOpen) this.#context.publish({ kind: "gate", group: this.group, epoch: null, reason });
  }

  /** Forgets every lease, and leaves the kernel's gate as it is. */
  abandon(): void {
    this.#open = null;
    this.#granted = null;
    this.#asking = null;
    this.#bypassed = "no";
  }

  /** A lease is open, even if `monoMs` is a tick old, and no kernel operation is in flight. */
  isSteady(monoMs: number): boolean {
    return (
      this.serving(monoMs + STEADY_MS) !== null && this.#granted === null && this.#asking?.stage !== "arming"
    );
  }

  /** Nothing is open here, and the kernel has confirmed it. */
  get isShut(): boolean {
    return !this.#mayBeOpen;
  }

  /** A kernel operation has ended. Operations superseded by a `close` are ignored. */
  onPerformed(op: number, failure: string | null, monoMs: number): void {
    const asking = this.#asking;
    const granted = this.#granted;
    if (op === this.#bypassing && failure !== null && this.isBypassed) {
      this.#bypassing = null;
      this.#fail("bypass", failure, monoMs);
    }
    const isMine = op === this.#closing || op === asking?.op || op === granted?.op;
    if (!isMine) return;
    const verb = op === this.#closing ? "close" : op === asking?.op ? "arm" : "open";
    if (failure !== null) this.#fail(verb, failure, monoMs);
    else if (this.#failure?.verb === verb) this.#failure = afterSuccess(this.#failure);
    if (op === this.#closing) {
      this.#closing = null;
      this.#mayBeOpen = failure !== null;
      if (failure === null) this.#bypassed = "no";
      this.#context.isReportDue = true;
    } else if (asking?.stage === "arming" && asking.op === op) {
      if (failure === null) asking.stage = "asked";
      else this.#asking = null;
      if (failure === null && this.#open?.epoch === asking.epoch) this.#context.hasRenewal = true;
      else this.#context.isReportDue = true;
    } else if (granted?.stage === "opening" && granted.op === op) {
      if (failure === null) this.#opened(granted);
      else this.close("it could not be opened");
    }
  }

  #opened(lease: Lease): void {
    const isNew = this.#open?.epoch !== lease.epoch;
    lease.stage = "open";
    this.#bypassed = "no";
    this.#open = lease;
    this.#granted = null;
    if (!isNew) return;
    const reason = `epoch ${lease.epoch}`;
    this.#context.publish({ kind: "gate", group: this.group, epoch: lease.epoch, reason });
    this.#context.isReportDue = true;
  }

  #fail(verb: Failure["verb"], text: string, atMonoMs: number): void {
    const last = this.#failure;
    if (last?.text !== text || atMonoMs - last.atMonoMs >= TROUBLE_MS)
      this.#context.warn("gate_failed", `the gate of ${this.group}: ${text}`);
    this.#failure = { verb, text, atMonoMs, count: last?.verb === verb ? last.count + 1 : 1, worked: 0 };
  }

  /** Does what is due: closes an expired gate, retries what failed, and requests the next lease. */
  tick(monoMs: number, terms: LeaseTerms, durable: Epoch): void {
    if (this.#granted?.stage === "granted" && monoMs >= endOf(this.#granted)) this.#granted = null;
    if (this.#open !== null && monoMs >= endOf(this.#open))
      this.close("the lease ran out, and no leader renewed it");
    if (this.#closing !== null) return;
    const failure = this.#failure;
    if (failure !== null && monoMs - failure.atMonoMs < terms.renewEveryMs) return;
    if (this.isBypassed && this.#bypassing === null) this.bypass();
    const isOpenOrOpening = this.#open !== null || this.#granted !== null || this.isBypassed;
    if (this.#mayBeOpen && !isOpenOrOpening)
      return this.close("shut as a precaution, because the gate may have been open");
    if (this.#held !== null && durable >= this.#held) this.#renew(this.#held, durable, monoMs, terms);
  }

  #renew(held: Epoch, durable: Epoch, monoMs: number, terms: LeaseTerms): void {
    const asking = this.#asking;
    const newest = this.#granted ?? this.#open;
    if (this.#granted?.stage === "opening" || asking?.stage === "arming") return;
    if (asking !== null) {
      // A late reply is still valid for the rest of the lease, and a new request would be answered just as late.
      if (monoMs < endOf(asking) && asking.epoch === held) return;
    } else if (newest?.epoch === held && newest.ask > this.#dueRequest) {
      if (monoMs - newest.sinceMonoMs < terms.renewEveryMs) return;
    }
    assert(held <= durable, () => `epoch ${held} of ${this.group} is asked for, and ${durable} is on disk`);
    const forMs = holderTimerMs(terms);
    // An open slot stays open; a granted lease that is not yet open is replaced only if it is in the other slot.
    const slot: Slot = newest === null ? (asking?.slot ?? 0) : newest.slot === 0 ? 1 : 0;
    const [op, ask] = [this.#context.nextOp(), this.#context.nextRequest()];
    const { leaseMs } = terms;
    const { wallJumpMs } = this.#context.clock;
    this.#asking = {
      slot,
      ask,
      epoch: held,
      leaseMs,
      sinceMonoMs: monoMs,
      forMs,
      wallJumpMs,
      stage: "arming",
      op,
    };
    this.#context.emit({ kind: "arm", op, group: this.group, slot, forMs });
  }
}

function afterSuccess(failure: Failure): Failure | null {
  const worked = failure.worked + 1;
  // One successful close is enough.
  const isCleared = failure.count < FAILURES || failure.verb === "close" || worked >= SUCCESSES;
  return isCleared ? null : { ...failure, worked };
}

/** The earliest time at which the lease's timer can expire, on this process's clock. */
function endOf({ sinceMonoMs, forMs }: Lease): number {
  return sinceMonoMs + forMs;
}
