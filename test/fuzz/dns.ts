/** What name servers, resolvers and those who ask ours send: packets, and the addresses under which they are found. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import fc from "fast-check";
import { DnsError, DnsFormatError } from "../../src/io/dns/error.js";
import { type DnsMessage, decodeMessage, encodeMessage, OPCODE } from "../../src/io/dns/message.js";
import { canonicalName, nameToWire, normalName, readName } from "../../src/io/dns/name.js";
import { encodeValue, type RecordType, rdataKey, showValue, TYPE, txtRdata } from "../../src/io/dns/rdata.js";
import { signMessage, type TsigKey, verifyAnswer } from "../../src/io/dns/tsig.js";
import { endpoint, parseEndpoint } from "../../src/io/dns-client/endpoint.js";
import { change, sendUpdate } from "../../src/io/dns-client/update.js";
import { Deadline } from "../../src/io/net/deadline.js";
import { routeDns } from "../../src/kinds/routes/rfc2136/update.js";
import { verifyDns } from "../../src/kinds/routes/zone/verify.js";
import { answerDns } from "../../src/witness/name-server/answer.js";
import type { DnsZoneData } from "../../src/witness/name-server/zone.js";
import { message, plainName, wildName, wildRecord } from "../io/dns/arbitrary.js";
import { anyBytes, anyText, type Change, damage, run, someChanges } from "./damage.js";
import { reader, thrown } from "./reader.js";

const isMalformed = thrown(DnsFormatError);
const opcode = fc.constantFrom<number>(OPCODE.QUERY, OPCODE.UPDATE);
const packet = message(fc.oneof(plainName, wildName), wildRecord, opcode).map(encodeMessage);

/** A header with those counts: questions, answers, authorities, additional records. */
function header(...counts: readonly number[]): Buffer {
  const bytes = Buffer.alloc(12);
  counts.forEach((count, at) => void bytes.writeUInt16BE(count, 4 + at * 2));
  return bytes;
}

/** The longest name, of the shortest labels, asked for. */
const LONG_QUESTION = Buffer.concat([
  Buffer.from(run("\x01\x07", 254), "latin1"),
  Buffer.from([0, 0, 1, 0, 1]),
]);

/** Records of that kind behind a long question, until the packet is full. */
function fullOf(record: Buffer, section: 1 | 2 | 3): (size: number) => Buffer {
  return (size) => {
    const count = Math.max(0, Math.floor((size - 12 - LONG_QUESTION.length) / record.length));
    const counts = [1, 0, 0, 0];
    counts[section] = count;
    return Buffer.concat([header(...counts), LONG_QUESTION, ...Array<Buffer>(count).fill(record)]);
  };
}

/** An NS record whose owner and data point at the question. */
const POINTING = Buffer.from([0xc0, 12, 0, 2, 0, 1, 0, 0, 0, 0, 0, 2, 0xc0, 12]);
/** An empty record of the root. */
const SMALL = Buffer.from([0, 0xff, 0xfa, 0, 1, 0, 0, 0, 0, 0, 0]);

/** Each name is one label and a pointer at the one before. */
function chained(size: number): Buffer {
  const parts: Buffer[] = [header(0, 0, 0, 0), Buffer.from([1, 7, 0])];
  let [at, length] = [12, 15];
  let count = 0;
  while (length + 17 <= Math.min(size, 0x3fff)) {
    const owner = Buffer.from([1, 7, 0xc0 | (at >> 8), at & 0xff]);
    parts.push(owner, Buffer.from([0, 1, 0, 1, 0, 0, 0, 0, 0, 0]));
    at = length;
    length += 14;
    count++;
  }
  // The first name stands where a question would: make it one.
  const [head = Buffer.alloc(12), first = Buffer.alloc(0), ...records] = parts;
  header(1, count).copy(head);
  return Buffer.concat([head, first, Buffer.from([0, 1, 0, 1]), ...records]);
}

const worstPackets = {
  "pointers at a long name": fullOf(POINTING, 1),
  "pointers in additional records": fullOf(POINTING, 3),
  "empty records": fullOf(SMALL, 2),
  "names that hang on each other": chained,
};

