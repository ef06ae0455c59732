/**
 * One request and its verified answer: id, signature, question and response code are checked.
 *
 * `ask` returns an answer that matches the request and, if a key is in use, is signed with it over exactly these bytes
 * and this request. An unsigned refusal is passed on as a refusal (many servers cannot or do not sign them); an
 * unsigned success is never trusted.
 */

import { DnsError, DnsFormatError } from "../dns/error.js";
import {
  type DecodedMessage,
  type DnsMessage,
  decodeMessage,
  encodeMessage,
  fullRcode,
} from "../dns/message.js";
import { canonicalName } from "../dns/name.js";
import { explainRcode, explainTsigError, RCODE, type RcodeInfo } from "../dns/rcode.js";
import { TYPE } from "../dns/rdata.js";
import { signMessage, type TsigKey, type TsigVerdict, verifyAnswer } from "../dns/tsig.js";
import type { Deadline } from "../net/deadline.js";
import type { Channel, IsAuthentic } from "./channel.js";

/** The largest message that TCP can carry, less room for a signature, whose two names may be long. Unit: bytes. */
const REQUEST_BYTES_MAX = 65_535 - 700;

/** What an exchange needs besides the request. */
export interface AskContext {
  readonly channel: Channel;
  /** Signs the request, and demands a signed answer; null for none. */
  readonly key: TsigKey | null;
  /** Wall clock for signatures, in milliseconds since 1970. */
  readonly wallClockMs: () => number;
  readonly deadline: Deadline;
  readonly signal: AbortSignal;
}

/** A `DnsError` for an answer code; `maybeDone` is true only for SERVFAIL, which forwarders return on a timeout. */
function rcodeError(info: RcodeInfo, server: string, note: string): DnsError {
  const message = `name server ${server} answered ${info.mnemonic}${note}: ${info.meaning}; ${info.remedy}`;
  return new DnsError(info.code, message, {
    maybeDone: info.code === "dns_servfail",
    retriable: info.retriable,
  });
}

function utc(seconds: number): string {
  const date = new Date(seconds * 1000);
  return Number.isNaN(date.getTime()) ? `${seconds} s` : date.toISOString().replace(".000Z", "Z");
}

function clockError(verdict: TsigVerdict & { kind: "bad_time" }, server: string): DnsError {
  const info = explainTsigError(18);
  const skew = verdict.ourTime - verdict.serverTime;
  const message =
    `name server ${server}: BADTIME: ${info.meaning}: it is ${utc(verdict.ourTime)} here and ` +
    `${utc(verdict.serverTime)} there, this witness is ${Math.abs(skew)} s ${skew > 0 ? "ahead" : "behind"}; ${info.remedy}`;
  return new DnsError(info.code, message, { maybeDone: verdict.detectedBy === "us", retriable: true });
}

/** The error for a verdict other than "authentic"; null for an unsigned refusal, which is accepted as it is. */
function signatureError(
  verdict: TsigVerdict,
  server: string,
  key: TsigKey,
  isRefusal: boolean,
): DnsError | null {
  switch (verdict.kind) {
    case "authentic":
      return null;
    case "bad_time":
      return clockError(verdict, server);
    case "rejected":
      return rcodeError(explainTsigError(verdict.error), server, ` for key "${key.name}" (${key.algorithm})`);
    case "unsigned":
      if (isRefusal) return null;
      return new DnsError(
        "dns_unsigned_answer",
        `name server ${server} did not sign its answer to a request signed with key "${key.name}", so the answer was ignored; ` +
          "check that the address is the name server itself and not a proxy that drops signatures",
        { maybeDone: true, retriable: false },
      );
    case "forged":
      return new DnsError(
        "dns_answer_not_authentic",
        `the answer of name server ${server} is not authentic (${verdict.reason}), so it was ignored; ` +
          "something on the path changes DNS messages, or another server answers in its place",
        { maybeDone: true, retriable: true },
      );
  }
}

/**
 * Adjusts the error for a request sent in several copies: another copy may still succeed where this one was refused.
 */
function withCopies(error: DnsError, copies: number): DnsError {
  return copies > 1 ? error.about({ maybeDone: true, copies }) : error;
}

/** An answer that passed verification. */
export interface VerifiedAnswer extends DecodedMessage {
  /** Set if the request was signed with this key but the answer is unsigned: a refusal, possibly of the key. */
  readonly unconfirmedKey: string | null;
  /** How many copies of the request were sent; it answers one of them. */
  readonly copies: number;
}

