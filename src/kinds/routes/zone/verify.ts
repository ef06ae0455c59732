/**
 * The verify step: ask every authoritative server of the zone, and every resolver that the operator listed,
 * until all say what was ordered or time runs out.
 *
 * Each server is polled separately, with a short timeout per query, so that one dead server neither
 * delays nor hides the others. Authoritative servers are asked for what they have themselves (AA bit, no recursion). A
 * resolver may legitimately keep the old record until its TTL ends: that is said with the seconds left, because waiting
 * is the remedy and nothing is broken.
 *
 * A server's answer affects only that server: one that cannot be read or evaluated counts as disagreeing.
 */
import type { DnsRecordSet } from "../../../core/model/config.js";
import type { StepOutcome } from "../../../core/model/state.js";
import { DnsError, DnsFormatError } from "../../../io/dns/error.js";
import { canonicalName } from "../../../io/dns/name.js";
import { encodeValue, rdataKey, showValue, TYPE } from "../../../io/dns/rdata.js";
import type { TsigKey } from "../../../io/dns/tsig.js";
import { parseEndpoint } from "../../../io/dns-client/endpoint.js";
import { type QueryAnswer, recordSet } from "../../../io/dns-client/query.js";
import { ZONE_QUESTION_MS } from "../../../io/limits/dns.js";
import { oneLine } from "../../../io/log/printable.js";
import { mapInBatches } from "../../../io/map-in-batches.js";
import { Deadline } from "../../../io/net/deadline.js";
import { pause } from "../../../io/net/pause.js";
import { askOnce, isSilence, QUERY_TIMEOUT_MS, ZoneQueries } from "./ask.js";
import { DEFAULT_INTERVAL_MS, discover, type LostServer, type ZoneServersRequest } from "./discover.js";

/** Records that must be seen. */
export interface ExpectedSet extends DnsRecordSet {
  /** What counts instead at a server that shows no such record: it may answer with what a CNAME leads to. */
  readonly orElse?: DnsRecordSet;
}

/** What must be seen, and by whom. */
export interface DnsVerifyRequest extends ZoneServersRequest {
  /** The keys that the zone is written with; a server that knows one is asked with it. Default none. */
  readonly keys?: readonly TsigKey[];
  /** A set without values must not exist. */
  readonly records: readonly ExpectedSet[];
  readonly timeoutMs: number;
}

/** What one server said last. */
export interface DnsVerifyReport {
  /** "host:port", or the NS name where no address was found. */
  readonly server: string;
  readonly role: "authoritative" | "resolver";
  /** Milliseconds from the start to the first agreement; null while it disagrees. */
  readonly agreedAfterMs: number | null;
  /** What it said last, or why it said nothing. One line. */
  readonly answer: string;
  /** It gave no answer at all when it was asked last: it may be down, or cut off from here. */
  readonly isSilent: boolean;
  /** It was never asked: nobody knows where it is, or who serves the zone. */
  readonly isLost?: boolean;
  /**
   * When the old answer that it gave first runs out, in milliseconds from the start; null: it gave none. Whoever still
   * gives it afterwards follows somebody else.
   */
  readonly oldEndsAtMs: number | null;
}

/** The outcome of a step, and what each server said. */
export interface DnsVerifyOutcome extends StepOutcome {
  readonly reports: readonly DnsVerifyReport[];
}

/** TTLs are whole seconds, and a resolver may be slow to ask anew. Unit: ms. */
const CACHE_SLACK_MS = 2_000;
const NOT_ASKED = "not asked yet";
/** Maximum length of a server's answer quoted in a report. Unit: characters. */
const ANSWER_SHOWN_MAX = 500;
/** Maximum number of servers named in an outcome; those that disagree come first. */
const REPORTS_SHOWN_MAX = 50;

interface Expectation {
  readonly name: string;
  readonly type: DnsRecordSet["type"];
  readonly keys: string;
  readonly orElse: readonly Expectation[];
}

