/** A busy host, whose tools need longer than their usual limit: fence and agent wait for them. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { GroupResources } from "../../../src/config/host-config.js";
import type { OpenGate } from "../../../src/core/agent/contract.js";
import { NFT_MS_MAX, TOOL_MS_MAX } from "../../../src/io/limits/host.js";
import { MAIN } from "../../cli/command.js";
import { temporaryDirectory } from "../../support/directories.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { Segment } from "../../support/segment.js";
import { until } from "../../support/until.js";
import { groupResources, HostProcess } from "./fixture.js";

const skip = skipWithoutNetns();
const LONG_MS = 600_000;
const PAUSE = { nft: `sleep ${NFT_MS_MAX / 1000 + 0.5}`, ip: `sleep ${TOOL_MS_MAX / 1000 + 0.5}` } as const;
const WEB = groupResources({ addresses: [{ address: "10.77.0.50", prefix: 24, interface: "eth0" }] });

function scene(t: TestContext) {
  const segment = Segment.create(1);
  const folder = temporaryDirectory("slow");
  t.after(() => {
    segment.destroy();
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  });
  const file = join(folder, "agent.yaml");
  const witnesses = { w: "127.0.0.1:7400" };
  const groups = { web: { ports: { tcp: 443 } } };
  writeFileSync(file, JSON.stringify({ cluster: "acme", site: "a", witnesses, data: folder, groups }));
  let running: HostProcess | null = null;
  return {
    segment,
    /** Makes the tool slow to start, or with `word` slow at each line that has it. */
    slow(tool: keyof typeof PAUSE, word?: string): void {
      const script =
        word === undefined
          ? `${PAUSE[tool]}; exec ${tool} "$@"`
          : `while read -r line; do case "$line" in *${word}*) ${PAUSE[tool]};; esac; echo "$line"; done | ${tool} "$@"`;
      const real = segment.run(1, "sh", ["-c", `command -v ${tool}`]).trim();
      // Processes are started by `ip netns`.
      const head = `#!/bin/sh\n[ "$1" = netns ] && exec ${real} "$@"\nPATH='${process.env["PATH"]}'`;
      writeFileSync(join(folder, tool), `${head}\n${script}\n`, { mode: 0o755 });
    },
    agent(...words: string[]) {
      const child = segment.spawn(1, process.execPath, [MAIN, "agent", ...words, "--config", file], {
        env: { ...process.env, PATH: `${folder}:${process.env["PATH"]}` },
      });
      const result = { child, output: "" };
      for (const pipe of [child.stdout, child.stderr])
        pipe?.on("data", (text) => {
          result.output += text;
        });
      return result;
    },
    /** Kills the process before, if there is one. */
    async host(groups: readonly GroupResources[]) {
      if (running?.process.kill("SIGKILL")) await once(running.process, "exit");
      const host = new HostProcess(segment, 1, { groups }, folder);
      running = host;
      return { host, ...((await host.call("start")) as { openGates: Record<string, OpenGate> }) };
    },
  };
}

test("the fence at boot is laid by a slow nft", { skip }, async (t) => {
  const { segment, slow, agent } = scene(t);
  slow("nft");
  const fence = agent("fence", "--lay");
  const [exit] = await once(fence.child, "close");
  assert.equal(exit, 0, fence.output);
  assert.match(segment.run(1, "nft", ["list", "table", "inet", "pointsman-acme-a"]), /443/);
});

test("an agent starts although nft is slow to install its gate", { skip }, async (t) => {
  const { slow, agent } = scene(t);
  slow("nft", "443");
  const started = agent();
  await until("it starts or ends", () => started.child.exitCode !== null || /a started/.test(started.output));
  assert.match(started.output, /agent a of site a started/);
});

test("a slow nft adopts an open gate, and can be replaced", { skip }, async (t) => {
  const { segment, slow, host: start } = scene(t);
  await (await start([WEB])).host.serve({ forMs: LONG_MS });
  slow("nft");
  const { host, openGates } = await start([WEB]);
  assert.deepEqual(Object.keys(openGates), ["web"]);
  process.kill(Number(segment.run(1, "pgrep", ["-x", "-P", String(host.process.pid), "nft"])), "SIGKILL");
  await host.serve({ slot: 1, forMs: LONG_MS, fresh: false });
});

test("an agent starts although ip is slow to remove what its predecessor left", { skip }, async (t) => {
  const { segment, slow, host: start } = scene(t);
  await (await start([WEB])).host.serve({ forMs: LONG_MS });
  const hasAddress = (): boolean => segment.run(1, "ip", ["addr", "show"]).includes("10.77.0.50");
  await until("the address is added", hasAddress);
  slow("ip");
  await start([{ ...WEB, addresses: [{ address: "10.77.0.51", prefix: 24, interface: "eth0" }] }]);
  assert.ok(!hasAddress());
});
