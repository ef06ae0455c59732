/**
 * Messages between transports on loopback: delivered once, to whom they are for.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { witnessId } from "../../../src/core/base/ids.js";
import { freePort } from "../../support/ports.js";
import { until } from "../../support/until.js";
import { clock } from "./clock.js";
import { append, commitOf, heartbeat, member, NOWHERE, vote } from "./helpers.js";
import { relayTo } from "./relay.js";

test("three witnesses hear each other, each message once although it travels over every connection", async (t) => {
  const at = (port: number) => `127.0.0.1:${port}`;
  const ports = [await freePort(), await freePort(), await freePort()];
  const members = await Promise.all(
    ports.map((port, i) => {
      const others = ports.flatMap((other, j) => (i === j ? [] : [[j + 1, at(other)] as const]));
      return member(i + 1, others, { listen: [at(port)] });
    }),
  );
  t.after(() => Promise.all(members.map((one) => one.transport.close())));
  await until("two connections to each peer", () =>
    members.every((one) => one.transport.stats().every((peer) => peer.connectionsUp === 2)),
  );
  for (const [i, one] of members.entries()) {
    for (const j of [0, 1, 2]) {
      if (i === j) continue;
      for (let n = 1; n <= 20; n++) {
        one.transport.send(witnessId(`w${j + 1}`), append(i + 1, j + 1, n, 10), { urgent: false });
      }
      for (let n = 1; n <= 20; n++)
        one.transport.send(witnessId(`w${j + 1}`), vote(i + 1, j + 1), { urgent: false });
    }
  }
  await until("all messages", () => members.every((one) => one.got.length >= 80));
  await until("the copies", () =>
    members.every((one) => one.transport.stats().every((peer) => peer.dropped.duplicates >= 15)),
  );
  for (const one of members) {
    assert.equal(one.got.length, 80);
    for (const stats of one.transport.stats()) {
      assert.equal(stats.received, 40);
      assert.ok(stats.rttMs !== null && stats.lastHeardAgeMs !== null);
    }
  }
});

test("a large append goes over one connection only and arrives whole", async (t) => {
  const port = await freePort();
  const b = await member(2, [[1, NOWHERE]], { listen: [`127.0.0.1:${port}`] });
  const a = await member(1, [[2, `127.0.0.1:${port}`]]);
  t.after(() => Promise.all([a.transport.close(), b.transport.close()]));
  await until("connections", () => a.transport.stats()[0]?.connectionsUp === 2);
  a.transport.send(witnessId("w2"), append(1, 2, 7, 1_000_000), { urgent: false });
  a.transport.send(witnessId("w2"), heartbeat(1, 2, 9), { urgent: true });
  await until("both", () => b.got.length === 2);
  assert.equal(
    commitOf(b.got[0]?.message ?? heartbeat(1, 2, 0)),
    9,
    "the heartbeat does not wait for the append",
  );
  assert.deepEqual(b.got[1]?.message, append(1, 2, 7, 1_000_000));
  assert.equal(b.transport.stats()[0]?.dropped.duplicates, 0, "neither came twice: one connection was full");
  await clock.sleep(100);
  a.transport.send(witnessId("w2"), vote(1, 2), { urgent: true });
  await until("a vote goes over both", () => b.transport.stats()[0]?.dropped.duplicates === 1);
});

test("a path slower than any dial's deadline is found by a patient dial, and then both connections hold", async (t) => {
  const port = await freePort();
  const delayMs = 300;
  const relay = await relayTo(t, port, delayMs);
  const b = await member(2, [[1, NOWHERE]], { listen: [`127.0.0.1:${port}`] });
  const a = await member(1, [[2, relay.address]]);
  t.after(() => Promise.all([a.transport.close(), b.transport.close()]));
  const startMs = clock.nowMs();
  await until("two connections", () => a.transport.stats()[0]?.connectionsUp === 2);
  const dials = a.transport.stats()[0]?.dials;
  t.diagnostic(
    `round trip of ${2 * delayMs} ms: two connections after ${Math.round(clock.nowMs() - startMs)} ms, ${dials} dials`,
  );
  await clock.sleep(2500);
  const [stats] = a.transport.stats();
  assert.equal(stats?.connectionsUp, 2);
  assert.equal(stats?.dials, dials, "nothing that works is replaced");
  assert.ok((stats?.rttMs ?? 0) >= 2 * delayMs);
});

test("a peer that is silent for long is reported once, and so is its return; a short gap is no news", async (t) => {
  const port = await freePort();
  const address = `127.0.0.1:${port}`;
  const a = await member(1, [[2, address]]);
  t.after(() => a.transport.close());
  const told = () =>
    a.log.lines.flatMap(({ level, message }) => (level === "debug" ? [] : [`${level} ${message}`]));
  const peer = () => member(2, [[1, NOWHERE]], { listen: [address] });
  const reached = () => a.transport.stats()[0]?.connectionsUp === 2;

  await until("the peer that was never there is told", () => told().length === 1);
  let b = await peer();
  await until("it is reached", () => reached() && told().length === 2);
  await b.transport.close();
  await clock.sleep(300);
  b = await peer();
  await until("it is back soon", reached);
  const [silent, back, ...others] = told();
  assert.match(silent ?? "", /^warn witness w2 is unreachable: /);
  assert.deepEqual([back, ...others], ["info witness w2 is reachable"]);
  await b.transport.close();
  await until("its long silence is told", () => told().length === 3);
  const last = a.log.lines.findLast(({ level }) => level === "warn");
  assert.match(JSON.stringify(last?.fields), /"trouble":"127\.0\.0\.1:/);
});

/** w1 sends w2 the current time every 50 ms, over one relay for each carrier. */
async function beating(t: TestContext, carriers: number) {
  const b = await member(2, [[1, NOWHERE]]);
  const relays = await Promise.all(
    Array.from({ length: carriers }, () => relayTo(t, b.transport.ports[0] ?? 0)),
  );
  const a = await member(1, [[2, ...relays.map(({ address }) => address)]]);
  const timer = setInterval(
    () => a.transport.send(witnessId("w2"), heartbeat(1, 2, clock.nowMs()), { urgent: true }),
    50,
  );
  t.after(() => {
    clearInterval(timer);
    return Promise.all([a.transport.close(), b.transport.close()]);
  });
  await until("all connections", () => a.transport.stats()[0]?.connectionsUp === carriers + 1);
  const silenceMs = (): number =>
    clock.nowMs() - Math.max(...b.got.map(({ message }) => commitOf(message) ?? 0));
  return { relay: relays[0] ?? assert.fail("no carrier"), silenceMs };
}

test("fresh messages arrive within a second of the end of a silent cut", async (t) => {
  const { relay, silenceMs } = await beating(t, 1);
  relay.cut(true);
  await clock.sleep(2500);
  assert.ok(silenceMs() >= 2500);
  relay.cut(false);
  await clock.sleep(1000);
  assert.ok(silenceMs() < 500, `silent for ${silenceMs()} ms`);
});

test("with two carriers, the loss of one causes less than half a second of silence", async (t) => {
  const { relay, silenceMs } = await beating(t, 2);
  relay.cut(true);
  for (let elapsedMs = 0; elapsedMs < 1000; elapsedMs += 50) {
    await clock.sleep(50);
    assert.ok(silenceMs() < 500, `silent for ${silenceMs()} ms`);
  }
});
