/** The embedded name server, asked by `dig`, over IPv6 and from a raw socket. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { after, test } from "node:test";
import { promisify } from "node:util";
import { EMPTY_MESSAGE, encodeMessage } from "../../../src/io/dns/message.js";
import { CLASS, TYPE } from "../../../src/io/dns/rdata.js";
import { queryDns } from "../../../src/io/dns-client/query.js";
import { startDnsServer } from "../../../src/witness/name-server/server.js";
import { until } from "../../support/until.js";
import { DATA } from "./zones.js";

const server = await startDnsServer({ host: "127.0.0.1", port: 0, lookup: () => DATA });
after(() => server.close());

test("it listens on IPv6 too", async () => {
  const v6 = await startDnsServer({ host: "::1", port: 0, lookup: () => DATA });
  try {
    for (const tcp of [false, true]) {
      const answer = await queryDns(`[::1]:${v6.port}`, "app.pm.test", "AAAA", { timeoutMs: 60_000, tcp });
      assert.equal(answer.answers[0]?.value, "2001:db8::1");
    }
  } finally {
    await v6.close();
  }
});

/** Only a raw socket can send from port 0; Node has none. */
const RAW = process.getuid?.() === 0 || process.env["CI"] === "true" ? false : "needs root, for a raw socket";

test("a packet from port 0, to which nobody can answer, does not end the process", {
  skip: RAW,
}, async () => {
  const before = server.stats().dropped;
  const query = encodeMessage({
    ...EMPTY_MESSAGE,
    questions: [{ name: "app.pm.test", type: TYPE.A, class: CLASS.IN }],
  });
  const header = Buffer.alloc(8);
  header.writeUInt16BE(server.port, 2);
  header.writeUInt16BE(8 + query.length, 4);
  const send = `import socket
raw = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_UDP)
raw.sendto(bytes.fromhex("${Buffer.concat([header, query]).toString("hex")}"), ("127.0.0.1", 0))`;
  await promisify(execFile)("python3", ["-c", send]);
  await until("the packet is dropped", () => server.stats().dropped > before);
  assert.equal(server.stats().dropped, before + 1);
  assert.equal(
    (await queryDns(`127.0.0.1:${server.port}`, "app.pm.test", "A", { timeoutMs: 60_000 })).rcode,
    "NOERROR",
  );
});

const DIG =
  existsSync("/usr/bin/dig") || process.env["CI"] === "true"
    ? false
    : "dig is not installed (bind9-dnsutils)";

test("dig finds nothing to complain about", { skip: DIG }, async () => {
  // Not the synchronous call: the server that it asks runs in this process.
  const dig = async (...words: string[]): Promise<string> => {
    const common = ["@127.0.0.1", "-p", String(server.port), "+norec", "+tries=1", "+time=60"];
    return (await promisify(execFile)("dig", [...common, ...words])).stdout;
  };
  for (const words of [
    ["app.pm.test", "A"],
    ["app.pm.test", "A", "+tcp"],
    ["app.pm.test", "A", "+noedns"],
    ["pm.test", "SOA"],
    ["big.pm.test", "TXT"],
    ["www.pm.test", "AAAA", "+dnssec"],
    ["aPP.pM.tEsT", "A"],
    // What resolvers and their forwarders add: cookies, the client's network, padding and others, alone and together.
    ["app.pm.test", "A", "+cookie=0123456789abcdef"],
    ["app.pm.test", "A", "+subnet=192.0.2.0/24"],
    ["app.pm.test", "A", "+padding=468", "+nsid", "+expire"],
    ["app.pm.test", "A", "+tcp", "+keepalive", "+padding=128", "+subnet=2001:db8::/56"],
    ["app.pm.test", "A", "+cd", "+ad", "+bufsize=512"],
    ["app.pm.test", "A", "+ednsopt=65001:00ff"],
  ]) {
    const text = await dig(...words);
    assert.match(text, /status: NOERROR/, words.join(" "));
    assert.match(text, /flags: qr aa/, words.join(" "));
    assert.doesNotMatch(text, /WARNING|malformed|extra bytes|mismatch/i, words.join(" "));
  }
  assert.match(await dig("big.pm.test", "TXT", "+ignore"), /flags: qr aa tc/);
  assert.match(await dig("app.pm.test", "A", "+edns=1", "+noednsnegotiation"), /status: BADVERS/);
  const key = `hmac-sha256:k:${Buffer.alloc(32).toString("base64")}`;
  assert.match(await dig("app.pm.test", "A", "-y", key), /BADKEY/);
  assert.match(await dig("app.pm.test", "A", "+noedns", "-y", key), /BADKEY/);
  for (const transfer of ["AXFR", "IXFR=1"])
    assert.match(await dig("pm.test", transfer, "+noidnout"), /Transfer failed/, transfer);
  assert.match(await dig("b.pm.test", "A"), /status: NOERROR[\s\S]*ANSWER: 0, AUTHORITY: 1/);
});
