/**
 * A move's time without service is true (S7). It never changes once it is stored, and it is at least as long as the
 * outage of a client that tries all the time. With the TTL, it also covers one whose resolver caches for that long.
 */

import type { SiteId } from "../../src/core/base/ids.js";
import { findGroup, type GroupConfig, isRequiredOfPrimary, targetKey } from "../../src/core/model/config.js";
import { hasActed, movesOf } from "../../src/core/model/move.js";
import { leavesFailedSite } from "../../src/core/model/primary-checks.js";
import { EMPTY_STATE, type GroupState, type Plan, type State } from "../../src/core/model/state.js";
import { figuresOf } from "../../src/core/model/status/move-outage.js";
import { FIRST_GROUPS } from "../document.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

const HOLDS = "S7 OutageBoundHolds";
const STAYS = "S7 OutageNeverChanges";
const SAMPLE_MS = 25;
/** A failure this young may not have met a probe yet. Unit: ms. */
const UNNOTICED_MS = 1000;

/** A time in which every attempt of the client failed. */
interface Outage {
  readonly fromMs: number;
  untilMs: number;
}

interface Client {
  /** The outage that is going on, if any. */
  current: Outage | null;
  /** The outages since a plan began to act; null while the last plan is done. */
  ofMove: Set<Outage> | null;
  /** Where the names pointed when that plan began. */
  site: SiteId | undefined;
  /** By site: until when a resolver may have its address. */
  readonly cachedUntilMs: Map<SiteId, number>;
}

export class MoveOutages {
  /** Each figure that was compared with the client's. */
  readonly compared: { readonly upToMs: number; readonly trueMs: number }[] = [];
  readonly #world: World;
  readonly #hosts: Hosts;
  readonly #clients = new Map<string, Client>();
  /** By group and epoch. */
  readonly #stored = new Map<string, string>();
  #newest: State = EMPTY_STATE;
  /** A leader can measure only by its own clock. */
  #slowestRate = 1;

  constructor(world: World, hosts: Hosts) {
    this.#world = world;
    this.#hosts = hosts;
    for (const id of FIRST_GROUPS)
      this.#clients.set(id, { current: null, ofMove: null, site: undefined, cachedUntilMs: new Map() });
    world.watch({ onState: ({ witness }) => this.#onState(witness?.state ?? EMPTY_STATE) });
    const sample = (): void => {
      this.#slowestRate = Math.min(this.#slowestRate, ...world.processes.map(({ clock }) => clock.rate));
      for (const [id, client] of this.#clients) this.#sample(id, client);
      world.agenda.in(SAMPLE_MS, sample);
    };
    sample();
  }

  #sample(id: string, client: Client): void {
    const { outside, agenda } = this.#world;
    const { nowMs } = agenda;
    const { config } = this.#newest;
    const group = config === null ? undefined : findGroup(config, id);
    const site = outside.name(id)?.site;
    if (site !== undefined) {
      const untilMs = nowMs + 1000 * (outside.content(id)?.ttlSeconds ?? 0);
      client.cachedUntilMs.set(site, Math.max(untilMs, client.cachedUntilMs.get(site) ?? 0));
    }
    const sites = group?.sites.filter((one) => group.route.length === 0 || one.site === site) ?? [];
    if (group === undefined || sites.some((one) => this.#serves(group, one))) client.current = null;
    else {
      client.current ??= { fromMs: nowMs, untilMs: nowMs };
      client.current.untilMs = nowMs;
      client.ofMove?.add(client.current);
    }
  }

  #serves({ id }: GroupConfig, { site, targets }: GroupConfig["sites"][number]): boolean {
    const { outside, agenda } = this.#world;
    if (this.#hosts.guards(id) && !this.#hosts.open(id).includes(site)) return false;
    if (this.#hosts.databases(id).some((one) => one.site === site && one.refusesWrites)) return false;
    return targets
      .filter((one) => isRequiredOfPrimary(one) && one.probe.kind !== "heartbeat")
      .map((one) => outside.probe(targetKey(id, site, one.id), "a client", 0, agenda.nowMs))
      .every(({ kind }) => kind === "ok" || kind === "failed");
  }

  #onState(state: State): void {
    const before = this.#newest;
    if (state.appliedIndex <= before.appliedIndex) return;
    this.#newest = state;
    for (const [id, client] of this.#clients) {
      const [earlier, group] = [before.groups[id], state.groups[id]];
      if (group?.plan == null || group === earlier) continue;
      this.#checkUnchanged(group);
      const { plan } = group;
      if (earlier?.plan?.epoch === plan.epoch && earlier.plan.status === "done") continue;
      if (client.ofMove === null && hasActed(plan)) {
        const { nowMs } = this.#world.agenda;
        // An earlier outage may have ended since the last sample.
        this.#sample(id, client);
        // A planned move counts from its first step, unless the witnesses could know of an earlier failure.
        if (
          !leavesFailedSite(plan) &&
          client.current !== null &&
          nowMs - client.current.fromMs < UNNOTICED_MS
        )
          client.current = { fromMs: nowMs, untilMs: nowMs };
        client.ofMove = new Set(client.current === null ? [] : [client.current]);
        client.site = this.#world.outside.name(id)?.site;
      }
      if (plan.status !== "done") continue;
      this.#sample(id, client);
      this.#checkBound(plan, client);
      client.ofMove = null;
    }
  }

  #checkUnchanged(group: GroupState): void {
    const { id, plan } = group;
    for (const move of [...movesOf(group), ...(plan?.status === "done" ? [plan] : [])]) {
      const [key, figure] = [`${id} ${move.epoch}`, JSON.stringify(move.outage ?? null)];
      const first = this.#stored.get(key) ?? figure;
      if (first !== figure) throw new Violation(STAYS, `move ${key} had ${first}, and now has ${figure}`);
      this.#stored.set(key, figure);
    }
  }

  #checkBound({ group, epoch, to, outage }: Plan, { current, ofMove, site, cachedUntilMs }: Client): void {
    // A site that has failed again since the last step is the next move's business.
    const ended = [...(ofMove ?? [])].filter((one) => one !== current);
    const [first, last] = [ended[0], ended.at(-1)];
    if (outage === undefined || first === undefined || last === undefined) return;
    // Nothing tells a machine of some sleeps.
    if (this.#world.processes.some(({ clock }) => clock.wokeAtMs >= first.fromMs)) return;
    const staleUntilMs = site === undefined || site === to ? 0 : (cachedUntilMs.get(site) ?? 0);
    const trueMs = Math.max(last.untilMs, staleUntilMs) - first.fromMs;
    const cachedMs = Math.max(0, staleUntilMs - last.untilMs);
    const { upToMs, ttlMs } = figuresOf(outage);
    this.compared.push({ upToMs, trueMs: trueMs - cachedMs });
    const leastMs = (trueMs - cachedMs) * this.#slowestRate;
    if (upToMs < leastMs || upToMs + ttlMs < leastMs + cachedMs)
      throw new Violation(
        HOLDS,
        `move ${epoch} of ${group} has ${JSON.stringify(outage)}, but its client failed for ${trueMs} ms from ${first.fromMs}`,
      );
  }
}
