/** Chromium and real witnesses: an operator moves a group away from a site that is down and cannot be drained. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { launchBrowser, skipBrowser } from "../harness/dashboard/browser.js";
import { startScene } from "../harness/dashboard/scene.js";

test("the dialog warns that the drain may fail, and skips it on request", {
  skip: skipBrowser(),
}, async (t) => {
  const { cluster, ports, destroy } = await startScene({ tls: false, complaint: "" });
  t.after(destroy);
  const browser = await launchBrowser();
  t.after(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(60_000);
  const dialog = page.locator("dialog");
  const skip = dialog.getByLabel("Skip the drain");
  const move = dialog.getByRole("button", { name: "Move billing to b" });
  const drain = dialog.locator("tbody tr", { hasText: /^drain/i });

  await page.goto(`http://127.0.0.1:${ports.get("w-c")}/#/groups/billing`);
  await page.getByRole("button", { name: "Move to b" }).click();
  await dialog.getByText("All checks pass").waitFor();
  assert.equal(await skip.count(), 0);

  await cluster.kill("a/api");
  await dialog.getByText("may be lost. The drain may fail").waitFor();
  assert.deepEqual([await skip.isChecked(), await drain.count()], [false, 1]);

  await skip.check();
  await cluster.startService("a/api");
  await dialog.getByText("The primary no longer counts as down").waitFor();
  assert.equal(await move.isDisabled(), true);

  await cluster.kill("a/api");
  await dialog.getByText("may be lost. The drain will be skipped").waitFor();
  await dialog.getByText("pointsman switchover billing --to b --primary-down").waitFor();
  assert.equal(await drain.count(), 0);
  await move.click();
  await page.locator("h1", { hasText: "billing moved to b" }).waitFor();
  const { plan } = await cluster.group("w-c", "billing");
  assert.deepEqual([plan?.kind, plan?.epoch], ["switchover", 2]);
});
