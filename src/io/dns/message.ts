/**
 * DNS messages to bytes and back (RFC 1035 section 4, update sections of RFC 2136).
 *
 * Why our own and not the npm codec `dns-packet`: a message here must survive byte for byte. A signature covers the
 * bytes of an answer up to the TSIG record, so the reader must tell where that record starts; an update needs the
 * classes NONE and ANY; names are bytes, not UTF-8; answers over UDP need compression. The library has none of the
 * four. It is the oracle of the tests instead.
 *
 * A decoded record holds its data uncompressed, so it can be moved into another message. Whatever bytes come in,
 * decoding returns a message or throws `DnsFormatError`; bytes after the last record are an error too. The data of the
 * types that other modules read (addresses, names, TXT, SOA) is validated here, where the sender is known. The work is
 * linear in the length of the message.
 */
import { MESSAGE_RECORDS_MAX } from "../limits/dns.js";
import { DnsFormatError } from "./error.js";
import { copyName, type KnownNames, nameToWire, readName } from "./name.js";
import { CLASS, TYPE, txtBytes } from "./rdata.js";

/** Kinds of request (RFC 1035, 1996, 2136). */
export const OPCODE = { QUERY: 0, NOTIFY: 4, UPDATE: 5 } as const;

/** A question; in an update the zone. */
export interface Question {
  readonly name: string;
  readonly type: number;
  readonly class: number;
}

/** A record. `ttl` in seconds; `rdata` uncompressed. For OPT, `class` and `ttl` hold what RFC 6891 puts there. */
export interface ResourceRecord {
  readonly name: string;
  readonly type: number;
  readonly class: number;
  readonly ttl: number;
  readonly rdata: Buffer;
}

/** A message; in an update the sections are zone, prerequisites, updates and additional data. */
export interface DnsMessage {
  readonly id: number;
  readonly isResponse: boolean;
  readonly opcode: number;
  readonly authoritative: boolean;
  readonly truncated: boolean;
  readonly recursionDesired: boolean;
  readonly recursionAvailable: boolean;
  readonly checkingDisabled: boolean;
  /** The four bits of the header; see `fullRcode` for the rest. */
  readonly rcode: number;
  readonly questions: readonly Question[];
  readonly answers: readonly ResourceRecord[];
  readonly authorities: readonly ResourceRecord[];
  readonly additionals: readonly ResourceRecord[];
}

/** A decoded message and where its last record starts: a signature covers the bytes before it. */
export interface DecodedMessage extends DnsMessage {
  readonly lastRecordOffset: number;
}

/** The fields of a message that a caller need not repeat. */
export const EMPTY_MESSAGE: DnsMessage = {
  id: 0,
  isResponse: false,
  opcode: OPCODE.QUERY,
  authoritative: false,
  truncated: false,
  recursionDesired: false,
  recursionAvailable: false,
  checkingDisabled: false,
  rcode: 0,
  questions: [],
  answers: [],
  authorities: [],
  additionals: [],
};

/** Maximum number of trailing labels that a compression pointer may share. */
const SHARED_LABELS_MAX = 8;

/** Appends to a message and remembers where a name can be pointed to. */
class Writer {
  #buffer = Buffer.allocUnsafe(512);
  #length = 0;
  readonly #offsets = new Map<string, number>();

  /** Reserves `count` bytes and returns their offset. */
  #take(count: number): number {
    const at = this.#length;
    this.#length += count;
    if (this.#length > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(2 * this.#length);
      this.#buffer.copy(larger, 0, 0, at);
      this.#buffer = larger;
    }
    return at;
  }

  bytes(part: Buffer): void {
    const at = this.#take(part.length);
    part.copy(this.#buffer, at);
  }

  u16(value: number): void {
    const at = this.#take(2);
    this.#buffer.writeUInt16BE(value, at);
  }

  u32(value: number): void {
    const at = this.#take(4);
    this.#buffer.writeUInt32BE(value, at);
  }

  /**
   * A name in wire form. Case matters: a pointer to a different spelling would change the question. Bytes that are not
   * a valid name are written as they are.
   */
  name(wire: Buffer): void {
    const start = this.#length;
    const labels: number[] = [];
    let end = 0;
    for (; end < wire.length && wire[end] !== 0; end += 1 + (wire[end] ?? 0)) labels.push(end);
    if (end !== wire.length - 1) return this.bytes(wire);
    for (const [place, at] of labels.entries()) {
      // Names of a zone share the whole or its last labels; a hundred suffixes of one name would only cost time.
      if (place > 0 && labels.length - place > SHARED_LABELS_MAX) continue;
      const suffix = wire.toString("latin1", at);
      const known = this.#offsets.get(suffix);
      if (known !== undefined) {
        this.bytes(wire.subarray(0, at));
        this.u16(0xc000 | known);
        return;
      }
      if (start + at < 0x4000) this.#offsets.set(suffix, start + at);
    }
    this.bytes(wire);
  }

  record(record: ResourceRecord): void {
    this.name(nameToWire(record.name));
    this.u16(record.type);
    this.u16(record.class);
    this.u32(record.ttl);
    const at = this.#take(2);
    this.#rdata(record);
    // The length is known only after the names inside were compressed.
    this.#buffer.writeUInt16BE(this.#length - at - 2, at);
  }

  #rdata({ type, rdata }: ResourceRecord): void {
    // An update deletes a set by a record without data, whatever its type.
    if (rdata.length > 0 && (type === TYPE.NS || type === TYPE.CNAME)) {
      this.name(rdata);
    } else if (rdata.length > 0 && type === TYPE.SOA) {
      const { next: middle } = readName(rdata, 0);
      const { next: end } = readName(rdata, middle);
      this.name(rdata.subarray(0, middle));
      this.name(rdata.subarray(middle, end));
      this.bytes(rdata.subarray(end));
    } else {
      this.bytes(rdata);
    }
  }

  finish(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }
}

