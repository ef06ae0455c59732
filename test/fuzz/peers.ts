/** What witnesses and agents send to each other, and what a stranger may send in their stead. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { World } from "../../sim/world.js";
import { witnessId } from "../../src/core/base/ids.js";
import type { State } from "../../src/core/model/state.js";
import { frameMessage, MessageReader } from "../../src/io/net/grpc-frames.js";
import { IncomingSnapshots } from "../../src/protocol/transport/snapshot-in.js";
import { StateWriter } from "../../src/protocol/transport/state-stream.js";
import {
  type AgentFrame,
  decodeAgentFrame,
  decodeWitnessFrame,
  encodeAgentFrame,
  encodeWitnessFrame,
} from "../../src/protocol/transport/wire/agent-stream.js";
import {
  decodeAck,
  decodeFrame,
  encodeAck,
  encodeFrame,
  type Frame,
  type FrameBody,
  peekFrame,
} from "../../src/protocol/transport/wire/frame.js";
import { offerMessage } from "../../src/protocol/transport/wire/snapshot.js";
import { agentReply, agentReport, panelMessage } from "../protocol/transport/agent-words.js";
import { fingerprint, snapMessage, stateOf } from "../protocol/transport/snapshots.js";
import { SILENT_LOG } from "../support/silent-log.js";
import { anyBytes, damagedBytes, run } from "./damage.js";
import { reader } from "./reader.js";
import { oneRecorded } from "./recorded.js";

/** The longest message that a stream takes. Unit: bytes. */
const FRAME_BYTES = 4 * 1024 * 1024;
const count = fc.oneof(fc.nat(100), fc.maxSafeNat());
const sentMs = fc.double({ min: 0, max: Number.MAX_SAFE_INTEGER, noNaN: true });
const name = fc.stringMatching(/^[a-z][a-z0-9-]{0,12}$/);

const STATE = stateOf(9, 30, 20);

/** Frames of the first moments of a stream and of snapshots, and what few runs come to; all others are recorded. */
const special: fc.Arbitrary<FrameBody> = fc.oneof(
  fc.record({
    kind: fc.constant("hello"),
    hello: fc.record({
      protocol: fc.integer({ min: 1, max: 9 }),
      cluster: name,
      from: name,
      to: name,
      incarnation: count,
      disk: name,
    }),
  }),
  fc.constantFrom(
    { kind: "ping" },
    { kind: "offer", offer: { transfer: 3, message: snapMessage(STATE) } },
    { kind: "message", message: { kind: "refused", code: "no_member", message: "not a member" } },
  ),
  fc.record({
    kind: fc.constant("chunk"),
    chunk: fc.record({
      transfer: count,
      offset: fc.nat(),
      data: fc.uint8Array({ minLength: 1, maxLength: 60 }),
      checksum: fc.nat(0xffff_ffff),
      digest: fc.option(fc.uint8Array({ minLength: 32, maxLength: 32 })),
    }),
  }),
  fc.record({
    kind: fc.constant("status"),
    status: fc.record({
      incarnation: count,
      transfer: count,
      state: fc.constant("receiving"),
      offset: count,
    }),
  }),
);
const body: fc.Arbitrary<FrameBody> = fc.oneof(
  { weight: 1, arbitrary: special },
  {
    weight: 4,
    arbitrary: oneRecorded("messages").map((message): FrameBody => {
      if (message.kind !== "raft" || message.message.type !== "MsgSnap") return { kind: "message", message };
      return { kind: "offer", offer: { transfer: 1, message: offerMessage(message.message) } };
    }),
  },
);
const frameBytes = fc.record({ seq: count, sentMs, body }).map(({ seq, sentMs: at, body: what }) => {
  const isNumbered = !["hello", "ping", "chunk"].includes(what.kind);
  return encodeFrame({ seq: isNumbered ? Math.max(1, seq) : 0, sentMs: at, body: what });
});

/** What was read is written and read again: the same bytes each time. Gives them; null for what is never written. */
function writtenAgain(frame: Frame): Buffer | null {
  // The hello of protocol 1 is read, so that it can be refused.
  if (frame.body.kind === "hello" && frame.body.hello.protocol < 2) return null;
  const bytes = encodeFrame(frame);
  const again = decodeFrame(bytes);
  assert.ok(again.kind === "ok", again.kind === "ok" ? "" : again.reason);
  assert.ok(encodeFrame(again.value).equals(bytes));
  return bytes;
}

function varint(value: number): number[] {
  return value < 128 ? [value] : [(value & 127) | 128, ...varint(value >> 7)];
}

/** A field of a protobuf message that holds bytes. */
function field(number: number, bytes: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from([number * 8 + 2, ...varint(bytes.length)]), bytes]);
}

