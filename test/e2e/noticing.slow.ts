/** Failures that are noticed long before the next regular probe, with real witnesses, services and agents. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { withCluster } from "./harness/cluster.js";
import { ON_LOOPBACK } from "./harness/machine.js";
import { VIP } from "./harness/tickets/network.js";
import { type SceneOptions, skipTickets, withTickets } from "./harness/tickets/scene.js";

test("with `confirm`, a killed service is left although it is probed only once an hour", async () => {
  const options = {
    machines: ON_LOOPBACK,
    embeddedDns: true,
    extra: { probes: { interval: "1h", timeout: "2s", confirm: "300ms" } },
  };
  await withCluster(options, async (cluster) => {
    await cluster.settled("w-c", "a");
    await cluster.calm("w-c");
    await cluster.kill("a/web");
    const { plan } = await cluster.settled("w-c", "b");
    assert.match(plan?.evidence.join("\n") ?? "", /refused/);
  });
});

test("a site is left when a process ends that its agent watches, although its service answers", {
  skip: skipTickets(),
}, async (t) => {
  const directory = temporaryDirectory("watched");
  const watched = { a: spawn("sleep", ["600"]), b: spawn("sleep", ["600"]) };
  t.after(() => {
    for (const child of Object.values(watched)) child.kill();
    removeDirectory(directory);
  });
  for (const [host, { pid }] of Object.entries(watched)) writeFileSync(join(directory, host), `${pid}\n`);
  const setup: SceneOptions = {
    timings: { profile: "wan" },
    probes: {},
    holds: (host) => ({
      addresses: { address: `${VIP}/24`, interface: "lan0" },
      watch: { pidFile: join(directory, host) },
    }),
  };
  await withTickets(setup, async (scene) => {
    assert.equal(await scene.calm(), "a");
    watched.a.kill("SIGKILL");
    await scene.served("b");
    const decision = (await scene.history()).findLast(({ kind }) => kind === "decision");
    assert.match(decision?.detail.join("\n") ?? "", new RegExp(`process ${watched.a.pid} of \\S+ has ended`));
  });
});