/** The bytes of a message. Throws `DnsFormatError` for a name that cannot be written. */
export function encodeMessage(message: DnsMessage): Buffer {
  const writer = new Writer();
  let flags = (message.opcode & 0xf) << 11;
  if (message.isResponse) flags |= 0x8000;
  if (message.authoritative) flags |= 0x0400;
  if (message.truncated) flags |= 0x0200;
  if (message.recursionDesired) flags |= 0x0100;
  if (message.recursionAvailable) flags |= 0x0080;
  if (message.checkingDisabled) flags |= 0x0010;
  flags |= message.rcode & 0xf;
  const { questions, answers, authorities, additionals } = message;
  writer.u16(message.id);
  writer.u16(flags);
  for (const section of [questions, answers, authorities, additionals]) writer.u16(section.length);
  for (const question of questions) {
    writer.name(nameToWire(question.name));
    writer.u16(question.type);
    writer.u16(question.class);
  }
  for (const section of [answers, authorities, additionals]) {
    for (const record of section) writer.record(record);
  }
  return writer.finish();
}

/** What the first twelve bytes say, even when the rest is garbage. */
export interface DnsHeader {
  readonly id: number;
  readonly isResponse: boolean;
  readonly opcode: number;
  readonly rd: boolean;
  /** How many questions and records the header declares. */
  readonly questions: number;
  readonly answers: number;
  readonly authorities: number;
  readonly additionals: number;
}

/** Reads the header of whatever came in; null when it is shorter than one. */
export function peekHeader(bytes: Buffer): DnsHeader | null {
  if (bytes.length < 12) return null;
  const flags = bytes.readUInt16BE(2);
  return {
    id: bytes.readUInt16BE(0),
    isResponse: (flags & 0x8000) !== 0,
    opcode: (flags >> 11) & 0xf,
    rd: (flags & 0x0100) !== 0,
    questions: bytes.readUInt16BE(4),
    answers: bytes.readUInt16BE(6),
    authorities: bytes.readUInt16BE(8),
    additionals: bytes.readUInt16BE(10),
  };
}

/** The location of a record's data: from `start` to `end` in a message whose names are `known`. */
interface Span {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
  readonly known: KnownNames;
}

/** Uncompressed data of a record. Throws `DnsFormatError` for data that is invalid for the type. */
function readRdata(type: number, recordClass: number, { bytes, start, end, known }: Span): Buffer {
  const rest = (from: number): Buffer => Buffer.from(bytes.subarray(from, end));
  const nameAt = (from: number): { wire: Buffer; next: number } => {
    const { next } = readName(bytes, from, known);
    if (next > end) throw new DnsFormatError(`a name inside a ${type} record runs past the record`);
    return { wire: copyName(bytes, from), next };
  };
  // An update names a set, or its absence, by a record without data (RFC 2136 section 2.4 and 2.5).
  if (start === end && (recordClass === CLASS.ANY || recordClass === CLASS.NONE)) return Buffer.alloc(0);
  switch (type) {
    case TYPE.A:
    case TYPE.AAAA: {
      const length = type === TYPE.A ? 4 : 16;
      // In classes other than IN an address has a different form (RFC 1035 section 3.4.1).
      if (recordClass === CLASS.IN && end - start !== length)
        throw new DnsFormatError(`an address of ${end - start} bytes instead of ${length}`);
      return rest(start);
    }
    case TYPE.TXT: {
      const data = rest(start);
      if (data.length === 0) throw new DnsFormatError("a TXT record without a string");
      txtBytes(data);
      return data;
    }
    case TYPE.NS:
    case TYPE.CNAME:
    case TYPE.PTR:
    case TYPE.DNAME: {
      const { wire, next } = nameAt(start);
      if (next !== end) throw new DnsFormatError("a record of one name has bytes after the name");
      return wire;
    }
    case TYPE.SOA: {
      const mname = nameAt(start);
      const rname = nameAt(mname.next);
      if (rname.next + 20 !== end) throw new DnsFormatError("an SOA record has a wrong length");
      return Buffer.concat([mname.wire, rname.wire, rest(rname.next)]);
    }
    case TYPE.MX: {
      if (start + 2 > end) throw new DnsFormatError("an MX record is too short");
      const exchange = nameAt(start + 2);
      if (exchange.next !== end) throw new DnsFormatError("an MX record has bytes after its name");
      return Buffer.concat([bytes.subarray(start, start + 2), exchange.wire]);
    }
    default:
      return rest(start);
  }
}