const zones: DnsZoneData = {
  zones: [
    {
      name: "gtm.example.com",
      soa: {
        mname: "ns1.gtm.example.com",
        rname: "hostmaster.example.com",
        refreshSeconds: 3600,
        retrySeconds: 600,
        expireSeconds: 86_400,
        minimumSeconds: 5,
        ttlSeconds: 5,
      },
      serial: 1,
      ns: ["ns1.gtm.example.com"],
      stale: false,
      staleness: "stale",
      records: [
        { name: "ns1.gtm.example.com", type: "A", values: ["192.0.2.1"], ttlSeconds: 5 },
        { name: "a.gtm.example.com", type: "CNAME", values: ["b.gtm.example.com"], ttlSeconds: 5 },
        { name: "b.gtm.example.com", type: "CNAME", values: ["a.gtm.example.com"], ttlSeconds: 5 },
        { name: "t.gtm.example.com", type: "TXT", values: ["x".repeat(3000)], ttlSeconds: 5 },
      ],
    },
  ],
};
const ourName = fc.constantFrom(
  ...["ns1.", "a.", "t.", "none.", ""].map((label) => `${label}gtm.example.com`),
);
const question = message(fc.oneof(ourName, wildName), wildRecord)
  .map((made) => ({ ...made, isResponse: false, answers: [], authorities: [] }))
  .map(encodeMessage);

/** The rules for an answer of ours, by transport: its size, and that it belongs to the packet. */
function isAnswerTo(reply: ReturnType<typeof answerDns>, packet: Buffer, bytesMax: number): void {
  if (reply === null) return;
  const answer = decodeMessage(reply.bytes);
  assert.ok(answer.isResponse && answer.id === packet.readUInt16BE(0));
  assert.ok(reply.bytes.length <= bytesMax, `an answer of ${reply.bytes.length} bytes`);
}

const key: TsigKey = { name: "pointsman", algorithm: "hmac-sha256", secret: Buffer.alloc(32, 7) };
const SIGNED_AT = 1_700_000_000;
const REQUEST_MAC = Buffer.alloc(32, 9);
const signed = message(plainName, wildRecord).map((answer) => {
  const bytes = encodeMessage({ ...answer, isResponse: true });
  return signMessage(bytes, key, { timeSeconds: SIGNED_AT, requestMac: REQUEST_MAC }).bytes;
});
/** What was signed and what came of it on the way. */
const signedAndSent = signed.chain((honest) =>
  fc.record({ honest: fc.constant(honest), sent: anyBytes(fc.constant(honest)) }),
);

/** Sends an update to a server that gives this answer, whatever it was asked. */
async function update({ answer, isSigned }: { answer: Buffer; isSigned: boolean }): Promise<void> {
  const changes = change.add("www.example.com", TYPE.A, 5, [Buffer.from([192, 0, 2, 1])]);
  await sendUpdate(
    { zone: "example.com", prerequisites: [], changes },
    {
      channel: {
        server: endpoint("192.0.2.53", 53),
        nextId: () => 7,
        exchange: async () => ({ bytes: answer, copies: 1 }),
        close: () => {},
      },
      key: isSigned ? key : null,
      wallClockMs: () => SIGNED_AT * 1000,
      deadline: Deadline.in(1000),
      signal: new AbortController().signal,
    },
  );
}

/** What a name server says of a name: the ordered data, and data that are none. */
interface Told {
  readonly records: readonly { readonly type: number; readonly rdata: Buffer }[];
  readonly changes: readonly Change[];
}
const told: fc.Arbitrary<Told> = fc.record({
  records: fc.array(
    fc.record({
      type: fc.constantFrom<number>(TYPE.TXT, TYPE.A, TYPE.AAAA, TYPE.CNAME, TYPE.SOA),
      rdata: fc.oneof(
        fc.constantFrom(txtRdata("ok"), txtRdata("epoch=3 site=a group=shop"), Buffer.from([9, 1])),
        fc.uint8Array({ maxLength: 20 }).map((bytes) => Buffer.from(bytes)),
      ),
    }),
    { maxLength: 3 },
  ),
  changes: fc.oneof(fc.constant([]), someChanges(1)),
});
const SOUND: Told = { records: [{ type: TYPE.TXT, rdata: txtRdata("ok") }], changes: [] };

