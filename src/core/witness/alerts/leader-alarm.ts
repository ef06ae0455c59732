/**
 * Tells people that this witness has no leader, and later that it has one again. The failsafe hides that from clients,
 * and the log cannot carry it, so each witness sends its own alarm and keeps it in memory only.
 *
 * A witness cannot tell a lost majority from its own isolation, so it says only what it has heard. For each receiver:
 * one attempt runs at a time; `no_leader` is sent only while there is no leader, and `leader_back` only while there is
 * one, for an alarm that this process has tried to send there. An end that cannot be delivered never holds up a new
 * alarm.
 */

import { shortened } from "../../base/shortened.js";
import type { AgentReport } from "../../model/agents/agent.js";
import { agentsAt, leaseTerms } from "../../model/agents/lease.js";
import { type ClusterConfig, findGroup } from "../../model/config.js";
import {
  type Alarm,
  type AlarmResult,
  isForPeople,
  type ReceiverConfig,
  retryPauseMs,
  wantsAlarm,
  wantsGroup,
} from "../../model/notify.js";
import { isBeingTakenOver } from "../../model/takeover.js";
import type { WitnessContext } from "../witness-context.js";
import { dashboardUrl } from "./notifier.js";

/** Longer than elections and restarts take. Unit: ms. */
const NO_LEADER_MS = 30_000;
/** The most ends that are kept for a receiver that does not answer; the oldest is dropped. */
const UNRESOLVED_MAX = 10;
/** The most groups that the text names. */
const GROUPS_MAX = 5;

interface Outage {
  readonly raised: Alarm;
  /** Of the last takeover before it. */
  readonly generation: number | undefined;
  /** Null while it lasts. */
  ended: Alarm | null;
}

/** The alarm state that this process has reported to one receiver. */
interface DeliveryState {
  /** The outages whose alarm may have arrived, and whose end has not; oldest first. */
  unresolved: readonly Outage[];
  /** The latest message that was tried. */
  readonly alarm: Alarm;
  readonly attempts: number;
  state: "sending" | "accepted" | "failed";
  retryAtMonoMs: number;
}

export class LeaderAlarm {
  readonly #context: WitnessContext;
  /** How long this process has listened without hearing a leader. Unit: ms. */
  silentMs = 0;
  #outage: Outage | null = null;
  /** By receiver. */
  readonly #deliveries = new Map<string, DeliveryState>();
  /** By group: when one of its agents last reported that it serves on the failsafe. Kept only without a leader. */
  readonly #onFailsafe = new Map<string, number>();

  constructor(context: WitnessContext) {
    this.#context = context;
  }