function expectations(records: readonly ExpectedSet[]): Expectation[] {
  return records.map(({ name, type, values, orElse }) => ({
    name: canonicalName(name),
    type,
    keys: [...new Set(values.map((value) => rdataKey(TYPE[type], encodeValue(type, value))))]
      .sort()
      .join(" "),
    orElse: orElse === undefined ? [] : expectations([orElse]),
  }));
}

/** Queries one server once: true with its answer, or false with what is wrong. */
interface PollResult {
  readonly isAgreed: boolean;
  readonly isSilent: boolean;
  readonly text: string;
  readonly ttlSeconds: number | null;
}

function compareAnswer(
  expected: Expectation,
  answer: QueryAnswer,
  role: DnsVerifyReport["role"],
): PollResult {
  const what = `${expected.name} ${expected.type}`;
  const wrong = (text: string, ttlSeconds: number | null = null): PollResult => ({
    isAgreed: false,
    isSilent: false,
    text: `${what}: ${text}`,
    ttlSeconds,
  });
  if (answer.rcode !== "NOERROR" && answer.rcode !== "NXDOMAIN") return wrong(answer.rcode);
  if (role === "authoritative" && !answer.authoritative)
    return wrong("this server is not authoritative for the zone");
  const set = recordSet(answer.message, expected.name, TYPE[expected.type]);
  const keys = set
    .map((record) => rdataKey(record.type, record.rdata))
    .sort()
    .join(" ");
  const shown = set.map((record) => showValue(record.type, record.rdata)).join(", ");
  const text = set.length === 0 ? `no such record (${answer.rcode})` : oneLine(shown, ANSWER_SHOWN_MAX);
  if (keys === expected.keys)
    return { isAgreed: true, isSilent: false, text: `${what}: ${text}`, ttlSeconds: null };
  // How long a resolver may repeat this: the TTL of the set, or of the SOA that came with "no such record".
  const ttls = (set.length > 0 ? answer.answers : answer.authorities).map((record) => record.ttl);
  return wrong(text, ttls.length === 0 ? null : Math.max(...ttls));
}

async function poll(
  expected: readonly Expectation[],
  role: DnsVerifyReport["role"],
  ask: (one: Expectation) => Promise<readonly (QueryAnswer | DnsError)[]>,
): Promise<PollResult> {
  const texts = new Set<string>();
  const open = [...expected];
  for (let one = open.shift(); one !== undefined; one = open.shift()) {
    for (const answer of await ask(one)) {
      if (answer instanceof DnsError) {
        const text = oneLine(answer.message, ANSWER_SHOWN_MAX);
        return { isAgreed: false, isSilent: isSilence(answer), text, ttlSeconds: null };
      }
      const isShown =
        answer.rcode !== "NOERROR" || recordSet(answer.message, one.name, TYPE[one.type]).length > 0;
      if (one.orElse.length > 0 && !isShown) {
        open.unshift(...one.orElse);
        continue;
      }
      const result = compareAnswer(one, answer, role);
      if (!result.isAgreed) return result;
      texts.add(result.text);
    }
  }
  return { isAgreed: true, isSilent: false, text: [...texts].join("; "), ttlSeconds: null };
}

/** A server that could not be asked, as one that disagrees. */
function reportOf({ server, why, isSilent }: LostServer): DnsVerifyReport {
  const unasked = { agreedAfterMs: null, isLost: true, oldEndsAtMs: null };
  return { server, role: "authoritative", answer: why, isSilent, ...unasked };
}

/** The first few and a count of the rest, because the text goes into every witness's log. */
function joinLimited(lines: readonly string[], separator: string): string {
  const more = lines.length - REPORTS_SHOWN_MAX;
  return more <= 0
    ? lines.join(separator)
    : [...lines.slice(0, REPORTS_SHOWN_MAX), `and ${more} more`].join(separator);
}

