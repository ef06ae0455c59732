/** Connections that stay open between two probes, with a real HTTP server. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type OutgoingHttpHeaders } from "node:http";
import { type AddressInfo, createServer as createTcpServer, type Server, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import type { HttpProbe } from "../../../src/kinds/checks/http/spec.js";
import { createProber } from "../../../src/kinds/checks/prober.js";
import { stoppedClock } from "../../support/loop-clock.js";

const clock = stoppedClock();

function checkOf(server: Server, headers: HttpProbe["headers"]): HttpProbe {
  return {
    kind: "http",
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    method: "GET",
    headers,
    expectStatus: [[200, 200]],
    expectBody: null,
    tls: { verify: true, caFile: null, serverName: null },
  };
}

async function scene(t: TestContext, answered: OutgoingHttpHeaders = {}, headers: HttpProbe["headers"] = []) {
  const sockets: Socket[] = [];
  const closed: Promise<unknown>[] = [];
  const server = createServer((_, response) => response.writeHead(200, answered).end("ok"));
  server.keepAliveTimeout = 0;
  server.on("connection", (socket) => {
    sockets.push(socket);
    closed.push(new Promise((resolve) => socket.once("close", resolve)));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const prober = createProber();
  t.after(() => {
    prober.close();
    server.close().closeAllConnections();
  });
  const spec = checkOf(server, headers);
  const reports = { count: 0 };
  const probe = async (forMs = 60_000): Promise<{ readonly heard: Promise<void> }> => {
    let onClosed = (): void => undefined;
    const heard = new Promise<void>((resolve) => {
      onClosed = () => {
        reports.count++;
        resolve();
      };
    });
    assert.equal((await prober.run(spec, 5000, "shop/a/web", { forMs, onClosed })).kind, "ok");
    return { heard };
  };
  return { sockets, closed, reports, probe, prober };
}

/** The first connection that is kept is followed by a second, which is not. */
async function trialEnded(closed: readonly Promise<unknown>[]): Promise<void> {
  await clock.runFor(100);
  assert.equal(closed.length, 2);
  await closed[1];
}

test("a server that takes one connection at a time is not kept busy", async (t) => {
  const http = createServer((_, response) => response.end("ok"));
  http.keepAliveTimeout = 0;
  let turn: Promise<unknown> = Promise.resolve();
  let connections = 0;
  const server = createTcpServer({ pauseOnConnect: true }, (socket) => {
    connections++;
    turn = turn.then(() => {
      http.emit("connection", socket.resume());
      return new Promise((resolve) => socket.once("close", resolve));
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const witnesses = [createProber(), createProber(), createProber()];
  t.after(() => {
    for (const prober of witnesses) prober.close();
    server.close();
  });
  const keepOpen = { forMs: 60_000, onClosed: () => undefined };
  for (const prober of [...witnesses, ...witnesses]) {
    const result = prober.run(checkOf(server, []), 2000, "shop/a/web", keepOpen);
    await clock.runFor(2100);
    assert.equal((await result).kind, "ok");
  }
  assert.equal(connections, 6 + 3, "each witness makes one trial");
});

for (const how of ["end", "resetAndDestroy"] as const)
  test(`a connection that the server ends by ${how} is reported once`, async (t) => {
    const { sockets, reports, probe } = await scene(t);
    const { heard } = await probe();
    await clock.runFor(200);
    assert.equal(reports.count, 0);
    sockets[0]?.[how]();
    await heard;
    await clock.runFor(200);
    assert.equal(reports.count, 1);
  });

test("the next probe, the end of its time and the prober's end close a connection without a report", async (t) => {
  const { closed, reports, probe, prober } = await scene(t);
  await probe();
  await trialEnded(closed);
  await probe(20);
  clock.jump(20);
  await Promise.all(closed);
  await probe();
  prober.close();
  await Promise.all(closed);
  assert.deepEqual([closed.length, reports.count], [4, 0]);
});

for (const [who, answered, headers] of [
  ["the server", { connection: "close" }, []],
  ["the operator", {}, [["Connection", "close"]]],
] as const)
  test(`no connection is kept if ${who} says so`, async (t) => {
    const { closed, reports, probe } = await scene(t, answered, headers);
    await probe();
    await Promise.all(closed);
    await clock.runFor(200);
    assert.equal(reports.count, 0);
  });
