/**
 * What the products say that move traffic: HAProxy, PowerDNS, Cloudflare, Route 53, and whoever answers in their stead.
 */
import assert from "node:assert/strict";
import { createServer } from "node:net";
import fc from "fast-check";
import { DnsFormatError } from "../../src/io/dns/error.js";
import { txtRdata } from "../../src/io/dns/rdata.js";
import { ProviderError } from "../../src/io/http/error.js";
import { HAPROXY_BYTES_MAX, LIST_BYTES_MAX } from "../../src/io/limits/providers.js";
import { cloudflareZone } from "../../src/kinds/routes/cloudflare/api.js";
import { askHaproxy } from "../../src/kinds/routes/haproxy/api.js";
import { powerdnsZone } from "../../src/kinds/routes/powerdns/api.js";
import { route53Zone } from "../../src/kinds/routes/route53/api.js";
import { formatEpochMark, parseEpochMark, readEpochMark } from "../../src/kinds/routes/zone/epoch.js";
import {
  presentValue,
  readValue,
  type ZoneApi,
  type ZoneReading,
} from "../../src/kinds/routes/zone/zone-api.js";
import { anyText, damagedJson, run } from "./damage.js";
import { reader, thrown } from "./reader.js";

const isProviderError = thrown(ProviderError);
const budget = () => ({ timeoutMs: 3000, signal: new AbortController().signal });

/** What the server of a reader says next. */
let said = Buffer.alloc(0);

/** A server that says `said` to everybody, where that is. */
function saying(
  at: { readonly path: string } | { readonly port: 0; readonly host: string },
): Promise<number> {
  return new Promise((resolve) => {
    const server = createServer((socket) => {
      socket.on("error", () => {});
      socket.once("data", () => socket.end(said));
    });
    server.listen(at, () => {
      const address = server.address();
      resolve(address !== null && typeof address === "object" ? address.port : 0);
    });
  });
}

const STAT = [
  "1",
  "# be_name srv_name srv_admin_state",
  "web a1 0",
  "web b1 1",
  "web b2 8",
  "",
  "# pxname,svname,scur,status,lastchg,check_status,check_fall,",
  "web,a1,3,UP,1,L7OK,3,",
  "web,b1,0,MAINT,1,,,",
  "web,b2,0,DRAIN,1,INI,3,",
  "\n",
].join("\n");
const haproxyAnswer = anyText(
  fc.constantFrom(
    `proc.pointsman_web: type=str value=<epoch=4 site=a>\n\n${STAT}`,
    `Variable not found.\n\n${STAT}`,
  ),
  ["value=<", ">", "proc.", "# ", ",", "\n\n", "web", "Permission denied\n", "scur"],
);

let haproxy: Promise<number> | null = null;

async function askBalancer(text: string) {
  haproxy ??= saying({ path: "haproxy.sock" });
  await haproxy;
  said = Buffer.from(text);
  return askHaproxy(`${process.cwd()}/haproxy.sock`, "web", {}, budget());
}

let http: Promise<number> | null = null;

/** Asks the zone of a product at a server that gives this body. */
async function readZone(body: string, zone: (url: string) => ZoneApi): Promise<ZoneReading> {
  http ??= saying({ port: 0, host: "127.0.0.1" });
  const url = `http://127.0.0.1:${await http}`;
  const bytes = Buffer.from(body);
  said = Buffer.concat([Buffer.from(`HTTP/1.1 200 OK\r\ncontent-length: ${bytes.length}\r\n\r\n`), bytes]);
  return zone(url).read(["www.example.com"], budget());
}

const powerdns = (body: string) =>
  readZone(body, (url) => powerdnsZone({ url, zone: "example.com", key: "k" }));
const cloudflare = (body: string) =>
  readZone(body, (url) => cloudflareZone({ url, zoneId: "z", token: "t", proxied: false }));

/** Passes on what Amazon's client gives; its own reading of XML is not ours. */
const route53 = (answer: string) => {
  class Command {}
  class Client {
    middlewareStack = { add: () => {} };
    send = async (): Promise<unknown> => JSON.parse(answer);
    destroy(): void {}
  }
  const client = {
    Route53Client: Client,
    ListResourceRecordSetsCommand: Command,
    ChangeResourceRecordSetsCommand: Command,
    GetChangeCommand: Command,
  };
  return route53Zone(
    { zone: "example.com", hostedZoneId: "Z", credentials: null, url: null },
    async () => client,
  ).read(["www.example.com"], budget());
};

const name = fc.constantFrom(
  "www.example.com.",
  "www.example.com",
  "a..b",
  "\\999",
  `${"a".repeat(64)}.com`,
  "WWW.Example.com",
);
const typed = fc.constantFrom(
  { type: "A", value: "192.0.2.1" },
  { type: "AAAA", value: "2001:db8::1" },
  { type: "TXT", value: '"epoch=4 site=a group=shop"' },
  { type: "CNAME", value: "b.example.com." },
  { type: "MX", value: "10 mail" },
);
const record = fc.record({ name, typed });
const zoneOf = (form: (one: { name: string; typed: { type: string; value: string } }) => unknown) =>
  fc.array(record.map(form), { maxLength: 3 });
