/**
 * Exchanges views. Each witness sends its view to the others when it changes, at most once per tick, and again at a
 * fixed interval; each receiver relays it to the leader. So a lost message or a broken link delays a view but never
 * hides it.
 *
 * A small view is sent whole and a large one in parts (view-parts.ts). While a member may be running a release without
 * parts, large views are also sent whole, and only at the fixed interval.
 */
import type { WitnessId } from "../../base/ids.js";
import type { Detector } from "../../health/health.js";
import { allWatched, watchedOf } from "../../model/agents/lease.js";
import { type ClusterConfig, findGroup } from "../../model/config.js";
import { lookup } from "../../model/group.js";
import type { Observation, ViewContent, ViewRequest } from "../../model/observation.js";
import type { Preflight } from "../../model/status/readiness.js";
import type { HeardView } from "../../policy/policy.js";
import type { PeerMessage } from "../contract.js";
import type { WitnessContext } from "../witness-context.js";
import type { ClientProbes } from "./client-probes.js";
import type { PrimaryDiscovery } from "./discovery.js";
import type { PreflightSchedule } from "./preflights.js";
import { ViewSplitter } from "./view-parts.js";
import type { Views } from "./views.js";

type ViewMessage = Extract<PeerMessage, { kind: "view" | "view_part" }>;

/** With more witnesses than this a view goes to the leader alone: relaying by everyone would take too many messages. */
const RELAY_MAX = 7;
/** Maximum observations in a view that is sent whole. A larger view repeats this many in each interval. */
const SMALL_VIEW = 64;
/** A part holds this many times as many observations as a small view. */
const PART_FACTOR = 4;
/**
 * A transmission of thousands of observations takes time to arrive and meanwhile looks incomplete. Resend requests are
 * ignored for this long per observation, or the resends would crowd each other out indefinitely. Unit: ms.
 */
const ARRIVAL_MS = 0.5;
const LARGE_TRANSMISSION = 1024;
/** This many observations do not make a large transmission, even counting the repeated ones. */
const SMALL_CHANGE = LARGE_TRANSMISSION / 2;
/**
 * Ticks to delay the first large transmission under a new configuration. It keeps every witness busy for a while, and
 * the news that this one has applied the configuration must not queue behind it. The first tick is already overdue.
 */
const PAUSE_TICKS = 6;
/** Caps that delay as a fraction of the view timeout, or the witness would count as stale. */
const PAUSE_SHARE_MAX = 0.25;

/** Called on the leader when `relay` passes on a view that `witness` made under an older configuration. */
export type OutdatedViewListener = (witness: WitnessId, configVersion: number, relay: WitnessId) => void;

interface ObserverParts {
  readonly detector: Detector;
  readonly views: Views;
  readonly discovery: Pick<PrimaryDiscovery, "discoveriesOf">;
  readonly preflights: Pick<PreflightSchedule, "reportsOf">;
  readonly clientProbes: Pick<ClientProbes, "observationsOf">;
  readonly onOutdatedView: OutdatedViewListener;
}

export class ViewExchange {
  readonly #context: WitnessContext;
  readonly #observer: ObserverParts;
  readonly #smallView: number;
  #sentAtMonoMs = Number.NEGATIVE_INFINITY;
  /** When a change was last sent. The clock moves only with a tick. */
  #changedAtMonoMs = Number.NEGATIVE_INFINITY;
  /** The leader has changed, and has not been sent the view yet. */
  #isLeaderNew = false;
  #sentToNewLeaderAtMonoMs = Number.NEGATIVE_INFINITY;
  #splitting: { readonly config: ClusterConfig; readonly splitter: ViewSplitter } | null = null;
  /** A peer is missing the changes after this sequence number; and when they were last resent. */
  #missingAfterSeq: number | null = null;
  #resentAtMonoMs = Number.NEGATIVE_INFINITY;
  /** Until then a large transmission may still be in flight. */
  #arrivedByMonoMs = Number.NEGATIVE_INFINITY;
  /** What is left of `PAUSE_TICKS`. */
  #ticksToWait = 0;

  constructor(context: WitnessContext, observer: ObserverParts) {
    this.#context = context;
    this.#observer = observer;
    this.#smallView = context.options.smallView ?? SMALL_VIEW;
  }

  /**
   * Sends the view to a new leader at once, but at most once per tick: after a pause messages from many leaders arrive
   * in a row.
   */
  onNewLeader(): void {
    this.#isLeaderNew = true;
  }

