/** A frame costs no more to unpack than the largest honest one, wherever its fields stand. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FRAME_FIELDS_MAX } from "../../../src/io/limits/tcp-ports.js";
import { hasTooManyFields } from "../../../src/protocol/transport/field-count.js";
import { decodeAgentFrame, decodeWitnessFrame } from "../../../src/protocol/transport/wire/agent-stream.js";
import { decodeFrame } from "../../../src/protocol/transport/wire/frame.js";
import { SNAPSHOT_META } from "../../../src/protocol/transport/wire/types.js";

const FRAME_BYTES = 4 * 1024 * 1024;

function varint(value: number): number[] {
  return value < 128 ? [value] : [(value & 127) | 128, ...varint(Math.floor(value / 128))];
}

/** A field with its content behind its length. */
function field(number: number, content: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from([...varint(number * 8 + 2), ...varint(content.length)]), content]);
}

/** As many empty messages, in the field of that number, as a frame can hold. */
const empty = (number: number): Buffer => Buffer.alloc(FRAME_BYTES - 64, Buffer.from([number * 8 + 2, 0]));

/** The reason why it is refused, and that this took hardly any memory. */
function refusal(decode: (bytes: Uint8Array) => { kind: string; reason?: string }, bytes: Buffer): string {
  const before = process.memoryUsage().heapUsed;
  const got = decode(bytes);
  assert.ok(process.memoryUsage().heapUsed - before < 20_000_000, "it was unpacked");
  return `${got.kind}: ${got.reason}`;
}

test("two million empty messages are refused before they are unpacked, at every depth", () => {
  const deep = { outcomes: field(4, empty(7)), orders: field(8, empty(8)) };
  assert.match(refusal(decodeFrame, field(12, deep.outcomes)), /^refused: too many fields/);
  assert.match(refusal(decodeFrame, field(13, deep.orders)), /^refused: too many fields/);
  assert.match(refusal(decodeFrame, field(6, empty(5))), /^refused: too many fields/);
  assert.match(refusal(decodeAgentFrame, field(3, deep.outcomes)), /^refused: too many fields/);
  assert.match(refusal(decodeWitnessFrame, field(3, deep.orders)), /^refused: too many fields/);
});

test("a flood does not hide behind tags and lengths that the decoder reads in its own way", () => {
  const flood = field(12, field(4, empty(7)));
  // A number that says of itself that it stands behind a length: the decoder takes the length for the number.
  const disguised = Buffer.concat([Buffer.from([1 * 8 + 2, ...varint(flood.length)]), flood]);
  // A length of more than 32 bits, of which the decoder takes the lower ones; and one of more bytes than it reads.
  const tall = Buffer.concat([Buffer.from([0x1a, 0x80, 0x80, 0x80, 0x80, 0x10]), flood]);
  const long = Buffer.concat([Buffer.from([0x1a, 0x80, 0x80, 0x80, 0x80, 0x80, 0]), flood]);
  // A tag of more than 32 bits: field 1 to the decoder.
  const high = Buffer.concat([Buffer.from([0x88, 0x80, 0x80, 0x80, 0x10, 1]), flood]);
  for (const bytes of [disguised, tall, long, high])
    assert.match(refusal(decodeFrame, bytes), /^refused: too many fields/);
});

test("numbers that stand packed count one by one", () => {
  assert.ok(hasTooManyFields(field(3, Buffer.alloc(3 * FRAME_FIELDS_MAX, 1)), SNAPSHOT_META));
});
