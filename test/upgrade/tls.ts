/** A cluster that the released build founded changes over to TLS and back, by the steps in docs/operate/tls.md. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { command } from "../e2e/harness/command.js";
import { WITNESSES } from "../e2e/harness/document.js";
import type { TicketsScene } from "../e2e/harness/tickets/scene.js";
import { clockMs } from "../e2e/harness/tickets/watched.js";
import { Writers } from "../e2e/harness/writers.js";
import { until } from "../support/until.js";
import { expectNothingLost, primaries, type Rolling, untilEnoughWrites } from "./rolling.js";

/** All witnesses and agents run this build, and site a serves. `group` is written to meanwhile. */
export async function changeOverAndBack(scene: TicketsScene, rolling: Rolling, group: string): Promise<void> {
  const { cluster } = scene;
  const pins = (): number =>
    ["a", "b"]
      .flatMap((host) => readdirSync(join(cluster.directory, `agent-${host}`)))
      .filter((name) => name.startsWith("tls-required.")).length;
  const roll = async (mode: "prefer" | "require" | null): Promise<void> => {
    await cluster.setTls(mode);
    for (const id of WITNESSES) {
      await rolling.restart(cluster, id, "this");
      await until(`${id} hears both agents`, async () => (await cluster.status(id)).agents.length === 2);
    }
  };
  const address = ["--address", cluster.adminAddresses.join(",")];
  const check = ["tls", "check", ...address, "--identity", cluster.identityFile];
  const served = async () => ({
    a: scene.gates("a"),
    b: scene.gates("b"),
    primary: (await primaries(cluster))["shop"],
  });
  const before = await served();
  const fromMs = clockMs();
  const writers = new Writers(cluster, group);
  try {
    assert.equal(
      (await command(["tls", "init", cluster.configFile, "--dir", cluster.tlsFolder, "--admin", "e2e"])).exit,
      0,
    );
    await roll("prefer");
    await until(
      "`tls check` names nobody",
      async () => {
        const { exit, stdout, stderr } = await command(check);
        assert.equal(exit, 0, stdout + stderr);
        return true;
      },
      { everyMs: 2000 },
    );
    assert.match((await command(["status", ...address])).stdout, /roles protect nothing/);
    assert.match((await command(check)).stdout, /! a client at \S+ has no certificate or token/);
    await roll("require");
    assert.match((await command(["status", ...address])).stderr, /wants TLS: give --identity/);
    await until("both agents know that all witnesses require TLS", () => pins() === 6);
    await roll("prefer");
    await until("they know that none does", () => pins() === 0);
    await roll(null);
    await untilEnoughWrites(writers);
  } finally {
    await writers.stop();
  }
  assert.deepEqual(await served(), before);
  assert.equal(scene.overlapMs({ fromMs, toMs: clockMs() }), 0);
  await scene.served("a");
  await expectNothingLost(cluster, writers);
}
