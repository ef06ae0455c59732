/**
 * A zone of PowerDNS through its HTTP API (4.x and newer).
 *
 * One PATCH is one transaction, but it asserts nothing: PowerDNS compares only by dynamic update (`rfc2136`).
 *
 * Nor does it tell the secondaries: they would learn of the change when PowerDNS next looks at its serial numbers, up
 * to a minute later. So a notification is ordered after each change.
 */
import { z } from "zod";
import { type Budget, ProviderError } from "../../../io/http/error.js";
import { askHedged, exchangeHttp, type HttpAnswer, type HttpRequest } from "../../../io/http/exchange.js";
import { Deadline } from "../../../io/net/deadline.js";
import { pause } from "../../../io/net/pause.js";
import { testRecordName } from "../zone/epoch.js";
import {
  isMovedType,
  isNamed,
  isOtherType,
  presentValue,
  readJson,
  readValues,
  refusalOf,
  type ZoneApi,
  type ZoneReading,
  type ZoneSet,
} from "../zone/zone-api.js";

const zoneSchema = z.object({
  /** "Master" or "Primary": secondaries transfer the zone. */
  kind: z.string().optional(),
  /** How a change through the API raises the serial number; empty: it does not. */
  soa_edit_api: z.string().optional(),
  serial: z.number().optional(),
  rrsets: z.array(
    z.object({
      name: z.string(),
      type: z.string(),
      records: z.array(z.object({ content: z.string(), disabled: z.boolean().default(false) })),
    }),
  ),
});

/** A zone, and the server whose API answers at `url`. */
export interface PowerdnsOptions {
  readonly url: string;
  readonly zone: string;
  readonly key: string;
  /** Whose certificates are trusted; left out: those of the system's authorities. */
  readonly caFile?: string | undefined;
}

/** A notify request is quick; a server that does not accept it has other problems. Unit: ms. */
const NOTIFY_MS = 1000;
/** SQLite refuses a write while another runs, so a test write is repeated after a random pause. Unit: ms. */
const LOCKED_PAUSE_MS = 150;
const WRITE_ATTEMPTS = 8;

/** How one zone is named in messages and addressed in requests. */
function apiClient({ url, zone, key, caFile }: PowerdnsOptions) {
  const product = `PowerDNS at ${url}`;
  const zoneUrl = `${url}/api/v1/servers/localhost/zones/${zone}.`;
  const request = (facts: Pick<HttpRequest, "method" | "url" | "body" | "pick">): HttpRequest => ({
    product,
    caFile,
    headers: { "x-api-key": key },
    ...facts,
  });
  /** The zone with at least the sets at `name`, and of the others those at `names`. */
  const get = async (name: string, names: readonly string[], budget: Budget) => {
    const rrsets = `${zoneUrl}?rrset_name=${encodeURIComponent(`${name}.`)}`;
    // The zone's own name: it is there when the answer is the whole zone.
    const pick = { list: "rrsets", names: [zone, ...names] };
    const answer = await exchangeHttp(request({ method: "GET", url: rrsets, pick }), budget);
    const refusal = refusalOf(product, answer, false, answer.text);
    if (refusal !== null) throw refusal;
    const found = readJson(product, answer, zoneSchema);
    return { ...found, isTransferred: /^(master|primary)$/i.test(found.kind ?? "") };
  };
  return { product, zoneUrl, request, get };
}

/**
 * Why secondaries would not follow a change through the API, with the remedy; null: they would, or there are none.
 * Rejects with `ProviderError`.
 */
export async function findSerialFault(options: PowerdnsOptions, budget: Budget): Promise<string | null> {
  const { zone } = options;
  const { product, get } = apiClient(options);
  const found = await askHedged((part) => get(zone, [], part), budget);
  const servers = found.rrsets.filter(({ name, type }) => type === "NS" && isNamed(name, zone));
  const hasOthers = servers.some(({ records }) => records.length > 1);
  if (!found.isTransferred || found.soa_edit_api !== "" || !hasOthers) return null;
  return (
    `${product} does not raise the serial number of zone ${zone} when the API changes it, so secondaries keep the old ` +
    `records: run \`pdnsutil set-meta ${zone} SOA-EDIT-API DEFAULT\` there, and \`pdnsutil increase-serial ${zone}\` if ` +
    "they are already behind"
  );
}

