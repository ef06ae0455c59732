/** The messages of a leave between agents and witnesses. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, logIndex } from "../../../src/core/base/ids.js";
import { LEASE_DEFAULTS } from "../../../src/core/model/agents/lease.js";
import {
  type AgentFrame,
  decodeAgentFrame,
  decodeWitnessFrame,
  encodeAgentFrame,
  encodeWitnessFrame,
  type WitnessFrame,
} from "../../../src/protocol/transport/wire/agent-stream.js";

const SHOP = { group: "shop", role: "standby" } as const;
const SENDER = { agent: "a", incarnation: 7, seq: 1 };

test("an agent's departures and plans arrive as they were sent, with their line breaks", () => {
  const plan = { ...SHOP, steps: ["stop"], settings: ["Add:\n    line"], warnings: [], obstacles: ["no"] };
  const bodies: AgentFrame["body"][] = [
    { kind: "report", report: { ...SENDER, groups: [], canLeave: true, left: [{ ...SHOP, isDone: true }] } },
    { kind: "leave_answer", answer: { id: 3, plans: [plan] } },
  ];
  for (const body of bodies) {
    const decoded = decodeAgentFrame(encodeAgentFrame({ sentMs: 1, body }));
    assert.deepEqual("value" in decoded && decoded.value.body, body);
  }
});

test("a witness's order and query arrive as they were sent", () => {
  const nothing = { held: null, over: epoch(0), renewed: null, serve: false, coming: null, primary: null };
  const leave = { role: "primary", stage: "wait", epoch: epoch(4) } as const;
  const groups = [{ group: "shop", ...nothing, orders: [], leave }];
  const frame: WitnessFrame = {
    frames: 1,
    heldMs: 0,
    reply: { ...SENDER, index: logIndex(5), terms: LEASE_DEFAULTS.wan, groups },
    leaveQuery: { id: 3, departures: [{ ...SHOP, isListed: true }] },
  };
  const decoded = decodeWitnessFrame(encodeWitnessFrame(frame));
  assert.deepEqual("value" in decoded && decoded.value, frame);
});
