/** The ID by which witnesses tell an agent's host from its copies, in namespaces like those of containers. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { skipWithoutNetns } from "../support/netns.js";
import { until } from "../support/until.js";

const MODULE = new URL("../../src/agent/host-id.js", import.meta.url);
const PRINT = `unshare --mount sh -ec 'mount -t sysfs sysfs /sys; "$NODE" -e "$SCRIPT"'`;

/** The number of a new network namespace, and the IDs of two containers that start in it one after the other. */
function newPod(): string[] {
  const SCRIPT = `import(${JSON.stringify(MODULE)}).then(({ hostId }) => console.log(hostId()))`;
  const words = ["--net", "sh", "-ec", `readlink /proc/self/ns/net; ${PRINT}; ${PRINT}`];
  const env = { ...process.env, NODE: process.execPath, SCRIPT };
  return execFileSync("unshare", words, { encoding: "utf8", env }).trim().split("\n");
}

test("a restarted container keeps its ID, and a new pod with a reused namespace number does not", {
  skip: skipWithoutNetns(),
}, async () => {
  const pods: string[][] = [];
  await until("Linux reuses a number", () => {
    pods.push(newPod());
    return new Set(pods.map(([number]) => number)).size < pods.length;
  });
  for (const [, first, second] of pods) assert.equal(second, first);
  assert.equal(new Set(pods.map(([, id]) => id)).size, pods.length);
});
