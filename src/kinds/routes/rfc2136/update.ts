/**
 * The route step by RFC 2136: read, evaluate, and change the names of a group by one compare-and-swap at the
 * primary server.
 *
 * Read and write go to the same server over the same connection, signed with the same key. The update asserts what was
 * read (epoch record and every owned set), so it is idempotent, safe to repeat after a silence, and refused by the
 * server when it comes from the past; see `zone/switch.ts`. When the server says that the state changed meanwhile,
 * it is read and evaluated again.
 *
 * The outcome reflects uncertainty: `failed` only when nothing was changed for sure, `unknown` when an
 * update may still be on its way. A "no" to one of several copies does not speak for the others. A signed
 * "yes" is enough where the server has no reason to leave something out; else it is read back.
 */
import type { DnsRecordSet } from "../../../core/model/config.js";
import type { StepOutcome } from "../../../core/model/state.js";
import { DnsError, DnsFormatError } from "../../../io/dns/error.js";
import { RCODE } from "../../../io/dns/rcode.js";
import { TYPE } from "../../../io/dns/rdata.js";
import type { TsigKey } from "../../../io/dns/tsig.js";
import { type Endpoint, parseEndpoint } from "../../../io/dns-client/endpoint.js";
import { type AskContext, ask, refusal } from "../../../io/dns-client/exchange.js";
import { openHedged } from "../../../io/dns-client/hedge.js";
import { queryMessage, recordSet } from "../../../io/dns-client/query.js";
import { openUdp } from "../../../io/dns-client/udp.js";
import { sendUpdate } from "../../../io/dns-client/update.js";
import { mapInBatches } from "../../../io/map-in-batches.js";
import { Deadline } from "../../../io/net/deadline.js";
import { done, failed } from "../../../io/outcome.js";
import { epochRecordName, formatEpochMark, staleSwitch } from "../zone/epoch.js";
import {
  buildUpdate,
  describeSwitch,
  evaluateState,
  isMarked,
  isSameState,
  mayBeIgnored,
  type NameState,
  planSwitch,
  type SiteRecords,
  type Switch,
  showFound,
  showSets,
} from "../zone/switch.js";
import type { JointUpdates } from "./joint-updates.js";

/** An order to point a group's names at a site. */
export interface DnsRouteRequest {
  readonly group: string;
  readonly epoch: number;
  /** The target of the ticket. */
  readonly site: string;
  readonly zone: string;
  /** "host:port" of the zone's primary server, or of several ways to it, tried in order. */
  readonly servers: readonly string[];
  readonly key: TsigKey | null;
  readonly ttlSeconds: number;
  /** The required records for `site`; a set without values must not exist. */
  readonly records: readonly DnsRecordSet[];
  /** The records of each site of the group, to tell our records from foreign ones. A site may appear twice. */
  readonly knownValues: readonly SiteRecords[];
  /** As in `Switch`; absent: false. */
  readonly adopts?: boolean;
  /** Budget for all of it: every server, every retry. */
  readonly timeoutMs: number;
}

/** How to reach the servers; the defaults are right outside tests and odd networks. */
export interface DnsRouteOptions {
  /** Wall clock for signatures. Default `Date.now`. */
  readonly wallClockMs?: () => number;
  /** Default "hedged" (io/dns-client/hedge.ts); "udp" still goes to TCP for what does not fit. */
  readonly transport?: "hedged" | "udp";
  /** Where the update may share a message with those of other groups. Default: it goes alone. */
  readonly joint?: JointUpdates;
}

/** Maximum number of rereads after concurrent changes before the step gives up. */
const ROUNDS_MAX = 3;

/**
 * How long a server may be silent before the next of the list has its turn; it has another at the
 * end. Unit: ms.
 */
const FIRST_RESPONSE_MS = 1000;

const PREREQUISITE_CODES: readonly string[] = ["dns_nxrrset", "dns_yxrrset", "dns_nxdomain", "dns_yxdomain"];
/** Failures that a second try within the same step may cure. */
const TRANSIENT_CODES: readonly string[] = [
  "dns_timeout",
  "dns_closed",
  "dns_malformed",
  "dns_answer_not_authentic",
];

/** Reads all that an order owns. Throws `DnsError`. */
async function readState(order: Switch, context: AskContext): Promise<NameState[]> {
  const server = context.channel.server.text;
  const read = async (name: string, type: number): Promise<Buffer[]> => {
    const answer = await ask(queryMessage(name, type, { recursion: false, edns: false }), context);
    const error = refusal(answer, server, [RCODE.NOERROR, RCODE.NXDOMAIN]);
    if (error !== null) throw error;
    if (!answer.authoritative) {
      throw new DnsError(
        "dns_not_authoritative",
        `name server ${server} is not authoritative for ${name}: configure the primary server of zone ${order.zone} ` +
          "(a resolver cannot be updated; or the name belongs to a zone below it)",
        { maybeDone: false, retriable: false },
      );
    }
    return recordSet(answer, name, type).map((record) => record.rdata);
  };
  // Concurrently: over TCP this costs one round trip, however many sets there are.
  return mapInBatches(order.names, async ({ name, types }) => {
    const [marks, wildcardTexts, ...sets] = await Promise.all([
      read(epochRecordName(name), TYPE.TXT),
      name.startsWith("*.") ? read(name, TYPE.TXT) : [],
      ...types.map((type) => read(name, type)),
    ]);
    // Until a wildcard has its epoch record, it answers for that name itself.
    const epochData = marks.filter((mark) => !wildcardTexts.some((text) => text.equals(mark)));
    return { name, epochData, sets: new Map(types.map((type, at) => [type, sets[at] ?? []])) };
  });
}

