/** Ctrl-C in the middle of the demo. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { claimDemoPorts } from "../../support/ports.js";
import { until } from "../../support/until.js";
import { startDemo } from "./fixture.js";

test("an interrupted demo stops waiting for its script, and leaves nothing behind", async (t) => {
  await claimDemoPorts(t);
  const demo = startDemo(t);
  await until("the script has begun", () => demo.stdout().includes("1 of 5"));
  demo.child.kill("SIGINT");
  const { exit, stdout, stderr } = await demo.done;
  assert.equal(exit, 5, stderr);
  assert.match(stderr, /\[interrupted\]/);
  assert.doesNotMatch(stdout, /5 of 5|"ok":/);
  assert.deepEqual(readdirSync(demo.directory), []);
});
