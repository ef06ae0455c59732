/** Everything that a witness sees: it schedules the probes, forms its own view, and exchanges views with its peers. */

import { DataWatch, Detector, wasLastDown } from "../../health/health.js";
import type { AgentReply } from "../../model/agents/agent.js";
import { lookup, runningPlan } from "../../model/group.js";
import { isClientKey } from "../../model/status/clients.js";
import type { Input } from "../contract.js";
import type { WitnessContext } from "../witness-context.js";
import { BeatRelay } from "./beat-relay.js";
import { ClientProbes } from "./client-probes.js";
import { PrimaryDiscovery } from "./discovery.js";
import { ExtraTicks } from "./extra-ticks.js";
import { FailoverWaits } from "./failover-waits.js";
import { FailureAges } from "./failure-ages.js";
import { FirstRefusals } from "./first-refusals.js";
import { HeldRestarts } from "./held-restarts.js";
import { PreflightSchedule } from "./preflights.js";
import { PrimaryPrompts } from "./primary-prompts.js";
import { type OutdatedViewListener, ViewExchange } from "./view-exchange.js";
import { Views } from "./views.js";

interface Listeners {
  /** Some witness's view of the group has changed. */
  readonly onGroupChanged: (group: string) => void;
  readonly onOutdatedView: OutdatedViewListener;
}

export class Observer {
  readonly detector: Detector;
  readonly data: DataWatch;
  readonly restarts: HeldRestarts;
  readonly discovery: PrimaryDiscovery;
  readonly preflights: PreflightSchedule;
  readonly clientProbes: ClientProbes;
  readonly failureAges: FailureAges;
  readonly waits: FailoverWaits;
  readonly views: Views;
  readonly viewExchange: ViewExchange;
  readonly #context: WitnessContext;
  readonly #firstRefusals: FirstRefusals;
  readonly #prompts: PrimaryPrompts;
  readonly #beatRelay: BeatRelay;

  constructor(context: WitnessContext, { onGroupChanged, onOutdatedView }: Listeners) {
    const { options, timings } = context;
    this.#context = context;
    this.data = new DataWatch(context, (target) => this.detector.failingSinceMs(target));
    this.restarts = new HeldRestarts(context, this.data);
    const extraTicks = new ExtraTicks(context);
    this.detector = new Detector({
      config: options.config,
      witness: options.self,
      seed: options.seed,
      incarnation: options.incarnation,
      // A longer gap between ticks means that this witness itself was paused.
      stallMs: Math.max(4 * timings.tickMs, timings.electionMinMs),
      data: this.data,
      onUrgent: (dueMs) => extraTicks.request(dueMs),
    });
    this.#firstRefusals = new FirstRefusals(context, this.detector);
    this.#beatRelay = new BeatRelay(context, this.detector);
    this.discovery = new PrimaryDiscovery(context, this.detector);
    this.preflights = new PreflightSchedule(context, this.detector);
    this.clientProbes = new ClientProbes(context, this.detector);
    this.failureAges = new FailureAges(context, this.detector);
    this.waits = new FailoverWaits(context, this.failureAges);
    this.#prompts = new PrimaryPrompts(context);
    this.views = new Views(2 * timings.viewIntervalMs, onGroupChanged);
    const { detector, views, discovery, preflights, clientProbes } = this;
    const parts = { detector, views, discovery, preflights, clientProbes, onOutdatedView };
    this.viewExchange = new ViewExchange(context, parts);
  }

  /** Starts the probes that are due, and reports whether this witness was paused since the last tick. */
  onTick(busy: Extract<Input, { kind: "tick" }>["busy"]): { readonly stalled: boolean } {
    const { state, monoMs } = this.#context;
    this.detector.followTickets(state);
    const { probes, stalled } = this.detector.tick(monoMs, busy);
    for (const probe of probes)
      this.#context.emit({
        kind: "probe",
        ...probe,
        ...(wasLastDown(state, probe.target) && { wasDown: true }),
      });
    this.#firstRefusals.onTick();
    this.#prompts.onTick();
    this.restarts.onTick();
    this.clientProbes.onTick(stalled, busy);
    this.#beatRelay.onTick();
    this.failureAges.onTick();
    this.waits.onTick();
    this.discovery.onTick();
    this.preflights.onTick();
    this.viewExchange.onTick();
    return { stalled };
  }

  onProbed({ target, probe, result }: Extract<Input, { kind: "probed" }>): void {
    this.preflights.onProbed(target, result);
    this.#prompts.onProbed(target, result);
    if (isClientKey(target)) return this.clientProbes.onProbed(target, probe, result);
    this.detector.onProbed(target, probe, result, this.#context.monoMs);
    if (result.kind === "definite") this.#firstRefusals.send();
  }

  onAgentReply(reply: AgentReply): void {
    const { groups } = this.#context.state;
    const isMoving = (id: string): boolean => {
      const group = lookup(groups, id);
      return group !== undefined && runningPlan(group) !== null;
    };
    this.detector.onAgentReply(reply, isMoving, this.#context.monoMs);
  }
}