/** One line a server, for the audit record. */
function showReport(report: DnsVerifyReport): string {
  const when =
    report.agreedAfterMs === null ? "disagrees" : `agreed after ${Math.round(report.agreedAfterMs)} ms`;
  return `${report.role} ${report.server}: ${when}: ${report.answer}`;
}

/** "all 3 authoritative servers agree after 120 ms". */
function formatAnnounced(reports: readonly DnsVerifyReport[]): string {
  const own = reports.filter((report) => report.role === "authoritative");
  if (own.length === 0) return "the provider says that all servers of this private zone have the change";
  const afterMs = Math.round(Math.max(0, ...own.map((report) => report.agreedAfterMs ?? 0)));
  const who =
    own.length === 1 ? "the authoritative server agrees" : `all ${own.length} authoritative servers agree`;
  return `${who} after ${afterMs} ms`;
}

function conclude(reports: readonly DnsVerifyReport[], tookMs: number, isAborted: boolean): DnsVerifyOutcome {
  const open = reports.filter((report) => report.agreedAfterMs === null);
  const isMany = reports.length > REPORTS_SHOWN_MAX;
  const agreed = isMany ? reports.filter((report) => report.agreedAfterMs !== null) : [];
  const detail = joinLimited((isMany ? [...open, ...agreed] : reports).map(showReport), "\n");
  const count = `${reports.length} ${reports.length === 1 ? "server" : "servers"}`;
  const resolvers = reports.filter((report) => report.role === "resolver");
  const isAnnounced = open.every((report) => report.role === "resolver");
  const announced = `announced: ${formatAnnounced(reports)}`;
  const done = (reached: "announced" | "observed", message: string): DnsVerifyOutcome => {
    return { kind: "done", code: "ok", message, retriable: false, detail, reached, reports };
  };
  if (open.length === 0) {
    if (resolvers.length === 0) return done("announced", announced);
    return done(
      "observed",
      `observed by all ${resolvers.length} listed resolvers after ${Math.round(tookMs)} ms; ${announced}`,
    );
  }
  const failed = (code: string, message: string): DnsVerifyOutcome => ({
    kind: "failed",
    code,
    message,
    retriable: true,
    detail,
    reports,
  });
  if (isAborted)
    return failed(
      "dns_aborted",
      `the check was stopped after ${Math.round(tookMs)} ms, before all servers had the new records`,
    );
  const who = joinLimited(
    open.map((report) => `${report.server} (${report.answer})`),
    "; ",
  );
  if (isAnnounced && open.every((report) => report.oldEndsAtMs !== null)) {
    const leftMs = Math.max(...open.map((report) => (report.oldEndsAtMs ?? 0) - tookMs));
    if (leftMs > -CACHE_SLACK_MS) {
      const left = Math.max(1, Math.ceil(leftMs / 1000));
      return done(
        "announced",
        `${announced}; ${open.length} of ${resolvers.length} listed resolvers still have the old answer in their cache, for up to ${left} s: ${who}; nothing to do but wait`,
      );
    }
    return failed(
      "dns_resolver_cached",
      `${announced}; but ${open.length} of ${resolvers.length} listed resolvers still give the old answer although its TTL has expired: ${who}; ` +
        "check which servers they ask",
    );
  }
  const remedy = open.every(({ isLost }) => isLost === true)
    ? ""
    : ". If one is a secondary, check that the primary notifies it at once (PowerDNS: NOTIFY-DNSUPDATE) and lets it " +
      "transfer the zone; if one is gone for good, remove it from the zone's NS records";
  return failed(
    "dns_not_converged",
    `${open.length} of ${count} do not have the new records after ${Math.round(tookMs)} ms: ${who}${remedy}`,
  );
}

/** Servers that are waited for at this moment, counted for each group of this process that waits for them. */
let pausing = 0;

/**
 * The more groups wait, for a late secondary or a resolver's cache, the less often each asks. Not so for a silent
 * server, which is passed over soon and must have had its questions by then.
 */
