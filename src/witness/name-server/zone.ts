/**
 * Zones of the embedded name server: the snapshot that the runtime provides, and the index used to answer queries.
 *
 * A snapshot is an immutable value derived from the replicated state. Its index is built on the first query and lives
 * exactly as long as the snapshot, so a lookup costs one map access and the runtime need not signal changes. After a
 * switch, the next snapshot reuses the index, and only the moved names are reindexed.
 *
 * A name exists when it, or anything below it, has records: `a.b.example` makes `b.example` an empty
 * non-terminal, which is NODATA and never NXDOMAIN (RFC 8020, RFC 4592 section 2.2.2). A wildcard
 * answers for the names that do not exist below its parent.
 */
import type { DnsRecordType } from "../../core/model/config.js";
import { DnsFormatError } from "../../io/dns/error.js";
import type { ResourceRecord } from "../../io/dns/message.js";
import { canonicalName, isWithin, normalName, parentName } from "../../io/dns/name.js";
import { CLASS, encodeValue, rdataKey, soaRdata, TYPE } from "../../io/dns/rdata.js";

/** The SOA of an embedded zone, apart from its serial. */
export interface EmbeddedSoa {
  /** Name of the first name server. */
  readonly mname: string;
  /** Mailbox of the people in charge, as a name: `hostmaster.example.org`. */
  readonly rname: string;
  readonly refreshSeconds: number;
  readonly retrySeconds: number;
  readonly expireSeconds: number;
  /** How long "no such record" may be cached (RFC 2308). */
  readonly minimumSeconds: number;
  /** TTL of the SOA and NS records. */
  readonly ttlSeconds: number;
}

/** A record set of an embedded zone. Names are fully qualified, with or without a trailing dot. */
export interface EmbeddedRecordSet {
  readonly name: string;
  readonly type: DnsRecordType;
  readonly ttlSeconds: number;
  readonly values: readonly string[];
}

/** One zone as the replicated state has it now. */
export interface EmbeddedZone {
  readonly name: string;
  readonly soa: EmbeddedSoa;
  /** Changes whenever the zone's content does; taken modulo 2^32. */
  readonly serial: number;
  /** Names of the zone's name servers. */
  readonly ns: readonly string[];
  readonly records: readonly EmbeddedRecordSet[];
  /** True when this witness has been out of contact with a leader for longer than `dns.maxStaleness`. */
  readonly stale: boolean;
  /** What to answer while stale: the last known records with a short TTL, or SERVFAIL. */
  readonly staleness: "stale" | "servfail";
}

/** All zones that a witness answers for. */
export interface DnsZoneData {
  readonly zones: readonly EmbeddedZone[];
  /** Asked only in a stale zone: what to do about the records at that canonical name. Absent: answer. */
  readonly staleRuleOf?: (owner: string) => StaleRule;
}

/** `delay`: the records may be outdated, so other servers should answer first. `withhold`: answer SERVFAIL. */
export type StaleRule = "answer" | "delay" | "withhold";

/** The TTL of a possibly stale answer: short, as RFC 8767 advises, and below its suggested value. Unit: seconds. */
const STALE_TTL_SECONDS = 5;

/** An indexed zone. Keys are canonical names. */
export interface ZoneIndex {
  readonly zone: EmbeddedZone;
  /** Canonical name of the zone. */
  readonly name: string;
  /** Record sets by owner and type. */
  readonly sets: Map<string, Map<number, readonly ResourceRecord[]>>;
  /** Every owner and every name between an owner and the zone. */
  readonly exists: Set<string>;
  /** The SOA as it goes into negative answers. */
  readonly negativeSoa: ResourceRecord;
}

/** All zones of a snapshot. */
export interface DataIndex {
  /** By canonical name; a zone whose content cannot be served maps to the reason. */
  readonly zones: ReadonlyMap<string, ZoneIndex | DnsFormatError>;
  /** The length of the longest name of a zone: a longer one need not be looked up. */
  readonly longestName: number;
}

const indexes = new WeakMap<DnsZoneData, DataIndex>();

/** A record set, ready to be served. */
interface ReadySet {
  /** Canonical. */
  readonly owner: string;
  readonly type: number;
  readonly records: readonly ResourceRecord[];
}

/** Cached per record set: a switch changes one set in a thousand, and the others need not be encoded again. */
const readySets = new WeakMap<EmbeddedRecordSet, ReadySet>();

function readySet(set: EmbeddedRecordSet): ReadySet {
  const known = readySets.get(set);
  if (known !== undefined) return known;
  const type = TYPE[set.type];
  const name = normalName(set.name);
  const records = set.values.map(
    (value): ResourceRecord => ({
      name,
      type,
      class: CLASS.IN,
      ttl: set.ttlSeconds,
      rdata: encodeValue(set.type, value),
    }),
  );
  const ready = { owner: name.toLowerCase(), type, records: withoutDuplicates(records) };
  readySets.set(set, ready);
  return ready;
}

/** The records without duplicate values. */
function withoutDuplicates(records: readonly ResourceRecord[]): readonly ResourceRecord[] {
  if (records.length < 2) return records;
  const seen = new Set<string>();
  return records.filter(({ type, rdata }) => {
    const key = rdataKey(type, rdata);
    const isNew = !seen.has(key);
    seen.add(key);
    return isNew;
  });
}

/**
 * Builds the index of one zone, or adds the `fresh` sets to an earlier index, which must not be used afterwards. Throws
 * `DnsFormatError` naming the record that cannot be served.
 */
