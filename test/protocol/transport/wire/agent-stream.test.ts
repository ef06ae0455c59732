/** The frames between agents and witnesses: whatever is written is read back unchanged. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { epoch, logIndex } from "../../../../src/core/base/ids.js";
import { AGENT_GROUPS_MAX, DIRECT_FRAME_BYTES_MAX } from "../../../../src/io/limits/peers.js";
import {
  decodeAgentFrame,
  decodeWitnessFrame,
  encodeAgentFrame,
  encodeWitnessFrame,
} from "../../../../src/protocol/transport/wire/agent-stream.js";
import { scaled } from "../../../support/scale.js";
import { agentReply, agentReport, panelMessage } from "../agent-words.js";

/** fast-check's records have no prototype. */
const ok = (value: object): object => ({ kind: "ok", value: structuredClone(value) });

test("reports, replies and the failsafe's messages survive the wire", () => {
  const property = fc.property(agentReport, agentReply, panelMessage, (report, reply, message) => {
    for (const body of [{ kind: "report", report } as const, { kind: "panel_message", message } as const])
      assert.deepEqual(decodeAgentFrame(encodeAgentFrame({ sentMs: 1, body })), ok({ sentMs: 1, body }));
    const answer = { frames: 1, heldMs: 0, reply, panelMessage: message };
    assert.deepEqual(decodeWitnessFrame(encodeWitnessFrame(answer)), ok(answer));
  });
  fc.assert(property, { numRuns: scaled(2000) });
});

test("the largest message fits on the direct path, and one with more groups is refused", () => {
  const most = Number.MAX_SAFE_INTEGER;
  const name = "x".repeat(63);
  const ask = { group: name, panel: { epoch: epoch(most), index: logIndex(most) }, token: most, ask: most };
  const frame = (groups: number): Buffer => {
    const asks = Array.from({ length: groups }, () => ask);
    const message = { kind: "ask", from: name, to: name, incarnation: most, seq: most, asks } as const;
    return encodeAgentFrame({ sentMs: 1, body: { kind: "panel_message", message } });
  };
  assert.ok(frame(AGENT_GROUPS_MAX).length <= DIRECT_FRAME_BYTES_MAX);
  assert.equal(decodeAgentFrame(frame(AGENT_GROUPS_MAX + 1)).kind, "refused");
});

test("the fields of a very large reply with failsafe memberships can be counted", () => {
  const [[reply], [word]] = [
    fc.sample(agentReply, 1),
    fc.sample(
      agentReply.filter((one) => one.groups.length > 0),
      1,
    ),
  ];
  assert.ok(reply !== undefined && word?.groups[0] !== undefined);
  const group = { ...word.groups[0], orders: [], panel: [{ agent: "x".repeat(1000), token: 1 }] };
  const groups = Array.from({ length: 1000 }, () => group);
  const bytes = encodeWitnessFrame({ frames: 1, heldMs: 0, reply: { ...reply, groups } });
  assert.equal(decodeWitnessFrame(bytes).kind, "ok");
});
