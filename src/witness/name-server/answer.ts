/**
 * The answer of the embedded name server to one packet: a pure function from bytes and a snapshot to bytes.
 *
 * Authoritative only: no recursion, no transfers, no updates. It follows RFC 1034 section 4.3.2 (the algorithm), 2308
 * (SOA in negative answers), 4592 (wildcards), 6604 (response code at the end of a CNAME chain), 6891 (EDNS), 8020
 * (empty non-terminals), 8482 (minimal ANY), 8914 (extended errors: a stale answer says so), 8945 (a signed request is
 * told that its key is unknown). Names keep the letter case of the query (0x20).
 *
 * Anything that is not a request gets no response: a packet shorter than a header, or a response. Otherwise one spoofed
 * packet could make two servers answer each other forever.
 *
 * The header is checked first: a packet that declares more than a query can contain gets FORMERR without being parsed,
 * so no packet costs more than a legitimate one.
 */
import { DnsFormatError } from "../../io/dns/error.js";
import {
  type DecodedMessage,
  type DnsHeader,
  type DnsMessage,
  decodeMessage,
  EMPTY_MESSAGE,
  encodeMessage,
  OPCODE,
  optRecord,
  peekHeader,
  type Question,
  type ResourceRecord,
} from "../../io/dns/message.js";
import { readName } from "../../io/dns/name.js";
import { RCODE, TSIG_ERROR } from "../../io/dns/rcode.js";
import { CLASS, TYPE } from "../../io/dns/rdata.js";
import { readTsig, tsigRecord } from "../../io/dns/tsig.js";
import { QUESTION_ADDITIONALS_MAX, QUESTION_BYTES_MAX } from "../../io/limits/dns.js";
import {
  type DataIndex,
  type DnsZoneData,
  findZone,
  indexData,
  type StaleRule,
  sourceOf,
  type ZoneIndex,
} from "./zone.js";

/** UDP responses stay small enough to avoid fragmentation; clients fetch larger ones over TCP. Unit: bytes. */
const UDP_PAYLOAD_MAX = 1232;
const UDP_PAYLOAD_MIN = 512;
const TCP_PAYLOAD_MAX = 65_535;
const CNAME_HOPS_MAX = 8;
const OPTION_EXTENDED_ERROR = 15;
/** Extended errors (RFC 8914 section 4). */
const STALE_ANSWER = 3;
const STALE_NXDOMAIN = 19;

/** The encoded response, with its code for the statistics. */
export interface DnsReply {
  readonly bytes: Buffer;
  readonly rcode: number;
  /** The reason for an unintended SERVFAIL: content that cannot be served. */
  readonly problem: string | null;
  /** The answer may be outdated: send it late, so that resolvers prefer the other witnesses. */
  readonly isDoubtful?: boolean;
}

/** An extended error (RFC 8914), visible in `dig`. */
interface ExtendedError {
  readonly code: number;
  readonly text: string;
}

interface Draft {
  rcode: number;
  authoritative: boolean;
  answers: ResourceRecord[];
  authorities: ResourceRecord[];
  additionals: ResourceRecord[];
  extendedError: ExtendedError | null;
  /** The record that says what is wrong with the request's own signature. */
  signature: ResourceRecord | null;
  problem: string | null;
  /** The canonical names in stale zones from which the answer comes. */
  staleOwners: string[];
}

function draft(rcode: number): Draft {
  return {
    rcode,
    authoritative: false,
    answers: [],
    authorities: [],
    additionals: [],
    extendedError: null,
    signature: null,
    problem: null,
    staleOwners: [],
  };
}

/** Glue records, where we have them, save the client a second query. */
function glue(index: DataIndex, servers: readonly ResourceRecord[]): ResourceRecord[] {
  const found: ResourceRecord[] = [];
  for (const server of servers) {
    const host = readName(server.rdata, 0).name.toLowerCase();
    const zone = findZone(index, host);
    if (zone === null || zone instanceof DnsFormatError) continue;
    for (const type of [TYPE.A, TYPE.AAAA]) found.push(...(zone.sets.get(host)?.get(type) ?? []));
  }
  return found;
}