  /** `gapMs`: since the last tick. `contactAgeMs`: since a leader was heard; null: none ever was. */
  onTick(gapMs: number, contactAgeMs: number | null): void {
    const { state, timings } = this.#context;
    const { config } = state;
    const hasLeader = contactAgeMs !== null && contactAgeMs < timings.electionMinMs;
    if (hasLeader) this.#onLeader(contactAgeMs);
    // A witness that was paused has not listened, and one that knows of no cluster misses no leader.
    else if (config !== null) this.silentMs += Math.min(gapMs, timings.electionMinMs);
    if (config === null) return;
    if (this.#outage === null && this.silentMs >= NO_LEADER_MS && this.isMember) this.#raise(config);
    if (this.#outage === null && this.#deliveries.size === 0) return;
    for (const receiver of config.notify ?? []) this.#serve(config, receiver, hasLeader);
  }

  /** Another witness says that this one is no member, which explains why no leader talks to it. */
  onRemoved(): void {
    if (this.#outage === null) this.silentMs = 0;
  }

  onAgentReport({ agent, failsafe = [] }: AgentReport): void {
    const { state, monoMs } = this.#context;
    if (state.config === null || this.silentMs < NO_LEADER_MS / 2) return;
    for (const { group: id, isInUse } of failsafe) {
      const group = isInUse ? findGroup(state.config, id) : undefined;
      if (group?.sites.some(({ site }) => agentsAt(group, site).includes(agent)))
        this.#onFailsafe.set(id, monoMs);
    }
  }

  /** An attempt has ended. */
  onResult({ receiver, isAccepted }: AlarmResult): void {
    const deliveries = this.#deliveries.get(receiver);
    if (deliveries?.state !== "sending") return;
    deliveries.state = isAccepted ? "accepted" : "failed";
    deliveries.retryAtMonoMs = this.#context.monoMs + retryPauseMs({ attempts: deliveries.attempts - 1 }, 1);
    if (isAccepted)
      deliveries.unresolved = deliveries.unresolved.filter(({ ended }) => ended !== deliveries.alarm);
    if (deliveries.unresolved.length === 0) this.#deliveries.delete(receiver);
  }

  get isMember(): boolean {
    const { voters, configuration, adopted } = this.#context.raft;
    return voters.includes(adopted.node) || configuration.learners.includes(adopted.node);
  }

  #raise(config: ClusterConfig): void {
    const { self, state, monoMs, wallMs } = this.#context;
    const { leaseMs } = leaseTerms(config.timings);
    const groups = [...this.#onFailsafe].flatMap(([id, atMonoMs]) =>
      monoMs - atMonoMs < leaseMs ? [id] : [],
    );
    const text =
      `${self} has heard no leader for ${NO_LEADER_MS / 1000} s. ` +
      "Either it is cut off, or the witnesses have no leader and no failover is possible." +
      (groups.length === 0 ? "" : ` Serving on the failsafe: ${shortened(groups.sort(), GROUPS_MAX)}.`);
    const raised: Alarm = { event: "no_leader", index: state.appliedIndex, text, wallMs };
    this.#outage = { raised, generation: state.takeover?.generation, ended: null };
  }

  #onLeader(contactAgeMs: number): void {
    const outage = this.#outage;
    const { silentMs } = this;
    this.silentMs = contactAgeMs;
    if (this.#onFailsafe.size > 0) this.#onFailsafe.clear();
    if (outage === null) return;
    const { self, state, isLeader, wallMs } = this.#context;
    const takeover = isLeader && state.takeover?.generation !== outage.generation;
    const text = `${self} has a leader again, after ${Math.round(silentMs / 1000)} s without one.`;
    outage.ended = {
      event: "leader_back",
      index: outage.raised.index,
      text,
      wallMs,
      ...(takeover && { takeover }),
    };
    this.#outage = null;
  }

  #serve({ cluster }: ClusterConfig, receiver: ReceiverConfig, hasLeader: boolean): void {
    const outage = this.#outage;
    const context = this.#context;
    const last = this.#deliveries.get(receiver.id);
    if (last?.state === "sending") return;
    const raised = wantsAlarm(receiver) ? outage?.raised : undefined;
    const alarm = hasLeader ? last?.unresolved[0]?.ended : raised;
    if (alarm == null) return;
    const isRepeat = last?.alarm === alarm;
    if (isRepeat && (last.state === "accepted" || context.monoMs < last.retryAtMonoMs)) return;
    const before = last?.unresolved ?? [];
    const unresolved = outage === null || isRepeat ? before : [...before, outage].slice(-UNRESOLVED_MAX);
    const attempt = isRepeat ? last.attempts + 1 : 1;
    this.#deliveries.set(receiver.id, {
      unresolved,
      alarm,
      attempts: attempt,
      state: "sending",
      retryAtMonoMs: 0,
    });
    if (alarm.takeover && this.#hearsOfTakeover(receiver))
      return this.onResult({ receiver: receiver.id, isAccepted: true });
    context.emit({ kind: "alarm", cluster, receiver, alarm, attempt, dashboard: dashboardUrl(context) });
  }

  /** Whether people there will get the takeover's result, which implies that there is a leader. */
  #hearsOfTakeover(receiver: ReceiverConfig): boolean {
    const { state } = this.#context;
    const groups = Object.values(state.groups).filter((group) => isBeingTakenOver(state, group));
    return (
      isForPeople(receiver) &&
      receiver.events.includes("switch_done") &&
      groups.some(({ id }) => wantsGroup(receiver, id))
    );
  }
}
