/** The verify step against our own name servers, which say what each test needs, when it needs it. */
import assert from "node:assert/strict";
import { createSocket, Socket } from "node:dgram";
import { afterEach, test } from "node:test";
import type { DnsRecordSet } from "../../../../src/core/model/config.js";
import { encodeValue } from "../../../../src/io/dns/rdata.js";
import { ZONE_QUESTION_MS } from "../../../../src/io/limits/dns.js";
import {
  type DnsVerifyReport,
  type DnsVerifyRequest,
  verifyDns,
} from "../../../../src/kinds/routes/zone/verify.js";
import { answerDns } from "../../../../src/witness/name-server/answer.js";
import { type DnsServer, startDnsServer } from "../../../../src/witness/name-server/server.js";
import type { DnsZoneData, EmbeddedRecordSet } from "../../../../src/witness/name-server/zone.js";
import { recordOf, speaker } from "../../../io/dns-client/speaker.js";
import { runningClock } from "../../../support/loop-clock.js";
import { freePort } from "../../../support/ports.js";

runningClock();

const never = new AbortController().signal;
const servers: DnsServer[] = [];
afterEach(async () => {
  await Promise.all(servers.splice(0).map((server) => server.close()));
});

function zoneWith(
  address: string | null,
  more: readonly EmbeddedRecordSet[] = [],
  ns = ["ns1.example.test"],
): DnsZoneData {
  const app: EmbeddedRecordSet[] =
    address === null ? [] : [{ name: "app.example.test", type: "A", ttlSeconds: 300, values: [address] }];
  return {
    zones: [
      {
        name: "example.test",
        serial: 1,
        ns,
        records: [...app, ...more],
        stale: false,
        staleness: "stale",
        soa: {
          mname: "ns1.example.test",
          rname: "hostmaster.example.test",
          refreshSeconds: 60,
          retrySeconds: 60,
          expireSeconds: 600,
          minimumSeconds: 5,
          ttlSeconds: 60,
        },
      },
    ],
  };
}

/** A server whose content can be changed; `host` and `port` as needed for discovery. */
async function start(data: DnsZoneData, host = "127.0.0.1", port = 0) {
  let current = data;
  const server = await startDnsServer({ host, port, lookup: () => current });
  servers.push(server);
  return {
    address: `${host}:${server.port}`,
    port: server.port,
    set: (next: DnsZoneData) => {
      current = next;
    },
  };
}

const WANTED: DnsRecordSet[] = [{ name: "app.example.test", type: "A", values: ["192.0.2.2"] }];
const OLD = zoneWith("192.0.2.1");
const NEW = zoneWith("192.0.2.2");

function request(more: Partial<DnsVerifyRequest>): DnsVerifyRequest {
  return {
    zone: "example.test",
    servers: [],
    authoritative: [],
    resolvers: [],
    records: WANTED,
    timeoutMs: 5_000,
    intervalMs: 200,
    ...more,
  };
}

test("the more groups wait for a late secondary, the less often each of them asks", async (context) => {
  const [groups, forMs] = [40, 600];
  let questions = 0;
  const late = await speaker(context, ({ name, type }) => {
    questions++;
    return { answers: [recordOf(name, type, encodeValue("A", "192.0.2.1"))] };
  });
  const waiting = request({ authoritative: [late], intervalMs: 5, timeoutMs: 60_000 });
  const startedMs = performance.now();
  await Promise.all(
    Array.from({ length: groups }, () => {
      const stop = new AbortController();
      setTimeout(() => stop.abort(), forMs);
      return verifyDns(waiting, stop.signal);
    }),
  );
  // Together one question in each `ZONE_QUESTION_MS`, and a few of each before all of them wait.
  const most = (performance.now() - startedMs) / ZONE_QUESTION_MS + 4 * groups;
  assert.ok(questions <= most, `${questions} questions, and ${most} are allowed`);
});

test("a secondary that follows later is waited for, and the report says when each server agreed", async () => {
  const primary = await start(NEW);
  const secondary = await start(OLD);
  const seen: DnsVerifyReport[] = [];
  const running = verifyDns(
    request({ authoritative: [primary.address, secondary.address] }),
    never,
    (report) => {
      seen.push(report);
      if (report.server === secondary.address) setTimeout(() => secondary.set(NEW), 100);
    },
  );
  const outcome = await running;
  assert.equal(outcome.kind, "done", outcome.message);
  const [first, second] = outcome.reports;
  const [soon, later] = [first?.agreedAfterMs ?? 1e9, second?.agreedAfterMs ?? 0];
  assert.ok(soon < later && later >= 100, `${soon}, then ${later}`);
  assert.deepEqual(
    seen.filter((report) => report.server === secondary.address).map((report) => report.answer),
    ["app.example.test A: 192.0.2.1", "app.example.test A: 192.0.2.2"],
  );
});