/**
 * Reads until it makes sense: the sets are read one by one, so what another order changes meanwhile can look like a
 * foreign change. That is believed only once the readings are stable. Throws `DnsError`.
 */
async function readSettled(order: Switch, context: AskContext, first: AskContext): Promise<NameState[]> {
  let states = await readState(order, first);
  while (evaluateState(order, states).kind === "foreign") {
    const again = await readState(order, context);
    if (isSameState(states, again)) break;
    states = again;
  }
  return states;
}

/** Reads the order's names from the first server that answers. Throws `DnsError`, or `DnsFormatError`. */
export async function readNames(
  order: Switch,
  { servers, key, timeoutMs }: Pick<DnsRouteRequest, "servers" | "key" | "timeoutMs">,
  signal: AbortSignal,
): Promise<readonly NameState[]> {
  const deadline = Deadline.in(timeoutMs);
  let first: DnsError | null = null;
  for (const [at, text] of servers.entries()) {
    const server = parseEndpoint(text);
    const until = deadline.within(deadline.leftMs / (servers.length - at));
    const channel = openHedged(server, until);
    try {
      return await readState(order, { channel, key, wallClockMs: Date.now, deadline: until, signal });
    } catch (error) {
      if (!(error instanceof DnsError)) throw error;
      first ??= error;
    } finally {
      channel.close();
    }
  }
  throw first ?? new DnsFormatError("no name server is configured");
}

/** One line per name: the records before and after. */
function describeChange(order: Switch, before: readonly NameState[], server: Endpoint): string {
  return before
    .map((state) => {
      const to = showSets(order.wanted.get(state.name));
      return `${state.name}: ${showFound(state.sets)} -> ${to} (${formatEpochMark(order.mark)}, at ${server.text})`;
    })
    .join("\n");
}

/** What the evaluation means as an outcome, or null when there is something to change. */
function outcomeWithoutUpdate(
  order: Switch,
  states: readonly NameState[],
  server: Endpoint,
): StepOutcome | null {
  const verdict = evaluateState(order, states);
  switch (verdict.kind) {
    case "already":
      return done(
        `nothing to change: the names already point to ${order.mark.site}`,
        describeChange(order, states, server),
      );
    case "stale":
      return staleSwitch(verdict.name, verdict.found, order.mark);
    case "foreign":
      return failed("foreign_change", verdict.message, false);
    case "update":
      return null;
  }
}

/**
 * The server accepted the update but may have omitted parts, so read it back once. A timeout here does not undo
 * the acceptance.
 */
async function confirm(
  order: Switch,
  before: readonly NameState[],
  context: AskContext,
): Promise<StepOutcome> {
  const { server } = context.channel;
  const message = describeSwitch(order);
  let states: NameState[];
  try {
    states = await readSettled(order, context, context);
  } catch (error) {
    if (!(error instanceof DnsError)) throw error;
    return done(message, `${describeChange(order, before, server)}\nnot read back: ${error.message}`);
  }
  const verdict = evaluateState(order, states);
  if (verdict.kind === "already") return done(message, describeChange(order, before, server));
  if (verdict.kind === "stale") return outcomeWithoutUpdate(order, states, server) ?? done(message, "");
  if (!states.every((state) => isMarked(order, state))) {
    return {
      kind: "unknown",
      code: "dns_not_visible",
      message: `name server ${server.text} accepted the update but still shows the old records: it caches answers, or forwards updates to another server`,
      retriable: true,
      detail: describeChange(order, before, server),
    };
  }
  const shown = states.map((state) => `${state.name} has ${showFound(state.sets)}`).join("; ");
  return failed(
    "dns_not_applied",
    `name server ${server.text} accepted the update but applied only part of it: ${shown}; name servers ignore a CNAME where ` +
      "the name has other records (MX, TXT, NS): move those to another name, or use A and AAAA",
    false,
    describeChange(order, before, server),
  );
}

/** What is remembered across servers: an update that may still be on its way. */
interface PendingUpdate {
  maybeDone: DnsError | null;
}

