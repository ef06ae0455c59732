/** Chromium and real witnesses with one group: the front page through a failover and an outage. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { freePort } from "../../support/ports.js";
import { Cluster } from "../harness/cluster.js";
import { command } from "../harness/command.js";
import { launchBrowser, skipBrowser } from "../harness/dashboard/browser.js";
import { addToWitnesses } from "../harness/dashboard/scene.js";
import { ZONE } from "../harness/document.js";
import { ON_LOOPBACK } from "../harness/machine.js";

test("the front page is the group's, and leads with what clients see", { skip: skipBrowser() }, async (t) => {
  const [port, entryPort] = [await freePort(), await freePort()];
  let entryStatus = 200;
  const entry = createServer((_, response) => response.writeHead(entryStatus).end());
  await once(entry.listen(entryPort, "127.0.0.1"), "listening");
  t.after(() => entry.close().closeAllConnections());
  const cluster = await Cluster.start({
    machines: ON_LOOPBACK,
    embeddedDns: true,
    groups: { shop: { route: [{ embedded: ZONE }], client: { http: `http://127.0.0.1:${entryPort}/` } } },
    beforeStart: async ({ configFile }) =>
      addToWitnesses(configFile, (id) => (id === "w-a" ? { dashboard: `127.0.0.1:${port}` } : {})),
  });
  t.after(() => cluster.destroy());
  await cluster.settled("w-a", "a");
  const browser = await launchBrowser();
  t.after(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(90_000);
  const headline = (hasText: RegExp) => page.locator("h1", { hasText }).waitFor();
  const sees = (text: string) => page.getByText(text).first().waitFor();

  await page.goto(`http://127.0.0.1:${port}/`);
  await headline(/^shop is served from a, and is ready to fail over$/);
  await sees("clients ask for");
  await cluster.kill("a/api");
  await headline(/^shop failed over to b: up to .* without service.*\. No standby until a returns\.$/);
  await cluster.startService("a/api");

  await cluster.kill("w-c");
  await sees("Only 2 of 3 witnesses respond");
  entryStatus = 503;
  await headline(/^shop is NOT SERVED$/);
  assert.equal(await page.title(), "✕ shop is NOT SERVED · cluster e2e");

  await cluster.kill("w-b");
  await cluster.kill("b/api");
  await sees("sudo pointsman takeover --to a");
  await headline(/^shop is NOT SERVED\. No leader/);
  assert.doesNotMatch(String(await page.textContent("main")), /Could it fail over now|up for/);
  const { stdout } = await command(["status", "--address", cluster.place("w-a").admin]);
  assert.match(stdout, /^shop is NOT SERVED.*NO LEADER.*sudo pointsman takeover --to a.*b DOWN/s);

  await cluster.kill("w-a");
  await headline(/^At [\d:]+: shop is NOT SERVED\. No leader/);
  assert.equal(await page.locator(".icon.fine").count(), 0);
});
