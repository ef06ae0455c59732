/** Clients of the admin port that ask without end: others are served meanwhile. For memory, see flood.slow.ts. */
import assert from "node:assert/strict";
import { constants } from "node:http2";
import { test } from "node:test";
import { status } from "@grpc/grpc-js";
import { MAJORITY_READS_MAX } from "../../../src/io/limits/tcp-ports.js";
import { until } from "../../support/until.js";
import { backend, call, client, isServed } from "./flood-fixture.js";
import type { SampleBackend } from "./samples.js";

/** A read that needs no majority is answered while others wait for one. */
async function isServedLocally(answer: SampleBackend["answer"]): Promise<void> {
  const silent = backend.answer;
  backend.answer = (request) => (request.kind === "status" && request.linearizable ? null : answer(request));
  await isServed();
  backend.answer = silent;
}

test("between the requests of a flood the witness does its own work", async (t) => {
  let nowMs = performance.now();
  t.mock.method(performance, "now", () => nowMs);
  let turns = 0;
  let isNewTurn = true;
  const answer = backend.answer;
  backend.answer = (request) => {
    nowMs += 5;
    if (isNewTurn) turns += 1;
    isNewTurn = false;
    setImmediate(() => {
      isNewTurn = true;
    });
    return answer(request);
  };
  const session = client();
  await new Promise((resolve) => session.once("connect", resolve));
  const streams = Array.from({ length: 200 }, () =>
    call(session, "/pointsman.v1.Admin/Status", [Buffer.alloc(0)]),
  );
  await Promise.all(streams.map((stream) => new Promise((resolve) => stream.once("close", resolve))));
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
  await until("every place is taken", () => asked() >= MAJORITY_READS_MAX);
  await isServedLocally(answer);
  assert.equal(asked(), MAJORITY_READS_MAX);
  backend.answer = answer;
  for (const read of reads.slice(0, MAJORITY_READS_MAX)) read.close(constants.NGHTTP2_CANCEL);
  await Promise.all(
    reads.slice(MAJORITY_READS_MAX).map((read) => new Promise((resolve) => read.once("close", resolve))),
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
