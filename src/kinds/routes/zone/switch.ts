/**
 * What a route step has to do at a name server, as pure functions: which sets it owns, what is there, what that
 * means, and the one update that changes it.
 *
 * A group owns, at each of its names, every record type that any of its sites uses there. A, AAAA and CNAME are owned
 * together: a CNAME excludes the others, and a forgotten AAAA would send half the clients to the other site. Other
 * types at the name (MX, someone else's TXT) are not touched.
 *
 * Invariant: the update asserts exactly what was evaluated. Whatever happened between read and write, either nothing
 * changed or the server refuses.
 */
import { assert } from "../../../core/base/assert.js";
import type { DnsRecordSet } from "../../../core/model/config.js";
import { DnsFormatError } from "../../../io/dns/error.js";
import type { ResourceRecord } from "../../../io/dns/message.js";
import { canonicalName, isWithin, nameToWire } from "../../../io/dns/name.js";
import { encodeValue, rdataKey, showValue, TYPE, typeName } from "../../../io/dns/rdata.js";
import { change, type DnsUpdate, prerequisite } from "../../../io/dns-client/update.js";
import { oneLine } from "../../../io/log/printable.js";
import { type EpochMark, encodeEpochMark, epochRecordName, parseEpochMark } from "./epoch.js";

/** Values of a site: what its names say while it is primary. */
export interface SiteRecords {
  readonly site: string;
  readonly records: readonly DnsRecordSet[];
}

/** Record sets by type number; a type that is missing has no records. */
type Sets = ReadonlyMap<number, readonly Buffer[]>;

/** One name that the group owns, and the types that it owns there. */
export interface OwnedName {
  /** Canonical. */
  readonly name: string;
  readonly types: readonly number[];
}

/** The whole validated order: what is owned, what must be there, and what may be there now. */
export interface Switch {
  readonly zone: string;
  readonly ttlSeconds: number;
  readonly mark: EpochMark;
  readonly names: readonly OwnedName[];
  readonly wanted: ReadonlyMap<string, Sets>;
  /** Sites may appear more than once: old and new values of a site whose addresses were changed. */
  readonly known: readonly { readonly site: string; readonly sets: ReadonlyMap<string, Sets> }[];
  /** Any record at a name without an epoch record may be replaced. */
  readonly adopts?: boolean;
}

/** The state of one name: the epoch record's data, and the owned sets. */
export interface NameState {
  readonly name: string;
  readonly epochData: readonly Buffer[];
  readonly sets: Sets;
  /** Read only by preflight checks. */
  readonly others?: readonly OtherRecord[];
}

/** A record that is neither an address nor a CNAME. */
export interface OtherRecord {
  /** Canonical. */
  readonly name: string;
  readonly type: string;
  /** The value as in a zone file, as far as other-records.ts checks it. */
  readonly value: string;
}

/** What the state of the zone means for the order. */
export type StateVerdict =
  /** Everything is as ordered. */
  | { readonly kind: "already" }
  /** A newer epoch was here: this order is stale. */
  | { readonly kind: "stale"; readonly name: string; readonly found: EpochMark }
  /** Records exist that no epoch of this group wrote. `message` names them and the remedy. */
  | { readonly kind: "foreign"; readonly message: string; readonly isMisdirected?: true }
  | { readonly kind: "update" };

const ADDRESS_TYPES: readonly number[] = [TYPE.A, TYPE.AAAA, TYPE.CNAME];

function byName(records: readonly DnsRecordSet[]): Map<string, Map<number, Buffer[]>> {
  const names = new Map<string, Map<number, Buffer[]>>();
  const seen = new Set<string>();
  for (const { name, type, values } of records) {
    const owner = canonicalName(name);
    const sets = names.get(owner) ?? new Map<number, Buffer[]>();
    names.set(owner, sets);
    const set = sets.get(TYPE[type]) ?? [];
    sets.set(TYPE[type], set);
    for (const value of values) {
      const rdata = encodeValue(type, value);
      const key = `${owner} ${type} ${rdataKey(TYPE[type], rdata)}`;
      if (!seen.has(key)) set.push(rdata);
      seen.add(key);
    }
  }
  for (const [name, sets] of names) {
    const cnames = sets.get(TYPE.CNAME)?.length ?? 0;
    const others = [...sets].some(([type, set]) => type !== TYPE.CNAME && set.length > 0);
    if (cnames > 1 || (cnames === 1 && others))
      throw new DnsFormatError(`${name}: a CNAME must be the only record of its name`);
  }
  return names;
}

