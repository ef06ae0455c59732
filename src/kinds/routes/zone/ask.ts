/**
 * Queries to the name servers of a zone, signed with the same keys as its routes' updates.
 *
 * A name server may refuse unsigned queries, or have several views of the zone and choose one by key. Then only
 * the key's holder sees the change. A server that does not know a key is queried unsigned: a secondary may lack it.
 */
import { DnsError } from "../../../io/dns/error.js";
import type { TsigKey } from "../../../io/dns/tsig.js";
import { type QueryAnswer, type QueryType, queryDns } from "../../../io/dns-client/query.js";
import type { Deadline } from "../../../io/net/deadline.js";

/** Timeout of one query, and so the longest that a dead server delays the others. Unit: ms. */
export const QUERY_TIMEOUT_MS = 1_000;

/** An answer that never came; anything else is an answer, if a bad one. */
const SILENT_CODES: readonly string[] = ["dns_unreachable", "dns_timeout", "dns_closed", "dns_aborted"];
/** What servers say to a key that they do not know, or to any. */
const KEY_CODES: readonly string[] = [
  "dns_badkey",
  "dns_badsig",
  "dns_badtime",
  "dns_badmode",
  "dns_badtrunc",
  "dns_unsigned_answer",
];

/** True when no answer came at all. */
export function isSilence(answer: QueryAnswer | DnsError): boolean {
  return answer instanceof DnsError && SILENT_CODES.includes(answer.code);
}

/** True for an answer about the zone's content, whatever it is. */
function isContent(answer: QueryAnswer | DnsError): answer is QueryAnswer {
  return !(answer instanceof DnsError) && (answer.rcode === "NOERROR" || answer.rcode === "NXDOMAIN");
}

/** One query within the budget; a missing or unreadable answer is returned as a value. */
export async function askOnce(
  server: string,
  name: string,
  type: QueryType,
  options: {
    readonly recursion: boolean;
    readonly key?: TsigKey | null;
    readonly deadline: Deadline;
    readonly signal: AbortSignal;
  },
): Promise<QueryAnswer | DnsError> {
  const { recursion, key = null, deadline, signal } = options;
  try {
    const timeoutMs = Math.min(QUERY_TIMEOUT_MS, deadline.leftMs);
    return await queryDns(server, name, type, { timeoutMs, recursion, key, signal });
  } catch (error) {
    if (error instanceof DnsError) return error;
    // The query was validated earlier, so the fault is in the response.
    const message = `the answer of name server ${server} cannot be read: ${String(error)}`;
    return new DnsError("dns_malformed", message, { maybeDone: true, retriable: true, cause: error });
  }
}

/** Asks name servers for what they have themselves. */
export class ZoneQueries {
  readonly #keys: readonly TsigKey[];
  readonly #limits: { readonly deadline: Deadline; readonly signal: AbortSignal };
  /** By server: the keys that it knows, or null for a question without. */
  readonly #known = new Map<string, readonly (TsigKey | null)[]>();

  constructor(keys: readonly TsigKey[], deadline: Deadline, signal: AbortSignal) {
    this.#keys = keys;
    this.#limits = { deadline, signal };
  }

  /** What the server says: one answer for each key that it knows, because each may see another view; at least one. */
  async ask(server: string, name: string, type: QueryType): Promise<(QueryAnswer | DnsError)[]> {
    const askWith = (key: TsigKey | null) =>
      askOnce(server, name, type, { recursion: false, key, ...this.#limits });
    const known = this.#known.get(server);
    if (known !== undefined) return Promise.all(known.map(askWith));
    const signed = await Promise.all(this.#keys.map(async (key) => ({ key, answer: await askWith(key) })));
    const silence = signed.find(({ answer }) => isSilence(answer));
    if (silence !== undefined) return [silence.answer];
    const accepted = signed.filter(({ answer }) => isContent(answer));
    if (accepted.length > 0) {
      this.#known.set(
        server,
        accepted.map(({ key }) => key),
      );
      return accepted.map(({ answer }) => answer);
    }
    const plain = await askWith(null);
    if (isContent(plain)) this.#known.set(server, [null]);
    // If both signed and unsigned queries fail, the signed query's error is more informative.
    const reason = signed.find(({ answer }) => answer instanceof DnsError && KEY_CODES.includes(answer.code));
    return [isContent(plain) || isSilence(plain) ? plain : (reason?.answer ?? plain)];
  }
}
