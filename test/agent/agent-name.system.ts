/** An agent's name, which must be the same socket on every version of Node.js. */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { claimName, findHolder } from "../../src/agent/agent-name.js";

/** Claims a name as the previous release does, whichever Node.js runs this test. */
function releasedAgent(name: string): string[] {
  const address = `pack("S a108", 1, "\\0pointsman-agent/${name}")`;
  return ["-e", `socket(S, 1, 1, 0); bind(S, ${address}) or exit 3; $| = 1; print 1; <STDIN>`, "agent"];
}

test("a released agent is found, and keeps a second one out until it ends", async (t) => {
  const name = randomUUID();
  const holder = spawn("perl", releasedAgent(name));
  t.after(() => holder.kill());
  await once(holder.stdout, "data");
  assert.equal(findHolder(name)?.pid, holder.pid);
  await assert.rejects(claimName(name), { code: "agent_running" });
  holder.stdin.end();
  (await claimName(name, 30_000))();
  assert.ok(!readFileSync("/proc/net/unix", "utf8").includes(name));
});

test("a claim keeps out this build and a released agent", async () => {
  const name = randomUUID();
  const release = await claimName(name);
  await assert.rejects(claimName(name), { code: "agent_running" });
  assert.equal(spawnSync("perl", releasedAgent(name)).status, 3);
  release();
});