/** A name server on this machine that says that of every name that it is asked for. */
class OddServer {
  told: Told = SOUND;
  readonly #socket = createSocket("udp4");
  readonly #address: Promise<string>;

  constructor() {
    this.#socket.on("message", (packet, { port, address: from }) =>
      this.#socket.send(this.#answer(packet), port, from),
    );
    this.#address = new Promise((resolve) =>
      this.#socket.bind(0, "127.0.0.1", () => resolve(`127.0.0.1:${this.#socket.address().port}`)),
    );
  }

  say(what: Told): Promise<string> {
    this.told = what;
    return this.#address;
  }

  #answer(packet: Buffer): Buffer {
    const { lastRecordOffset: _, ...query } = decodeMessage(packet);
    const asked = query.questions[0];
    const answers = this.told.records
      .filter(({ type }) => type === asked?.type || type === TYPE.CNAME)
      .map((record) => ({ name: asked?.name ?? ".", class: 1, ttl: 5, ...record }));
    let bytes: Buffer;
    try {
      bytes = encodeMessage({
        ...query,
        isResponse: true,
        authoritative: true,
        answers,
        authorities: [],
        additionals: [],
      });
    } catch {
      // A name that cannot be written: nothing is said.
      return Buffer.alloc(0);
    }
    return Buffer.concat([bytes.subarray(0, 12), damage(bytes.subarray(12), this.told.changes)]);
  }
}
let servers: readonly [OddServer, OddServer] | null = null;

/** Verifies a record at two servers, one of which says odd things. */
async function verify(odd: Told) {
  servers ??= [new OddServer(), new OddServer()];
  const authoritative = [await servers[0].say(SOUND), await servers[1].say(odd)];
  const records = [{ name: "www.example.com", type: "TXT" as const, values: ["ok"] }];
  const request = { zone: "example.com", servers: [], authoritative, resolvers: [], records, timeoutMs: 150 };
  return verifyDns(request, new AbortController().signal);
}

/** Moves a record at a server that says odd things. */
async function route(odd: Told) {
  servers ??= [new OddServer(), new OddServer()];
  const records = [{ name: "www.example.com", type: "TXT" as const, values: ["ok"] }];
  const request = {
    group: "shop",
    epoch: 4,
    site: "b",
    zone: "example.com",
    servers: [await servers[0].say(odd)],
    key: null,
    ttlSeconds: 5,
    records,
    knownValues: [{ site: "b", records }],
    timeoutMs: 150,
  };
  return routeDns(request, new AbortController().signal, { transport: "udp" });
}

/** What a name server answers wrongly is its own fault, and neither the caller's nor a bug. */
function isLaidAtServer({ kind, code }: { readonly kind: string; readonly code: string }): void {
  assert.ok(kind === "done" || !["dns_invalid_request", "internal"].includes(code), code);
}

const recordText = fc.oneof(
  fc.tuple(fc.constant<RecordType>("A"), fc.ipV4()),
  fc.tuple(fc.constant<RecordType>("AAAA"), fc.ipV6()),
  fc.tuple(fc.constant<RecordType>("CNAME"), plainName),
  fc.tuple(fc.constant<RecordType>("TXT"), fc.string({ maxLength: 600, unit: "binary" })),
);
const valueText = recordText.chain(([type, text]) =>
  fc.record({
    type: fc.constant(type),
    text: anyText(fc.constant(text), [":", "::", ".", "0000", "ffff", "255"]),
  }),
);

const address = fc.oneof(
  fc.ipV4(),
  fc.ipV6(),
  fc.ipV6().map((ip) => `[${ip}]:53`),
  plainName,
);

/** Bytes with a few honest names among them, and where to read one. */
const nameInBytes = fc.record({
  bytes: anyBytes(
    fc.tuple(wildName, plainName).map((names) => Buffer.concat(names.map((name) => nameToWire(name)))),
  ),
  at: fc.nat(80),
});

