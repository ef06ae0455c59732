/** Whatever connects to the port of a witness: it neither crashes nor grows, and its peers are served all the while. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { status } from "@grpc/grpc-js";
import { witnessId } from "../../../src/core/base/ids.js";
import type { PeerMessage } from "../../../src/core/witness/contract.js";
import {
  FIRST_FRAME_BYTES,
  RESERVED_SLOTS,
  UNAUTHENTICATED_PER_SOURCE_MAX,
} from "../../../src/io/limits/tcp-ports.js";
import { encodeFrame, STREAM_PATH } from "../../../src/protocol/transport/wire/frame.js";
import { freePort } from "../../support/ports.js";
import { until } from "../../support/until.js";
import { clock } from "./clock.js";
import { append, heartbeat, type Member, member, NOWHERE } from "./helpers.js";
import { hello, openStream } from "./raw-stream.js";

/** w2 listening, and w1 that sends it a heartbeat every 20 ms. */
async function served(t: TestContext): Promise<{ port: number; b: Member; isServed: () => Promise<void> }> {
  const port = await freePort();
  const b = await member(2, [[1, NOWHERE]], { listen: [`127.0.0.1:${port}`] });
  const a = await member(1, [[2, `127.0.0.1:${port}`]]);
  const timer = setInterval(
    () => a.transport.send(witnessId("w2"), heartbeat(1, 2, 1), { urgent: true }),
    20,
  );
  t.after(async () => {
    clearInterval(timer);
    await Promise.all([a.transport.close(), b.transport.close()]);
  });
  await until("first message", () => b.got.length > 0);
  const isServed = async (): Promise<void> => {
    const seen = b.got.length;
    await until("the honest peer is still served", () => b.got.length > seen + 5);
  };
  return { port, b, isServed };
}

function isAppend(message: PeerMessage): boolean {
  return message.kind === "raft" && message.message.type === "MsgApp";
}

/** Connects, writes, and waits a moment for what comes of it. */
async function shout(port: number, bytes: Buffer | string): Promise<void> {
  const socket: Socket = connect(port, "127.0.0.1");
  socket.on("error", () => {});
  socket.resume();
  await new Promise((resolve) => socket.once("connect", resolve));
  socket.write(bytes);
  await clock.sleep(30);
  socket.destroy();
}

