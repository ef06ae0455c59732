/** What a witness makes of the answers of a balancer's agent. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { drainByAgents } from "../../../../src/kinds/routes/balancer/steps.js";
import { twoSites } from "../../../sim/two-sites.js";
import { order } from "../../../witness/steps/fixture.js";

test("a drain passes on the agent's warning about its count", async () => {
  const config = twoSites();
  const context = { ...order(config, "drain"), config, witness: "w-a", signal: new AbortController().signal };
  const drain = { timeoutMs: 1000, sessions: 0 };
  const route = { kind: "balancer", agents: ["edge"], drain, timeoutMs: 1000 } as const;
  const message = "nginx takes no new sessions; but the agent cannot tell";
  const answer = { code: "ok", message, changed: true, sessions: 0 };
  const outcome = await drainByAgents(route, context, async () => ({ answer, isSent: true }));
  assert.match(outcome.message, /0 sessions are left \(.*; but the agent cannot tell\)$/);
});
