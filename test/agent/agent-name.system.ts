/** An agent's name, against the two ways in which versions of Node.js name a socket. */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { claimName, findHolder } from "../../src/agent/agent-name.js";

/** Claims a name as releases up to 0.4.0 do. Perl can make either socket, whichever Node.js runs this test. */
function releasedAgent(name: string, isPadded: boolean): string[] {
  const address = `pack("S ${isPadded ? "a108" : "a*"}", 1, "\\0pointsman-agent/${name}")`;
  return ["-e", `socket(S, 1, 1, 0); bind(S, ${address}) or exit 3; $| = 1; print 1; <STDIN>`, "agent"];
}

for (const [node, isPadded] of [
  [20, true],
  [22, false],
] as const)
  test(`a released agent on Node.js ${node} is found, and keeps a second one out until it ends`, async (t) => {
    const name = randomUUID();
    const holder = spawn("perl", releasedAgent(name, isPadded));
    t.after(() => holder.kill());
    await once(holder.stdout, "data");
    assert.equal(findHolder(name)?.pid, holder.pid);
    await assert.rejects(claimName(name), { code: "agent_running" });
    holder.stdin.end();
    (await claimName(name, 30_000))();
    assert.ok(!readFileSync("/proc/net/unix", "utf8").includes(name));
  });

test("a claim keeps out this build on any Node.js, and a released agent on the same one", async () => {
  const name = randomUUID();
  const release = await claimName(name);
  await assert.rejects(claimName(name), { code: "agent_running" });
  for (const isPadded of [true, process.versions.node.startsWith("20.")])
    assert.equal(spawnSync("perl", releasedAgent(name, isPadded)).status, 3);
  release();
});