test("a secondary that never follows is named with what it says", async () => {
  const primary = await start(NEW);
  const secondary = await start(OLD);
  const outcome = await verifyDns(
    request({ authoritative: [primary.address, secondary.address], timeoutMs: 3000 }),
    never,
  );
  assert.deepEqual([outcome.kind, outcome.code, outcome.retriable], ["failed", "dns_not_converged", true]);
  assert.match(
    outcome.message,
    new RegExp(`1 of 2 server.*${secondary.address} \\(app.example.test A: 192.0.2.1\\)`),
  );
  assert.match(outcome.detail, new RegExp(`${primary.address}: agreed after`));
});

test("a resolver that has the old record in its cache does not undo a move: announced, and not yet observed", async () => {
  const primary = await start(NEW);
  const resolver = await start(OLD);
  const outcome = await verifyDns(
    request({ authoritative: [primary.address], resolvers: [resolver.address], timeoutMs: 3000 }),
    never,
  );
  assert.deepEqual([outcome.kind, outcome.reached], ["done", "announced"]);
  assert.match(
    outcome.message,
    /^announced: the authoritative server agrees after \d+ ms; 1 of 1 listed resolvers still have the old answer/,
  );
  // 300 s from its first answer, of which three have passed.
  assert.match(outcome.message, /for up to 29[5-8] s:/);
});

test("a resolver whose old record should be gone by now follows somebody else, and that is a fault", async () => {
  const primary = await start(NEW);
  const stale = OLD.zones.map((zone) => ({
    ...zone,
    records: zone.records.map((record) => ({ ...record, ttlSeconds: 0 })),
  }));
  const resolver = await start({ zones: stale });
  const outcome = await verifyDns(
    request({ authoritative: [primary.address], resolvers: [resolver.address], timeoutMs: 3500 }),
    never,
  );
  assert.deepEqual([outcome.kind, outcome.code], ["failed", "dns_resolver_cached"], outcome.message);
});

test("what all listed resolvers say is observed, and told apart from what is only announced", async () => {
  const [primary, resolver] = [await start(NEW), await start(NEW)];
  const servers = { authoritative: [primary.address] };
  const announced = await verifyDns(request(servers), never);
  const observed = await verifyDns(request({ ...servers, resolvers: [resolver.address] }), never);
  assert.deepEqual([announced.reached, observed.reached], ["announced", "observed"]);
});

test("all servers that NS records name are asked, found by glue", async () => {
  const port = await freePort("127.0.0.9");
  const glue = (address: string): EmbeddedRecordSet[] => [
    { name: "ns1.example.test", type: "A", ttlSeconds: 60, values: ["127.0.0.8"] },
    { name: "ns2.example.test", type: "A", ttlSeconds: 60, values: [address] },
  ];
  const ns = ["ns1.example.test", "ns2.example.test"];
  const data = zoneWith("192.0.2.2", glue("127.0.0.9"), ns);
  const primary = await start(data, "127.0.0.8", port);
  await start(data, "127.0.0.9", port);
  const outcome = await verifyDns(request({ servers: [primary.address], nameServerPort: port }), never);
  assert.equal(outcome.kind, "done", outcome.message);
  assert.deepEqual(outcome.reports.map((report) => report.server).sort(), [
    `127.0.0.8:${port}`,
    `127.0.0.9:${port}`,
  ]);
});

test("an address to which this host has no way is not waited for where the server has another one", async (t) => {
  // As on a host without IPv6.
  const { connect } = Socket.prototype;
  t.mock.method(
    Socket.prototype,
    "connect",
    function (this: Socket, port: number, address: string, done: (error?: Error) => void) {
      if (address === "::1") process.nextTick(done, new Error("ENETUNREACH"));
      else Reflect.apply(connect, this, [port, address, done]);
    },
  );
  const port = await freePort("127.0.0.8");
  const glue: EmbeddedRecordSet[] = [
    { name: "ns1.example.test", type: "A", ttlSeconds: 60, values: ["127.0.0.8"] },
    { name: "ns1.example.test", type: "AAAA", ttlSeconds: 60, values: ["::1"] },
  ];
  const primary = await start(zoneWith("192.0.2.2", glue), "127.0.0.8", port);
  const outcome = await verifyDns(request({ servers: [primary.address], nameServerPort: port }), never);
  assert.equal(outcome.kind, "done", outcome.message);
});

