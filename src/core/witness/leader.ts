/**
 * The work that only a leader does: it compares the replicated state with what the witnesses and agents report, and
 * proposes the commands that are due.
 *
 * Invariants: a leader proposes only after applying an entry of its own term, because it then knows everything its
 * predecessors decided. After noticing that it was paused, it proposes only once a quorum has confirmed it again.
 */
import type { StepKey, StepOutcome } from "../model/state.js";
import type { Alerts } from "./alerts/alerts.js";
import type { Agents } from "./leases/agents.js";
import type { BootstrapDriver } from "./members/bootstrap-driver.js";
import type { LeadershipTransfer } from "./members/leadership-transfer.js";
import type { Membership } from "./members/membership.js";
import { ReadinessMonitor } from "./status/readiness-monitor.js";
import { HoldTimers } from "./switching/hold-timers.js";
import { NewSiteWatch } from "./switching/new-site-watch.js";
import type { OutageMeter } from "./switching/outage-meter.js";
import { Reconciler } from "./switching/reconciler.js";
import { RecordUpdates } from "./switching/record-updates.js";
import type { Observer } from "./views/observer.js";
import type { WitnessContext } from "./witness-context.js";

interface Parts {
  readonly observer: Observer;
  readonly agents: Agents;
  readonly alerts: Alerts;
  readonly outages: OutageMeter;
  readonly bootstrap: BootstrapDriver;
  readonly membership: Membership;
  readonly leadershipTransfer: LeadershipTransfer;
}

export class Leader {
  readonly reconciler: Reconciler;
  readonly #context: WitnessContext;
  readonly #parts: Parts;
  readonly #holdTimers: HoldTimers;
  readonly #recordUpdates: RecordUpdates;
  readonly #readiness: ReadinessMonitor;
  /**
   * The read with which a quorum must confirm this leader after a stall. Each stall starts a new one, because the
   * answer to an older read may have been sitting in the socket the whole time.
   */
  #confirming: string | null = null;
  #stallCount = 0;
  #isDue = true;

  constructor(context: WitnessContext, parts: Parts) {
    const { observer, agents, bootstrap, membership, leadershipTransfer } = parts;
    this.#context = context;
    this.#parts = parts;
    this.reconciler = new Reconciler(context, {
      views: observer.views,
      grantor: agents.grantor,
      gaps: agents.gaps,
      outages: parts.outages,
      failsafeMembers: agents.failsafeMembers,
      data: observer.data,
      restarts: observer.restarts,
      waits: observer.waits,
      newSite: new NewSiteWatch(context, observer.detector, agents.grantor),
      bootstrap,
      upgrade: membership.upgrade,
      leadershipTransfer,
    });
    this.#holdTimers = new HoldTimers(context);
    this.#recordUpdates = new RecordUpdates(context, leadershipTransfer);
    this.#readiness = new ReadinessMonitor(context, observer.waits);
  }

  /** False on a follower, and on a leader that was paused and may have been replaced. */
  get isConfirmed(): boolean {
    return this.#context.isLeader && this.#confirming === null;
  }

  /** Called on becoming leader. No earlier leader can have granted a lease after `quietSinceMonoMs`. */
  begin(quietSinceMonoMs: number): void {
    this.#parts.leadershipTransfer.begin();
    this.#parts.agents.grantor.begin(quietSinceMonoMs);
    this.#parts.alerts.notifier.begin();
    this.reconciler.begin();
  }

  /** Called on losing leadership: clears the state of the term. */
  end(): void {
    this.#context.clock.onLeadLost();
    this.cancelSteps();
    this.#parts.agents.end();
    this.#context.proposals.clear();
    this.#confirming = null;
    this.#parts.leadershipTransfer.end();
    this.#readiness.end();
  }

  cancelSteps(): void {
    this.reconciler.end();
    this.#recordUpdates.end();
  }

  /** The time, the state, a view or an outcome has changed. Without such a change, `reconcile` evaluates nothing. */
  onChange(): void {
    this.#isDue = true;
  }

  /** Proposes everything that is due, if this witness may propose. */
  reconcile(): void {
    if (!this.#isDue || !this.isConfirmed || !this.#context.hasCaughtUp || this.#context.isStopping) return;
    this.#isDue = false;
    const { agents, alerts, membership, leadershipTransfer } = this.#parts;
    if (this.#context.isLogOutdated) return membership.upgrade.raiseOutdatedLog();
    const evaluated = this.reconciler.reconcile();
    agents.propose(evaluated);
    this.#holdTimers.update();
    this.#recordUpdates.update();
    this.#readiness.update(evaluated);
    alerts.propose();
    membership.upgrade.update();
    membership.update();
    leadershipTransfer.update(evaluated);
  }

  onActuated(key: StepKey, outcome: StepOutcome): void {
    this.onChange();
    this.#recordUpdates.onActuated(key, outcome);
    this.reconciler.onActuated(key, outcome);
  }

  onStalled(): void {
    if (!this.#context.isLeader) return;
    this.#confirming = `#confirm ${++this.#stallCount}`;
    this.#context.readIndex(this.#confirming);
  }

  onReadIndex(name: string): void {
    if (name !== this.#confirming) return;
    this.#confirming = null;
    this.onChange();
    // Begin again, because the views from before the stall are outdated.
    this.reconciler.begin();
    this.#parts.alerts.notifier.begin();
  }
}
