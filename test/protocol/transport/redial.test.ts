/** How often a pool dials a peer that is away: quickly while a lease may depend on it, and calmly after that. */
import assert from "node:assert/strict";
import type { LookupFunction } from "node:net";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ConnectionPool } from "../../../src/protocol/transport/connection-pool.js";
import { PEER_METHOD } from "../../../src/protocol/transport/grpc/connection.js";
import { AGENT_TIMING } from "../../../src/protocol/transport/timing.js";

/** A pool whose every attempt ends in `lookup`. `run` lets time pass, and returns the times of the attempts. */
function away(t: TestContext, lookup: LookupFunction): (forMs: number) => Promise<number[]> {
  t.mock.timers.enable({ apis: ["setInterval"] });
  let nowMs = 0;
  const attempts: number[] = [];
  const pool = new ConnectionPool(
    {
      method: PEER_METHOD,
      hello: () => Buffer.alloc(0),
      ping: () => Buffer.alloc(0),
      lookup: (...asked) => {
        attempts.push(nowMs);
        lookup(...asked);
      },
      secure: null,
      timing: AGENT_TIMING,
      nowMs: () => nowMs,
      onAck: () => {},
      onWritable: () => {},
      onLost: () => {},
    },
    [{ host: "peer.invalid", port: 7400 }],
  );
  t.after(() => pool.close("the test is over"));
  return async (forMs) => {
    for (const endMs = nowMs + forMs; nowMs < endMs; await nextTurn()) {
      nowMs += 10;
      t.mock.timers.tick(10);
      if (nowMs % AGENT_TIMING.sweepMs === 0) pool.sweep(nowMs);
    }
    return attempts.splice(0);
  };
}

const PEERS: Readonly<Record<string, LookupFunction>> = {
  "a silent peer": () => {},
  "a peer that refuses": (_host, _options, done) => queueMicrotask(() => done(new Error("refused"), [])),
};

for (const [peer, lookup] of Object.entries(PEERS))
  test(`${peer} is tried every 100 ms at first, and at most four times a second later`, async (t) => {
    const run = away(t, lookup);
    const early = await run(AGENT_TIMING.hurryForMs);
    const gaps = [...early.slice(1), AGENT_TIMING.hurryForMs].map((atMs, at) => atMs - (early[at] ?? 0));
    assert.ok(Math.max(...gaps) <= 100, `a gap of ${Math.max(...gaps)} ms`);
    assert.ok(early.length <= 300, `${early.length} attempts`);
    await run(AGENT_TIMING.patientDialMs);
    const later = await run(60_000);
    assert.ok(later.length >= 60 && later.length <= 240, `${later.length} attempts in a minute`);
  });
