/** A fully upgraded cluster returns to a release, as docs/operate/upgrade.md and docs/incidents/restore.md say. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { parseDocument } from "yaml";
import { act } from "../e2e/harness/act.js";
import { Pages } from "../e2e/harness/lab/pages.js";
import {
  type Deployment,
  PLACES,
  type Place,
  type Written,
  withDeployment,
} from "../e2e/harness/tickets/deployment.js";
import { HOSTS } from "../e2e/harness/tickets/network.js";
import { GROUP, skipTickets } from "../e2e/harness/tickets/scene.js";
import { clockMs } from "../e2e/harness/tickets/watched.js";
import { until } from "../support/until.js";
import { THIS } from "./packages.js";
import { installReleased, skipWithoutHistory, WITH_INIT } from "./released.js";
import { keepDataInMemory } from "./rolling.js";

keepDataInMemory();

/** Long enough for a busy machine, which is no fault of an upgrade. */
const LEASE_MS = 8000;
const pages = new Pages("incidents");

function edit(document: Written): void {
  document.timings = { lease: `${LEASE_MS}ms` };
  document.groups[GROUP] = { ...document.groups[GROUP], stability: "1s", holdDown: "1s" };
}

/** Runs a block of the restore page. These hosts have neither systemd nor the witnesses' user. */
function follow(on: Deployment, place: Place, part: string): Promise<void> {
  const script = pages
    .take("restore", part)
    .replaceAll(/^systemctl .*|sudo | -[og] pointsman/gm, "")
    .replace("w-a", `w-${place}`)
    .replace("shop-b", `shop-${place}`);
  return on.host(place).run(["sh", "-ec", `cd "$0"\n${script}`, on.host("a").directory]);
}

async function pointsman(on: Deployment, ...words: string[]): Promise<string> {
  const { exit, stdout, stderr } = await on.command("c", words);
  assert.equal(exit, 0, stdout + stderr);
  return stdout;
}

for (const release of WITH_INIT)
  test(`an upgraded cluster goes back to ${release.version}, and the backup's outdated primary does not serve`, {
    skip: skipWithoutHistory(release) || skipTickets(),
    timeout: 600_000,
  }, async (t) => {
    const { root } = installReleased(release);
    await withDeployment({ root, edit }, async (on) => {
      await on.ready();
      const fromMs = clockMs();
      const folder = on.host("a").directory;
      await pointsman(on, "config", "adopt");
      await pointsman(on, "backup", "--out", join(folder, "shop.backup"));

      await act(t, "everything is upgraded, and the group moves", async () => {
        for (const place of PLACES) {
          on.host(place).install(THIS);
          await on.witness(place).restart();
          await on.leader();
        }
        for (const host of HOSTS) await on.agent(host).reload();
        await until("the failsafe works", async () =>
          /failsafe: b answers/.test(await pointsman(on, "status", "--verbose")),
        );
        await on.ready();
        await pointsman(on, "switchover", GROUP, "--to", "b", "--wait");
        await on.served("b");
      });
      const movedMs = clockMs();

      await act(t, "the old release restores its backup", async () => {
        await follow(on, "a", "config show");
        const config = parseDocument(readFileSync(join(folder, "restored.yaml"), "utf8"));
        config.set("version", Number(config.get("version")) + 1);
        config.set("cluster", "shop2");
        for (const place of PLACES) await on.witness(place).stop();
        for (const host of HOSTS) await on.agent(host).stop();
        const leaseEnded = sleep(LEASE_MS);
        for (const place of PLACES) {
          on.host(place).install(root);
          writeFileSync(on.host(place).outside("/etc/pointsman/pointsman.yaml"), String(config));
          await follow(on, place, "sudo mv");
          await follow(on, place, "pointsman restore");
        }
        for (const host of HOSTS) {
          await follow(on, host, "pointsman-agent");
          await on.agent(host).start();
        }
        await leaseEnded;
        for (const place of PLACES) await on.witness(place).start();
        for (const host of HOSTS) await on.heard(host);
      });

      await act(t, "the site that really served is named, and serves again", async () => {
        await until("the move is possible", async () =>
          /would start now/.test(await pointsman(on, "plan", GROUP, "--to", "b")),
        );
        await pointsman(on, "switchover", GROUP, "--to", "b", "--wait");
        await pointsman(on, "resume", GROUP);
        await pointsman(on, "config", "adopt");
        await on.served("b");
        assert.equal(
          on.kernels.a.find(({ sinceMs }) => sinceMs > movedMs),
          undefined,
        );
      });

      await act(t, "a killed service fails over", async () => {
        await on.ready();
        await on.service("b").powerOff();
        const { atMs } = await on.served("a");
        assert.equal(on.overlapMs({ fromMs, toMs: (await on.served("a", atMs + 1000)).atMs }), 0);
      });
    });
  });
