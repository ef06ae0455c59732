/** Who may speak on the peer port, over real TLS on loopback: witnesses and agents, on both sides of a connection. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, writeFileSync } from "node:fs";
import type { AddressInfo, createServer, Socket } from "node:net";
import { beforeEach, type TestContext, test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { NO_ACCESS } from "../../../src/core/model/access.js";
import type { TlsEndpoint } from "../../../src/io/tls/certificate-policy.js";
import type { KeyPair } from "../../../src/io/tls/issue.js";
import { TlsPins } from "../../../src/io/tls/pins.js";
import { type AgentTransport, openAgentTransport } from "../../../src/protocol/transport/agent-transport.js";
import { clock } from "../../protocol/transport/clock.js";
import { type Member, member, NOWHERE, peersOf, vote } from "../../protocol/transport/helpers.js";
import { MemoryLog } from "../../protocol/transport/memory-log.js";
import { relayTo } from "../../protocol/transport/relay.js";
import { EXPIRED, TestAuthority } from "../../support/certificates.js";
import { until } from "../../support/until.js";

const ca = await TestAuthority.create();
const foreign = await TestAuthority.create();
// Shared by the tests that leave the files alone, because signing is slow.
const W1 = await ca.endpoint("witness/w1");
const W2 = await ca.endpoint("witness/w2");
const AGENT = await ca.endpoint("agent/a");
beforeEach(() => {
  ca.access = NO_ACCESS;
});

/** w2, which knows w1 and the agent a. */
async function listening(
  t: TestContext,
  tls: TlsEndpoint | undefined,
  port = 0,
): Promise<Member & { readonly port: number }> {
  const agents = { siteOf: () => "a", onReport: () => {} };
  const w2 = await member(2, [[1, NOWHERE]], { tls, agents, listen: [`127.0.0.1:${port}`] });
  t.after(() => w2.transport.close());
  return { ...w2, port: w2.transport.ports[0] ?? 0 };
}

/** w1, which sends w2 a message again and again. */
async function dialling(
  t: TestContext,
  tls: TlsEndpoint | undefined,
  port: number,
  heartbeatMs = 50,
): Promise<Member> {
  const w1 = await member(1, [[2, `127.0.0.1:${port}`]], { tls, heartbeatMs });
  const timer = setInterval(() => w1.transport.send("w2" as never, vote(1, 2), { urgent: true }), 20);
  t.after(() => {
    clearInterval(timer);
    return w1.transport.close();
  });
  return w1;
}

function agent(t: TestContext, tls: TlsEndpoint, port: number, pins?: TlsPins): AgentTransport {
  const who = { cluster: "test", agent: "a", site: "a", incarnation: 1 };
  const witnesses = peersOf([[2, `127.0.0.1:${port}`]]);
  const transport = openAgentTransport({
    ...who,
    witnesses,
    onReply: () => {},
    log: new MemoryLog(),
    nowMs: clock.nowMs,
    tls,
    ...(pins && { pins }),
  });
  t.after(() => transport.close());
  return transport;
}

async function troubled(side: Member | AgentTransport, words: RegExp): Promise<void> {
  const trouble = (): string =>
    ("transport" in side ? side.transport.stats()[0]?.lastTrouble : side.contacts()[0]?.trouble) ?? "";
  await until(String(words), () => words.test(trouble())).catch(() => assert.match(trouble(), words));
}

async function hears({ got }: Member): Promise<void> {
  const before = got.length;
  const fromMs = clock.nowMs();
  await until("a message arrives", () => got.length > before);
  assert.ok(clock.nowMs() - fromMs < 8000, "it did not wait for the periodic retry of TLS");
}

async function serve(t: TestContext, server: ReturnType<typeof createServer>, port = 0): Promise<number> {
  await once(server.listen(port, "127.0.0.1"), "listening");
  t.after(() => void server.close());
  return (server.address() as AddressInfo).port;
}

type Row = [what: string, pair: KeyPair | undefined, words: RegExp];
const named = async (name: string): Promise<Row> => [
  `of ${name}`,
  await ca.issue(name),
  new RegExp(`wrong_certificate: .*that of ${name}`),
];

