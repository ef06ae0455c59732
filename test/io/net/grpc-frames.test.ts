/** Messages are put together from any pieces, and what is kept of one has its size, not that of the pieces. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { frameMessage, MessageReader } from "../../../src/io/net/grpc-frames.js";
import { scaled } from "../../support/scale.js";

test("messages arrive whole and in order, however the stream is cut", () => {
  const message = fc.uint8Array({ maxLength: 40 });
  fc.assert(
    fc.property(
      fc.array(message, { maxLength: 8 }),
      fc.infiniteStream(fc.integer({ min: 1, max: 30 })),
      (messages, cuts) => {
        const bytes = Buffer.concat(messages.map(frameMessage));
        const reader = new MessageReader(40);
        const got: Buffer[] = [];
        for (let at = 0; at < bytes.length;) {
          const next = at + (cuts.next().value ?? 1);
          reader.read(bytes.subarray(at, next), (one) => got.push(Buffer.from(one)));
          at = next;
        }
        assert.equal(reader.error, null);
        assert.deepEqual(
          got,
          messages.map((one) => Buffer.from(one)),
        );
      },
    ),
    { numRuns: scaled(100) },
  );
});

test("a message that is too large or compressed is refused by its first five bytes, also when they come alone", () => {
  for (const step of [1, 5, 100]) {
    for (const [head, error] of [
      [[0, 0, 0, 0, 41], "too_large"],
      [[1, 0, 0, 0, 1], "compressed"],
    ] as const) {
      const reader = new MessageReader(40);
      const bytes = Buffer.concat([Buffer.from(head), Buffer.alloc(60)]);
      for (let at = 0; at < bytes.length; at += step)
        reader.read(bytes.subarray(at, at + step), () => assert.fail("nothing is handed on"));
      assert.equal(reader.error, error);
    }
  }
});

test("a message that comes byte by byte keeps none of the pieces that brought it", () => {
  const reader = new MessageReader(4096);
  const before = process.memoryUsage().arrayBuffers;
  reader.read(Buffer.from([0, 0, 0, 16, 0]), () => {});
  // Each byte is a view of 64 KB that were read from a socket.
  for (let i = 0; i < 4000; i++) reader.read(Buffer.alloc(65_536).subarray(7, 8), () => {});
  const grown = process.memoryUsage().arrayBuffers - before;
  assert.ok(grown < 150_000_000, `${grown} bytes are kept`);
});
