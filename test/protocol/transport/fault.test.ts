/**
 * What is thrown while a peer's message is worked on: a fault of the reading ends the stream, one of the core the
 * witness.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { status } from "@grpc/grpc-js";
import { logIndex, NO_NODE, term, witnessId } from "../../../src/core/base/ids.js";
import { Witness } from "../../../src/core/witness/witness.js";
import { EXIT_SOFTWARE } from "../../../src/runtime/failure.js";
import { Runtime, type World } from "../../../src/witness/runtime.js";
import { twoSites } from "../../sim/two-sites.js";
import { freePort } from "../../support/ports.js";
import { until } from "../../support/until.js";
import { heartbeat, member, NOWHERE } from "./helpers.js";
import { hello, openStream } from "./raw-stream.js";

test("a fault met while a peer's message is worked on ends its stream, is reported, and nothing else", async (t) => {
  const port = await freePort();
  const faulty = await member(2, [[1, NOWHERE]], {
    listen: [`127.0.0.1:${port}`],
    onMessage: () => {
      throw new Error("a bug in reading");
    },
  });
  t.after(() => faulty.transport.close());
  const one = openStream(t, port);
  one.write(hello());
  one.write({ kind: "message", message: heartbeat(1, 2, 7) }, 1);
  await until("the end of the stream", () => one.end.error !== null);
  assert.equal(one.end.error?.code, status.INTERNAL, String(one.end.error));
  const again = openStream(t, port);
  again.write(hello({ incarnation: 6 }));
  await until("the next stream is served", () => again.acks.length > 0);
  const told = faulty.log.lines.find(({ level }) => level === "error");
  assert.match(told?.message ?? "", /127\.0\.0\.1.*a bug in reading/);
});

test("a bug that a peer's message brings out in the core stops the witness, and the peer is not blamed", async (t) => {
  const halts: number[] = [];
  const world = {
    persist: () => Promise.resolve(),
    adopt: () => Promise.resolve(),
    peers: () => {},
    send: () => {},
    halt: (code: number) => halts.push(code),
  } as unknown as World;
  const witness = new Witness({
    self: witnessId("w-a"),
    config: twoSites(),
    configHash: "h",
    seed: 1,
    incarnation: 1,
  });
  const runtime = new Runtime(witness, world, "test");
  // The core takes this once; the second time is an assertion.
  const restored = {
    kind: "restored",
    monoMs: 0,
    hardState: { term: term(0), vote: NO_NODE, commit: logIndex(0) },
    base: { index: logIndex(0), term: term(0) },
    entries: [],
    snapshot: null,
    adopted: null,
    disk: "disk-a",
    recovering: null,
  } as const;
  runtime.post(restored);
  assert.deepEqual(halts, []);
  const port = await freePort();
  const b = await member(2, [[1, NOWHERE]], {
    listen: [`127.0.0.1:${port}`],
    onMessage: () => runtime.post(restored),
  });
  t.after(() => b.transport.close());
  const one = openStream(t, port);
  one.write(hello());
  one.write({ kind: "message", message: heartbeat(1, 2, 7) }, 1);
  await until("the end of the witness", () => halts.length > 0);
  assert.deepEqual(halts, [EXIT_SOFTWARE]);
  assert.equal(one.end.error, null);
  assert.ok(!b.log.lines.some(({ level }) => level === "error"));
});
