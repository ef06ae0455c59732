/** The gaps that a real cluster reports, compared with what a client saw that connects every 20 ms. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isGap } from "../../sim/checks/gaps.js";
import type { DrillResult } from "../../src/cli/render/drill.js";
import { scratchDirectory } from "../support/directories.js";
import { until } from "../support/until.js";
import { command } from "./harness/command.js";
import type { Section } from "./harness/document.js";
import { type SceneOptions, skipTickets, TicketsScene } from "./harness/tickets/scene.js";
import { TEST_OPTIONS } from "./harness/tickets/timings.js";
import { clockMs, FROM_WALL_MS, HTTP_PORT, PORT } from "./harness/tickets/watched.js";

/**
 * A drain or a promotion takes so long that a gap which counts either wrongly stands out from any delay of a busy
 * machine. test/sim/gaps.system.ts checks the length to within 60 ms.
 */
const HOOK_MS = 3000;
const HOOK = { exec: ["/bin/sleep", String(HOOK_MS / 1000)], timeout: "10s" };
const SLOW_HOOKS = {
  group: { fence: { agent: { drain: "10s", promote: "10s" } } },
  hooks: { drain: HOOK, promote: HOOK },
};
/** The client's time between two answers includes a pause between attempts at each end. */
const CLIENT_MS = 40;
const PLAIN = { timings: { profile: "wan" }, probes: TEST_OPTIONS.probes };

async function pointsman({ cluster }: TicketsScene, line: string): Promise<string> {
  const { exit, stdout, stderr } = await command([...line.split(" "), ...cluster.addressWords]);
  assert.equal(exit, 0, stderr);
  return stdout;
}

test("an agent that is frozen under a hold leaves a record, a count and one notification", {
  skip: skipTickets(),
}, async (t) => {
  const received = join(scratchDirectory(t, "gaps"), "received");
  let metrics = "";
  const scene = await TicketsScene.create({
    ...PLAIN,
    document: (document) => {
      const witness = (document["witnesses"] as Record<string, Section>)["w-c"] ?? assert.fail();
      metrics = String(witness["admin"]).replace(/\d+$/, "7402");
      Object.assign(witness, { metrics });
      const exec = ["/bin/sh", "-c", `cat >> ${received}`];
      return { ...document, notify: { ops: { exec, gather: "200ms" } } };
    },
  });
  t.after(() => scene.destroy());
  const at = await scene.calm();
  await pointsman(scene, "hold shop --reason work");
  const fromMs = clockMs();
  scene.cluster.signal(`agent-${at}`, "SIGSTOP");
  await sleep(6000);
  scene.cluster.signal(`agent-${at}`, "SIGCONT");
  await scene.served(at);

  const notices = () =>
    (existsSync(received) ? readFileSync(received, "utf8") : "").match(/"event":"gate_gap"/g);
  await until("the notification arrives", notices);
  await until(
    "nothing more is owed",
    async () => (await scene.cluster.status("w-c")).receivers?.[0]?.owed === 0,
  );
  assert.equal(notices()?.length, 1);
  const records = (await scene.history()).filter(isGap).map(({ message }) => message);
  t.diagnostic(`${records}; the client saw ${scene.outageMs({ fromMs, toMs: clockMs() })} ms`);
  assert.match(
    records.join("\n"),
    /^the gate of shop at . was shut for .* because the agent was paused for .*$/,
  );
  assert.match(
    await (await fetch(`http://${metrics}/metrics`)).text(),
    /^pointsman_group_gate_gaps_total\{group="shop"\} 1$/m,
  );
  assert.match(await pointsman(scene, "status"), /! the gate at . shut clients out for /);
});

const DRILLS: Record<string, SceneOptions> = {
  "a virtual address": PLAIN,
  "a slow link": { ...PLAIN, delayMs: 40 },
  "gated ports": {
    ...PLAIN,
    address: "own",
    holds: () => ({ ports: { tcp: PORT, open: HTTP_PORT, refuse: "reset" } }),
    http: true,
  },
};

for (const [name, options] of Object.entries(DRILLS))
  test(`a drill reports the gap that the client saw, with ${name}`, { skip: skipTickets() }, async (t) => {
    const scene = await TicketsScene.create({ ...options, ...SLOW_HOOKS });
    t.after(() => scene.destroy());
    const home = await scene.calm();
    const { there, back }: DrillResult = JSON.parse(await pointsman(scene, "drill shop --stay 3s --json"));
    await scene.served(home, clockMs() + 1000);
    for (const { gapMs, outageMs, startedWallMs, endedWallMs } of [there, back]) {
      const seenMs = scene.outageMs({
        fromMs: startedWallMs + FROM_WALL_MS - 100,
        toMs: endedWallMs + FROM_WALL_MS + 1000,
      });
      const figures = `gap ${gapMs} ms, outage up to ${outageMs} ms, seen ${seenMs} ms`;
      t.diagnostic(figures);
      assert.ok(Math.abs((gapMs ?? Infinity) - seenMs) < HOOK_MS / 2, figures);
      assert.ok((outageMs ?? 0) >= seenMs - CLIENT_MS, figures);
    }
  });