const powerdnsBody = damagedJson(
  zoneOf(({ name: at, typed: { type, value } }) => ({
    name: at,
    type,
    records: [{ content: value, disabled: false }],
  })).map((rrsets) => ({ rrsets })),
);
const cloudflareBody = damagedJson(
  zoneOf(({ name: at, typed: { type, value } }) => ({
    id: "1",
    name: at,
    type,
    content: value,
    proxied: false,
  })).map((result) => ({ result, errors: [] })),
);
const route53Answer = damagedJson(
  zoneOf(({ name: at, typed: { type, value } }) => ({
    Name: at,
    Type: type,
    TTL: 5,
    ResourceRecords: [{ Value: value }],
  })).map((ResourceRecordSets) => ({ ResourceRecordSets })),
).filter((text) => {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
});

/** Whatever was read can be compared and written. */
function isZone({ sets }: ZoneReading): void {
  for (const { name: owner, rdata } of sets)
    assert.ok(owner === "www.example.com" && rdata.every(Buffer.isBuffer));
}

/** Answers that are hard to read; `one`: a TXT record of the name that was asked for, with that value. */
const worstJson = (list: string, one: (value: string) => object) => ({
  "numbers for records": (size: number) => `{"${list}":[${run("0,", size - 20)}0]}`,
  "one open quote": (size: number) => `{"${list}":"${run("\\", size - 20)}`,
  "a value that never ends": (size: number) =>
    JSON.stringify({ [list]: [one(`"${run('\\"', Math.max(0, size / 2 - 200))}`)] }),
});

export const readers = [
  reader({
    name: "answers of HAProxy",
    inputs: haproxyAnswer,
    call: askBalancer,
    refuses: isProviderError,
    worst: {
      "marks that never end": (size) => run("value=<", size).replace(/^value/, "proc."),
      "small lines": (size) => `# pxname,svname\n${run("web,a\n", size)}`,
      commas: (size) => `# ${run(",", size / 2)}\n${run(",", size / 2)}`,
      blanks: (size) => run(" ", size),
    },
    limit: HAPROXY_BYTES_MAX,
    weight: 25,
  }),
  reader({
    name: "answers of PowerDNS",
    inputs: powerdnsBody,
    call: powerdns,
    refuses: isProviderError,
    holds: isZone,
    worst: worstJson("rrsets", (content) => ({
      name: "www.example.com.",
      type: "TXT",
      records: [{ content }],
    })),
    limit: LIST_BYTES_MAX,
    weight: 50,
  }),
  reader({
    name: "answers of Cloudflare",
    inputs: cloudflareBody,
    call: cloudflare,
    refuses: isProviderError,
    holds: isZone,
    worst: worstJson("result", (content) => ({ id: "1", name: "www.example.com", type: "TXT", content })),
    limit: LIST_BYTES_MAX,
    weight: 50,
  }),
  reader({
    name: "answers of Route 53",
    inputs: route53Answer,
    call: route53,
    refuses: isProviderError,
    holds: isZone,
    // Four requests a second is all that AWS allows an account.
    weight: 1000,
  }),
  reader({
    name: "values of zone APIs",
    inputs: fc.record({
      type: fc.constantFrom("A", "AAAA", "CNAME", "TXT"),
      text: anyText(
        typed.map(({ value }) => value),
        ['"', '\\"', "\\", "\\065", "\\999", '" "', " "],
      ),
    }),
    call: ({ type, text }) => readValue(type, text),
    refuses: thrown(DnsFormatError),
    holds: (rdata, { type }) => {
      if (type === "TXT") assert.ok(readValue(type, presentValue(type, rdata)).equals(rdata));
    },
    worst: {
      "a quote that stays open": (size) => ({ type: "TXT" as const, text: `"${run('\\"', size)}` }),
      quotes: (size) => ({ type: "TXT" as const, text: run('"', size) }),
      backslashes: (size) => ({ type: "TXT" as const, text: run("\\", size) }),
    },
    limit: 1 << 20,
  }),
  reader({
    name: "epoch records",
    inputs: anyText(fc.constant("epoch=41 site=a group=shop"), [
      "epoch=",
      "site=",
      "group=",
      " ",
      "9007199254740993",
    ]),
    call: readEpochMark,
    holds: (mark, text) => {
      if (mark === null) return;
      assert.deepEqual(readEpochMark(formatEpochMark(mark)), mark);
      if (Buffer.from(text).toString() === text) assert.deepEqual(parseEpochMark(txtRdata(text)), mark);
    },
    worst: { "one word": (size) => `epoch=1 site=${run("a", size)}`, blanks: (size) => run(" ", size) },
  }),
];
