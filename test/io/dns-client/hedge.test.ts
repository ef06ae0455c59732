/** The hedged channel against servers that are deaf on some of their connections; each played by a few lines. */
import assert from "node:assert/strict";
import { createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { DnsError } from "../../../src/io/dns/error.js";
import { encodeMessage } from "../../../src/io/dns/message.js";
import { TYPE } from "../../../src/io/dns/rdata.js";
import { endpoint } from "../../../src/io/dns-client/endpoint.js";
import { openHedged } from "../../../src/io/dns-client/hedge.js";
import { queryMessage } from "../../../src/io/dns-client/query.js";
import { Deadline } from "../../../src/io/net/deadline.js";
import { runningClock } from "../../support/loop-clock.js";
import { freePort } from "../../support/ports.js";
import { until } from "../../support/until.js";

runningClock();

const never = new AbortController().signal;
const question = (id: number): Buffer =>
  encodeMessage({ ...queryMessage("app.test", TYPE.A, { recursion: false, edns: false }), id });

/** A server whose first `deaf` connections are read and not answered; echoes on the others. */
async function server(t: TestContext, deaf: number) {
  const sockets = new Set<Socket>();
  let connections = 0;
  let most = 0;
  const listener = createServer((socket) => {
    const isDeaf = ++connections <= deaf;
    sockets.add(socket);
    most = Math.max(most, sockets.size);
    socket.on("error", () => {});
    socket.on("close", () => sockets.delete(socket));
    socket.on("data", (chunk: Buffer) => {
      if (!isDeaf) socket.write(chunk);
    });
  });
  await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    listener.close();
  });
  const bound = listener.address();
  assert.ok(bound !== null && typeof bound === "object");
  return {
    at: endpoint("127.0.0.1", bound.port),
    sockets,
    get connections() {
      return connections;
    },
    get most() {
      return most;
    },
  };
}

test("a line that works carries one copy over one connection", async (t) => {
  const to = await server(t, 0);
  const channel = openHedged(to.at, Deadline.in(5_000));
  const replies = await Promise.all(
    [1, 2, 3].map((id) => channel.exchange(question(id), Deadline.in(5_000), never)),
  );
  channel.close();
  assert.deepEqual(
    replies.map(({ bytes, copies }) => [bytes.readUInt16BE(0), copies]),
    [
      [1, 1],
      [2, 1],
      [3, 1],
    ],
  );
  assert.equal(to.connections, 1);
});

test("a deaf connection is got round by another one, and the reply says that there were copies", async (t) => {
  const to = await server(t, 2);
  const channel = openHedged(to.at, Deadline.in(10_000));
  const { copies } = await channel.exchange(question(7), Deadline.in(1_000), never);
  channel.close();
  assert.ok(copies >= 3, `${copies} copies`);
});

test("a server that never answers sees few connections, all closed at the end, and the request counts as sent", async (t) => {
  const to = await server(t, 1_000);
  const channel = openHedged(to.at, Deadline.in(10_000));
  await assert.rejects(channel.exchange(question(1), Deadline.in(2_500), never), (error) => {
    assert.ok(error instanceof DnsError);
    assert.deepEqual([error.code, error.maybeDone], ["dns_timeout", true]);
    return true;
  });
  assert.ok(to.connections > 6, `${to.connections} in all`);
  // The server hears of an end a moment after we made it.
  assert.ok(to.most <= 8, `${to.most} at once`);
  channel.close();
  await until("all connections are closed", () => to.sockets.size === 0);
});

test("a refused connect ends what is open and what comes, and nothing was sent", async () => {
  const channel = openHedged(endpoint("127.0.0.1", await freePort()), Deadline.in(5_000));
  const startedAt = performance.now();
  for (const id of [1, 2]) {
    await assert.rejects(channel.exchange(question(id), Deadline.in(5_000), never), (error) => {
      assert.ok(error instanceof DnsError);
      assert.deepEqual([error.code, error.maybeDone], ["dns_unreachable", false]);
      return true;
    });
  }
  assert.ok(performance.now() - startedAt < 2_000);
  channel.close();
});