  /**
   * Asks for parts that have been missing for a whole tick: the other parts of their transmission have arrived by now.
   */
  onTick(): void {
    const { monoMs, timings, isLeader } = this.#context;
    if (this.#ticksToWait > 0) this.#ticksToWait--;
    for (const request of this.#observer.views.takeRequests(monoMs - timings.tickMs - 1))
      for (const to of isLeader ? this.#others() : [request.witness])
        this.#context.send(to, { kind: "view_request", request });
  }

  /** An opinion has changed, and may be sent now. */
  get hasChangeToSend(): boolean {
    return this.#observer.detector.changed && this.#context.monoMs !== this.#changedAtMonoMs;
  }

  get #isSmall(): boolean {
    return allWatched(this.#observer.detector.config).length <= this.#smallView;
  }

  /** Sends the view of this witness if that is due; returns whether a leader, which keeps its own, has a new one. */
  update(): boolean {
    const { self, monoMs, timings, role, state } = this.#context;
    // No leader can use it yet, and a cluster that is starting has enough to do.
    if (state.config === null && !this.#isSmall) return false;
    const splitter = this.#isSmall ? null : this.#splitter();
    if (this.#ticksToWait > 0) return false;
    const isForNewLeader = this.#isLeaderNew && monoMs !== this.#sentToNewLeaderAtMonoMs;
    if (isForNewLeader) [this.#isLeaderNew, this.#sentToNewLeaderAtMonoMs] = [false, monoMs];
    const isDue = isForNewLeader || monoMs - this.#sentAtMonoMs >= timings.viewIntervalMs;
    const isAsked =
      this.#missingAfterSeq !== null && monoMs - this.#resentAtMonoMs >= timings.viewIntervalMs / 2;
    if (!isDue && !isAsked && !this.hasChangeToSend) return false;
    if (this.#observer.detector.takeChanged()) this.#changedAtMonoMs = monoMs;
    const afterSeq = isAsked ? this.#missingAfterSeq : null;
    if (isAsked) [this.#missingAfterSeq, this.#resentAtMonoMs] = [null, monoMs];
    const isWhole = splitter === null;
    // Parts of other groups are repeated at their own pace, however much changes.
    if (isDue || isWhole) this.#sentAtMonoMs = monoMs;
    const messages = isWhole ? [this.#whole()] : this.#parts(splitter, afterSeq, isDue);
    const count = messages.reduce((sum, message) => sum + observationsInPart(message), 0);
    // A part that was really lost has to be repeated before this witness counts as stale.
    if (count > LARGE_TRANSMISSION)
      this.#arrivedByMonoMs = monoMs + Math.min(ARRIVAL_MS * count, timings.viewTimeoutMs / 2);
    const { leader } = role;
    // Kept in any role: a follower's reports need it, and a new leader could ask nobody for its own parts.
    for (const message of messages) this.#keep(message);
    if (leader === self) return true;
    // Every receiver relays it to the leader. A large cluster does this only if the leader is unknown here.
    const others = this.#others();
    for (const to of leader !== null && others.length >= RELAY_MAX ? [leader] : others)
      for (const message of messages) this.#send(to, message);
    return false;
  }

  /**
   * The views that `status` and `explain` go by. A follower never gets the leader's view, and in a large cluster gets
   * none but its own. It assumes that those witnesses hear the same sites as it does; without their views it would
   * report that every failover is waiting.
   */
  heard(): readonly HeardView[] {
    const { self, role, isLeader, monoMs, timings } = this.#context;
    const newest = this.#observer.views.newest(monoMs);
    if (isLeader || role.leader === null) return newest;
    const recent = newest.filter(({ ageMs }) => ageMs < timings.viewTimeoutMs);
    const missing = this.#others().filter((id) => !recent.some(({ witness }) => witness === id));
    const unheard = recent.find(({ witness }) => witness === self)?.unheard ?? [];
    const guess = { ageMs: timings.viewTimeoutMs, unheard, looks: [], isMissing: true } as const;
    return [...recent, ...missing.map((witness) => ({ witness, ...guess }))];
  }

  #whole(): ViewMessage {
    const { detector, discovery } = this.#observer;
    this.#splitting = null;
    const looks = detector.config.groups.flatMap(({ id }) => discovery.discoveriesOf(id));
    const preflights = detector.config.groups.flatMap(({ id }) => this.#observer.preflights.reportsOf(id));
    const clients = detector.config.groups.flatMap(({ id }) =>
      this.#observer.clientProbes.observationsOf(id),
    );
    return { kind: "view", view: withClients(withPreflights(detector.view(looks), preflights), clients) };
  }

  #parts(splitter: ViewSplitter, afterSeq: number | null, isDue: boolean): readonly ViewMessage[] {
    const { detector } = this.#observer;
    const sizes = { repeat: isDue ? this.#smallView : 0, size: PART_FACTOR * this.#smallView };
    return splitter
      .split(detector.nextHeader(), { touched: detector.takeTouched(), afterSeq, ...sizes })
      .map((part) => ({ kind: "view_part", part }));
  }

  #splitter(): ViewSplitter {
    const { config } = this.#observer.detector;
    if (this.#splitting?.config !== config) this.#splitting = { config, splitter: this.#splitterFor(config) };
    return this.#splitting.splitter;
  }

  /**
   * After a small change of the configuration only the groups that it changes are resent. After a large one, or during
   * a large transmission, all do: the leader may have dropped parts of the older version, and its request for them
   * would be ignored.
   */
  #splitterFor(config: ClusterConfig): ViewSplitter {
    const { detector, discovery, preflights } = this.#observer;
    const splitting = this.#splitting;
    const groups = config.groups.map(({ id }) => id);
    const takesRequests = this.#context.monoMs >= this.#arrivedByMonoMs;
    if (takesRequests && splitting?.config.groups.every(({ id }) => findGroup(config, id) !== undefined)) {
      const changed = config.groups.filter((group) => {
        const old = findGroup(splitting.config, group.id);
        return old !== group && JSON.stringify(old) !== JSON.stringify(group);
      });
      if (changed.flatMap(watchedOf).length <= SMALL_CHANGE) {
        splitting.splitter.reconfigure(
          groups,
          changed.map(({ id }) => id),
        );
        return splitting.splitter;
      }
    }
    if (allWatched(config).length > LARGE_TRANSMISSION) {
      const { viewTimeoutMs, tickMs } = this.#context.timings;
      this.#ticksToWait = Math.min(PAUSE_TICKS, Math.floor((PAUSE_SHARE_MAX * viewTimeoutMs) / tickMs));
    }
    return new ViewSplitter(groups, (group) =>
      withClients(
        withPreflights(detector.viewOf(group, discovery.discoveriesOf(group)), preflights.reportsOf(group)),
        this.#observer.clientProbes.observationsOf(group),
      ),
    );
  }

  /**
   * Handles a view or a part from its owner or from a relay. Returns whether a newer view is now known. A view from its
   * owner is relayed to the leader: the owner may reach this witness but not the leader, and a fault that a majority
   * sees must not wait for that link.
   */
  onView(from: WitnessId, message: ViewMessage): boolean {
    const { self, raft, role, state } = this.#context;
    const { witness, configVersion } = message.kind === "view" ? message.view : message.part;
    if (witness === self || raft.nodeOf(witness) === null) return false;
    // Such a view is never written: if it counted as heard, a leader would wait for it forever.
    const isOutdated = configVersion !== undefined && configVersion < (state.config?.version ?? 0);
    // Every witness is briefly behind after a change. The leader needs to hear only of one that stays behind.
    if (isOutdated && lookup(state.witnesses, witness)?.stale !== true) return false;
    const { leader } = role;
    if (isOutdated && leader === self && from !== witness)
      this.#observer.onOutdatedView(witness, configVersion, from);
    const isNew = !isOutdated && this.#keep(message);
    if (witness === from && leader !== null && leader !== self && leader !== from)
      this.#send(leader, message);
    return isNew;
  }

  /** A peer is missing parts of a view. The leader's request is relayed, as the view was. */
  onRequest(from: WitnessId, request: ViewRequest): void {
    const { self, raft, role, options, monoMs } = this.#context;
    if (request.witness !== self) {
      if (from === role.leader && raft.nodeOf(request.witness) !== null)
        this.#context.send(request.witness, { kind: "view_request", request });
    } else if (request.incarnation === options.incarnation && monoMs >= this.#arrivedByMonoMs)
      this.#missingAfterSeq = Math.min(request.afterSeq, this.#missingAfterSeq ?? request.afterSeq);
  }

  #keep(message: ViewMessage): boolean {
    const { views } = this.#observer;
    return message.kind === "view"
      ? views.onView(message.view, this.#context.monoMs)
      : views.onPart(message.part, this.#context.monoMs);
  }

  /** Full parts come in bursts and must not delay heartbeats. */
  #send(to: WitnessId, message: ViewMessage): void {
    const urgent = observationsInPart(message) < PART_FACTOR * this.#smallView;
    this.#context.emit({ kind: "send", to, message, urgent });
  }

  #others(): readonly WitnessId[] {
    const { self, state, options } = this.#context;
    return (state.config ?? options.config).witnesses.flatMap(({ id }) => (id === self ? [] : [id]));
  }
}

function observationsInPart(message: ViewMessage): number {
  const groups = message.kind === "view" ? [] : message.part.groups;
  return groups.reduce((sum, { observations }) => sum + observations.length, 0);
}

function withClients<T extends ViewContent>(view: T, clients: readonly Observation[]): T {
  return clients.length === 0 ? view : { ...view, observations: [...view.observations, ...clients] };
}

function withPreflights<T extends ViewContent>(view: T, preflights: readonly Preflight[]): T {
  return preflights.length === 0 ? view : { ...view, preflights };
}