/** Answers from a zone's records, following CNAMEs through all zones that we have. */
function resolve(index: DataIndex, first: ZoneIndex, question: Question): Draft {
  const result = draft(RCODE.NOERROR);
  result.authoritative = true;
  let zone = first;
  let owner = question.name;
  for (let hop = 0; hop <= CNAME_HOPS_MAX; hop++) {
    const source = sourceOf(zone, owner.toLowerCase());
    const sets = source === null ? undefined : zone.sets.get(source);
    if (source !== null && zone.zone.stale) result.staleOwners.push(source);
    const isChain = question.type !== TYPE.CNAME && question.type !== TYPE.ANY;
    const [cname] = isChain ? (sets?.get(TYPE.CNAME) ?? []) : [];
    if (cname !== undefined) {
      result.answers.push({ ...cname, name: owner });
      owner = readName(cname.rdata, 0).name;
      const next = findZone(index, owner.toLowerCase());
      // Another server is responsible for the rest of the chain.
      if (next === null || next instanceof DnsFormatError || isUnserved(next)) return result;
      zone = next;
      continue;
    }
    const found = question.type === TYPE.ANY ? sets?.values().next().value : sets?.get(question.type);
    if (found !== undefined) {
      result.answers.push(...found.map((record) => ({ ...record, name: owner })));
      if (question.type === TYPE.NS) result.additionals.push(...glue(index, found));
      return result;
    }
    if (source === null) result.rcode = RCODE.NXDOMAIN;
    result.authorities.push(zone.negativeSoa);
    return result;
  }
  return result;
}

function isUnserved(zone: ZoneIndex): boolean {
  return zone.zone.stale && zone.zone.staleness === "servfail";
}

/** Meta types: a query for one is either malformed or unsupported. */
function refuseType(type: number): number | null {
  if (type === TYPE.AXFR || type === TYPE.IXFR) return RCODE.REFUSED;
  if (type === 0 || type === TYPE.OPT || type === TYPE.TSIG || type === TYPE.TKEY) return RCODE.FORMERR;
  // 128 to 254 are query types, not record types (RFC 6895 section 3.1).
  return type >= 128 && type < TYPE.ANY ? RCODE.NOTIMP : null;
}

function answerQuestion(data: DnsZoneData, question: Question): Draft {
  if (question.class !== CLASS.IN) return draft(RCODE.REFUSED);
  const refused = refuseType(question.type);
  if (refused !== null) return draft(refused);
  const index = indexData(data);
  const zone = findZone(index, question.name.toLowerCase());
  if (zone === null) return draft(RCODE.REFUSED);
  if (zone instanceof DnsFormatError) return { ...draft(RCODE.SERVFAIL), problem: zone.message };
  if (isUnserved(zone)) {
    const text = "this witness has lost contact with the leader";
    return { ...draft(RCODE.SERVFAIL), extendedError: { code: 0, text } };
  }
  const result = resolve(index, zone, question);
  if (hasRule(data, result, "withhold")) {
    const text =
      "this witness has lost contact with the leader, and does not hear that the last primary serves";
    return { ...draft(RCODE.SERVFAIL), extendedError: { code: 0, text } };
  }
  if (zone.zone.stale) {
    const code = result.rcode === RCODE.NXDOMAIN ? STALE_NXDOMAIN : STALE_ANSWER;
    result.extendedError = { code, text: "this witness has lost contact with the leader" };
  }
  return result;
}

function hasRule({ staleRuleOf }: DnsZoneData, { staleOwners }: Draft, rule: StaleRule): boolean {
  return staleOwners.some((owner) => staleRuleOf?.(owner) === rule);
}

function extendedErrorOption(extendedError: ExtendedError): Buffer {
  const text = Buffer.from(extendedError.text, "utf8");
  const option = Buffer.alloc(6);
  option.writeUInt16BE(OPTION_EXTENDED_ERROR, 0);
  option.writeUInt16BE(2 + text.length, 2);
  option.writeUInt16BE(extendedError.code, 4);
  return Buffer.concat([option, text]);
}

/** An EDNS query gets an EDNS response, even if it is refused (RFC 6891 section 6.1.1). */
function replyOpt(opt: ResourceRecord, rcode: number): ResourceRecord {
  const dnssecOk = (opt.ttl & 0x8000) !== 0;
  return optRecord({ payloadBytes: UDP_PAYLOAD_MAX, extendedRcode: rcode >> 4, dnssecOk });
}

/** A reply that does not repeat the question, for requests that have none or were not parsed. */
function bare(
  request: { id: number; opcode: number; rd: boolean },
  rcode: number,
  opt?: ResourceRecord,
): DnsReply {
  const message: DnsMessage = {
    ...EMPTY_MESSAGE,
    id: request.id,
    opcode: request.opcode,
    isResponse: true,
    recursionDesired: request.rd,
    rcode,
    additionals: opt === undefined ? [] : [replyOpt(opt, rcode)],
  };
  return { bytes: encodeMessage(message), rcode, problem: null };
}

/** SERVFAIL, for a packet that hit a bug or a missing snapshot: the client tries another server immediately. */
export function servfailDns(packet: Buffer): DnsReply | null {
  const header = peekHeader(packet);
  return header === null || header.isResponse ? null : bare(header, RCODE.SERVFAIL);
}

