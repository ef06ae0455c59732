/**
 * What the embedded name server says, as a function of the replicated state: each group's names point where its last
 * finished route step put them; what does not move stands in the configuration.
 *
 * Before a group was ever routed its names do not exist. A witness without recent contact to a leader marks
 * its zones stale; how it then answers is the operator's choice.
 */

import type { DnsRecordSet, EmbeddedZoneConfig, GroupConfig } from "../../core/model/config.js";
import type { State } from "../../core/model/state.js";
import { isEmbedded } from "../../kinds/routes/embedded/spec.js";
import { type DnsZoneData, type EmbeddedRecordSet, type EmbeddedZone, takeIndexOver } from "./zone.js";

/** Zone refresh numbers of the SOA; there are no secondaries to transfer it, so they only have to be sane. */
const SOA_TIMES = { refreshSeconds: 3600, retrySeconds: 600, expireSeconds: 86_400 };

/**
 * Gives `DnsZoneData` for a state, and the same object for as long as nothing changed: the server keeps an
 * index by identity.
 */
export class ZoneView {
  private last: {
    readonly state: State;
    readonly stale: boolean;
    readonly serial: number;
    readonly data: DnsZoneData;
  } | null = null;
  /** The sets of each zone by what is configured: what did not move is the same object again, and indexed once. */
  private readonly sets = new WeakMap<EmbeddedZoneConfig, WeakMap<DnsRecordSet, EmbeddedRecordSet>>();

  /** `leaderContactAgeMs`: since the witness last heard of a leader; null is never. */
  data(state: State, leaderContactAgeMs: number | null): DnsZoneData {
    const dns = state.config?.dns ?? null;
    const stale = dns === null || leaderContactAgeMs === null || leaderContactAgeMs > dns.maxStalenessMs;
    const { last } = this;
    if (last?.state === state && last.stale === stale) return last.data;
    // Compared once after each commit, and not again for each question.
    const moved = last === null || last.stale !== stale ? null : movedGroups(last.state, state);
    if (last !== null && moved?.length === 0) {
      this.last = { ...last, state };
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
            embeddedZone(state, zone, { serial, stale, staleness: dns.staleness }, this.setsOf(zone)),
          );
    const data = { zones };
    if (last !== null && moved !== null)
      takeIndexOver(last.data, data, ({ name }) => {
        const zone = dns?.zones.find((one) => one.name === name);
        return zone === undefined ? [] : routedRecords(state, moved, name).map(this.setsOf(zone));
      });
    this.last = { state, stale, serial, data };
    return data;
  }

  private setsOf(zone: EmbeddedZoneConfig): (record: DnsRecordSet) => EmbeddedRecordSet {
    const known = this.sets.get(zone) ?? new WeakMap<DnsRecordSet, EmbeddedRecordSet>();
    this.sets.set(zone, known);
    return (record) => {
      const set = known.get(record) ?? { ...record, ttlSeconds: zone.ttlSeconds };
      known.set(record, set);
      return set;
    };
  }
}

/**
 * The groups whose names say something else in `after`; null where a name may be gone. All sites of a group have the
 * same names and types, and no other group has them (config/check.ts).
 */
function movedGroups(before: State, after: State): readonly GroupConfig[] | null {
  if (before.config !== after.config) return null;
  if (before.groups === after.groups) return [];
  const moved = (after.config?.groups ?? []).filter(
    ({ id }) => before.groups[id]?.routed !== after.groups[id]?.routed,
  );
  return moved.every(({ id }) => after.groups[id]?.routed != null) ? moved : null;
}

/** What these groups have in the zone. */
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
  standing: Pick<EmbeddedZone, "serial" | "stale" | "staleness">,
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
    ...standing,
    ns: zone.nameServers,
    // Only when an index is built anew: one that is taken over needs just what has moved.
    get records() {
      return [...zone.records, ...routedRecords(state, state.config?.groups ?? [], zone.name)].map(setOf);
    },
  };
}

/**
 * Grows with every switch, and is the same at every witness: epochs only grow, and so does the version. A
 * configuration that drops a group takes its epochs out again; nobody transfers these zones, so nobody is misled.
 */
function serialOf(state: State): number {
  return (state.config?.version ?? 0) + epochsOf(state, state.config?.groups ?? []);
}

function epochsOf(state: State, groups: readonly GroupConfig[]): number {
  return groups.reduce((sum, { id }) => sum + (state.groups[id]?.routed?.epoch ?? 0), 0);
}