async function pauseAmongOthers(
  minMs: number,
  isSilent: boolean,
  deadline: Deadline,
  signal: AbortSignal,
): Promise<void> {
  pausing++;
  const sharedMs = isSilent ? 0 : Math.min(pausing * ZONE_QUESTION_MS, deadline.leftMs / 2);
  await pause(Math.min(Math.max(minMs, sharedMs), deadline.leftMs), signal);
  pausing--;
}

/**
 * Asks all servers until they agree. `onProgress` is called whenever a server's answer changes. The outcome
 * is `done`, or `failed` with `dns_not_converged`, `dns_resolver_cached`, `dns_aborted` or
 * `dns_invalid_request`; never throws for external failures.
 */
export async function verifyDns(
  request: DnsVerifyRequest,
  signal: AbortSignal,
  onProgress: (report: DnsVerifyReport) => void = () => {},
): Promise<DnsVerifyOutcome> {
  const startedAt = performance.now();
  const deadline = Deadline.in(request.timeoutMs);
  const tookMs = (): number => performance.now() - startedAt;
  try {
    const expected = expectations(request.records);
    const resolvers = request.resolvers.map((server) => parseEndpoint(server).text);
    for (const server of [...request.servers, ...request.authoritative, ...(request.finders ?? [])])
      parseEndpoint(server);
    const questions = new ZoneQueries(request.keys ?? [], deadline, signal);
    const { servers, lost } = await discover(request, questions, deadline, signal);
    const pauseMs = Math.max(request.intervalMs ?? DEFAULT_INTERVAL_MS, servers.length * ZONE_QUESTION_MS);
    const watch = async (server: string, role: DnsVerifyReport["role"]): Promise<DnsVerifyReport> => {
      let report: DnsVerifyReport = {
        server,
        role,
        agreedAfterMs: null,
        answer: NOT_ASKED,
        isSilent: true,
        oldEndsAtMs: null,
      };
      for (;;) {
        const { leftMs } = deadline;
        const seen = await poll(expected, role, async ({ name, type }) =>
          role === "authoritative"
            ? questions.ask(server, name, type)
            : [await askOnce(server, name, type, { recursion: true, deadline, signal })],
        );
        // The last query is cut short by the deadline, whose timer may fire slightly early; the server's
        // previous answer is more informative.
        const isLast = deadline.leftMs === 0 || (seen.isSilent && leftMs < QUERY_TIMEOUT_MS);
        const isCut = isLast && !seen.isAgreed && report.answer !== NOT_ASKED;
        if (!isCut) {
          const hasChanged = seen.isAgreed || seen.text !== report.answer;
          const agreedAfterMs = seen.isAgreed ? tookMs() : null;
          const { isSilent, ttlSeconds } = seen;
          const oldEndsAtMs =
            report.oldEndsAtMs ?? (ttlSeconds === null ? null : tookMs() + ttlSeconds * 1000);
          report = { server, role, agreedAfterMs, answer: seen.text, isSilent, oldEndsAtMs };
          if (hasChanged) onProgress(report);
        }
        if (seen.isAgreed || signal.aborted || deadline.leftMs === 0) return report;
        await pauseAmongOthers(pauseMs, seen.isSilent, deadline, signal);
      }
    };
    const asked = [
      ...servers.map((server) => ({ server, role: "authoritative" as const })),
      ...resolvers.map((server) => ({ server, role: "resolver" as const })),
    ];
    const reports = await mapInBatches(asked, ({ server, role }) => watch(server, role));
    return conclude([...reports, ...lost.map(reportOf)], tookMs(), signal.aborted);
  } catch (error) {
    if (!(error instanceof DnsFormatError)) throw error;
    const message = `verify step: ${error.message}`;
    return {
      kind: "failed",
      code: "dns_invalid_request",
      message,
      retriable: false,
      detail: "",
      reports: [],
    };
  }
}
