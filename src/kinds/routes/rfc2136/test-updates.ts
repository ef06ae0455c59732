/** The updates of a preflight check. None changes what clients or a switch read. All throw `DnsError`. */
import { randomBytes } from "node:crypto";
import { DnsError } from "../../../io/dns/error.js";
import type { ResourceRecord } from "../../../io/dns/message.js";
import { CLASS, encodeValue, TYPE, txtRdata } from "../../../io/dns/rdata.js";
import type { AskContext } from "../../../io/dns-client/exchange.js";
import { change, prerequisite, sendUpdate } from "../../../io/dns-client/update.js";
import { epochRecordName, parseEpochMark, testRecordName } from "../zone/epoch.js";
import { buildUpdate, type NameState, type Switch } from "../zone/switch.js";
import type { Rfc2136Route } from "./spec.js";

/** A value of each type that no service can have. */
const UNUSED: ReadonlyMap<number, Buffer> = new Map([
  [TYPE.A, encodeValue("A", "0.255.255.254")],
  [TYPE.AAAA, encodeValue("AAAA", "100::fffe")],
  [TYPE.CNAME, encodeValue("CNAME", "pointsman-check.invalid")],
  [TYPE.TXT, txtRdata("pointsman preflight check")],
]);

/** Together they exceed a disk block of 4 KiB: on a full disk, less may still fit into the journal's last block. */
const TEST_RECORDS = 16;
const TEST_RECORD_BYTES = 255;

/**
 * Deletes a value that does not exist from each set that `changes` touch. No refusal could prove the right: RFC 2136
 * tests prerequisites before permissions (sections 3.2 and 3.3).
 */
export function proveRights(
  zone: string,
  changes: readonly ResourceRecord[],
  session: AskContext,
): Promise<void> {
  const sets = new Map(changes.map((one) => [`${one.name} ${one.type}`, one]));
  const deletions = [...sets.values()].flatMap(({ name, type }): ResourceRecord[] => {
    const rdata = UNUSED.get(type);
    return rdata === undefined ? [] : [{ name, type, class: CLASS.NONE, ttl: 0, rdata }];
  });
  return sendUpdate({ zone, prerequisites: [], changes: deletions }, session);
}

/**
 * The changes of the real update, followed by those that put back what was read. They need no further right, and keep
 * the traffic where it is even at a server that ignores prerequisites.
 */
export function undoneChanges(order: Switch, states: readonly NameState[]): ResourceRecord[] {
  const { changes } = buildUpdate(order, states);
  const touched = states
    .flatMap(({ name, epochData, sets }) => [
      { name: epochRecordName(name), type: TYPE.TXT, rdatas: epochData },
      ...[...sets].map(([type, rdatas]) => ({ name, type, rdatas })),
    ])
    .filter(({ name, type }) => changes.some((one) => one.name === name && one.type === type));
  return [
    ...changes,
    ...touched.flatMap(({ name, type }) => change.deleteSet(name, type)),
    ...touched.flatMap(({ name, type, rdatas }) => change.add(name, type, order.ttlSeconds, rdatas)),
  ];
}

/** Sends `changes` with a prerequisite that never holds. BIND first applies its rules for new records (check-names). */
export async function proveContent(
  zone: string,
  changes: readonly ResourceRecord[],
  session: AskContext,
): Promise<void> {
  try {
    await sendUpdate({ zone, prerequisites: prerequisite.setAbsent(zone, TYPE.SOA), changes }, session);
  } catch (error) {
    if (!(error instanceof DnsError) || error.code !== "dns_yxrrset") throw error;
  }
}

/** Adds records and deletes them, in two updates: a server stores nothing of changes that cancel each other. */
export async function writeTestRecords(zone: string, session: AskContext): Promise<void> {
  const name = testRecordName(zone);
  const id = randomBytes(4).toString("hex");
  const values = Array.from({ length: TEST_RECORDS }, (_, at) =>
    txtRdata(`pointsman preflight check ${id} ${at} `.padEnd(TEST_RECORD_BYTES, ".")),
  );
  const clear = change.deleteSet(name, TYPE.TXT);
  for (const changes of [[...clear, ...change.add(name, TYPE.TXT, 0, values)], clear])
    await sendUpdate({ zone, prerequisites: [], changes }, session);
}

/** Changes the TTL of an epoch record, and changes it back. The prerequisites of a switch ignore TTLs. */
export async function touchEpochRecord(
  { zone, ttlSeconds }: Pick<Rfc2136Route, "zone" | "ttlSeconds">,
  states: readonly NameState[],
  session: AskContext,
): Promise<void> {
  const state = states.find(({ epochData }) => epochData.some((one) => parseEpochMark(one) !== null));
  if (state === undefined) return;
  const name = epochRecordName(state.name);
  const prerequisites = prerequisite.setIs(name, TYPE.TXT, state.epochData);
  try {
    for (const ttl of [ttlSeconds + 1, ttlSeconds]) {
      const changes = [
        ...change.deleteSet(name, TYPE.TXT),
        ...change.add(name, TYPE.TXT, ttl, state.epochData),
      ];
      await sendUpdate({ zone, prerequisites, changes }, session);
    }
  } catch (error) {
    // A switch has replaced the record meanwhile, so the server does store updates.
    if (!(error instanceof DnsError) || error.code !== "dns_nxrrset") throw error;
  }
}