export const readers = [
  reader({
    name: "DNS messages",
    inputs: anyBytes(packet),
    call: decodeMessage,
    refuses: isMalformed,
    holds: ({ lastRecordOffset, ...message }) => {
      assert.ok(lastRecordOffset >= -1);
      const again: Partial<DnsMessage> & { lastRecordOffset?: number } = decodeMessage(
        encodeMessage(message),
      );
      delete again.lastRecordOffset;
      assert.deepEqual(again, message);
    },
    worst: worstPackets,
  }),
  reader({
    name: "embedded name server, UDP",
    inputs: anyBytes(fc.oneof(question, packet)),
    call: (packet) => answerDns(packet, zones, "udp"),
    holds: (reply, packet) => isAnswerTo(reply, packet, 1232),
    worst: worstPackets,
  }),
  reader({
    name: "embedded name server, TCP",
    inputs: anyBytes(fc.oneof(question, packet)),
    call: (packet) => answerDns(packet, zones, "tcp"),
    holds: (reply, packet) => isAnswerTo(reply, packet, 65_535),
    worst: worstPackets,
  }),
  reader({
    name: "DNS names in packets",
    inputs: nameInBytes,
    call: ({ bytes, at }) => readName(bytes, at),
    refuses: isMalformed,
    holds: ({ name, next }, { bytes, at }) => {
      assert.ok(next > at && next <= bytes.length);
      assert.equal(readName(nameToWire(name), 0).name, name);
    },
  }),
  reader({
    name: "DNS names as text",
    inputs: anyText(fc.oneof(plainName, wildName), [".", "\\", "\\046", "\\256", "..", "a"]),
    call: normalName,
    refuses: isMalformed,
    holds: (name) => {
      assert.equal(normalName(name), name);
      assert.equal(canonicalName(canonicalName(name)), canonicalName(name));
      const wire = nameToWire(name);
      assert.ok(wire.length <= 255 && readName(wire, 0).name === name);
    },
    worst: {
      "one label": (size) => run("a", size),
      dots: (size) => run("a.", size),
      escapes: (size) => run("\\0", size),
    },
  }),
  reader({
    name: "record data as text",
    inputs: valueText,
    call: ({ type, text }) => encodeValue(type, text),
    refuses: isMalformed,
    holds: (rdata, { type, text }) => {
      const shown = showValue(TYPE[type], rdata);
      // TXT may hold any text, also what is no valid Unicode.
      if (type !== "TXT")
        assert.equal(rdataKey(TYPE[type], encodeValue(type, shown)), rdataKey(TYPE[type], rdata));
      if (type === "AAAA") assert.equal(`[${shown}]`, new URL(`http://[${text}]/`).hostname);
    },
    worst: {
      "a long text": (size) => ({ type: "TXT" as const, text: run("é", size) }),
      colons: (size) => ({ type: "AAAA" as const, text: run("0:", size) }),
    },
  }),
  reader({
    name: "signed DNS answers (TSIG)",
    inputs: signedAndSent,
    call: ({ sent }) => verifyAnswer(sent, key, REQUEST_MAC, SIGNED_AT),
    refuses: isMalformed,
    holds: (verdict, { honest, sent }) => {
      if (verdict.kind !== "authentic") return;
      // The id is compared by who asked; of the signature's own record, names are the same in any case.
      const { lastRecordOffset: end } = decodeMessage(sent);
      assert.ok(
        sent.subarray(2, end).equals(honest.subarray(2, end)),
        "a changed answer passed for authentic",
      );
    },
  }),
  reader({
    name: "answers to dynamic updates",
    inputs: fc.record({ answer: anyBytes(fc.oneof(packet, signed)), isSigned: fc.boolean() }),
    call: update,
    refuses: thrown(DnsError),
  }),
  reader({
    name: "name servers where a record is verified",
    inputs: told,
    call: verify,
    holds: isLaidAtServer,
    weight: 200,
  }),
  reader({
    name: "name servers where a record is moved",
    inputs: told,
    call: route,
    holds: isLaidAtServer,
    weight: 200,
  }),
  reader({
    name: "addresses of name servers",
    inputs: anyText(address, ["[", "]", ":", ":53", ":65536", "%eth0", "::"]),
    call: parseEndpoint,
    refuses: isMalformed,
    holds: (found) => assert.deepEqual(parseEndpoint(found.text), found),
    worst: {
      "one word": (size) => run("a", size),
      colons: (size) => run(":", size),
      brackets: (size) => run("[", size),
    },
  }),
];