/** A request signed with a key: we have none, and say so as specified in RFC 8945 section 5.2.1. */
function rejectSignature(signature: ResourceRecord): Draft {
  const tsig = {
    ...readTsig(signature),
    mac: Buffer.alloc(0),
    error: TSIG_ERROR.BADKEY,
    other: Buffer.alloc(0),
  };
  return { ...draft(RCODE.NOTAUTH), signature: tsigRecord(tsig) };
}

/**
 * Makes the reply fit: first by dropping additional records, then by truncating it so that the client retries over TCP.
 */
function fit(reply: DnsMessage, last: readonly ResourceRecord[], maxBytes: number): Buffer {
  const whole = encodeMessage({ ...reply, additionals: [...reply.additionals, ...last] });
  if (whole.length <= maxBytes) return whole;
  if (reply.additionals.length > 0) {
    const withoutExtra = encodeMessage({ ...reply, additionals: last });
    if (withoutExtra.length <= maxBytes) return withoutExtra;
  }
  const additionals = last.filter((record) => record.type === TYPE.OPT);
  return encodeMessage({ ...reply, truncated: true, answers: [], authorities: [], additionals });
}

/**
 * True when the header declares more than any query contains. One authority record is allowed: it is the SOA of a zone
 * transfer request (RFC 1995 section 3), which is refused explicitly.
 */
function isOversized(header: DnsHeader, length: number): boolean {
  return (
    length > QUESTION_BYTES_MAX ||
    header.questions > 1 ||
    header.answers > 0 ||
    header.authorities > 1 ||
    header.additionals > QUESTION_ADDITIONALS_MAX
  );
}

/**
 * Answers one packet from a snapshot, or returns null if it must not be answered. No input makes it throw, and the
 * response fits the transport. "cut" is UDP with forced truncation, so that the client retries over TCP.
 */
export function answerDns(
  packet: Buffer,
  data: DnsZoneData,
  transport: "udp" | "tcp" | "cut",
): DnsReply | null {
  const header = peekHeader(packet);
  if (header === null || header.isResponse) return null;
  const isQuery = header.opcode === OPCODE.QUERY;
  const refused = isQuery ? RCODE.FORMERR : RCODE.NOTIMP;
  if (isOversized(header, packet.length)) return bare(header, refused);
  let request: DecodedMessage;
  let rejected: Draft | null = null;
  try {
    request = decodeMessage(packet);
    const last = request.additionals.at(-1);
    if (last?.type === TYPE.TSIG) rejected = rejectSignature(last);
  } catch (error) {
    if (!(error instanceof DnsFormatError)) throw error;
    return bare(header, refused);
  }
  const opts = request.additionals.filter((record) => record.type === TYPE.OPT);
  const [question] = request.questions;
  const [opt] = opts;
  const isTransfer = question?.type === TYPE.IXFR;
  if (
    !isQuery ||
    question === undefined ||
    (request.authorities.length > 0 && !isTransfer) ||
    opts.length > 1 ||
    (opt?.name ?? ".") !== "."
  )
    return bare(header, refused, opt);
  const isOldEdns = opt === undefined || ((opt.ttl >>> 16) & 0xff) === 0;
  const result = rejected ?? (isOldEdns ? answerQuestion(data, question) : draft(RCODE.BADVERS));
  const reply: DnsMessage = {
    ...EMPTY_MESSAGE,
    id: request.id,
    isResponse: true,
    authoritative: result.authoritative,
    recursionDesired: request.recursionDesired,
    checkingDisabled: request.checkingDisabled,
    rcode: result.rcode & 0xf,
    questions: [question],
    answers: result.answers,
    authorities: result.authorities,
    additionals: result.additionals,
  };
  const last: ResourceRecord[] = [];
  if (opt !== undefined) {
    const record = replyOpt(opt, result.rcode);
    last.push(
      result.extendedError === null
        ? record
        : { ...record, rdata: extendedErrorOption(result.extendedError) },
    );
  }
  // The signature comes last (RFC 8945 section 5.1).
  if (result.signature !== null) last.push(result.signature);
  const asked = opt === undefined ? UDP_PAYLOAD_MIN : Math.max(UDP_PAYLOAD_MIN, opt.class);
  const maxBytes = { tcp: TCP_PAYLOAD_MAX, udp: Math.min(asked, UDP_PAYLOAD_MAX), cut: 0 }[transport];
  return {
    bytes: fit(reply, last, maxBytes),
    rcode: result.rcode,
    problem: result.problem,
    ...(hasRule(data, result, "delay") && { isDoubtful: true }),
  };
}
