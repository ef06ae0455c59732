/**
 * A zone of Cloudflare through its API, version 4.
 *
 * Its batch runs in one transaction, and ids are never used twice: one that deletes a record that is gone fails as a
 * whole. So each change replaces the epoch records by new ones, and a change that is based on older ones is refused.
 * Only the first change of a name, which finds no epoch record, has nothing to compare with.
 *
 * The other records keep their ids where they can: the changes of a batch reach the name servers one by one, and a name
 * must not be without an address in between. They also keep what people wrote beside them (comments, tags).
 */
import { z } from "zod";
import type { DnsRecordType } from "../../../core/model/config.js";
import { isWithin, parentName } from "../../../io/dns/name.js";
import { rdataKey, TYPE } from "../../../io/dns/rdata.js";
import { type Budget, ProviderError } from "../../../io/http/error.js";
import { askHedged, exchangeHttp, type HttpAnswer, type HttpRequest } from "../../../io/http/exchange.js";
import { oneLine } from "../../../io/log/printable.js";
import type { OtherRecord } from "../zone/switch.js";
import {
  isMovedType,
  presentValue,
  readJson,
  readValues,
  refusalOf,
  tryCanonicalName,
  type ZoneApi,
  type ZoneReading,
  type ZoneSet,
} from "../zone/zone-api.js";

const reasonSchema = z.object({ code: z.number(), message: z.string() });
const errorsSchema = z.object({
  errors: z.array(reasonSchema.extend({ error_chain: z.array(reasonSchema).default([]) })),
});
const listSchema = z.object({
  result: z.array(
    z.object({
      id: z.string(),
      name: z.string(),
      type: z.string(),
      content: z.string(),
      ttl: z.number().default(0),
      proxied: z.boolean().default(false),
    }),
  ),
  /** Of this page, and of all that were found. */
  result_info: z.object({ count: z.number(), total_count: z.number() }).optional(),
});

/** Records on one page, and those that one name can have. */
const RECORDS_MAX = 500;
/** What proxied records have: Cloudflare decides. */
const TTL_AUTOMATIC = 1;

/** The token may send a batch, but this one does not fit the records. */
const REFUSED_BATCH: readonly number[] = [400, 404, 409, 422];
const NO_RECORD_ID = "0".repeat(32);
const NO_SUCH_RECORD = /\b81044\b|\brecord\b.*(not exist|not found|identifier)/i;

export interface CloudflareOptions {
  readonly url: string;
  readonly zoneId: string;
  readonly token: string;
  readonly proxied: boolean;
}