/** Messages in each other, each with as many empty fields of that number as there is room for. */
function flood(path: readonly number[], empty: number): (size: number) => Buffer {
  return (size) =>
    path.reduceRight<Buffer>(
      (inside, number) => field(number, inside),
      Buffer.from(run(String.fromCharCode(empty * 8 + 2, 0), Math.max(2, size - 40)), "latin1"),
    );
}

const worstFrames = {
  "empty fields": flood([], 12),
  "empty claims": flood([12], 4),
  "empty outcomes of a claim": flood([12, 4], 7),
  "empty entries": flood([5], 7),
  "empty observations": flood([6], 5),
  "one long field": (size: number) => field(12, Buffer.alloc(Math.max(1, size - 10), 0x61)),
  "groups in each other": (size: number) => Buffer.alloc(size, 12 * 8 + 3),
};

const agentFrame: fc.Arbitrary<Buffer> = fc
  .record({
    sentMs,
    body: fc.oneof(
      fc.record({
        kind: fc.constant("hello"),
        hello: fc.record({
          protocol: count,
          cluster: name,
          agent: name,
          site: name,
          to: name,
          incarnation: count,
        }),
      }),
      fc.record({ kind: fc.constant("report"), report: fc.oneof(agentReport, oneRecorded("reports")) }),
      fc.record({ kind: fc.constant("panel_message"), message: panelMessage }),
      fc.constant({ kind: "ping" }),
    ) as fc.Arbitrary<AgentFrame["body"]>,
  })
  .map(encodeAgentFrame);
const witnessFrame = fc
  .record(
    {
      frames: count,
      heldMs: sentMs,
      reply: fc.option(fc.oneof(agentReply, oneRecorded("replies"))),
      panelMessage,
    },
    { requiredKeys: ["frames", "heldMs", "reply"] },
  )
  .map(encodeWitnessFrame);

/** Messages on a stream, and the pieces in which they arrive. */
const pieces = fc.record({
  bytes: damagedBytes(
    fc
      .array(fc.uint8Array({ maxLength: 40 }), { maxLength: 6 })
      .map((all) => Buffer.concat(all.map(frameMessage))),
  ),
  cuts: fc.array(fc.nat(250), { maxLength: 8 }),
});

/** Every message that a reader finds in these pieces, and why it read no further. */
function messagesIn(bytes: Buffer, cuts: readonly number[]): readonly string[] {
  const stream = new MessageReader(100);
  const found: string[] = [];
  const borders = [0, ...cuts.map((cut) => Math.min(cut, bytes.length)).sort((a, b) => a - b), bytes.length];
  for (const [i, from] of borders.entries())
    stream.read(bytes.subarray(from, borders[i + 1]), (message) => found.push(message.toString("hex")));
  return [...found, String(stream.error)];
}

const FROM = { from: witnessId("w1"), incarnation: 5, disk: "d", logVersion: 0 };

interface Transfer {
  readonly chunkBytes: number;
  readonly order: readonly number[];
  /** Which chunk, where in it, and the byte that stands there. */
  readonly damage: readonly (readonly [chunk: number, at: number, byte: number])[];
  readonly isSorted: boolean;
}

/** Chunks of a snapshot in any order, some of them doubled, lost or changed. */
const transfer: fc.Arbitrary<Transfer> = fc.record({
  chunkBytes: fc.integer({ min: 200, max: 4000 }),
  order: fc.array(fc.nat(40), { maxLength: 40 }),
  damage: fc.array(fc.tuple(fc.nat(40), fc.nat(4000), fc.nat(255)), { maxLength: 2 }),
  isSorted: fc.boolean(),
});

/** The state that a receiver hands on, if any, and all its answers. */
function receive({ chunkBytes, order, damage, isSorted }: Transfer): readonly State[] {
  const got: State[] = [];
  const incoming = new IncomingSnapshots({
    limitBytes: 1_000_000,
    ageMs: 1000,
    nowMs: () => 0,
    log: SILENT_LOG,
    answer: () => {},
    onSnapshot: ({ snapshot }) => got.push(snapshot?.data as State),
  });
  const writer = new StateWriter(STATE, chunkBytes);
  const chunks = [];
  for (let next = writer.next(); next !== null; next = writer.next()) chunks.push({ transfer: 3, ...next });
  for (const [which, at, byte] of damage) {
    const chunk = chunks[which % chunks.length];
    if (chunk !== undefined) chunk.data[at % chunk.data.length] = byte;
  }
  incoming.onOffer(FROM, { transfer: 3, message: snapMessage(STATE) });
  const places = isSorted ? [...chunks.keys(), ...order] : [...order, ...chunks.keys()];
  for (const place of places) {
    const chunk = chunks[place % chunks.length];
    if (chunk !== undefined) incoming.onChunk(FROM, chunk);
  }
  return got;
}

