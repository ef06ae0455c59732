/**
 * Clients of the admin port that ask without end and do not read: neither the memory nor the time of the witness is
 * theirs, and others are served meanwhile.
 */
import assert from "node:assert/strict";
import { type ClientHttp2Session, connect, constants } from "node:http2";
import { afterEach, beforeEach, test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { status } from "@grpc/grpc-js";
import { type AdminConnection, connectAdmin } from "../../../src/drivers/admin/client.js";
import { type AdminServer, startAdminServer } from "../../../src/drivers/admin/server.js";
import { QUESTIONS_MAX } from "../../../src/drivers/limits/tcp-ports.js";
import { frameMessage } from "../../../src/drivers/transport/grpc/frames.js";
import { record, SampleBackend, SILENT_LOG, until } from "./samples.js";

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;

let backend: SampleBackend;
let server: AdminServer;
let honest: AdminConnection;
let sessions: ClientHttp2Session[];

beforeEach(async () => {
  backend = new SampleBackend();
  server = await startAdminServer({ address: "127.0.0.1:0", backend, log: SILENT_LOG, version: "0.1.0" });
  honest = await connectAdmin(`127.0.0.1:${server.port}`, 30_000);
  sessions = [];
});

afterEach(async () => {
  honest.close();
  for (const session of sessions) session.destroy();
  await server.close(0);
});

/** A client that reads nothing when `window` is 0. */
function client(window = 65_535): ClientHttp2Session {
  const session = connect(`http://127.0.0.1:${server.port}`, {
    settings: { initialWindowSize: window },
    maxSessionMemory: 100,
  });
  session.on("error", () => {});
  sessions.push(session);
  return session;
}

/** A call with those requests; `isWhole` ends it. */
function call(session: ClientHttp2Session, path: string, requests: readonly Buffer[], isWhole = true) {
  const stream = session.request({
    ":method": "POST",
    ":path": path,
    "content-type": "application/grpc",
    te: "trailers",
  });
  stream.on("error", () => {});
  stream.resume();
  const bytes = Buffer.concat(requests.map(frameMessage));
  if (isWhole) stream.end(bytes);
  else stream.write(bytes);
  return stream;
}

/** A protobuf field of text or bytes. */
function text(number: number, value: string): Buffer {
  const length = value.length < 128 ? [value.length] : [(value.length & 127) | 128, value.length >> 7];
  return Buffer.concat([Buffer.from([number * 8 + 2, ...length]), Buffer.from(value)]);
}

async function isServed(): Promise<void> {
  const answer = await honest.request({ kind: "status", linearizable: false }, 30_000);
  assert.equal(answer.kind, "status");
}

/** A read that needs no majority is answered while others wait for one. */
async function isServedLocally(answer: SampleBackend["answer"]): Promise<void> {
  const silent = backend.answer;
  backend.answer = (request) => (request.kind === "status" && request.linearizable ? null : answer(request));
  await isServed();
  backend.answer = silent;
}

/** Memory in use, rubbish not counted. Unit: MB. */
function usedMb(): number {
  collect();
  const { heapUsed, external } = process.memoryUsage();
  return (heapUsed + external) / 2 ** 20;
}

test("names of services that nobody knows are not kept", async () => {
  const before = usedMb();
  for (let round = 0; round < 10; round++) {
    const session = client();
    const streams = Array.from({ length: 200 }, (_, i) =>
      call(session, "/grpc.health.v1.Health/Watch", [text(1, `${round}-${i}-`.padEnd(16_000, "x"))]),
    );
    await Promise.all(streams.map((stream) => new Promise((resolve) => stream.once("data", resolve))));
    session.destroy();
  }
  sessions = [];
  await isServed();
  // What closed connections held goes a little later; names that are kept (32 MB) never go.
  await until("the memory is free again", () => usedMb() - before < 35);
});

test("a stream whose answers nobody reads is not read on", async () => {
  const question = text(4, "pointsman.v1.Admin");
  const path = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
  const stream = call(client(0), path, Array<Buffer>(20_000).fill(question), false);
  // Time to read all of it.
  await new Promise((resolve) => setTimeout(resolve, 4000));
  await isServed();
  assert.ok(stream.writableLength > 0, "all was read");
});

test("whoever does not read large answers is let go before they fill the memory", async () => {
  const detail = ["x".repeat(4000)];
  backend.records = Array.from({ length: 2000 }, (_, i) => ({ ...record(i + 1, 0), detail }));
  const slow = client(0);
  let isOpen = true;
  slow.on("close", () => {
    isOpen = false;
  });
  // The limit of History: 2,000 records, 8 MB.
  for (let i = 0; i < 40; i++) call(slow, "/pointsman.v1.Admin/History", [Buffer.from([0x20, 0xd0, 0x0f])]);
  await until("it is let go", () => !isOpen);
  await isServed();
});

test("between the requests of a flood the witness does its own work", async () => {
  const answer = backend.answer;
  backend.answer = (request) => {
    for (const endMs = performance.now() + 5; performance.now() < endMs; );
    return answer(request);
  };
  let turns = 0;
  let isOver = false;
  const turn = (): void => {
    turns += 1;
    if (!isOver) setImmediate(turn);
  };
  const session = client();
  await new Promise((resolve) => session.once("connect", resolve));
  const streams = Array.from({ length: 200 }, () =>
    call(session, "/pointsman.v1.Admin/Status", [Buffer.alloc(0)]),
  );
  await until("the first is begun", () => backend.requests.length > 0);
  turn();
  await Promise.all(streams.map((stream) => new Promise((resolve) => stream.once("close", resolve))));
  isOver = true;
  assert.equal(backend.requests.length, 200);
  // A second of work in portions of a hundredth.
  assert.ok(turns > 50, `${turns} turns of the event loop`);
});

test("few reads wait for a majority at once, and one that is given up leaves its place", async () => {
  const answer = backend.answer;
  backend.answer = () => null;
  const session = client();
  const linearizable = Buffer.from([0x08, 1]);
  const reads = Array.from({ length: 20 }, () => call(session, "/pointsman.v1.Admin/Status", [linearizable]));
  const asked = (): number =>
    backend.requests.filter((one) => one.kind === "status" && one.linearizable).length;
  await until("every place is taken", () => asked() >= QUESTIONS_MAX);
  await isServedLocally(answer);
  assert.equal(asked(), QUESTIONS_MAX);
  backend.answer = answer;
  for (const read of reads.slice(0, QUESTIONS_MAX)) read.close(constants.NGHTTP2_CANCEL);
  await Promise.all(
    reads.slice(QUESTIONS_MAX).map((read) => new Promise((resolve) => read.once("close", resolve))),
  );
  assert.equal(asked(), 20);
});

test("a client that holds more calls than the port has loses its own, and nobody else's", async () => {
  const watch = "/grpc.health.v1.Health/Watch";
  let isWatched = true;
  const other = call(client(), watch, [Buffer.alloc(0)]);
  other.on("close", () => {
    isWatched = false;
  });
  await new Promise((resolve) => other.once("data", resolve));
  let ended = 0;
  // Half a request each: no handler sees them.
  for (let i = 0; i < 5; i++) {
    const session = client();
    for (let at = 0; at < 250; at++)
      call(session, "/pointsman.v1.Admin/Status", [], false).on("response", (headers) => {
        assert.equal(headers["grpc-status"], String(status.RESOURCE_EXHAUSTED));
        ended += 1;
      });
  }
  // One more is the other client's watch.
  await until("some are ended", () => ended === 1251 - 1024);
  await isServed();
  assert.ok(isWatched);
});

for (const [what, method, piece, code] of [
  ["that is too large", "Status", 16 * 2 ** 20, status.RESOURCE_EXHAUSTED],
  ["that is not allowed", "ApplyConfig", 2 ** 15, status.PERMISSION_DENIED],
  ["for an unknown method", "Unknown", 2 ** 15, status.UNIMPLEMENTED],
] as const) {
  test(`a request ${what} gets its status, and the rest of it is not read`, async () => {
    const session = client();
    const ask = async (name: string, requests: readonly Buffer[]): Promise<number> => {
      const stream = call(session, `/pointsman.v1.Admin/${name}`, requests);
      let answer: unknown;
      for (const event of ["response", "trailers"])
        stream.on(event, (headers) => {
          answer = headers["grpc-status"];
        });
      await until("the call has ended", () => stream.closed && answer !== undefined);
      return Number(answer);
    };
    // After one whole request, the limits on strangers no longer apply.
    assert.equal(await ask("Status", [Buffer.alloc(0)]), status.OK);
    const pieces = Array<Buffer>((16 * 2 ** 20) / piece).fill(Buffer.alloc(piece, 0xff));
    assert.equal(await ask(method, pieces), code);
    assert.ok(session.socket.bytesWritten < 2 ** 20, `${session.socket.bytesWritten} bytes were taken`);
    assert.equal(await ask("Status", [Buffer.alloc(0)]), status.OK);
  });
}