for (const [name, others] of [
  ["witness/w1", ["witness/w3", "agent/w1", "admin/w1"]],
  ["agent/a", ["agent/b", "witness/a", "admin/a"]],
] as const) {
  const rows: Row[] = [
    ["that is missing", undefined, /wrong_certificate: no certificate/],
    ...(await ca.wrongOnes(name, "client")),
    ...(await Promise.all(others.map(named))),
    ["that is revoked", await ca.issue(name), /revoked: /],
  ];
  for (const [what, pair, words] of rows)
    test(`${name} is refused with a certificate ${what}, and hears why`, async (t) => {
      if (what === "that is revoked") ca.revoke(name);
      const w2 = await listening(t, W2);
      const tls = await ca.impostor(pair);
      await troubled(name === "agent/a" ? agent(t, tls, w2.port) : await dialling(t, tls, w2.port), words);
      assert.deepEqual([w2.got, w2.transport.machines()], [[], []]);
      assert.ok(w2.log.lines.some(({ fields }) => /wrong_certificate|revoked/.test(JSON.stringify(fields))));
    });
}

const servers: Row[] = [
  ...(await ca.wrongOnes("witness/w2", "server")),
  await named("witness/w3"),
  ["that is revoked", await ca.issue("witness/w2"), /revoked: /],
];
for (const [what, pair, words] of servers)
  test(`not a byte is written to a witness with a certificate ${what}`, async (t) => {
    if (what === "that is revoked") ca.revoke("witness/w2");
    let bytes = 0;
    const count = (socket: Socket): unknown =>
      socket
        .on("error", () => {})
        .on("data", ({ length }) => {
          bytes += length;
        });
    const port = await serve(t, createTlsServer({ ...pair, ALPNProtocols: ["h2"] }, count));
    await troubled(await dialling(t, { ...W1, mode: "prefer" }, port), words);
    await troubled(agent(t, AGENT, port), words);
    assert.equal(bytes, 0);
  });

const MODES = ["off", "prefer", "require"] as const;
const inMode = (endpoint: TlsEndpoint, mode: (typeof MODES)[number]): TlsEndpoint | undefined =>
  mode === "off" ? undefined : { ...endpoint, mode };
for (const from of MODES)
  for (const to of MODES)
    test(`a witness in mode ${from} dials one in mode ${to}`, async (t) => {
      const w2 = await listening(t, inMode(W2, to));
      const w1 = await dialling(t, inMode(W1, from), w2.port);
      const isPlain = from === "off" || to === "off";
      if (isPlain && (from === "require" || to === "require")) {
        await troubled(w1, from === "off" ? /tls_required: / : /TLS/);
        return assert.deepEqual(w2.got, []);
      }
      await hears(w2);
      assert.equal(w2.transport.machines()[0]?.proof.kind, isPlain ? "plain" : "verified");
    });

test("a witness that had no TLS and requires it after a restart is reached at once", async (t) => {
  const before = await listening(t, undefined);
  await dialling(t, inMode(W1, "prefer"), before.port);
  await hears(before);
  await before.transport.close();
  await hears(await listening(t, W2, before.port));
});

test("machines whose certificates and authority have expired meet, unless that is forbidden", async (t) => {
  const old = await TestAuthority.create(EXPIRED);
  const w1 = await old.endpoint("witness/w1", {}, EXPIRED);
  const lenient = await listening(t, await old.endpoint("witness/w2", {}, EXPIRED));
  await dialling(t, w1, lenient.port);
  await hears(lenient);
  const strict = await listening(t, await old.endpoint("witness/w2", { expired: "refuse" }));
  await troubled(
    await dialling(t, w1, strict.port),
    /wrong_certificate: the certificate of witness\/w1 expired/,
  );
});

for (const name of ["witness/w1", "witness/w2"])
  test(`revoking ${name} closes open connections, and a later certificate works`, async (t) => {
    const [one, two] = [await ca.endpoint("witness/w1"), await ca.endpoint("witness/w2")];
    const w2 = await listening(t, two);
    const w1 = await dialling(t, one, w2.port);
    await hears(w2);
    ca.revoke(name);
    await troubled(w1, /revoked: /);
    await until("all connections are closed", () => w2.transport.machines().length === 0);
    const { directory, files } = name === "witness/w1" ? one : two;
    await ca.write(directory, name, { fromWallMs: Date.now(), days: 1 });
    await files.read();
    await hears(w2);
  });

