/** Messages in the pieces in which TCP happens to bring them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { Frames } from "../../../src/io/dns/frames.js";
import { scaled } from "../../support/scale.js";

function framed(message: Uint8Array): Buffer {
  const length = Buffer.alloc(2);
  length.writeUInt16BE(message.length, 0);
  return Buffer.concat([length, message]);
}

function readAll(frames: Frames): Buffer[] {
  const found: Buffer[] = [];
  for (let one = frames.next(); one !== null; one = frames.next()) found.push(one);
  return found;
}

test("however the bytes are cut, the same messages come out", () => {
  const messages = fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 6 });
  fc.assert(
    fc.property(messages, fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1 }), (sent, cuts) => {
      const bytes = Buffer.concat(sent.map(framed));
      const frames = new Frames();
      const found: Buffer[] = [];
      for (let at = 0, cut = 0; at < bytes.length; cut++) {
        const end = at + (cuts[cut % cuts.length] ?? 1);
        frames.add(bytes.subarray(at, end));
        // Sometimes more comes before what is there was taken.
        if (cut % 3 !== 0) found.push(...readAll(frames));
        at = end;
      }
      found.push(...readAll(frames));
      assert.deepEqual(
        found,
        sent.map((one) => Buffer.from(one)),
      );
    }),
    { numRuns: scaled(100) },
  );
});

test("of a message that is too long its beginning comes, before the rest is there", () => {
  const frames = new Frames(20);
  frames.add(framed(Buffer.alloc(60_000, "x")).subarray(0, 40));
  assert.deepEqual(frames.next(), Buffer.alloc(20, "x"));
});
