/** Questions as no honest client asks them: decided by their header, at the price of an honest one. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type DecodedMessage,
  type DnsMessage,
  decodeMessage,
  EMPTY_MESSAGE,
  encodeMessage,
  fullRcode,
  OPCODE,
  optRecord,
  type ResourceRecord,
} from "../../../src/io/dns/message.js";
import { CLASS, soaRdata, TYPE } from "../../../src/io/dns/rdata.js";
import { readTsig, signMessage, type TsigKey } from "../../../src/io/dns/tsig.js";
import { answerDns } from "../../../src/witness/name-server/answer.js";
import type { DnsZoneData } from "../../../src/witness/name-server/zone.js";
import { cpuMsOf } from "../../support/cpu-time.js";

const DATA: DnsZoneData = {
  zones: [
    {
      name: "pm.test",
      serial: 1,
      ns: ["ns1.pm.test"],
      stale: false,
      staleness: "stale",
      soa: {
        mname: "ns1.pm.test",
        rname: "hostmaster.pm.test",
        refreshSeconds: 60,
        retrySeconds: 60,
        expireSeconds: 60,
        minimumSeconds: 5,
        ttlSeconds: 60,
      },
      records: [{ name: "app.pm.test", type: "A", ttlSeconds: 30, values: ["192.0.2.1"] }],
    },
  ],
};
const APP = { name: "app.pm.test", type: TYPE.A as number, class: CLASS.IN as number };
const OPT = optRecord({ payloadBytes: 1232 });
const key = (name: string): TsigKey => ({ name, algorithm: "hmac-sha256", secret: Buffer.alloc(32) });

function answer(bytes: Buffer, transport: "udp" | "tcp" = "udp"): DecodedMessage & { length: number } {
  const reply = answerDns(bytes, DATA, transport);
  assert.ok(reply !== null);
  return { ...decodeMessage(reply.bytes), length: reply.bytes.length };
}

const ask = (more: Partial<DnsMessage>): Buffer =>
  encodeMessage({ ...EMPTY_MESSAGE, id: 7, questions: [APP], ...more });

test("a question that brings thousands of records costs no more than an honest one", () => {
  const name = Buffer.concat([
    ...Array.from({ length: 127 }, () => Buffer.from([1, 7])),
    Buffer.from([0, 0, TYPE.A, 0, CLASS.IN]),
  ]);
  const record = Buffer.from([0xc0, 12, 0, TYPE.NS, 0, CLASS.IN, 0, 0, 0, 0, 0, 2, 0xc0, 12]);
  const header = Buffer.alloc(12);
  header.writeUInt16BE(1, 4);
  header.writeUInt16BE(4660, 10);
  const packet = Buffer.concat([header, name, ...Array.from({ length: 4660 }, () => record)]);
  const cpuMs = cpuMsOf(() => {
    for (let times = 0; times < 20; times++) assert.equal(answer(packet, "tcp").rcode, 1);
  });
  // Read, each takes half a second.
  assert.ok(cpuMs < 1_000);
});

test("what a question has no room for is a format error; a request for a transfer is still refused by name", () => {
  const a: ResourceRecord = { ...APP, ttl: 0, rdata: Buffer.from([192, 0, 2, 1]) };
  const soa = soaRdata({ mname: ".", rname: ".", serial: 1, refresh: 1, retry: 1, expire: 1, minimum: 1 });
  const serial: ResourceRecord = { ...APP, name: "pm.test", type: TYPE.SOA, ttl: 0, rdata: soa };
  const rcode = (more: Partial<DnsMessage>): number => fullRcode(answer(ask(more)));
  assert.equal(rcode({ additionals: [OPT] }), 0);
  assert.equal(rcode({ questions: [] }), 1);
  assert.equal(rcode({ questions: [APP, APP] }), 1);
  assert.equal(rcode({ answers: [a] }), 1);
  assert.equal(rcode({ authorities: [a] }), 1);
  assert.equal(rcode({ additionals: [OPT, a] }), 0);
  assert.equal(rcode({ additionals: [OPT, a, a] }), 1);
  assert.equal(rcode({ additionals: [{ ...OPT, rdata: Buffer.alloc(5000) }] }), 1);
  assert.equal(rcode({ questions: [{ ...APP, type: TYPE.IXFR }], authorities: [serial] }), 5);
});

test("a signed question with EDNS hears in both ways that its key is not known here", () => {
  for (const additionals of [[], [OPT]]) {
    const { bytes } = signMessage(ask({ additionals }), key("k.test"), { timeSeconds: 1 });
    const reply = answer(bytes);
    assert.equal(reply.rcode, 9);
    assert.deepEqual(
      reply.additionals.map((record) => record.type),
      [...additionals.map(() => TYPE.OPT), TYPE.TSIG],
    );
    const [signature] = reply.additionals.slice(-1);
    assert.equal(signature && readTsig(signature).error, 17);
  }
});

test("no answer over UDP is larger than 512 bytes, or than what the asker announced, signed or not", () => {
  const long = (labels: number, byte: string): string =>
    Array.from({ length: labels }, () => byte.repeat(49)).join(".");
  for (const payloadBytes of [null, 0, 512, 600, 4096]) {
    const additionals = payloadBytes === null ? [] : [optRecord({ payloadBytes })];
    const limit = Math.min(1232, Math.max(512, payloadBytes ?? 0));
    for (const name of [long(5, "q"), "app.pm.test"]) {
      const plain = ask({ questions: [{ ...APP, name }], additionals });
      const signed = signMessage(plain, key(long(5, "k")), { timeSeconds: 1 }).bytes;
      assert.ok(answer(plain).length <= limit);
      const reply = answer(signed);
      assert.ok(reply.length <= limit, `${reply.length} bytes, ${payloadBytes} announced`);
      // Who is told less comes back over TCP and hears the reason there.
      assert.equal(reply.truncated, reply.additionals.at(-1)?.type !== TYPE.TSIG);
      assert.equal(answer(signed, "tcp").additionals.at(-1)?.type, TYPE.TSIG);
    }
  }
});

test("who asks with EDNS is refused with EDNS, and who asks without is not", () => {
  const a: ResourceRecord = { ...APP, ttl: 0, rdata: Buffer.from([192, 0, 2, 1]) };
  for (const [more, rcode] of [
    [{ questions: [] }, 1],
    [{ authorities: [a] }, 1],
    [{ opcode: OPCODE.NOTIFY }, 4],
    [{ questions: [{ ...APP, type: 130 }] }, 4],
  ] as const) {
    const [plain, extended] = [[], [OPT]].map((additionals) => answer(ask({ ...more, additionals })));
    assert.deepEqual([plain?.rcode, plain?.additionals], [rcode, []]);
    assert.deepEqual([extended?.rcode, extended?.additionals.map(({ type }) => type)], [rcode, [TYPE.OPT]]);
  }
});

test("a stale answer says so, and a stale denial in its own way", () => {
  const stale = { zones: DATA.zones.map((zone) => ({ ...zone, stale: true })) };
  const codes = ["app.pm.test", "other.pm.test"].map((name) => {
    const reply = answerDns(ask({ questions: [{ ...APP, name }], additionals: [OPT] }), stale, "udp");
    const [opt] = decodeMessage(reply?.bytes ?? Buffer.alloc(0)).additionals;
    return opt?.rdata.readUInt16BE(4);
  });
  assert.deepEqual(codes, [3, 19]);
});