/** A cluster that has just elected a leader hears what these bytes say, if anything. */
function tellWitnesses(frames: readonly Buffer[]): number {
  const world = new World({ seed: 1, config: documentOf(SMALL_CLUSTER), loss: 0, delayMs: [1, 3] });
  world.run(1500);
  for (const [i, bytes] of frames.entries()) {
    const decoded = decodeFrame(bytes);
    if (decoded.kind !== "ok" || decoded.value.body.kind !== "message") continue;
    const { message } = decoded.value.body;
    const [to, from] = [world.processes[i % 3], world.processes[(i + 1) % 3]];
    if (to === undefined || from === undefined) continue;
    world.input(to, to.incarnation, {
      kind: "message",
      from: from.id,
      disk: from.disk.id,
      logVersion: from.release.logVersion,
      message,
    });
    world.run(20);
  }
  world.run(200);
  return world.processes.filter(({ witness }) => witness !== null).length;
}

export const readers = [
  reader({
    name: "frames of peers",
    inputs: anyBytes(frameBytes),
    call: decodeFrame,
    holds: (found, bytes) => {
      if (found.kind !== "ok") return assert.notEqual(found.reason, "");
      const written = writtenAgain(found.value);
      const head = peekFrame(bytes);
      // Whoever writes a field twice means the last one: the quick look at the first is for what we write.
      if (head !== null && written?.equals(bytes) === true)
        assert.deepEqual(head, { seq: found.value.seq, sentMs: found.value.sentMs });
    },
    worst: worstFrames,
    limit: FRAME_BYTES,
  }),
  reader({
    name: "frames of agents",
    inputs: anyBytes(agentFrame),
    call: decodeAgentFrame,
    holds: (found) => {
      if (found.kind !== "ok") return assert.notEqual(found.reason, "");
      const bytes = encodeAgentFrame(found.value);
      const again = decodeAgentFrame(bytes);
      assert.ok(again.kind === "ok" && encodeAgentFrame(again.value).equals(bytes));
    },
    worst: {
      "empty claims": flood([3], 4),
      "empty outcomes of a claim": flood([3, 4], 7),
      "empty answers of members": flood([3, 5], 6),
      "empty asks": flood([5], 6),
      "one long field": (size) => field(3, Buffer.alloc(Math.max(1, size - 10), 0x61)),
    },
    limit: FRAME_BYTES,
  }),
  reader({
    name: "frames of witnesses to agents",
    inputs: anyBytes(witnessFrame),
    call: decodeWitnessFrame,
    holds: (found) => {
      if (found.kind !== "ok") return assert.notEqual(found.reason, "");
      const bytes = encodeWitnessFrame(found.value);
      const again = decodeWitnessFrame(bytes);
      assert.ok(again.kind === "ok" && encodeWitnessFrame(again.value).equals(bytes));
    },
    worst: {
      "empty words": flood([3], 8),
      "empty orders": flood([3, 8], 8),
      "empty members": flood([3, 8, 10], 1),
      "empty asks": flood([6], 6),
    },
    limit: FRAME_BYTES,
  }),
  reader({
    name: "acknowledgements of peers",
    inputs: anyBytes(fc.record({ frames: count, heldMs: sentMs }).map(encodeAck)),
    call: decodeAck,
    holds: (found) => {
      if (found.kind !== "ok") return assert.notEqual(found.reason, "");
      assert.deepEqual(decodeAck(encodeAck(found.value)), found);
    },
    worst: { "empty fields": flood([], 1) },
    limit: 256,
  }),
  reader({
    name: "gRPC messages in pieces",
    inputs: pieces,
    call: ({ bytes, cuts }) => messagesIn(bytes, cuts),
    holds: (found, { bytes }) => assert.deepEqual(found, messagesIn(bytes, [])),
    worst: {
      "one byte a piece": (size) => ({
        bytes: frameMessage(Buffer.alloc(size)),
        cuts: Array.from({ length: size }, (_, at) => at),
      }),
    },
  }),
  reader({
    name: "snapshots of peers",
    inputs: transfer,
    call: receive,
    holds: (got) => {
      assert.ok(got.length <= 1);
      for (const state of got) assert.deepEqual(fingerprint(state), fingerprint(STATE));
    },
  }),
  reader({
    name: "damaged messages at running witnesses",
    inputs: fc.array(damagedBytes(frameBytes, 3), { minLength: 1, maxLength: 40 }),
    call: tellWitnesses,
    holds: (alive) => assert.equal(alive, 3, "a witness stopped"),
    withinMs: 2000,
    weight: 200,
  }),
];
