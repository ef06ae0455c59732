/** `agent check` compares the time that services need with the witnesses' `stop`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkServices } from "../../../src/cli/check/agent.js";
import { parseAgentConfig } from "../../../src/config/agent-file.js";

// Keeps this machine's systemd out of the test.
process.env["PATH"] = "/nonexistent";

async function check(stopMs: number | null, more = ""): Promise<string[]> {
  const groups = "groups: { shop: { services: [{ unit: srv.mount, stop: 5s }, { unit: worker }] } }";
  const file = parseAgentConfig(
    `cluster: c\nsite: a\nwitnesses: { w: "127.0.0.1:1" }\n${groups}\n${more}`,
    "a.yaml",
  );
  assert.ok(file.kind === "accepted");
  const [found = []] = await Promise.all(
    checkServices(file.config, stopMs === null ? [] : [{ group: "shop", stopMs }]),
  );
  return found.map(({ what, problem }) => `${what}: ${problem}`);
}

test("a negative grace period is refused, with the value to write", async () => {
  const [units, grace] = await check(30_000);
  assert.match(units ?? "", /needs a running systemd/);
  assert.equal(grace, "grace period of shop (14 s): null");
  for (const stopMs of [15_999, null])
    assert.match(String(await check(stopMs)), /`fence.agent.stop` to at least 16s/);
  assert.match(String(await check(30_000, "watchdog: /nonexistent")), /at least 76s/);
});
