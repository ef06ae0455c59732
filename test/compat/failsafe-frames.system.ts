/** Witnesses and agents of 0.2.0 skip the failsafe's fields and frames, and read everything else. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import fc from "fast-check";
import type { AgentReply, AgentReport } from "../../src/core/model/agents/agent.js";
import * as stream from "../../src/protocol/transport/wire/agent-stream.js";
import * as peer from "../../src/protocol/transport/wire/frame.js";
import { agentReply, agentReport, panelMessage } from "../protocol/transport/agent-words.js";
import { scaled } from "../support/scale.js";
import { installReleased, RELEASES, skipWithoutHistory } from "../upgrade/released.js";

const RELEASE = RELEASES["0.2.0"];

function released<Module>(file: string): Promise<Module> {
  const path = join(installReleased(RELEASE).root, "dist/src/drivers/transport/wire", file);
  return import(pathToFileURL(path).href) as Promise<Module>;
}

const olderReport = ({ failsafe: _, address: __, ...rest }: AgentReport): AgentReport => rest;
const olderReply = ({ groups, ...rest }: AgentReply): AgentReply => ({
  ...rest,
  groups: groups.map(({ floor: _, panel: __, ...group }) => group),
});

test("0.2.0 reads each new frame as if the failsafe were not in it", {
  skip: skipWithoutHistory(RELEASE),
}, async () => {
  const oldStream = await released<typeof stream>("agent-stream.js");
  const oldPeer = await released<typeof peer>("frame.js");
  const accepted = <T>(found: peer.Decoded<T>): T =>
    found.kind === "ok" ? found.value : assert.fail(found.reason);
  const atWitness = (body: stream.AgentFrame["body"]): unknown =>
    accepted(oldStream.decodeAgentFrame(stream.encodeAgentFrame({ sentMs: 1, body })));
  const atAgent = (more: Partial<stream.WitnessFrame>): unknown =>
    accepted(
      oldStream.decodeWitnessFrame(stream.encodeWitnessFrame({ frames: 1, heldMs: 0, reply: null, ...more })),
    );
  const atPeer = (message: Extract<peer.FrameBody, { kind: "message" }>["message"]): unknown =>
    accepted(
      oldPeer.decodeFrame(peer.encodeFrame({ seq: 1, sentMs: 1, body: { kind: "message", message } })),
    );
  const property = fc.property(agentReport, agentReply, panelMessage, (report, reply, message) => {
    const [older, olderAnswer] = [olderReport(report), olderReply(reply)];
    assert.deepEqual(atWitness({ kind: "report", report }), atWitness({ kind: "report", report: older }));
    assert.deepEqual(atWitness({ kind: "panel_message", message }), atWitness({ kind: "ping" }));
    assert.deepEqual(atAgent({ reply, panelMessage: message }), atAgent({ reply: olderAnswer }));
    assert.deepEqual(
      atPeer({ kind: "agent_report", report }),
      atPeer({ kind: "agent_report", report: older }),
    );
    assert.deepEqual(
      atPeer({ kind: "agent_reply", reply }),
      atPeer({ kind: "agent_reply", reply: olderAnswer }),
    );
  });
  fc.assert(property, { numRuns: scaled(2000) });
});

test("0.2.0 accepts a hello that names its Node.js", { skip: skipWithoutHistory(RELEASE) }, async () => {
  const both = { cluster: "acme", to: "w-a", incarnation: 1, ...peer.NODE_VERSIONS };
  const ofWitness = { ...both, protocol: peer.PROTOCOL_VERSION, from: "w-b", disk: "disk" };
  const ofAgent = { ...both, protocol: stream.AGENT_PROTOCOL, agent: "a", site: "a" };
  const frame = peer.encodeFrame({ seq: 0, sentMs: 1, body: { kind: "hello", hello: ofWitness } });
  assert.equal((await released<typeof peer>("frame.js")).decodeFrame(frame).kind, "ok");
  const agentFrame = stream.encodeAgentFrame({ sentMs: 1, body: { kind: "hello", hello: ofAgent } });
  assert.equal((await released<typeof stream>("agent-stream.js")).decodeAgentFrame(agentFrame).kind, "ok");
});