test("removing a CA closes the connections that it let in, but another cluster's files close none", async (t) => {
  const [tls, old] = [await ca.endpoint("witness/w2"), await foreign.endpoint("agent/a")];
  appendFileSync(`${tls.directory}/ca.crt`, foreign.authority.cert);
  appendFileSync(`${old.directory}/ca.crt`, ca.authority.cert);
  await Promise.all([tls.files.read(), old.files.read()]);
  const w2 = await listening(t, tls);
  const stranger = agent(t, old, w2.port);
  await dialling(t, W1, w2.port);
  const names = (): string =>
    w2.transport
      .machines()
      .map(({ name }) => name)
      .join();
  await until("both have two connections", () => w2.transport.machines().length === 4);
  for (const { node } of w2.transport.machines()) assert.equal(node, process.versions.node);
  const now = performance.now.bind(performance);
  let skippedMs = 0;
  t.mock.method(performance, "now", () => now() + skippedMs);
  const reload = async (): Promise<void> => {
    await tls.files.read();
    skippedMs += 6000;
    await clock.sleep(500);
  };
  writeFileSync(`${tls.directory}/ca.crt`, ca.authority.cert);
  await reload();
  await until("the agent's connections have closed", () => names() === "witness/w1,witness/w1");
  // The next files would rightly admit the agent again.
  await stranger.close();
  await foreign.write(tls.directory, "witness/w2");
  await reload();
  assert.equal(names(), "witness/w1,witness/w1");
});

test("new files are tried at once, and if the peer refuses them the old ones go on working", async (t) => {
  const tls = await ca.endpoint("witness/w1");
  const { files, directory } = tls;
  const w2 = await listening(t, W2);
  await dialling(t, tls, w2.port);
  await hears(w2);
  await ca.write(directory, "witness/w1", { fromWallMs: Date.now(), days: 5 });
  await files.read();
  const renewed = files.current;
  const seen = (): number[] =>
    w2.transport
      .machines()
      .map(({ proof }) => (proof.kind === "verified" ? proof.identity.expiresWallMs : 0));
  await until(
    "both connections have the new certificate",
    () => seen().length === 2 && seen().every((ms) => ms === renewed?.identity.expiresWallMs),
  );

  await foreign.write(directory, "witness/w1");
  await files.read();
  await until("the previous certificate is back", () => files.current === renewed);
  assert.match(files.problem ?? "", /do not work with witness\/w2 \(wrong_certificate/);
  await w2.transport.close();
  await hears(await listening(t, W2, w2.port));
});

test("after `require` an agent says nothing without TLS, also after its restart, until `prefer` lifts that", async (t) => {
  const tls = await ca.endpoint("agent/a", { mode: "prefer" });
  const pins = await TlsPins.open(tls.directory, assert.fail);
  const { transport, port } = await listening(t, W2);
  const first = agent(t, tls, port, pins);
  await until("the agent is told", () => pins.has("w2"));
  await pins.saved;
  await transport.close();

  const forger = await listening(t, undefined, port);
  const kept = await TlsPins.open(tls.directory, assert.fail);
  await troubled(agent(t, tls, port, kept), /TLS/);
  await clock.sleep(1000);
  assert.deepEqual(forger.transport.machines(), []);
  first.close();
  await forger.transport.close();

  const lifting = await listening(t, inMode(W2, "prefer"), port);
  await until("it is lifted", () => !kept.has("w2"));
  await lifting.transport.close();
  const plain = await listening(t, undefined, port);
  await until("the agent connects without TLS", () => plain.transport.machines().length > 0);
  await kept.saved;
  assert.equal((await TlsPins.open(tls.directory, assert.fail)).has("w2"), false);
});

test("with a round trip of 320 ms no dial is given up", async (t) => {
  const w2 = await listening(t, W2);
  // A relay cannot delay TCP's own handshake, so the other two round trips take as long as all three would.
  const oneWayMs = (3 * 320) / 4;
  const relay = await relayTo(t, w2.port, oneWayMs);
  const { transport } = await dialling(t, await ca.endpoint("witness/w1"), relay.port, 200);
  await until("both connections are up", () => transport.stats()[0]?.connectionsUp === 2);
  assert.equal(transport.stats()[0]?.dials, 2);
});