/** Retriable: the answer was damaged or forged in transit, or the server is broken, and the next one may be good. */
function malformed(server: string, what: string, cause?: unknown): DnsError {
  return new DnsError("dns_malformed", `the answer of name server ${server} cannot be read: ${what}`, {
    maybeDone: true,
    retriable: true,
    cause,
  });
}

/**
 * Sends a request (its id is chosen here) and returns the verified answer, whatever its response code. Throws
 * `DnsError`, and `DnsFormatError` for a request that does not fit in a message.
 */
export async function ask(request: DnsMessage, context: AskContext): Promise<VerifiedAnswer> {
  const { channel, key } = context;
  const plain = encodeMessage({ ...request, id: channel.nextId() });
  if (plain.length > REQUEST_BYTES_MAX)
    throw new DnsFormatError(
      `the request takes ${plain.length} bytes, but a DNS message has room for ${REQUEST_BYTES_MAX}: split the group into smaller ones`,
    );
  const nowSeconds = (): number => Math.floor(context.wallClockMs() / 1000);
  const signed = key === null ? null : { ...signMessage(plain, key, { timeSeconds: nowSeconds() }), key };
  const isAuthentic: IsAuthentic | null =
    signed === null ? null : (bytes) => isFrom(bytes, signed, nowSeconds());
  const { bytes, copies } = await channel.exchange(
    signed?.bytes ?? plain,
    context.deadline,
    context.signal,
    isAuthentic,
  );
  try {
    const answer = verifyReply(request, bytes, signed, channel.server.text, nowSeconds());
    const isSigned = answer.additionals.some(({ type }) => type === TYPE.TSIG);
    return { ...answer, copies, unconfirmedKey: isSigned ? null : (key?.name ?? null) };
  } catch (error) {
    throw error instanceof DnsError ? withCopies(error, copies) : error;
  }
}

/** A signed request: what its answer is checked with. */
interface Signed {
  readonly key: TsigKey;
  readonly mac: Buffer;
}

function isFrom(bytes: Buffer, { key, mac }: Signed, nowSeconds: number): boolean {
  try {
    return verifyAnswer(bytes, key, mac, nowSeconds).kind === "authentic";
  } catch (error) {
    if (error instanceof DnsFormatError) return false;
    throw error;
  }
}

/** The answer, if it belongs to the request and can be trusted. Throws `DnsError`. */
function verifyReply(
  request: DnsMessage,
  bytes: Buffer,
  signed: Signed | null,
  server: string,
  nowSeconds: number,
): DecodedMessage {
  let answer: DecodedMessage;
  let verdict: TsigVerdict | null = null;
  try {
    answer = decodeMessage(bytes);
    if (signed !== null) verdict = verifyAnswer(bytes, signed.key, signed.mac, nowSeconds, answer);
  } catch (error) {
    if (error instanceof DnsFormatError) throw malformed(server, error.message, error);
    throw error;
  }
  const isRefusal = answer.rcode !== RCODE.NOERROR && answer.rcode !== RCODE.NXDOMAIN;
  if (signed !== null && verdict !== null) {
    const error = signatureError(verdict, server, signed.key, isRefusal);
    if (error !== null) throw error;
  }
  const [asked] = request.questions;
  const [echoed] = answer.questions;
  const isSame =
    asked !== undefined &&
    echoed !== undefined &&
    asked.type === echoed.type &&
    asked.class === echoed.class &&
    canonicalName(asked.name) === canonicalName(echoed.name);
  // RFC 2136 section 3.8 lets a server leave the sections of an update's answer empty.
  if (!answer.isResponse || answer.opcode !== request.opcode || (echoed !== undefined && !isSame))
    throw malformed(server, "it answers a different question");
  return answer;
}

/** The error of an answer whose code is not among `accepted`, or null. */
export function refusal(
  answer: VerifiedAnswer,
  server: string,
  accepted: readonly number[],
): DnsError | null {
  const rcode = fullRcode(answer);
  if (accepted.includes(rcode)) return null;
  const info = explainRcode(rcode);
  const isOfKey = answer.unconfirmedKey !== null && (rcode === RCODE.NOTAUTH || rcode === RCODE.REFUSED);
  const remedy = `${info.remedy}; or (PowerDNS gives the same answer in these cases) key "${answer.unconfirmedKey}" has another name, secret or algorithm there, or the clocks differ by more than 5 minutes`;
  return withCopies(rcodeError(isOfKey ? { ...info, remedy } : info, server, ""), answer.copies);
}
