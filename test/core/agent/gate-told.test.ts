/** How a gate's changes are reported: whoever reads that it opened also reads that it shut, whatever shut it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Agent } from "../../../src/core/agent/agent.js";
import type { AgentEffect, AgentInput } from "../../../src/core/agent/contract.js";
import { epoch, logIndex, siteId } from "../../../src/core/base/ids.js";

test("a lease that runs out without a word from the witnesses is reported like any other end", () => {
  const holder = new Agent({ agent: "a", site: siteId("a"), incarnation: 1, groups: ["shop"] });
  const told: string[] = [];
  /** A host on which everything works at once, and witnesses that grant every lease request until they fall silent. */
  let isSilent = false;
  const give = (input: AgentInput): void => {
    for (const effect of holder.step(input)) onEffect(effect);
  };
  const onEffect = (effect: AgentEffect): void => {
    if (effect.kind === "arm" || effect.kind === "open" || effect.kind === "close")
      give({ kind: "performed", op: effect.op, failure: null });
    if (effect.kind === "persist") give({ kind: "persisted", write: effect.write });
    if (effect.kind === "publish" && effect.event.kind === "gate")
      told.push(effect.event.epoch === null ? "shut" : "open");
    if (effect.kind !== "report" || isSilent) return;
    const { agent, incarnation, seq, groups } = effect.report;
    const word = {
      held: epoch(1),
      over: epoch(0),
      serve: true,
      coming: null,
      primary: siteId("a"),
      orders: [],
    };
    const renewed = groups[0]?.renew?.ask ?? null;
    const terms = { leaseMs: 1000, renewEveryMs: 100, maxClockDrift: 0.01 };
    replies.push({
      kind: "reply",
      reply: {
        agent,
        incarnation,
        seq,
        index: logIndex(1),
        terms,
        groups: [{ group: "shop", ...word, renewed }],
      },
    });
  };
  const replies: AgentInput[] = [];
  give({ kind: "restored", monoMs: 0, memory: {} });
  for (let monoMs = 0; monoMs < 4000; monoMs += 50) {
    isSilent = monoMs >= 2000;
    give({ kind: "tick", monoMs, asleepMs: 0 });
    for (const reply of replies.splice(0)) give(reply);
  }
  assert.deepEqual(told, ["open", "shut"]);
});