test("garbage, HTTP/1, a TLS hello and broken HTTP/2 leave it standing", async (t) => {
  const { port, isServed } = await served(t);
  await shout(port, "GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  await shout(port, Buffer.from("16030100c8010000c40303", "hex"));
  await shout(port, "");
  for (let i = 0; i < 10; i++) await shout(port, randomBytes(2000));
  const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
  await shout(port, preface);
  for (let i = 0; i < 10; i++) await shout(port, Buffer.concat([Buffer.from(preface), randomBytes(500)]));
  // HEADERS on stream 0, an error of the connection.
  await shout(
    port,
    Buffer.concat([Buffer.from(preface), Buffer.from("000000040000000000000001010500000000ff", "hex")]),
  );
  await isServed();
});

test("a message of 100 MB is refused without being read into memory", async (t) => {
  const { port, isServed } = await served(t);
  const { stream, end, acks, write } = openStream(t, port);
  write(hello());
  await until("the hello's acknowledgement", () => acks.length > 0);
  const huge = Buffer.alloc(100 * 2 ** 20, 1);
  await clock.sleep(50);
  const before = process.memoryUsage().rss;
  stream.write(huge);
  await until("the refusal", () => end.error !== null);
  assert.equal(end.error?.code, status.RESOURCE_EXHAUSTED, String(end.error));
  assert.match(end.error?.details ?? "", /larger than max/);
  await isServed();
  const grownMb = (process.memoryUsage().rss - before) / 2 ** 20;
  t.diagnostic(
    `RSS of sender and receiver together grew by ${grownMb.toFixed(0)} MB, 100 of it the sender's copy`,
  );
  assert.ok(grownMb < 170, `grew by ${grownMb} MB`);
});

test("before its hello was accepted a stream is read no further than 4 KiB", async (t) => {
  const { port, b, isServed } = await served(t);
  const large = openStream(t, port);
  large.stream.write(Buffer.alloc(FIRST_FRAME_BYTES + 1));
  await until("the refusal", () => large.end.error !== null);
  assert.equal(large.end.error?.code, status.RESOURCE_EXHAUSTED, String(large.end.error));
  // The largest hello that a document allows, and then an ordinary frame.
  const name = "n".repeat(63);
  const foreign = openStream(t, port);
  foreign.write(hello({ cluster: name, from: name, to: name }));
  await until("the refusal", () => foreign.end.error !== null);
  assert.match(foreign.end.error?.details ?? "", /^foreign_cluster: /);
  const honest = openStream(t, port);
  honest.write(hello());
  honest.write({ kind: "message", message: append(1, 2, 7, 1_000_000) }, 1);
  await until("a large frame", () => b.got.some(({ message }) => isAppend(message)));
  await isServed();
});

test("a stranger that opens stream after stream on one connection is let go", async (t) => {
  const { port, isServed } = await served(t);
  const session = connectHttp2(`http://127.0.0.1:${port}`);
  t.after(() => session.destroy());
  session.on("error", () => {});
  let opened = 0;
  while (!session.closed && !session.destroyed && opened < 100) {
    const stream = session.request({
      ":method": "POST",
      ":path": STREAM_PATH,
      "content-type": "application/grpc",
    });
    stream.on("error", () => {});
    opened += 1;
    await clock.sleep(10);
    stream.close(8);
  }
  assert.ok(opened < 20, `${opened} streams were opened`);
  await isServed();
});

test("a compressed message is refused before it is unpacked: two bytes of it may hold gigabytes", async (t) => {
  const { port, isServed } = await served(t);
  const { stream, end } = openStream(t, port, { "grpc.default_compression_algorithm": 2 });
  stream.write(Buffer.alloc(12 * 2 ** 20, 1));
  await until("the refusal", () => end.error !== null);
  assert.equal(end.error?.code, status.UNIMPLEMENTED, String(end.error));
  await isServed();
});

test("a stream without a hello, or with one of another protocol, ends with a status that says so", async (t) => {
  const { port, b, isServed } = await served(t);
  const ping = openStream(t, port);
  ping.write({ kind: "ping" });
  await until("the refusal", () => ping.end.error !== null);
  assert.equal(ping.end.error?.code, status.INVALID_ARGUMENT);
  assert.match(ping.end.error?.details ?? "", /^bad_hello: /);
  const garbage = openStream(t, port);
  garbage.stream.write(randomBytes(300));
  await until("the refusal", () => garbage.end.error !== null);
  const newer = openStream(t, port);
  newer.write(hello({ protocol: 99 }));
  await until("the refusal", () => newer.end.error !== null);
  assert.equal(newer.end.error?.code, status.FAILED_PRECONDITION);
  assert.match(newer.end.error?.details ?? "", /^newer_protocol: .*99.*upgrade/);
  const older = openStream(t, port);
  older.write(hello({ protocol: 1 }));
  await until("the refusal", () => older.end.error !== null);
  assert.match(older.end.error?.details ?? "", /^older_protocol: .*upgrade/);
  const diskless = openStream(t, port);
  // Field 6 of the hello, renamed to a field that nobody knows.
  const bytes = encodeFrame({ seq: 0, sentMs: 1, body: hello() });
  bytes[bytes.lastIndexOf(Buffer.from("3224", "hex"))] = 0x7a;
  diskless.stream.write(bytes);
  await until("the refusal", () => diskless.end.error !== null);
  assert.match(diskless.end.error?.details ?? "", /^bad_hello: .*disk/);
  assert.equal(b.transport.unidentifiedRefusals().newer_protocol, 1);
  await isServed();
});

test("garbage after a good hello ends the stream; a value out of range costs only its message", async (t) => {
  const { port, b, isServed } = await served(t);
  const one = openStream(t, port);
  one.write(hello());
  one.write({ kind: "message", message: heartbeat(1, 2, 7) }, 1);
  const outOfRange = encodeFrame({ seq: 2, sentMs: 1, body: { kind: "ping" } });
  one.stream.write(outOfRange);
  one.write({ kind: "message", message: heartbeat(1, 2, 8) }, 3);
  const got = (commit: number) =>
    b.got.some(({ message }) => message.kind === "raft" && message.message.commit === commit);
  await until("the messages around the bad one", () => got(7) && got(8));
  assert.equal(b.transport.stats()[0]?.refusedFrom.malformed, 1);
  one.stream.write(Buffer.alloc(64, 0xff));
  await until("the refusal", () => one.end.error !== null);
  assert.match(one.end.error?.details ?? "", /^malformed: /);
  await isServed();
});

test("one peer cannot keep more than its share of streams open", async (t) => {
  const { port, b, isServed } = await served(t);
  const streams = Array.from({ length: 20 }, () => openStream(t, port));
  for (const { write } of streams) write(hello());
  await until(
    "refusals of the oldest",
    () => (b.transport.stats()[0]?.refusedFrom.too_many_streams ?? 0) >= 4,
  );
  await isServed();
});

test("silent unauthenticated connections are limited and do not keep peers out", async (t) => {
  const { port, isServed } = await served(t);
  const excess = 30;
  const fromMs = clock.nowMs();
  let closed = 0;
  const sockets = Array.from({ length: RESERVED_SLOTS + UNAUTHENTICATED_PER_SOURCE_MAX + excess }, () => {
    const socket = connect(port, "127.0.0.1");
    socket.on("error", () => {});
    socket.on("close", () => {
      closed += 1;
    });
    socket.resume();
    return socket;
  });
  t.after(() => sockets.forEach((socket) => void socket.destroy()));
  await until("the oldest connections to be closed", () => closed >= excess);
  assert.ok(clock.nowMs() - fromMs < 5000, "they were closed by the limit, not by their timeout");
  const late = await freePort();
  const c = await member(1, [[2, `127.0.0.1:${port}`]], { listen: [`127.0.0.1:${late}`] });
  t.after(() => c.transport.close());
  await until("a peer that comes later", () => c.transport.stats()[0]?.connectionsUp === 2);
  await isServed();
});

test("streams that are reset in the middle of a frame leave nothing half applied", async (t) => {
  const { port, b, isServed } = await served(t);
  const frame = encodeFrame({ seq: 1, sentMs: 1, body: { kind: "message", message: heartbeat(1, 2, 77) } });
  for (let i = 0; i < 10; i++) {
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    session.on("error", () => {});
    const stream = session.request({
      ":method": "POST",
      ":path": STREAM_PATH,
      "content-type": "application/grpc",
      te: "trailers",
    });
    stream.on("error", () => {});
    const prefixed = (body: Buffer): Buffer => {
      const head = Buffer.alloc(5);
      head.writeUInt32BE(body.length, 1);
      return Buffer.concat([head, body]);
    };
    stream.write(prefixed(encodeFrame({ seq: 0, sentMs: 1, body: hello({ incarnation: 100 + i }) })));
    stream.write(prefixed(frame).subarray(0, 5 + i));
    await clock.sleep(20);
    session.destroy();
  }
  await isServed();
  assert.ok(!b.got.some(({ message }) => message.kind === "raft" && message.message.commit === 77));
});
