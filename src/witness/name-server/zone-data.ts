/**
 * The embedded name server's zones, as a function of the replicated state. Each group's names point where its last
 * finished route step put them; static records come from the configuration.
 *
 * A group's names do not exist until it is first routed. A witness without recent contact with a leader marks its zones
 * stale. The others may have moved a group meanwhile, so its names are then answered only while the site's agent
 * reports a lease. Without agents nothing shows that, so they are answered late.
 */

import { memoize } from "../../core/base/memoize.js";
import { agentsAt } from "../../core/model/agents/lease.js";
import type {
  ClusterConfig,
  DnsRecordSet,
  EmbeddedZoneConfig,
  GroupConfig,
} from "../../core/model/config.js";
import type { State } from "../../core/model/state.js";
import { canonicalName } from "../../io/dns/name.js";
import { isEmbedded } from "../../kinds/routes/embedded/spec.js";
import {
  type DnsZoneData,
  type EmbeddedRecordSet,
  type EmbeddedZone,
  reuseIndex,
  type StaleRule,
} from "./zone.js";

/** Zone refresh numbers of the SOA; there are no secondaries to transfer it, so they only have to be sane. */
const SOA_TIMES = { refreshSeconds: 3600, retrySeconds: 600, expireSeconds: 86_400 };

/** Whether the agent has lately told this witness that it lets the group's traffic in. */
export type HearsServing = (agent: string, group: string) => boolean;

/** The groups by the canonical names of their records. */
const groupsByName = memoize(
  ({ groups }: ClusterConfig) =>
    new Map(
      groups.flatMap((group) =>
        group.sites.flatMap(({ records }) =>
          records.map(({ name }) => [canonicalName(name), group] as const),
        ),
      ),
    ),
);

/**
 * Returns the `DnsZoneData` for a state, and the same object until something changes, because the server caches its
 * index by object identity.
 */
export class ZoneView {
  #last: {
    readonly state: State;
    readonly stale: boolean;
    readonly serial: number;
    readonly data: DnsZoneData;
  } | null = null;
  /** Each zone's sets, by configured record. A set that did not move keeps its identity, so it is indexed once. */
  readonly #sets = new WeakMap<EmbeddedZoneConfig, WeakMap<DnsRecordSet, EmbeddedRecordSet>>();

  readonly #hearsServing: HearsServing;

  constructor(hearsServing: HearsServing = () => false) {
    this.#hearsServing = hearsServing;
  }

  readonly #staleRuleOf = (owner: string): StaleRule => {
    const state = this.#last?.state;
    const group = state?.config == null ? undefined : groupsByName(state.config).get(owner);
    const { routed, ticket, leave } = (group && state?.groups[group.id]) ?? {};
    if (group === undefined || routed == null) return "answer";
    const isFenced = group.fence.kind === "agent" && ticket?.lease !== undefined && leave === undefined;
    if (!isFenced) return "delay";
    if (agentsAt(group, routed.site).some((agent) => this.#hearsServing(agent, group.id))) return "answer";
    // A site whose agents are new may serve without them.
    return ticket.ungated === undefined ? "withhold" : "delay";
  };

  /** `leaderContactAgeMs`: time since the witness last heard from a leader; null if it never has. */
  data(state: State, leaderContactAgeMs: number | null): DnsZoneData {
    const dns = state.config?.dns ?? null;
    const stale = dns === null || leaderContactAgeMs === null || leaderContactAgeMs > dns.maxStalenessMs;
    const last = this.#last;
    if (last?.state === state && last.stale === stale) return last.data;
    // Compared once after each commit, not for each query.
    const moved = last === null || last.stale !== stale ? null : movedGroups(last.state, state);
    if (last !== null && moved?.length === 0) {
      this.#last = { ...last, state };
      return last.data;
    }
    const serial =
      last === null || moved === null
        ? serialOf(state)
        : last.serial + epochsOf(state, moved) - epochsOf(last.state, moved);
    const zones =
      dns === null
        ? []
        : dns.zones.map((zone) =>
            embeddedZone(state, zone, { serial, stale, staleness: dns.staleness }, this.#setsOf(zone)),
          );
    const data = { zones, staleRuleOf: this.#staleRuleOf };
    if (last !== null && moved !== null)
      reuseIndex(last.data, data, ({ name }) => {
        const zone = dns?.zones.find((one) => one.name === name);
        return zone === undefined ? [] : routedRecords(state, moved, name).map(this.#setsOf(zone));
      });
    this.#last = { state, stale, serial, data };
    return data;
  }

  #setsOf(zone: EmbeddedZoneConfig): (record: DnsRecordSet) => EmbeddedRecordSet {
    const known = this.#sets.get(zone) ?? new WeakMap<DnsRecordSet, EmbeddedRecordSet>();
    this.#sets.set(zone, known);
    return (record) => {
      const set = known.get(record) ?? { ...record, ttlSeconds: zone.ttlSeconds };
      known.set(record, set);
      return set;
    };
  }
}

/**
 * The groups whose records differ in `after`; null if a name may have been removed. All sites of a group have the same
 * names and types, and no other group has them (config/check.ts).
 */
function movedGroups(before: State, after: State): readonly GroupConfig[] | null {
  if (before.config !== after.config) return null;
  if (before.groups === after.groups) return [];
  const moved = (after.config?.groups ?? []).filter(
    ({ id }) => before.groups[id]?.routed !== after.groups[id]?.routed,
  );
  return moved.every(({ id }) => after.groups[id]?.routed != null) ? moved : null;
}

/** These groups' records in the zone. */
function routedRecords(state: State, groups: readonly GroupConfig[], zone: string): DnsRecordSet[] {
  return groups.flatMap((group) => {
    const routed = state.groups[group.id]?.routed ?? null;
    const isHere = group.route.some((route) => isEmbedded(route) && route.zone === zone);
    const at = isHere && routed !== null ? group.sites.find(({ site }) => site === routed.site) : undefined;
    return (at?.records ?? []).filter(({ name }) => name === zone || name.endsWith(`.${zone}`));
  });
}

function embeddedZone(
  state: State,
  zone: EmbeddedZoneConfig,
  status: Pick<EmbeddedZone, "serial" | "stale" | "staleness">,
  setOf: (record: DnsRecordSet) => EmbeddedRecordSet,
): EmbeddedZone {
  const { ttlSeconds } = zone;
  return {
    name: zone.name,
    soa: {
      mname: zone.nameServers[0] ?? zone.name,
      rname: zone.contact,
      ...SOA_TIMES,
      minimumSeconds: zone.negativeTtlSeconds,
      ttlSeconds,
    },
    ...status,
    ns: zone.nameServers,
    // Needed only to build a new index: a reused one needs just the records that moved.
    get records() {
      return [...zone.records, ...routedRecords(state, state.config?.groups ?? [], zone.name)].map(setOf);
    },
  };
}

/**
 * Increases with every switch, and is the same at every witness, because epochs and the version only increase. Removing
 * a group subtracts its epoch again, which is harmless because these zones are never transferred.
 */
function serialOf(state: State): number {
  return (state.config?.version ?? 0) + epochsOf(state, state.config?.groups ?? []);
}

function epochsOf(state: State, groups: readonly GroupConfig[]): number {
  return groups.reduce((sum, { id }) => sum + (state.groups[id]?.routed?.epoch ?? 0), 0);
}