/** Tests the backend and its database, without a change to the records or the serial number. */
async function checkWritable(options: PowerdnsOptions, budget: Budget): Promise<void> {
  const { zone } = options;
  const { product, zoneUrl, request, get } = apiClient(options);
  const { kind = "" } = await askHedged((part) => get(zone, [], part), budget);
  if (/^(slave|secondary|consumer)$/i.test(kind)) {
    const message = `${product} has it as a secondary zone, so the next transfer would undo a switch: set \`url\` to the primary's API`;
    throw new ProviderError("api_rejected", message, { maybeDone: false, retriable: false });
  }
  const deadline = Deadline.in(budget.timeoutMs);
  const write = async (what: string, facts: Parameters<typeof request>[0]): Promise<HttpAnswer> => {
    for (let attempt = 1; ; attempt++) {
      const answer = await exchangeHttp(request(facts), {
        ...budget,
        timeoutMs: Math.max(1, deadline.leftMs),
      });
      if (answer.status < 500) return answer;
      if (attempt === WRITE_ATTEMPTS) {
        const message = `${product} answered ${answer.status} to a test write of ${what}: read its log, and check that its database is writable and not full`;
        throw new ProviderError("api_busy", message, { maybeDone: false, retriable: true, isInternal: true });
      }
      await pause(Math.random() * LOCKED_PAUSE_MS, budget.signal);
    }
  };
  // PowerDNS makes the first change, stumbles over the second, and rolls both back.
  const records = [{ content: '"preflight check"', disabled: false }];
  const rrsets = [
    { name: `${testRecordName(zone)}.`, type: "TXT", ttl: 0, changetype: "REPLACE", records },
    { name: `${zone}.`, type: "TXT", changetype: "PREFLIGHT" },
  ];
  const answer = await write("a record", { method: "PATCH", url: zoneUrl, body: { rrsets } });
  const isExpected = answer.status === 422 && /changetype/i.test(answer.text);
  const refusal = isExpected ? null : refusalOf(product, answer, false, answer.text);
  if (refusal !== null) throw refusal;
  // Only a commit needs disk space. A proxy or a backend may refuse metadata, which says nothing about a switch.
  const url = `${zoneUrl}/metadata/X-POINTSMAN-CHECK`;
  const { status } = await write("metadata", { method: "PUT", url, body: { metadata: ["1"] } });
  if (status < 300) await write("metadata", { method: "PUT", url, body: { metadata: [] } });
}

/** The zone as one that can be read and changed. */
export function powerdnsZone(options: PowerdnsOptions): ZoneApi {
  const { product, zoneUrl, request, get } = apiClient(options);

  /** The records at `names`, as far as PowerDNS tells when it is asked for `name`. */
  const ask = async (name: string, names: readonly string[], budget: Budget) => {
    const { rrsets, isTransferred } = await get(name, names, budget);
    const sets = names.flatMap((wanted) =>
      rrsets.flatMap(({ name: shown, type, records }): ZoneSet[] => {
        if (!isMovedType(type) || !isNamed(shown, wanted)) return [];
        const active = records.filter(({ disabled }) => !disabled).map(({ content }) => content);
        return [{ name: wanted, type, rdata: readValues(product, wanted, type, active) }];
      }),
    );
    const others = names.flatMap((wanted) =>
      rrsets
        .filter((set) => isOtherType(set.type) && isNamed(set.name, wanted))
        .flatMap(({ type, records }) =>
          records
            .filter(({ disabled }) => !disabled)
            .map(({ content }) => ({ name: wanted, type, value: content })),
        ),
    );
    return { sets, others, isTransferred, isAll: rrsets.some((set) => !isNamed(set.name, name)) };
  };

  /** Notifies the secondaries. Failing to do so does not fail the change. */
  const notify = async ({ signal }: Budget): Promise<void> => {
    const order = request({ method: "PUT", url: `${zoneUrl}/notify` });
    try {
      await askHedged((part) => exchangeHttp(order, part), { timeoutMs: NOTIFY_MS, signal });
    } catch (error) {
      if (!(error instanceof ProviderError)) throw error;
    }
  };

  const change = async (sets: readonly ZoneSet[], ttlSeconds: number, budget: Budget): Promise<void> => {
    const rrsets = sets.map(({ name, type, rdata }) => ({
      name: `${name}.`,
      type,
      ttl: ttlSeconds,
      changetype: rdata.length === 0 ? "DELETE" : "REPLACE",
      records: rdata.map((one) => ({ content: contentOf(type, one), disabled: false })),
    }));
    // Deletions first: a CNAME is refused while an address exists at the same name.
    rrsets.sort((a, b) => a.records.length - b.records.length);
    const answer = await exchangeHttp(request({ method: "PATCH", url: zoneUrl, body: { rrsets } }), budget);
    const refusal = refusalOf(product, answer, true, answer.text);
    if (refusal !== null) throw refusal;
  };

  return {
    product,
    compares: false,
    settles: false,
    async read(names, budget): Promise<ZoneReading> {
      const endAt = performance.now() + budget.timeoutMs;
      // Releases that do not know the filter give the whole zone, of tens of thousands of names perhaps: once is
      // enough.
      const first = names.find((name) => name !== options.zone) ?? options.zone;
      const answer = await askHedged((part) => ask(first, names, part), budget);
      const replace: ZoneReading["replace"] = async (sets, ttlSeconds, limit) => {
        try {
          await change(sets, ttlSeconds, limit);
        } finally {
          // Also when the answer was lost: the change may have been made.
          if (answer.isTransferred) await notify(limit);
        }
      };
      if (answer.isAll) return { sets: answer.sets, others: answer.others, replace };
      const rest = { ...budget, timeoutMs: Math.max(1, endAt - performance.now()) };
      const others = names.filter((name) => name !== first);
      const found = await Promise.all(
        others.map((name) => askHedged((part) => ask(name, [name], part), rest)),
      );
      const all = [answer, ...found];
      return { sets: all.flatMap((one) => one.sets), others: all.flatMap((one) => one.others), replace };
    },
    checkWriteAccess: (_sets, _ttlSeconds, budget) => checkWritable(options, budget),
    async serial(budget) {
      const { serial = null, soa_edit_api } = await askHedged((part) => get(options.zone, [], part), budget);
      return soa_edit_api === "" ? null : serial;
    },
    close: () => {},
  };
}

/** Host names must end with a dot there, or they would be refused. */
function contentOf(type: ZoneSet["type"], rdata: Buffer): string {
  const text = presentValue(type, rdata);
  return type === "CNAME" && !text.endsWith(".") ? `${text}.` : text;
}