/** Checks an order and works out what it owns. Throws `DnsFormatError` for values that cannot be stored in a zone. */
export function planSwitch(order: {
  readonly zone: string;
  readonly ttlSeconds: number;
  readonly mark: EpochMark;
  readonly records: readonly DnsRecordSet[];
  readonly known: readonly SiteRecords[];
  readonly adopts?: boolean | undefined;
}): Switch {
  const { mark } = order;
  assert(
    !/\s/.test(mark.site + mark.group),
    () => `white space in site "${mark.site}" or group "${mark.group}"`,
  );
  const zone = canonicalName(order.zone);
  const wanted = byName(order.records);
  const known = order.known.map(({ site, records }) => ({ site, sets: byName(records) }));
  const owned = new Map<string, Set<number>>();
  for (const sets of [wanted, ...known.map((one) => one.sets)]) {
    for (const [name, byType] of sets) {
      const types = owned.get(name) ?? new Set<number>();
      owned.set(name, types);
      for (const type of byType.keys()) types.add(type);
      if (ADDRESS_TYPES.some((type) => types.has(type))) for (const type of ADDRESS_TYPES) types.add(type);
    }
  }
  if (owned.size === 0) throw new DnsFormatError("no records are configured");
  for (const name of owned.keys()) {
    if (!isWithin(name, zone)) throw new DnsFormatError(`${name} is not in zone ${zone}`);
    nameToWire(epochRecordName(name));
  }
  const names = [...owned].map(([name, types]) => ({ name, types: [...types].sort((a, b) => a - b) }));
  return { zone, ttlSeconds: order.ttlSeconds, mark, names, wanted, known, adopts: order.adopts === true };
}

function keysOf(type: number, set: readonly Buffer[] | undefined): string {
  return (set ?? [])
    .map((rdata) => rdataKey(type, rdata))
    .sort()
    .join(",");
}

function isEqual(owned: OwnedName, left: Sets | undefined, right: Sets | undefined): boolean {
  return owned.types.every((type) => keysOf(type, left?.get(type)) === keysOf(type, right?.get(type)));
}

/** True when two readings of the same names found the same. */
export function isSameState(left: readonly NameState[], right: readonly NameState[]): boolean {
  const textOf = (states: readonly NameState[]): string =>
    JSON.stringify(
      states.map(({ name, epochData, sets }) => [
        name,
        keysOf(TYPE.TXT, epochData),
        [...sets].map(([type, set]) => [type, keysOf(type, set)]),
      ]),
    );
  return textOf(left) === textOf(right);
}

/** The owned sets of one name in words: "A 192.0.2.1, 192.0.2.2; TXT \"x\"", or "nothing". */
export function showSets(sets: Sets | undefined): string {
  const parts = [...(sets ?? [])]
    .filter(([, set]) => set.length > 0)
    .map(([type, set]) => `${typeName(type)} ${set.map((rdata) => showValue(type, rdata)).join(", ")}`);
  return parts.length === 0 ? "nothing" : parts.join("; ");
}

/** Maximum length of foreign zone content quoted in a message. Unit: characters. */
const FOUND_SHOWN_MAX = 1000;

/** What was found at a name, in one line that does not grow with it. */
export function showFound(sets: Sets | undefined): string {
  return oneLine(showSets(sets), FOUND_SHOWN_MAX);
}

/** How a refusal is worded by the step that met it, and by a preflight check that foresees it. */
export interface Tense {
  readonly effect: string;
  /** The end of the remedy, after `separator`. */
  readonly repeat: (separator: string) => string;
}
export const REFUSED: Tense = {
  effect: "so nothing was overwritten",
  repeat: (separator) => `${separator} and repeat the switch`,
};
export const FORESEEN: Tense = { effect: "so a switch would not overwrite it", repeat: () => "" };