/** The zone of that id. */
export function cloudflareZone(options: CloudflareOptions): ZoneApi {
  const product = `Cloudflare (zone ${options.zoneId})`;
  const place = `${options.url}/zones/${options.zoneId}/dns_records`;
  const request = (facts: Pick<HttpRequest, "method" | "url" | "body" | "pick">): HttpRequest => ({
    product,
    headers: { authorization: `Bearer ${options.token}` },
    ...facts,
  });

  /** The records at `names` among those that the filter finds; null when these fill more than one page. */
  const list = async (
    filter: string,
    names: readonly string[],
    budget: Budget,
  ): Promise<AnyRecord[] | null> => {
    const url = `${place}?${filter}&per_page=${RECORDS_MAX}`;
    const answer = await exchangeHttp(
      request({ method: "GET", url, pick: { list: "result", names } }),
      budget,
    );
    const refusal = refusalOf(product, answer, false, errorTextOf(answer));
    if (refusal !== null) throw refusal;
    const { result, result_info: info } = readJson(product, answer, listSchema);
    if (info !== undefined && info.count < info.total_count) return null;
    return result.flatMap(({ name: shown, type, content, ...rest }): AnyRecord[] => {
      const name = tryCanonicalName(shown);
      if (name === null || !names.includes(name)) return [];
      if (!isMovedType(type)) return [{ name, type, value: content }];
      const [rdata = Buffer.alloc(0)] = readValues(product, name, type, [content]);
      return [{ ...rest, name, type, rdata }];
    });
  };

  /** One request for all names, unless too many other names match too. */
  const readRecords = async (names: readonly string[], budget: Budget): Promise<AnyRecord[]> => {
    const endAt = performance.now() + budget.timeoutMs;
    const suffix = encodeURIComponent(commonParent(names));
    const all = await askHedged((part) => list(`name.endswith=${suffix}`, names, part), budget);
    if (all !== null) return all;
    const rest = { ...budget, timeoutMs: Math.max(1, endAt - performance.now()) };
    const found = names.map((name) =>
      askHedged((part) => list(`name.exact=${encodeURIComponent(name)}`, [name], part), rest),
    );
    return (await Promise.all(found)).flatMap((records) => {
      if (records !== null) return records;
      const message = `${product} has more than ${RECORDS_MAX} records at one of the names that are moved`;
      throw new ProviderError("api_rejected", message, { maybeDone: false, retriable: false });
    });
  };

  return {
    product,
    compares: true,
    settles: false,
    async read(names, budget): Promise<ZoneReading> {
      const all = await readRecords(names, budget);
      const records = all.filter((one) => "rdata" in one);
      const other = records.find((one) => one.type !== "TXT" && one.proxied !== options.proxied);
      if (other !== undefined) {
        const is = other.proxied ? "is proxied by Cloudflare" : "is not proxied";
        const message = `${other.name} ${is}, but the configuration says otherwise: write proxied: ${other.proxied}`;
        throw new ProviderError("api_rejected", message, { maybeDone: false, retriable: false });
      }
      const sets = new Map<string, ZoneSet & { rdata: Buffer[] }>();
      for (const { name, type, rdata } of records) {
        const key = `${name} ${type}`;
        const set = sets.get(key) ?? { name, type, rdata: [] };
        sets.set(key, set);
        set.rdata.push(rdata);
      }
      return {
        sets: [...sets.values()],
        others: all.filter((one) => "value" in one),
        async replace(wanted, ttlSeconds, part) {
          const ttl = options.proxied ? TTL_AUTOMATIC : ttlSeconds;
          const body = batchOf(wanted, records, { ttl, proxied: options.proxied });
          const answer = await exchangeHttp(request({ method: "POST", url: `${place}/batch`, body }), part);
          const words = errorTextOf(answer);
          // Only another read shows whether the refusal is permanent or the records have changed.
          if (REFUSED_BATCH.includes(answer.status)) {
            const message = `${product} refused the change, perhaps because the records had changed (${words})`;
            throw new ProviderError("api_changed", message, { maybeDone: false, retriable: true, words });
          }
          const refusal = refusalOf(product, answer, true, words);
          if (refusal !== null) throw refusal;
        },
      };
    },
    async checkWriteAccess(_sets, _ttlSeconds, budget) {
      const body = { deletes: [{ id: NO_RECORD_ID }] };
      const answer = await exchangeHttp(request({ method: "POST", url: `${place}/batch`, body }), budget);
      const words = errorTextOf(answer);
      if (REFUSED_BATCH.includes(answer.status) && NO_SUCH_RECORD.test(words)) return;
      const refusal = refusalOf(product, answer, false, words);
      if (refusal !== null) throw refusal;
    },
    close: () => {},
  };
}

/** A record that was found, with its data as in a DNS message. */
interface FoundRecord {
  readonly id: string;
  /** Canonical. */
  readonly name: string;
  readonly type: DnsRecordType;
  readonly rdata: Buffer;
  readonly ttl: number;
  readonly proxied: boolean;
}

type AnyRecord = FoundRecord | OtherRecord;

/** The longest name that all of these are at or below. */
function commonParent([first = ".", ...names]: readonly string[]): string {
  let parent = first;
  for (const name of names) while (!isWithin(name, parent)) parent = parentName(parent) ?? ".";
  return parent;
}

/** The batch that makes each of the wanted sets exactly so. */
function batchOf(
  wanted: readonly ZoneSet[],
  records: readonly FoundRecord[],
  { ttl, proxied }: { readonly ttl: number; readonly proxied: boolean },
): Record<"deletes" | "patches" | "posts", object[]> {
  const batch = { deletes: [] as object[], patches: [] as object[], posts: [] as object[] };
  for (const { name, type, rdata, isMark = false } of wanted) {
    const keyOf = (data: Buffer): string => rdataKey(TYPE[type], data);
    const existing = records.filter((one) => one.name === name && one.type === type);
    const keep = isMark
      ? []
      : existing.filter((one) => rdata.some((data) => keyOf(data) === keyOf(one.rdata)));
    const spare = existing.filter((one) => !keep.includes(one));
    const missing = rdata.filter((data) => !keep.some((one) => keyOf(data) === keyOf(one.rdata)));
    const changed = isMark ? 0 : Math.min(spare.length, missing.length);
    const facts = { name, type, ttl };
    for (const { id, ttl: old } of keep) if (old !== ttl) batch.patches.push({ id, ...facts });
    missing.forEach((data, at) => {
      const content = presentValue(type, data);
      if (at < changed) batch.patches.push({ id: spare[at]?.id, ...facts, content });
      else batch.posts.push({ ...facts, content, proxied: proxied && type !== "TXT" });
    });
    batch.deletes.push(...spare.slice(changed).map(({ id }) => ({ id })));
  }
  return batch;
}

/** Cloudflare's own message for a refusal; the actual reason may be nested one level deeper. */
function errorTextOf(answer: HttpAnswer): string {
  try {
    const { errors } = readJson("", answer, errorsSchema);
    const reasons = errors.flatMap((error) => [error, ...error.error_chain]);
    return oneLine(reasons.map(({ code, message }) => `${code} ${message}`).join("; "), 300);
  } catch {
    return "";
  }
}
