/**
 * The listener over real sockets: admitted connections can be served, silent ones are closed, and nothing stays open.
 */
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { connect, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { TcpListener } from "../../../src/io/listener/listener.js";
import { refusedConnections } from "../../../src/io/listener/refusals.js";
import { clock } from "../../protocol/transport/clock.js";
import { MemoryLog } from "../../protocol/transport/memory-log.js";
import { until } from "../../support/until.js";

/** An HTTP server behind a listener, and its port. */
async function served(t: TestContext, authTimeoutMs: number) {
  const log = new MemoryLog();
  const server = createServer((request, response) => {
    listener.identified(`${request.socket.remoteAddress}:${request.socket.remotePort}`);
    response.end("served");
  });
  const listener: TcpListener = new TcpListener({
    port: "metrics",
    connectionsMax: 100,
    authTimeoutMs,
    remembers: false,
    log,
    nowMs: clock.nowMs,
    serve: (socket) => void server.emit("connection", socket),
  });
  t.after(() => listener.close());
  return { listener, log, port: await listener.listen({ host: "127.0.0.1", port: 0 }) };
}

function dial(port: number): { readonly socket: Socket; isOpen: boolean; text: string } {
  const client = { socket: connect(port, "127.0.0.1"), isOpen: true, text: "" };
  client.socket
    .setEncoding("latin1")
    .on("error", () => {})
    .on("data", (text: string) => {
      client.text += text;
    })
    .on("close", () => {
      client.isOpen = false;
    });
  return client;
}

test("a connection that asks for something stays, one that does not is closed and reported once", async (t) => {
  const { port, log } = await served(t, 300);
  const before = refusedConnections.get("metrics") ?? 0;
  const silent = [dial(port), dial(port), dial(port)];
  const honest = dial(port);
  honest.socket.write("GET / HTTP/1.1\r\nhost: x\r\n\r\n");
  await until("an answer", () => honest.text.includes("served"));
  await until("the end of the silent ones", () => silent.every(({ isOpen }) => !isOpen));
  assert.ok(honest.isOpen);
  honest.socket.write("GET / HTTP/1.1\r\nhost: x\r\n\r\n");
  await until("a second answer", () => honest.text.split("served").length === 3);
  assert.equal(refusedConnections.get("metrics"), before + 3);
  assert.equal(log.lines.length, 1);
  assert.match(
    log.lines[0]?.message ?? "",
    /127\.0\.0\.1 to the metrics port.*sent no valid request in time/,
  );
});

test("a port that is taken rejects with the system's word, and closing ends every connection", async (t) => {
  const { listener, port } = await served(t, 60_000);
  await assert.rejects(listener.listen({ host: "127.0.0.1", port }), { code: "EADDRINUSE" });
  const client = dial(port);
  await new Promise((resolve) => client.socket.once("connect", resolve));
  await listener.close();
  await until("the end of the connection", () => !client.isOpen);
});