/** Classifies one name apart from the question of "already". */
function evaluateName(
  order: Switch,
  owned: OwnedName,
  state: NameState,
  { effect, repeat }: Tense,
): StateVerdict {
  const { mark } = order;
  const epochName = epochRecordName(owned.name);
  if (state.epochData.length === 0) {
    // Before the first switch people may have had the name say several sites at once.
    const sites = [order.wanted, ...order.known.map(({ sets }) => sets)].map((sets) => sets.get(owned.name));
    const isOurs = owned.types.every((type) => {
      const ours = new Set(
        sites.flatMap((sets) => sets?.get(type) ?? []).map((rdata) => rdataKey(type, rdata)),
      );
      return (state.sets.get(type) ?? []).every((rdata) => ours.has(rdataKey(type, rdata)));
    });
    if (isOurs) return { kind: "update" };
    if (order.adopts === true) return { kind: "update" };
    const shown = order.known.map(({ site, sets }) => `${showSets(sets.get(owned.name))} (site ${site})`);
    return {
      kind: "foreign",
      isMisdirected: true,
      message:
        `${state.name} has ${showFound(state.sets)}, expected nothing, or ${shown.join(", or ")}, ${effect}. ` +
        `To replace them, set \`adoptRecords: true\` in the group${repeat("")}`,
    };
  }
  const [only] = state.epochData;
  const found = only === undefined || state.epochData.length > 1 ? null : parseEpochMark(only);
  if (found === null) {
    const all = state.epochData.map((rdata) => `"${showValue(TYPE.TXT, rdata)}"`).join(" ");
    const texts = oneLine(all, FOUND_SHOWN_MAX);
    return {
      kind: "foreign",
      message:
        `${epochName} TXT is ${texts}, which Pointsman did not write, ${effect}. ` +
        `Find out who did, delete the record${repeat(",")}`,
    };
  }
  if (found.group !== mark.group) {
    return {
      kind: "foreign",
      message:
        `${owned.name} belongs to group "${found.group}" (site ${found.site}), not to ` +
        `"${mark.group}", ${effect}: two groups cannot move one name. If the group was renamed, ` +
        `delete ${epochName} TXT${repeat("")}`,
    };
  }
  if (found.epoch > mark.epoch) return { kind: "stale", name: owned.name, found };
  if (found.epoch === mark.epoch && found.site !== mark.site) {
    return {
      kind: "foreign",
      message:
        `switch number ${mark.epoch} of group "${mark.group}" points ${owned.name} to site ${found.site}, but this switch is to ` +
        `${mark.site}, ${effect}: do two clusters use this group name, or were the data directories deleted?`,
    };
  }
  const mine = order.known.filter((one) => one.site === found.site);
  if (mine.some((one) => isEqual(owned, state.sets, one.sets.get(owned.name)))) return { kind: "update" };
  // A site whose values nobody passed in can still be the target itself.
  if (found.site === mark.site && isEqual(owned, state.sets, order.wanted.get(owned.name)))
    return { kind: "update" };
  const expected =
    mine.length === 0
      ? `the values of site ${found.site}, which is no longer in the group`
      : `${mine.map((one) => showSets(one.sets.get(owned.name))).join(", or ")} (site ${found.site})`;
  return {
    kind: "foreign",
    isMisdirected: true,
    message:
      `${state.name} has ${showFound(state.sets)}, expected ${expected}: another program or person changed it, ${effect}. ` +
      "Find out who did and why. Then put the expected records back, or delete them and " +
      `${epochName} TXT in zone ${order.zone}${repeat(",")}`,
  };
}

/** The state of each owned name, in the order of the names. */
function withStates(order: Switch, states: readonly NameState[]): { owned: OwnedName; state: NameState }[] {
  const byName = new Map(states.map((state) => [state.name, state]));
  return order.names.map((owned) => {
    const state = byName.get(owned.name);
    assert(state !== undefined, () => `no state was read for ${owned.name}`);
    return { owned, state };
  });
}