/** Reads a message. Throws `DnsFormatError` for anything that is not exactly one message. */
export function decodeMessage(bytes: Buffer): DecodedMessage {
  const header = peekHeader(bytes);
  if (header === null) throw new DnsFormatError(`${bytes.length} bytes are too few for a header`);
  const count = header.questions + header.answers + header.authorities + header.additionals;
  if (count > MESSAGE_RECORDS_MAX)
    throw new DnsFormatError(`it declares ${count} records, at most ${MESSAGE_RECORDS_MAX} are read`);
  const flags = bytes.readUInt16BE(2);
  const known: KnownNames = new Map();
  let at = 12;
  let lastRecordOffset = -1;
  const questions: Question[] = [];
  for (let left = header.questions; left > 0; left--) {
    const { name, next } = readName(bytes, at, known);
    if (next + 4 > bytes.length) throw new DnsFormatError("a question runs past the end");
    questions.push({ name, type: bytes.readUInt16BE(next), class: bytes.readUInt16BE(next + 2) });
    at = next + 4;
  }
  const section = (count: number): ResourceRecord[] => {
    const records: ResourceRecord[] = [];
    for (let left = count; left > 0; left--) {
      lastRecordOffset = at;
      const { name, next } = readName(bytes, at, known);
      if (next + 10 > bytes.length) throw new DnsFormatError("a record runs past the end");
      const type = bytes.readUInt16BE(next);
      const recordClass = bytes.readUInt16BE(next + 2);
      const start = next + 10;
      const end = start + bytes.readUInt16BE(next + 8);
      if (end > bytes.length) throw new DnsFormatError("the data of a record runs past the end");
      records.push({
        name,
        type,
        class: recordClass,
        ttl: bytes.readUInt32BE(next + 4),
        rdata: readRdata(type, recordClass, { bytes, start, end, known }),
      });
      at = end;
    }
    return records;
  };
  const answers = section(header.answers);
  const authorities = section(header.authorities);
  const additionals = section(header.additionals);
  if (at !== bytes.length) throw new DnsFormatError(`${bytes.length - at} bytes follow the last record`);
  return {
    id: header.id,
    isResponse: header.isResponse,
    opcode: header.opcode,
    authoritative: (flags & 0x0400) !== 0,
    truncated: (flags & 0x0200) !== 0,
    recursionDesired: header.rd,
    recursionAvailable: (flags & 0x0080) !== 0,
    checkingDisabled: (flags & 0x0010) !== 0,
    rcode: flags & 0xf,
    questions,
    answers,
    authorities,
    additionals,
    lastRecordOffset,
  };
}

/** An OPT record (RFC 6891). `payloadBytes` is what the sender can take over UDP. */
export function optRecord(fields: {
  readonly payloadBytes: number;
  readonly extendedRcode?: number;
  readonly version?: number;
  readonly dnssecOk?: boolean;
}): ResourceRecord {
  const ttl =
    (((fields.extendedRcode ?? 0) & 0xff) * 0x1000000 +
      ((fields.version ?? 0) & 0xff) * 0x10000 +
      (fields.dnssecOk === true ? 0x8000 : 0)) >>>
    0;
  return { name: ".", type: TYPE.OPT, class: fields.payloadBytes, ttl, rdata: Buffer.alloc(0) };
}

/** The answer code with the upper eight bits that OPT may carry. */
export function fullRcode(message: DnsMessage): number {
  const opt = message.additionals.find((record) => record.type === TYPE.OPT);
  return opt === undefined ? message.rcode : ((opt.ttl >>> 24) << 4) | message.rcode;
}
