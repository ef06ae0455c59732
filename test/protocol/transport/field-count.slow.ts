/** The limit on the fields of a frame lets the largest honest frames pass. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, logIndex, siteId, term, witnessId } from "../../../src/core/base/ids.js";
import type { AgentReply, AgentReport } from "../../../src/core/model/agents/agent.js";
import type { View } from "../../../src/core/model/observation.js";
import { CHUNK_BYTES_MAX } from "../../../src/io/limits/peers.js";
import {
  decodeAgentFrame,
  decodeWitnessFrame,
  encodeAgentFrame,
  encodeWitnessFrame,
} from "../../../src/protocol/transport/wire/agent-stream.js";
import { decodeFrame, encodeFrame } from "../../../src/protocol/transport/wire/frame.js";
import { raftMessage } from "./helpers.js";

test("the largest honest frames pass: a view, a report, a reply, an append and a part of a snapshot", () => {
  const evidence = {
    kind: "ok",
    text: "HTTP 200 after 12 ms",
    count: 3,
    falseAlarm: 0.1,
    rttMs: 12,
    loss: 0.5,
  };
  const view = {
    witness: witnessId("w1"),
    incarnation: 2 ** 46,
    seq: 2 ** 40,
    abstaining: false,
    observations: Array.from({ length: 16_384 }, (_, i) => ({
      target: `group-${i}/a/t`,
      opinion: "up",
      evidence,
    })),
  } as unknown as View;
  const names = Array.from({ length: 1024 }, (_, i) => `group-${i}`);
  const key = { epoch: epoch(2 ** 40), step: "promote", attempt: 3 };
  const outcome = { kind: "done", code: "ok", message: "done", retriable: false, detail: "a line" };
  const report = {
    agent: "agent-a",
    incarnation: 2 ** 46,
    seq: 7,
    groups: names.map((group) => ({
      group,
      seen: epoch(2 ** 40),
      renew: { ask: 9, epoch: epoch(8), leaseMs: 10_000 },
      serving: epoch(8),
      released: epoch(7),
      trouble: "none",
      outcomes: Array.from({ length: 16 }, () => ({ key: { group, ...key }, outcome })),
    })),
  } as unknown as AgentReport;
  const order = { plan: "failover", from: siteId("a"), to: siteId("b"), reason: "r", deadlineMs: 9 };
  const reply = {
    agent: "agent-a",
    incarnation: 1,
    seq: 1,
    index: logIndex(9),
    terms: { leaseMs: 10_000, renewEveryMs: 1000, maxClockDrift: 0.01 },
    groups: names.map((group) => ({
      group,
      held: epoch(8),
      over: epoch(7),
      renewed: 9,
      serve: true,
      coming: epoch(9),
      primary: siteId("a"),
      orders: Array.from({ length: 16 }, () => ({ key: { group, ...key }, ...order })),
    })),
  } as unknown as AgentReply;
  const entries = Array.from({ length: 16_384 }, (_, i) => ({
    term: term(3),
    index: logIndex(i + 1),
    type: "EntryNormal" as const,
    data: new Uint8Array(12),
  }));
  const append = raftMessage("MsgApp", 1, 2, { term: term(3), entries });
  const proposal = raftMessage("MsgProp", 1, 2, { term: term(3), entries });
  for (const message of [
    { kind: "view", view } as const,
    { kind: "agent_report", report } as const,
    { kind: "agent_reply", reply } as const,
    { kind: "raft", message: append } as const,
    { kind: "raft", message: proposal } as const,
  ]) {
    const bytes = encodeFrame({ seq: 1, sentMs: 1, body: { kind: "message", message } });
    assert.ok(bytes.length > 2 * 16_384, `${message.kind} is large`);
    assert.deepEqual(decodeFrame(bytes).kind, "ok", message.kind);
  }
  const chunk = {
    transfer: 1,
    offset: 0,
    data: new Uint8Array(CHUNK_BYTES_MAX).fill(0x3a),
    checksum: 1,
    digest: null,
  };
  assert.equal(decodeFrame(encodeFrame({ seq: 0, sentMs: 1, body: { kind: "chunk", chunk } })).kind, "ok");
  const word = encodeAgentFrame({ sentMs: 1, body: { kind: "report", report } });
  assert.equal(decodeAgentFrame(word).kind, "ok");
  assert.equal(decodeWitnessFrame(encodeWitnessFrame({ frames: 1, heldMs: 0, reply })).kind, "ok");
});
