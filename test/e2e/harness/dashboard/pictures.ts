/**
 * `npm run docs -- pictures`: takes the screenshots in docs/images with Chromium: real witnesses, and a rehearsal.
 *
 *   --all DIR  takes every view instead, at 1400 and 400 pixels, light and dark, and puts the pictures there
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { readOptions } from "../../../../sim/command-line.js";
import { rehearse } from "../../../../src/rehearse/index.js";
import { launchBrowser } from "./browser.js";
import { startScene } from "./scene.js";

const { all } = readOptions(import.meta.url, { all: { type: "string" } });
const folder = all ?? fileURLToPath(new URL("../../../../../docs/images", import.meta.url));
const IN_DOCS = ["incident-1400-light", "failover-1400-light", "question-1400-light", "failed-400-dark"];

mkdirSync(folder, { recursive: true });
const complaint = "ERROR: the replica at b has no space left on /var/lib/postgresql";
const { cluster, hooks, ports, destroy } = await startScene({
  tls: false,
  complaint,
  electionSeconds: 6,
  others: ["auth", "images", "search"],
});
const browser = await launchBrowser();
try {
  const page = await browser.newPage({ reducedMotion: "reduce" });
  page.setDefaultTimeout(90_000);
  page.on("console", (message) => console.error(message.text()));
  page.on("pageerror", (error) => console.error(error));
  const open = (hash: string): Promise<unknown> => page.goto(`http://127.0.0.1:${ports.get("w-c")}/#${hash}`);
  const take = async (view: string, text: string | RegExp): Promise<void> => {
    await page
      .getByText(text)
      .first()
      .waitFor()
      .catch(async () => {
        throw new Error(`the page does not say ${text}, but:\n${await page.textContent("body")}`);
      });
    for (const width of [1400, 400]) {
      for (const colorScheme of ["light", "dark"] as const) {
        const name = `${view}-${width}-${colorScheme}`;
        if (all === undefined && !IN_DOCS.includes(name)) continue;
        // The README's picture leaves room for its commands on the first screen.
        await page.setViewportSize({ width, height: view === "failover" ? 508 : 860 });
        await page.emulateMedia({ colorScheme });
        const file = all === undefined ? `dashboard-${view}.png` : `${name}.png`;
        await page.screenshot({
          path: join(folder, file),
          fullPage: all !== undefined && view !== "question",
        });
        console.log(file);
      }
    }
  };
  await open("/");
  await take("calm", "Nothing is wrong");
  await open("/groups/shop");
  await take("rest", "and is ready to fail over");
  await page.getByRole("button", { name: "Move to b" }).click();
  await take("question", "All checks pass");
  await open("/");
  hooks.hold("promote");
  await cluster.kill("a/api");
  await page.getByText("The failover of mail to b failed").waitFor();
  await take("incident", /3 have moved, 1 is moving, 1 waits for you and 1 is not/);
  await open("/groups/shop");
  await take("failover", "is being moved from a to b");
  hooks.release("promote");
  await open("/groups/mail");
  await take("failed", "What to do");
  await open("/groups/shop/moves/2");
  await take("move", "Clients spent up to");
  if (all !== undefined) {
    await page.pdf({ path: join(folder, "move.pdf"), format: "A4" });
    for (const [view, text] of [
      ["readiness", "fail over now"],
      ["witnesses", "On the command line"],
      ["events", "of the newest"],
    ] as const) {
      await open(`/${view}`);
      await take(view, text);
    }
    await open("/");
    await Promise.all([cluster.kill("w-a"), cluster.kill("w-b")]);
    await take("no-leader", /1 of 3 witnesses responds/);
    await cluster.kill("w-c");
    await take("old", "No data from w-c");
  }
  const rehearsal = await rehearse({
    config: "examples/agents/pointsman.yaml",
    scenario: "examples/agents/isolated-and-back.txt",
  });
  const run = await browser.newPage({ viewport: { width: 1280, height: 590 } });
  await run.setContent(rehearsal.page());
  await run.screenshot({ path: join(folder, "rehearsal.png") });
} finally {
  await browser.close();
  await destroy();
}
