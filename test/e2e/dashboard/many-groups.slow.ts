/**
 * A thousand groups lose their site while twenty people watch the leader's dashboard: one in Chromium, the others as
 * plain streams. The probes are few and the moves short, so that the viewers are tested and not the machine.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type SceneOptions, withScene } from "../../bench/scale/scene.js";
import { Viewers } from "../../bench/scale/viewers.js";
import { skipHaproxy } from "../../support/haproxy.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { launchBrowser, skipBrowser } from "../harness/dashboard/browser.js";
import { WITNESSES } from "../harness/document.js";

const GROUPS = 1000;
const ALL_SERVED = `All ${GROUPS} groups are served`;
const OPTIONS: SceneOptions = {
  groups: GROUPS,
  interval: "6s",
  isLight: true,
  // Three witnesses with so many groups on two busy cores miss the 1 s of profile `wan` even while nobody looks.
  timings: { electionMin: "4s", electionMax: "6s", viewTimeout: "16s" },
  route: "embedded",
  checkout: null,
  profile: null,
  limit: 180,
  viewers: 19,
};
const skip = skipWithoutNetns() || skipHaproxy() || skipBrowser();

test("20 viewers are kept up to date while 1,000 groups lose their site", { skip }, async (t) => {
  const browser = await launchBrowser();
  t.after(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(OPTIONS.limit * 1000);
  const errors: string[] = [];
  page.on("pageerror", ({ message }) => errors.push(message));
  page.on("console", (message) => message.type() === "error" && errors.push(message.text()));
  const headline = (text: string) => page.locator("h1").filter({ hasText: text }).waitFor();

  await withScene(OPTIONS, async (scene) => {
    const { cluster, progress, services, dashboardOf } = scene;
    const allArrive = async (): Promise<void> => {
      await scene.reach(() => progress.arrived.size === GROUPS);
      assert.equal(progress.arrived.size, GROUPS);
    };
    for (const id of WITNESSES) await cluster.startWitness(id);
    await allArrive();
    progress.begin();
    const viewers = new Viewers(scene);
    t.after(() => viewers.stop());
    await page.goto(`http://${dashboardOf(progress.leader ?? assert.fail("nobody leads"))}/`);
    await headline(ALL_SERVED);
    assert.ok(await scene.reach(() => viewers.allSee(ALL_SERVED)), "all streams bring the groups");

    await services.a.lose("refused");
    await allArrive();
    assert.deepEqual(new Set(progress.moves.values()), new Set([1]), "each group moves once");
    const served = `Site a is down. ${ALL_SERVED}`;
    await headline(served);
    await page.locator(".answer p", { hasText: `and ${GROUPS - 3} more failed over to b` }).waitFor();
    assert.ok(await scene.reach(() => viewers.allSee(served)), "all streams bring the end of the failover");

    t.diagnostic(`viewers: ${JSON.stringify(await viewers.end())}`);
    // On a slow machine a stream may be closed as idle, or refused as busy; the page then polls.
    const unexpected = errors.filter((text) => !text.startsWith("Failed to load resource"));
    assert.deepEqual(unexpected, []);
    await page.close();
  });
});
