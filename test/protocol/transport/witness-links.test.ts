/** Which witnesses an agent dials as the members change. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { witnessId } from "../../../src/core/base/ids.js";
import type { AgentLink } from "../../../src/protocol/transport/agent-link.js";
import { decodeWitnessFrame, encodeWitnessFrame } from "../../../src/protocol/transport/wire/agent-stream.js";
import { WitnessLinks } from "../../../src/protocol/transport/witness-links.js";

const at = (name: string, address: string) => ({ witness: witnessId(name), addresses: [address] });

test("new members are dialled, and neither a working link nor a newer list is given up", () => {
  const dialled = new Set<string>();
  const links = new WitnessLinks([at("w-a", "nat:1"), at("w-c", "old:1")], ({ witness, addresses }) => {
    dialled.add(addresses.join());
    const close = () => dialled.delete(addresses.join());
    return { close, sweep() {}, contact: () => ({ isUp: witness === "w-a" }) } as unknown as AgentLink;
  });
  const after = (index: number, ...witnesses: ReturnType<typeof at>[]) => {
    links.learn({ index, witnesses });
    links.sweep(0);
    return [...dialled];
  };
  links.sweep(0);
  const three = ["nat:1", "old:1,new:1", "d:1"];
  assert.deepEqual(after(9, at("w-a", "a:1"), at("w-c", "new:1"), at("w-d", "d:1")), three);
  assert.deepEqual(after(8, at("w-c", "old:1")), three);
  assert.deepEqual(after(10, at("w-a", "a:1"), at("w-c", "new:1")), three.slice(0, 2));
});

test("an unusable list of members is ignored, and does not end the stream", () => {
  for (const one of [at("../w", "a:1"), at("w", "a; flush ruleset:1"), at("w", "a:0")]) {
    const frame = { frames: 1, heldMs: 0, reply: null };
    assert.deepEqual(
      decodeWitnessFrame(encodeWitnessFrame({ ...frame, members: { index: 5, witnesses: [one] } })),
      {
        kind: "ok",
        value: { ...frame, members: { index: 0, witnesses: [] } },
      },
    );
  }
});