function indexZone(
  zone: EmbeddedZone,
  earlier: ZoneIndex | null,
  fresh: readonly EmbeddedRecordSet[],
): ZoneIndex {
  const name = canonicalName(zone.name);
  const cap = (ttl: number): number => (zone.stale ? Math.min(ttl, STALE_TTL_SECONDS) : ttl);
  const sets: ZoneIndex["sets"] = earlier?.sets ?? new Map();
  const touched: ZoneIndex["sets"] = new Map();
  const add = ({ owner, type, records }: ReadySet): void => {
    if (!isWithin(owner, name))
      throw new DnsFormatError(`${records[0]?.name ?? owner} is not in zone ${zone.name}`);
    const types = sets.get(owner) ?? new Map<number, readonly ResourceRecord[]>();
    sets.set(owner, types);
    touched.set(owner, types);
    const own = zone.stale ? records.map((record) => ({ ...record, ttl: cap(record.ttl) })) : records;
    const before = types.get(type);
    types.set(type, before === undefined ? own : withoutDuplicates([...before, ...own]));
  };
  const addOne = (type: number, rdata: Buffer): void => {
    const record = { name: normalName(zone.name), type, class: CLASS.IN, ttl: soa.ttlSeconds, rdata };
    add({ owner: name, type, records: [record] });
  };
  const { soa } = zone;
  const soaData = soaRdata({
    mname: soa.mname,
    rname: soa.rname,
    serial: zone.serial % 2 ** 32,
    refresh: soa.refreshSeconds,
    retry: soa.retrySeconds,
    expire: soa.expireSeconds,
    minimum: soa.minimumSeconds,
  });
  const ready = fresh.filter(({ values }) => values.length > 0).map(readySet);
  for (const type of [TYPE.SOA, TYPE.NS]) sets.get(name)?.delete(type);
  for (const { owner, type } of fresh.map(readySet)) sets.get(owner)?.delete(type);
  addOne(TYPE.SOA, soaData);
  for (const server of zone.ns) addOne(TYPE.NS, encodeValue("NS", server));
  for (const set of ready) add(set);
  for (const [owner, types] of touched) {
    if (types.has(TYPE.CNAME) && types.size > 1)
      throw new DnsFormatError(`${owner}: a CNAME must be the only record of its name`);
  }
  const exists = earlier?.exists ?? new Set<string>([name]);
  for (const owner of touched.keys()) {
    for (let at = owner; !exists.has(at); at = parentName(at) ?? name) exists.add(at);
  }
  const negativeSoa = {
    name: normalName(zone.name),
    type: TYPE.SOA,
    class: CLASS.IN,
    ttl: cap(Math.min(soa.minimumSeconds, soa.ttlSeconds)),
    rdata: soaData,
  };
  return { zone, name, sets, exists, negativeSoa };
}

/** The index of a snapshot, built once. A zone that cannot be served does not affect the others. */
export function indexData(data: DnsZoneData): DataIndex {
  return indexes.get(data) ?? buildIndex(data, (zone) => indexZone(zone, null, zone.records));
}

/**
 * Gives `data` the index of `before`, from which it differs only in its serials and in the sets that `movedIn` names:
 * each is new, or replaces the set with the same name and type.
 */
export function reuseIndex(
  before: DnsZoneData,
  data: DnsZoneData,
  movedIn: (zone: EmbeddedZone) => readonly EmbeddedRecordSet[],
): void {
  const index = indexes.get(before);
  if (index === undefined) return;
  indexes.delete(before);
  buildIndex(data, (zone) => {
    const earlier = index.zones.get(keyOf(zone));
    return earlier === undefined || earlier instanceof DnsFormatError
      ? indexZone(zone, null, zone.records)
      : indexZone(zone, earlier, movedIn(zone));
  });
}

function keyOf({ name }: EmbeddedZone): string {
  return name === "" ? "." : name.replace(/\.$/, "").toLowerCase();
}

function buildIndex(data: DnsZoneData, indexOne: (zone: EmbeddedZone) => ZoneIndex): DataIndex {
  const zones = new Map<string, ZoneIndex | DnsFormatError>();
  for (const zone of data.zones) {
    let entry: ZoneIndex | DnsFormatError;
    try {
      entry = indexOne(zone);
    } catch (error) {
      if (!(error instanceof DnsFormatError)) throw error;
      entry = error;
    }
    zones.set(keyOf(zone), entry);
  }
  const index = { zones, longestName: Math.max(0, ...[...zones.keys()].map((name) => name.length)) };
  indexes.set(data, index);
  return index;
}

/** The owner whose records answer for a canonical name of the zone: itself, or a wildcard; null: it does not exist. */
export function sourceOf({ exists }: ZoneIndex, name: string): string | null {
  if (exists.has(name)) return name;
  // Only the wildcard directly below the nearest name that exists counts (RFC 4592 section 3.3.1).
  let encloser = parentName(name);
  while (encloser !== null && !exists.has(encloser)) encloser = parentName(encloser);
  return encloser !== null && exists.has(`*.${encloser}`) ? `*.${encloser}` : null;
}

/** The zone that a name belongs to: the longest one that contains it. `name` is canonical. */
export function findZone(index: DataIndex, name: string): ZoneIndex | DnsFormatError | null {
  for (let at: string | null = name; at !== null; at = parentName(at)) {
    const found = at.length > index.longestName ? undefined : index.zones.get(at);
    if (found !== undefined) return found;
  }
  return null;
}