/** Reads, evaluates and updates at one server, retrying after concurrent changes. Throws `DnsError`. */
async function switchAt(
  order: Switch,
  context: AskContext,
  firstResponseBy: Deadline,
  pending: PendingUpdate,
  joint: JointUpdates | undefined,
): Promise<StepOutcome> {
  const earlier = pending.maybeDone;
  let last: DnsError | null = null;
  for (let round = 1; round <= ROUNDS_MAX; round++) {
    const first = round === 1 ? { ...context, deadline: firstResponseBy } : context;
    const states = await readSettled(order, context, first);
    const outcome = outcomeWithoutUpdate(order, states, context.channel.server);
    if (outcome !== null) return outcome;
    // The server reported a failure, and the current records confirm it.
    if (last?.code === "dns_servfail" && last.copies === 1) {
      pending.maybeDone = earlier;
      throw last;
    }
    try {
      const update = buildUpdate(order, states);
      // What was refused once may be again, and would take others with it.
      await (joint === undefined || round > 1 ? sendUpdate(update, context) : joint.send(update, context));
    } catch (error) {
      if (!(error instanceof DnsError)) throw error;
      if (error.maybeDone) pending.maybeDone = error;
      if (!PREREQUISITE_CODES.includes(error.code) && error.code !== "dns_servfail") throw error;
      last = error;
      continue;
    }
    if (context.key === null || mayBeIgnored(order, states)) return confirm(order, states, context);
    return done(describeSwitch(order), describeChange(order, states, context.channel.server));
  }
  return {
    kind: pending.maybeDone === null ? "failed" : "unknown",
    code: "dns_contended",
    message:
      `the records changed ${ROUNDS_MAX} times between reading and writing (last: ${last?.message ?? "none"}); ` +
      "check whether another program writes to them, or a wildcard record answers for a name that does not exist",
    retriable: true,
    detail: "",
  };
}

/**
 * Points the names of a group at a site. Never throws for external failures: every end is an outcome, with the codes
 * of `io/dns/rcode.ts` and `io/dns/error.ts`, and `stale_epoch`, `foreign_change`, `dns_contended`, `dns_not_applied`,
 * `dns_not_visible`, `dns_invalid_request`.
 */
export async function routeDns(
  request: DnsRouteRequest,
  signal: AbortSignal,
  options: DnsRouteOptions = {},
): Promise<StepOutcome> {
  const invalid = ({ message }: DnsFormatError): StepOutcome =>
    failed("dns_invalid_request", `DNS route of group ${request.group}: ${message}`, false);
  let order: Switch;
  let servers: Endpoint[];
  try {
    const mark = { epoch: request.epoch, site: request.site, group: request.group };
    const { zone, ttlSeconds, records, knownValues } = request;
    order = planSwitch({ zone, ttlSeconds, mark, records, known: knownValues, adopts: request.adopts });
    servers = request.servers.map(parseEndpoint);
    if (servers.length === 0) throw new DnsFormatError("no name server is configured");
  } catch (error) {
    if (!(error instanceof DnsFormatError)) throw error;
    return invalid(error);
  }
  const deadline = Deadline.in(request.timeoutMs);
  const pending: PendingUpdate = { maybeDone: null };
  const errors = new Map<string, DnsError>();
  const attempt = async (
    server: Endpoint,
    until: Deadline,
    firstResponseBy: Deadline,
  ): Promise<StepOutcome | null> => {
    const channel = options.transport === "udp" ? openUdp(server) : openHedged(server, until);
    try {
      const wallClockMs = options.wallClockMs ?? Date.now;
      return await switchAt(
        order,
        { channel, key: request.key, wallClockMs, deadline: until, signal },
        firstResponseBy,
        pending,
        options.joint,
      );
    } catch (error) {
      // Server responses were validated when read, so this error comes from the order itself.
      if (error instanceof DnsFormatError && pending.maybeDone === null) return invalid(error);
      if (!(error instanceof DnsError)) throw error;
      errors.set(server.text, error);
      return null;
    } finally {
      channel.close();
    }
  };
  // Two passes: the second, with what time is left, for servers whose failure may have been the network's.
  for (const [at, server] of servers.entries()) {
    const until = deadline.within(deadline.leftMs / (servers.length - at + 1));
    const isLast = at === servers.length - 1;
    const outcome = await attempt(server, until, isLast ? until : until.within(FIRST_RESPONSE_MS));
    if (outcome !== null) return outcome;
  }
  const again = servers.filter((server) => TRANSIENT_CODES.includes(errors.get(server.text)?.code ?? ""));
  for (const [at, server] of again.entries()) {
    if (signal.aborted || deadline.leftMs === 0) break;
    const until = deadline.within(deadline.leftMs / (again.length - at));
    const outcome = await attempt(server, until, until);
    if (outcome !== null) return outcome;
  }
  const all = [...errors.values()];
  const detail = all.map((error) => error.message).join("\n");
  if (pending.maybeDone !== null) {
    const { code } = pending.maybeDone;
    const message = `${pending.maybeDone.message}; the update was sent and may have been carried out`;
    return { kind: "unknown", code, message, retriable: true, detail };
  }
  const first = all.find((error) => !error.retriable) ?? all[0];
  if (first === undefined)
    return failed("dns_timeout", "time ran out before any name server could be asked", true);
  return failed(
    first.code,
    first.message,
    all.some((error) => error.retriable),
    detail,
  );
}