/** What the state of all names means; a newer epoch anywhere outranks everything, a foreign change comes second. */
export function evaluateState(order: Switch, states: readonly NameState[], tense = REFUSED): StateVerdict {
  const evaluated = withStates(order, states).map(({ owned, state }) => ({
    owned,
    state,
    verdict: evaluateName(order, owned, state, tense),
  }));
  const stale = evaluated.find((one) => one.verdict.kind === "stale");
  if (stale !== undefined) return stale.verdict;
  const foreign = evaluated.find((one) => one.verdict.kind === "foreign");
  if (foreign !== undefined) return foreign.verdict;
  const isDone = evaluated.every(
    ({ owned, state }) => isMarked(order, state) && isEqual(owned, state.sets, order.wanted.get(owned.name)),
  );
  return isDone ? { kind: "already" } : { kind: "update" };
}

/** The first name whose records are not those that the order wants; epoch records aside. */
export function findDifference(order: Switch, states: readonly NameState[]): NameState | null {
  const differing = withStates(order, states).find(
    ({ owned, state }) => !isEqual(owned, state.sets, order.wanted.get(owned.name)),
  );
  return differing?.state ?? null;
}

/** True when the epoch record of this very order is at the name. */
export function isMarked(order: Switch, state: NameState): boolean {
  const [only] = state.epochData;
  const wanted = encodeEpochMark(order.mark);
  return state.epochData.length === 1 && only !== undefined && only.equals(wanted);
}

/**
 * True when a server may accept the update and still silently omit part of it: RFC 2136 (section
 * 3.4.2.2) lets it drop a CNAME beside other records, and other records beside a CNAME. Not so where the
 * update itself asserts that no CNAME exists or deletes it, which it does for owned addresses, and where a
 * TXT was seen at the epoch's name.
 */
export function mayBeIgnored(order: Switch, states: readonly NameState[]): boolean {
  const isSure = (owned: OwnedName): boolean =>
    owned.types.includes(TYPE.CNAME) && (order.wanted.get(owned.name)?.get(TYPE.CNAME)?.length ?? 0) === 0;
  return !order.names.every(isSure) || !states.every((state) => state.epochData.length > 0);
}

/** The one update that carries out the order, on condition that everything is still as `states` says. */
export function buildUpdate(order: Switch, states: readonly NameState[]): DnsUpdate {
  const prerequisites: ResourceRecord[] = [];
  const changes: ResourceRecord[] = [];
  const assertSet = (name: string, type: number, set: readonly Buffer[]): void => {
    prerequisites.push(
      ...(set.length === 0 ? prerequisite.setAbsent(name, type) : prerequisite.setIs(name, type, set)),
    );
  };
  for (const { owned, state } of withStates(order, states)) {
    const epochName = epochRecordName(owned.name);
    assertSet(epochName, TYPE.TXT, state.epochData);
    for (const type of owned.types) assertSet(owned.name, type, state.sets.get(type) ?? []);
    // All deletions come first: a CNAME is ignored while an address stands beside it (RFC 2136 section 3.4.2.2).
    for (const type of owned.types) {
      if ((state.sets.get(type)?.length ?? 0) > 0) changes.push(...change.deleteSet(owned.name, type));
    }
    for (const type of owned.types) {
      const wanted = order.wanted.get(owned.name)?.get(type) ?? [];
      changes.push(...change.add(owned.name, type, order.ttlSeconds, wanted));
    }
    if (state.epochData.length > 0) changes.push(...change.deleteSet(epochName, TYPE.TXT));
    changes.push(...change.add(epochName, TYPE.TXT, order.ttlSeconds, [encodeEpochMark(order.mark)]));
  }
  return { zone: order.zone, prerequisites, changes };
}

/** "2 names point to b (epoch 42)". */
export function describeSwitch({ names, mark }: Switch): string {
  const count = names.length === 1 ? "1 name points" : `${names.length} names point`;
  return `${count} to ${mark.site}`;
}