test("of a zone that a provider keeps the servers are found through a resolver, which is no server of the zone itself", async () => {
  const port = await freePort("127.0.0.9");
  const glue: EmbeddedRecordSet[] = [
    { name: "ns1.example.test", type: "A", ttlSeconds: 60, values: ["127.0.0.9"] },
  ];
  await start(zoneWith("192.0.2.2", glue, ["ns1.example.test"]), "127.0.0.9", port);
  // It still has the old record, and is not asked for it.
  const finder = await start(zoneWith("192.0.2.1", glue, ["ns1.example.test"]));
  const outcome = await verifyDns(
    request({ servers: [], finders: [finder.address], nameServerPort: port }),
    never,
  );
  assert.equal(outcome.kind, "done", outcome.message);
  assert.deepEqual(
    outcome.reports.map((report) => report.server),
    [`127.0.0.9:${port}`],
  );
});

test("a name server without glue is looked up at the resolver, and one without any address is not passed over", async () => {
  const port = await freePort("127.0.0.9");
  const data = zoneWith("192.0.2.2", [], ["ns.elsewhere.test", "ns.nowhere.test"]);
  const primary = await start(data, "127.0.0.8", port);
  await start(data, "127.0.0.9", port);
  const elsewhere = zoneWith("192.0.2.2").zones[0];
  assert.ok(elsewhere !== undefined);
  const resolver = await start({
    zones: [
      elsewhere,
      {
        ...elsewhere,
        name: "elsewhere.test",
        records: [{ name: "ns.elsewhere.test", type: "A", ttlSeconds: 60, values: ["127.0.0.9"] }],
      },
    ],
  });
  const outcome = await verifyDns(
    request({
      servers: [primary.address],
      resolvers: [resolver.address],
      nameServerPort: port,
      timeoutMs: 1_000,
    }),
    never,
  );
  assert.equal(outcome.code, "dns_not_converged");
  assert.match(
    outcome.message,
    /ns\.nowhere\.test \(an NS record names this server, but its address was not found/,
  );
  const agreed = outcome.reports
    .filter((report) => report.agreedAfterMs !== null)
    .map((report) => report.server);
  assert.deepEqual(agreed.sort(), [`127.0.0.8:${port}`, `127.0.0.9:${port}`, resolver.address].sort());
});

test("a primary that cannot say who serves the zone is no reason to call it verified", async () => {
  const dead = `127.0.0.1:${await freePort()}`;
  const outcome = await verifyDns(request({ servers: [dead], timeoutMs: 3000 }), never);
  assert.equal(outcome.kind, "failed");
  assert.match(outcome.message, new RegExp(`${dead} .*ECONNREFUSED`));
});

test("a dead server, one that refuses and one without the zone are each named with their own reason", async () => {
  const dead = `127.0.0.1:${await freePort()}`;
  const empty = await start({ zones: [] });
  const gone = await start(zoneWith(null));
  const outcome = await verifyDns(
    request({ authoritative: [dead, empty.address, gone.address], timeoutMs: 3000 }),
    never,
  );
  assert.equal(outcome.kind, "failed");
  assert.match(outcome.detail, new RegExp(`${dead}: disagrees: cannot reach name server`));
  assert.match(outcome.detail, new RegExp(`${empty.address}: disagrees: .*REFUSED`));
  assert.match(outcome.detail, new RegExp(`${gone.address}: disagrees: .*no such record \\(NXDOMAIN\\)`));
});

test("a server that only repeats others is not taken for an authoritative one", async () => {
  const data = NEW;
  const parrot = createSocket("udp4");
  parrot.on("message", (packet, from) => {
    const reply = answerDns(packet, data, "udp");
    if (reply === null) return;
    reply.bytes.writeUInt8(reply.bytes.readUInt8(2) & ~0x04, 2);
    parrot.send(reply.bytes, from.port, from.address);
  });
  await new Promise<void>((resolve) => parrot.bind(0, "127.0.0.1", resolve));
  const address = `127.0.0.1:${parrot.address().port}`;
  try {
    const outcome = await verifyDns(request({ authoritative: [address], timeoutMs: 3000 }), never);
    assert.match(outcome.message, /not authoritative for the zone/);
    const asResolver = await verifyDns(
      request({ authoritative: [address], resolvers: [address], timeoutMs: 3000 }),
      never,
    );
    assert.equal(
      asResolver.reports.find((report) => report.role === "resolver")?.answer.includes("192.0.2.2"),
      true,
    );
  } finally {
    parrot.close();
  }
});

test("a set without values must not exist any more", async () => {
  const records: DnsRecordSet[] = [
    { name: "app.example.test", type: "A", values: ["192.0.2.2"] },
    { name: "app.example.test", type: "AAAA", values: [] },
  ];
  const aaaa: EmbeddedRecordSet = {
    name: "app.example.test",
    type: "AAAA",
    ttlSeconds: 5,
    values: ["2001:db8::1"],
  };
  const server = await start(zoneWith("192.0.2.2", [aaaa]));
  const stale = await verifyDns(
    request({ authoritative: [server.address], records, timeoutMs: 3000 }),
    never,
  );
  assert.match(stale.message, /AAAA: 2001:db8::1/);
  server.set(NEW);
  const outcome = await verifyDns(request({ authoritative: [server.address], records }), never);
  assert.equal(outcome.kind, "done", outcome.message);
});

test("an answer that cannot be read counts as one that disagrees, and its server is asked again", async (t) => {
  const [good, wanted] = [await start(NEW), encodeValue("A", "192.0.2.2")];
  let asked = 0;
  const bad = await speaker(t, ({ name, type }) => ({
    answers: [recordOf(name, type, ++asked < 4 ? wanted.subarray(1) : wanted)],
  }));
  const seen: string[] = [];
  const outcome = await verifyDns(request({ authoritative: [good.address, bad] }), never, (report) => {
    if (report.server === bad) seen.push(report.answer);
  });
  assert.equal(outcome.kind, "done", outcome.message);
  assert.match(seen[0] ?? "", /cannot be read: an address of 3 bytes instead of 4/);
  asked = -1e9;
  const never2 = await verifyDns(request({ authoritative: [good.address, bad], timeoutMs: 1500 }), never);
  assert.deepEqual([never2.code, never2.retriable], ["dns_not_converged", true]);
  assert.match(never2.message, new RegExp(`^1 of 2 servers .*${bad}`));
});

test("a server that names hundreds of name servers is not followed, and another one is asked for the list", async (t) => {
  const port = await freePort("127.0.0.9");
  const glue: EmbeddedRecordSet[] = [
    { name: "ns1.example.test", type: "A", ttlSeconds: 60, values: ["127.0.0.9"] },
  ];
  const good = await start(zoneWith("192.0.2.2", glue), "127.0.0.9", port);
  for (const count of [450, 2200]) {
    const names = Array.from({ length: count }, (_, at) => `n${at}.example.test`);
    const asked = new Set<string>();
    const bad = await speaker(t, ({ name, type }) => {
      asked.add(name);
      return { answers: names.map((server) => recordOf(name, type, encodeValue("NS", server))) };
    });
    const outcome = await verifyDns(request({ finders: [bad, good.address], nameServerPort: port }), never);
    assert.equal(outcome.kind, "done", outcome.message);
    assert.deepEqual([...asked], ["example.test"]);
    const alone = await verifyDns(request({ finders: [bad], timeoutMs: 600 }), never);
    assert.equal(alone.code, "dns_not_converged");
    assert.match(
      alone.message,
      /450 servers, more than the 400 that can be asked|2201 records, at most 2000/,
    );
  }
});

test("what a server says is reported in one line, however much it is", async (t) => {
  const texts = Array.from({ length: 200 }, (_, at) => encodeValue("TXT", `${at}\n${"x".repeat(240)}`));
  const records: DnsRecordSet[] = [{ name: "app.example.test", type: "TXT", values: ["ok"] }];
  const loud = await speaker(t, ({ name, type }) => ({
    answers: texts.map((rdata) => recordOf(name, type, rdata)),
  }));
  const outcome = await verifyDns(request({ authoritative: [loud], records, timeoutMs: 600 }), never);
  assert.ok(outcome.message.length < 1000, `${outcome.message.length} characters`);
  assert.equal(outcome.detail.split("\n").length, 1);
});

test("calling off ends the verification at once", async () => {
  const server = await start(OLD);
  const stop = new AbortController();
  setTimeout(() => stop.abort(), 100);
  const startedAt = performance.now();
  const outcome = await verifyDns(
    request({ authoritative: [server.address], timeoutMs: 60_000 }),
    stop.signal,
  );
  assert.equal(outcome.code, "dns_aborted");
  assert.ok(performance.now() - startedAt < 2_000);
});
