/**
 * The dashboard in Chromium, against three real witnesses that require TLS. One cluster and one browser serve all
 * tests, which follow each other as one night would. An error on the browser's console fails the test that caused it.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { request as plainRequest, type RequestOptions } from "node:http";
import { request } from "node:https";
import { createRequire } from "node:module";
import { join } from "node:path";
import { after, afterEach, before, describe, test as nodeTest, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import type { Browser, BrowserContext, Page } from "playwright-core";
import { issue } from "../../../src/cli/setup/tls-folder.js";
import { siteId } from "../../../src/core/base/ids.js";
import { hashToken } from "../../../src/io/tls/logins.js";
import { freePort } from "../../support/ports.js";
import { until } from "../../support/until.js";
import type { Cluster } from "../harness/cluster.js";
import { command } from "../harness/command.js";
import { launchBrowser, skipBrowser } from "../harness/dashboard/browser.js";
import { startProxy, startRelay } from "../harness/dashboard/proxies.js";
import { type Scene, startScene } from "../harness/dashboard/scene.js";

const MARKUP = "<img src=x onerror=alert(1)>";
const AXE = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const VIEWER = fileURLToPath(new URL("../../../../examples/docker/viewer.mjs", import.meta.url));
/** The witness that the browser looks at; it is kept from leading. */
const SEEN = "w-c";

describe("the dashboard", { skip: skipBrowser() }, () => {
  const tokens = {
    viewer: `pm_${randomBytes(32).toString("base64url")}`,
    operator: `pm_${randomBytes(32).toString("base64url")}`,
  };
  let scene: Scene;
  let cluster: Cluster;
  let browser: Browser;
  let context: BrowserContext;
  let page: Page;
  let port: number;
  let errors: string[] = [];
  /** The test has requests refused or lost on purpose, which the browser reports. */
  let losesRequests = false;
  let hasFailed = false;

  /** Each test starts where the last one ended, so after a failure the others would only wait for their timeouts. */
  function test(name: string, body: (t: TestContext) => Promise<void>): void {
    void nodeTest(name, async (t) => {
      if (hasFailed) return t.skip("an earlier test failed");
      try {
        await body(t);
      } catch (cause) {
        hasFailed = true;
        const text = await page.textContent("body", { timeout: 5000 }).catch(String);
        throw new Error(`the page says: ${text?.slice(0, 1000)}`, { cause });
      }
    });
  }

  const open = (hash: string, base = `https://127.0.0.1:${port}/`) => page.goto(`${base}#${hash}`);
  const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const headline = (text: string | RegExp) => page.locator("h1").filter({ hasText: text }).waitFor();
  const button = (name: string | RegExp) => page.getByRole("button", { name });
  const closed = () => page.locator("dialog").waitFor({ state: "detached" });
  const lastEpoch = async (group = "shop") => (await cluster.group(SEEN, group)).lastEpoch;

  const dialogSays = (text: RegExp) => page.locator("dialog").getByText(text).first().waitFor();

  async function asColleague(...words: string[]): Promise<void> {
    const to = ["--address", cluster.place(SEEN).admin, "--identity", cluster.identityFile];
    const { exit, stderr } = await command([...words, "--by", "colleague", ...to]);
    assert.equal(exit, 0, stderr);
  }

  async function logIn(token: string): Promise<void> {
    await page.getByLabel("Token").fill(token);
    await page.keyboard.press("Enter");
    await page.getByLabel("Token").waitFor({ state: "detached" });
  }

  async function assertAccessible(): Promise<void> {
    await page.evaluate(`globalThis.axe || eval(${JSON.stringify(`${AXE};0`)}), 0`);
    const found = await page.evaluate(
      `axe.run().then((r) => r.violations.map((v) => v.id + ": " + v.nodes[0].html))`,
    );
    assert.deepEqual(found, []);
  }

  async function assertFitsPhone(): Promise<void> {
    await page.setViewportSize({ width: 400, height: 800 });
    assert.equal(await page.evaluate("document.documentElement.scrollWidth"), 400);
    await page.setViewportSize({ width: 1100, height: 700 });
  }

  /** A request that no page of ours makes; resolves with status and code. */
  function post(headers: Record<string, string>, body: string): Promise<string> {
    return new Promise((resolve, reject) => {
      const options = {
        host: "127.0.0.1",
        port,
        path: "/api/act",
        method: "POST",
        headers,
        rejectUnauthorized: false,
      };
      request(options, (answer) => {
        answer
          .toArray()
          .then((chunks) => resolve(`${answer.statusCode} ${JSON.parse(chunks.join("")).code}`), reject);
      })
        .on("error", reject)
        .end(body);
    });
  }

  before(async () => {
    [scene, browser] = await Promise.all([
      startScene({ tls: true, complaint: `no space left ${MARKUP}` }),
      launchBrowser(),
    ]);
    cluster = scene.cluster;
    port = scene.ports.get(SEEN) ?? 0;
    for (const role of ["viewer", "operator"] as const) {
      const token = {
        name: role,
        role,
        sha256: hashToken(tokens[role]),
        expiresWallMs: Date.now() + 300 * 86_400_000,
      };
      const session = { id: `grant-of-the-${role}`, sequence: 1 };
      await until(
        "a token is granted",
        async () =>
          (await cluster.ask(SEEN, { kind: "access_grant", by: "e2e", session, ...token })).kind ===
          "accepted",
      );
    }
    context = await browser.newContext({
      ignoreHTTPSErrors: true,
      reducedMotion: "reduce",
      timezoneId: "Asia/Kolkata",
      viewport: { width: 1100, height: 700 },
    });
    context.setDefaultTimeout(60_000);
    context.on("console", (message) => void (message.type() === "error" && errors.push(message.text())));
    context.on("weberror", (error) => errors.push(String(error.error())));
    context.on("dialog", (dialog) => errors.push(`a script ran: ${dialog.message()}`));
    page = await context.newPage();
  });

  afterEach(() => {
    const unexpected = errors.filter(
      // During an election a request is answered with 503, and the page repeats it.
      (text) =>
        !(text.startsWith("Failed to load resource") && (losesRequests || text.includes("status of 503"))),
    );
    [errors, losesRequests] = [[], false];
    assert.deepEqual(unexpected, []);
  });

  after(async () => {
    await browser?.close();
    await scene?.destroy();
  });

  test("asks for the token in a form that is in view at once, and for HTTPS only over HTTP", async () => {
    losesRequests = true;
    await open("/", `http://127.0.0.1:${port}/`);
    await sees("open the page with https");
    assert.equal(await page.locator("input").count(), 0, "a token could be sent in the clear");
    await page.getByRole("link", { name: "Open with HTTPS" }).click();
    for (const [width, height] of [
      [390, 660],
      [1280, 700],
    ] as const) {
      await page.setViewportSize({ width, height });
      for (const control of [page.getByLabel("Token"), button("Log in")]) {
        const box = (await control.boundingBox()) ?? assert.fail("it is hidden");
        assert.ok(
          box.width >= 300 && box.x + box.width <= width && box.y + box.height <= height,
          JSON.stringify(box),
        );
      }
    }
    assert.doesNotMatch(String(await page.textContent("main")), /https/i);
    await assertAccessible();
    await assertFitsPhone();

    await page.keyboard.type("a password");
    await page.keyboard.press("Enter");
    await page.getByRole("alert").filter({ hasText: "that is not a token" }).waitFor();
    assert.deepEqual(await page.locator("[role=alert] code").allTextContents(), ["pointsman access grant"]);
    await page.goto("about:blank");
  });

  test("shows nothing without a login, and no buttons to a viewer", async () => {
    losesRequests = true;
    const loaded = await open("/groups/shop");
    assert.match(loaded?.headers()["content-security-policy"] ?? "", /frame-ancestors 'none'/);
    await headline("Log in to see the cluster");
    await logIn(tokens.viewer);
    await headline("shop is served from a, and is ready to fail over");
    assert.deepEqual(await page.locator(".answer button").allTextContents(), ["Log in as operator to act"]);
    const [cookie] = await context.cookies();
    assert.deepEqual(
      [cookie?.httpOnly, cookie?.secure, cookie?.sameSite, cookie?.path],
      [true, true, "Strict", "/api"],
    );

    await button("Log in as operator to act").click();
    await button("Cancel").click();
    await button("Log in as operator to act").click();
    await logIn(tokens.operator);
    await button("Move to b").waitFor();
    assert.ok(((await context.cookies())[0]?.expires ?? 0) < Date.now() / 1000 + 12 * 3600 + 60);
  });

  test("logs a wall display in again when its session has ended", async (t) => {
    const wall = await browser.newPage({ ignoreHTTPSErrors: true });
    t.after(() => wall.close());
    await wall.goto(`https://127.0.0.1:${port}/?wall`);
    await wall.getByLabel("Token").fill(tokens.viewer);
    await wall.getByRole("button", { name: "Log in" }).click();
    await wall.getByText("live from w-c").waitFor();
    await wall.context().clearCookies();
    await wall.reload();
    await wall.getByText("live from w-c").waitFor();
  });

  test("shows no warning and no buttons through the proxy of the Compose demo", async (t) => {
    await issue(cluster.tlsFolder, { kind: "viewer", name: "demo", hosts: [] });
    const own = await freePort();
    const words = [
      "127.0.0.1",
      String(own),
      `https://127.0.0.1:${port}`,
      join(cluster.tlsFolder, "viewer-demo.pem"),
    ];
    const proxy = spawn(process.execPath, [VIEWER, ...words], { stdio: "inherit" });
    const guest = await browser.newPage();
    t.after(() => proxy.kill());
    t.after(() => guest.close());
    const statusOf = (options: RequestOptions): Promise<number | undefined> =>
      new Promise((resolve) => {
        plainRequest({ host: "127.0.0.1", port: own, path: "/api/state", ...options }, (answer) =>
          resolve(answer.resume().statusCode),
        )
          .on("error", () => resolve(undefined))
          .end();
      });
    await until("the proxy answers", async () => (await statusOf({})) === 200);
    assert.equal(await statusOf({ headers: { host: "other.example" } }), 403);
    assert.equal(await statusOf({ method: "POST", path: "/api/act" }), 403);
    await guest.goto(`http://127.0.0.1:${own}/`);
    await guest.getByText("Nothing is wrong. All 3 groups are served.").waitFor();
    await guest.getByRole("link", { name: "shop", exact: true }).click();
    await guest.getByText("Read-only").first().waitFor();
    assert.equal(await guest.locator(".answer button").count(), 0);
  });

  test("says on a phone too whether each group could fail over", async () => {
    await open("/");
    await page.setViewportSize({ width: 390, height: 800 });
    const row = page.locator(".groups tr", { hasText: "shop" });
    await row.getByText("Could it fail over now?", { exact: true }).waitFor();
    await row.getByText(/yes, to b/).waitFor();
    await assertFitsPhone();
    assert.equal(await row.getByText("Could it fail over now?", { exact: true }).isVisible(), false);
  });

  test("refuses an action of a viewer, from another origin, at another host, and one that is malformed", async () => {
    const hold = {
      kind: "hold",
      group: "shop",
      reason: "x",
      ifEpoch: 1,
      session: { id: "a".repeat(16), sequence: 1 },
    };
    const [cookie] = await context.cookies();
    const own = {
      cookie: `${cookie?.name}=${cookie?.value}`,
      "pointsman-key": await page.evaluate<string>(`localStorage["pointsman-key"]`),
      origin: `https://127.0.0.1:${port}`,
      "content-type": "application/json",
    };
    const cases: [Record<string, string>, unknown, string][] = [
      [{ cookie: "", authorization: `Bearer ${tokens.viewer}` }, hold, "403 not_allowed"],
      [{ "pointsman-key": "" }, hold, "401 no_identity"],
      [{ cookie: "" }, hold, "401 no_identity"],
      [{ origin: "https://other.example" }, hold, "403 not_allowed"],
      [{ host: "other.example" }, hold, "403 not_allowed"],
      [{ "sec-fetch-site": "same-site" }, hold, "403 not_allowed"],
      [{ "content-type": "text/plain" }, hold, "403 not_allowed"],
      [{}, { ...hold, ifEpoch: undefined }, "400 invalid"],
      [{}, { ...hold, kind: "member_remove" }, "400 invalid"],
      [{}, { ...hold, reason: "two\nlines" }, "400 invalid"],
      [{}, { ...hold, reason: "x".repeat(9000) }, "400 invalid"],
      [{}, null, "400 invalid"],
      [{}, { ...hold, ifEpoch: 7 }, "409 outdated"],
    ];
    for (const [headers, body, expected] of cases)
      assert.equal(
        await until("a leader answers", async () => {
          const answer = await post({ ...own, ...headers }, JSON.stringify(body));
          return !answer.startsWith("503") && answer;
        }),
        expected,
        JSON.stringify(headers),
      );
    assert.equal((await cluster.group(SEEN)).mode, "automatic");
  });

  test("follows a failover to its end, and tells what is broken, who is without service and what to do", async () => {
    await open("/");
    await headline("Nothing is wrong. All 3 groups are served.");
    scene.hooks.hold("promote");
    await cluster.kill("a/api");
    // The headline alone proves nothing: mail is also "not being moved" just before its failover begins.
    const failure =
      /The failover of mail to b failed.*promote failed.*no space left <img.*What to do: Correct what made promote fail/s;
    await page.locator(".attention li").first().filter({ hasText: failure }).waitFor();
    await headline("Site a is down. Of its 3 groups, 1 is moving, 1 waits for you and 1 is not being moved.");
    await sees("Clients of shop, billing and mail are without service.");
    await until(
      "the title counts them",
      async () => (await page.title()) === "✕ 3 without service · cluster acme",
    );
    // The failed switch has put mail on hold.
    await button("On hold 1").waitFor();
    await assertAccessible();
    await assertFitsPhone();

    await page.getByRole("link", { name: /^Follow/ }).click();
    await headline("shop is NOT SERVED");
    await sees(/shop is being moved from a to b/);
    await button("Abort: too late").waitFor();
    await page.emulateMedia({ colorScheme: "dark" });
    await assertAccessible();
    await assertFitsPhone();
    scene.hooks.release("promote");
    await headline(/^shop failed over to b: up to .* without service.*\. No standby until a returns\.$/);
  });

  test("gives a move its own address, with the times of `pointsman history`, on two pages and as Markdown", async () => {
    const printed = command([
      "history",
      "shop",
      "--moves",
      "--address",
      cluster.place(SEEN).admin,
      "--identity",
      cluster.identityFile,
    ]);
    await open("/groups/shop/moves/2");
    await sees(/^Clients spent up to .* without service/);
    await sees(/^w-. saw api at a down/);
    const text = (await printed).stdout.split("\n\n").at(-1) ?? "";
    const [, instant, took] =
      /^(.{19})Z {2}failover a → b, by policy: done in (.*)$/m.exec(text) ?? assert.fail(text);
    assert.equal(
      await page.locator("h1").allTextContents().then(String),
      `shop, failover from a to b: done in ${took}`,
    );
    await sees(`Decided at ${instant} UTC by policy`);
    const steps = [...text.matchAll(/^ {2}(\w+) .*took (.*)$/gm)].map(([, step, time]) => `${step} ${time}`);
    const rows = await page.locator(".plan li.done").allInnerTexts();
    assert.equal(steps.length, 4);
    assert.deepEqual(
      rows.map((row) => row.replace(/\s+/g, " ").split(" ").slice(0, 3).join(" ")),
      steps,
    );

    const pages =
      (await page.pdf({ format: "A4" })).toString("latin1").match(/\/Type \/Page\b/g)?.length ?? 0;
    assert.ok(pages >= 1 && pages <= 2, `${pages} pages`);
    const [download] = await Promise.all([
      page.waitForEvent("download"),
      page.getByText("Export as Markdown").click(),
    ]);
    assert.equal(download.suggestedFilename(), "shop-move-2.md");
    const markdown = readFileSync(await download.path(), "utf8");
    assert.match(
      markdown,
      /Clients spent up to.*## What was seen.*\| w-. \| a \| api \| down \|.*## What was done.*\| promote \|/s,
    );
  });

  test("rejects and approves what is proposed, and resumes a group after its repair", async () => {
    losesRequests = true;
    await open("/groups/billing");
    await sees(/is proposed again if nobody answers within \d/);
    await button("Reject…").click();
    await sees("billing stays at a, which is down");
    assert.equal(await button("Reject the move to b").isDisabled(), true, "it needs a reason");
    await page.getByLabel(/^Reason/).fill("not yet");
    await button("Reject the move to b").click();
    await sees("was rejected by token operator (not yet)");
    await button("Approve…").click();
    await dialogSays(/rejected by token operator .* ago: not yet/);
    await sees("pointsman approve billing --to b");
    await asColleague("reject", "billing", "--reason", "b has stale data");
    await dialogSays(/rejected by .*colleague.* ago: b has stale data/);
    await button("Approve despite the rejection").click();
    await sees(/Refused \(outdated\).* is rejected by .*colleague.*: b has stale data/);
    assert.equal(await lastEpoch("billing"), 1);
    await button("Approve despite the rejection: move billing to b").click();
    await headline("billing failed over to b");
    assert.equal((await cluster.group(SEEN, "billing")).plan?.by, "token operator");

    await open("/groups/mail");
    await sees(`no space left ${MARKUP}`);
    scene.repairMail();
    await button("Resume…").click();
    await sees(/^This would begin at once: failover to b/);
    await asColleague("hold", "mail", "--reason", "not repaired yet");
    await dialogSays(/^mail is on hold: .*colleague.*: not repaired yet/);
    await button("Resume mail").click();
    await sees(/Refused \(outdated\).*mail is on hold/);
    assert.equal((await cluster.group(SEEN, "mail")).mode, "hold");
    await button("Resume mail").click();
    await headline(/mail (resumed service at|is served from) b/);
    await open("/groups/mail/moves/2");
    await sees(/^Clients spent up to .*, until move 3 restored it\.$/);
    await cluster.startService("a/api");
  });

  test("says why a group failed over once its old site is back, and puts the present before several moves", async () => {
    await open("/groups/shop");
    await headline(/^shop failed over to b.*ready to fail over again$/);
    await page.locator(".answer p", { hasText: /Reason: site a is down \(api/ }).waitFor();
    await open("/");
    await headline(/^Nothing is wrong\. All 3 groups are served\.$/);
    await page.locator(".answer p", { hasText: /shop.* failed over to b/ }).waitFor();
  });

  test("empties the search box with the search, and keeps the navigation on a phone with large text", async () => {
    const search = page.getByLabel("Find in the events");
    await open("/events");
    await search.pressSequentially("no space");
    assert.equal(await search.inputValue(), "no space");
    await page.getByRole("navigation").getByRole("link", { name: "Events" }).click();
    await until("the box is empty", async () => (await search.inputValue()) === "");
    await page.evaluate(`document.querySelector("nav").style.fontSize = "32px"`);
    await assertFitsPhone();
    await page.reload();
  });

  test("says that a logout has failed, and shows no dialog to the next person", async () => {
    losesRequests = true;
    await open("/groups/shop");
    await page.route("**/api/session", (route) => route.abort(), { times: 1 });
    await button("log out").click();
    await page.getByRole("alert").filter({ hasText: "You are still logged in" }).waitFor();
    await button("Hold…").click();
    await page.getByLabel(/^Reason/).fill("half a thought");
    await page.evaluate(`fetch("api/session", { method: "DELETE", body: "{}", headers: {
      "content-type": "application/json", "pointsman-key": localStorage["pointsman-key"] } }).then(() => 0)`);
    await headline("Log in to see the cluster");
    await logIn(tokens.operator);
    await button("Hold…").waitFor();
    assert.equal(await page.locator("dialog").count(), 0);
  });

  test("shows markup in a reason, in a hook's output and in a group's name as text", async () => {
    const markdown = await page.evaluate(
      `fetch("api/move?group=mail&move=2&key=" + localStorage["pointsman-key"]).then((answer) => answer.text())`,
    );
    assert.ok(String(markdown).includes("\\<img src=x onerror=alert(1)\\>"), String(markdown));
    await open("/groups/mail");
    await button("Hold…").click();
    await page.getByLabel(/^Reason/).fill(`${MARKUP} \`${MARKUP}\``);
    await page.getByLabel("The hold ends").selectOption("after 4 hours");
    await sees("pointsman hold mail --for 240m");
    await button("Put mail on hold").click();
    await headline("and is on hold (ends in 3 h");
    await sees(`token operator: ${MARKUP}`);
    await sees(`\`${MARKUP}\``);
    assert.equal(await page.locator(".answer code").count(), 0);
    assert.equal(await page.locator("img").count(), 0);
    await open("/events?group=mail&find=img");
    await sees(`no space left ${MARKUP}`);
    assert.equal(await page.locator("img").count(), 0);
    const [download] = await Promise.all([page.waitForEvent("download"), button("Download as JSON").click()]);
    const { records } = JSON.parse(readFileSync(await download.path(), "utf8")) as { records: unknown };
    assert.ok(JSON.stringify(records).includes(`no space left ${MARKUP}`));
    await open(`/groups/${encodeURIComponent(MARKUP)}`);
    await sees(`group ${MARKUP} is not configured`);
  });

  test("moves a group by the keyboard alone", async () => {
    const focused = () => page.evaluate("document.activeElement.textContent");
    const tabTo = (text: string) =>
      until(
        `the focus is on ${text}`,
        async () => {
          await page.keyboard.press("Tab");
          return (await focused()) === text;
        },
        { everyMs: 0 },
      );
    await open("/groups/shop");
    await headline(/shop .* b.*, and is ready to fail over( again)?$/);
    await tabTo("Move to a…");
    await page.keyboard.press("Enter");
    await sees("All checks pass");
    assert.equal(await focused(), "Cancel");
    await assertAccessible();
    await page.keyboard.press("Shift+Tab");
    await page.keyboard.type("back");
    await sees("pointsman switchover shop --to a --reason 'back'");
    await tabTo("Move shop to a");
    await page.keyboard.press("Enter");
    await headline("shop moved to a");
    assert.equal((await cluster.settled(SEEN, "a")).plan?.reason, "back");
  });

  test("does nothing when the group has moved while the dialog was open", async () => {
    losesRequests = true;
    await button("Move to b").click();
    await sees("All checks pass");
    for (const site of ["b", "a"] as const) {
      await cluster.switchover(SEEN, site, "somebody else");
      await cluster.settled(SEEN, site);
    }
    const epoch = await lastEpoch();
    await sees(`, move ${epoch}`);
    await button("Move shop to b").click();
    await sees(`Refused (outdated): shop has changed: its last move is number ${epoch} now`);
    assert.equal(await lastEpoch(), epoch);
    await page.keyboard.press("Escape");
    await closed();
  });

  test("aborts a switchover, and the group goes back", async () => {
    losesRequests = true;
    scene.hooks.hold("promote");
    await cluster.switchover(SEEN, "b", "api fixed (ticket #4711)");
    // Until its next update the page may still offer to abort an earlier move, which would be refused as outdated.
    await headline("shop is being moved from a to b");
    await page.locator(".answer p", { hasText: "api fixed (ticket #4711)" }).waitFor();
    await button("Abort…").click();
    await sees("shop goes back to a");
    await button("Abort the move of shop").click();
    await closed();
    scene.hooks.release("promote");
    assert.equal((await cluster.settled(SEEN, "a")).plan?.kind, "rollback");
  });

  test("turns grey when a relay stops passing data, and recovers by itself", async (t) => {
    losesRequests = true;
    const relay = await startRelay(port);
    t.after(relay.close);
    await open("/groups/shop", `https://127.0.0.1:${relay.port}/`);
    await logIn(tokens.operator);
    await button("Move to b").waitFor();
    relay.isCut = true;
    // The page's clocks stop 9 s after the cut, so it must notice by then, however slow the machine is.
    await page.evaluate(`for (const clock of [performance, Date]) {
      const now = clock.now.bind(clock), end = now() + 9000;
      clock.now = () => (globalThis.clocksRun ? now() : Math.min(now(), end));
    } 0`);
    await page.locator(".old").first().waitFor();
    await sees(/^No data from w-c for \d+ s\./);
    await page.evaluate("globalThis.clocksRun = true");
    await headline(/^At \d\d:\d\d:\d\d: shop rolled back to a/);
    assert.equal(await page.locator(".icon.fine").or(page.getByText("Yes, to b")).count(), 0);
    assert.equal(await button("Move to b").isDisabled(), true);
    assert.equal(
      await page.evaluate(`getComputedStyle(document.querySelector("main")).filter`),
      "grayscale(1)",
    );
    assert.equal(
      await page.getByRole("link", { name: "Open w-a" }).getAttribute("href"),
      `https://127.0.0.1:${scene.ports.get("w-a")}/#/groups/shop`,
    );
    relay.isCut = false;
    await sees("live from w-c");
    assert.equal(await button("Move to b").isDisabled(), false);

    await open("/groups/shop/moves/2", `https://127.0.0.1:${relay.port}/`);
    await button("Export as Markdown").waitFor();
    await relay.close();
    await button("Export as Markdown").click();
    await page.getByRole("alert").filter({ hasText: "shop-move-2.md was not saved" }).waitFor();
    for (const hash of ["/groups/mail", "/events"]) {
      await page.evaluate(`location.hash = "${hash}"`);
      await sees("This witness does not answer");
    }
    await page.goto("about:blank");
  });

  test("works under the path of a proxy, and polls where a proxy buffers", async (t) => {
    losesRequests = true;
    const folder = join(cluster.tlsFolder, SEEN);
    const pem = Buffer.concat(
      readdirSync(folder)
        .filter((name) => !name.startsWith("ca."))
        .map((name) => readFileSync(join(folder, name))),
    );
    const proxy = await startProxy(port, { key: pem, cert: pem });
    t.after(proxy.close);
    for (const path of ["tools/pointsman", "buffered"]) {
      await open("/groups/billing", `https://127.0.0.1:${proxy.port}/${path}/`);
      await logIn(tokens.operator);
      assert.ok((await context.cookies()).some((cookie) => cookie.path === `/${path}/api`));
      const [opener, act, result] =
        path === "buffered"
          ? ["Resume…", "Resume billing", "is ready to fail over"]
          : ["Hold…", "Put billing on hold", "and is on hold"];
      await button(opener).click();
      if (path !== "buffered") await page.getByLabel(/^Reason/).fill("through a proxy");
      await button(act).click();
      await headline(result);
      if (path === "buffered") continue;
      await page.locator(".why code", { hasText: "pointsman resume billing" }).first().waitFor();
      assert.doesNotMatch(String(await page.textContent("main")), /`pointsman/);
    }
    await page.goto("about:blank");
  });

  test("shows the right times and ages in a browser whose clock is an hour wrong", async (t) => {
    const wrong = await context.newPage();
    t.after(() => wrong.close());
    await wrong.addInitScript("{ const now = Date.now; Date.now = () => now() + 3_600_000; }");
    await wrong.goto(`https://127.0.0.1:${port}/#/`);
    await wrong.getByText("live from w-c").waitFor();
    const minutesOff = async (zoneMinutes: number): Promise<number> => {
      const [hours = 0, minutes = 0] = (await wrong.locator(".live b").allTextContents().then(String))
        .split(":")
        .map(Number);
      return Math.abs(((hours * 60 + minutes - zoneMinutes - Date.now() / 60_000 - 720) % 1440) + 720);
    };
    assert.ok((await minutesOff(0)) < 3);
    assert.match(
      await wrong.locator(".groups tr", { hasText: "shop" }).allTextContents().then(String),
      /(just now|\d+ min ago)$/,
    );
    await wrong.getByText("show local time").click();
    await wrong.getByText("Times in GMT+5:30").waitFor();
    assert.ok((await minutesOff(330)) < 3);
    await wrong.getByText("show UTC").click();
  });

  test("makes one switchover of a double click, although the leader is killed and an answer is lost", async () => {
    losesRequests = true;
    await open("/groups/shop");
    await button("Move to b").click();
    await sees("All checks pass");
    const leader = await until("another witness leads", async () => {
      const now = await cluster.leader();
      if (now === SEEN) await cluster.ask(SEEN, { kind: "transfer", to: "w-a" as never });
      return now !== SEEN && now;
    });
    const epoch = await lastEpoch();
    const sessions = new Set<string>();
    let accepted = 0;
    await page.route("**/api/act", async (route) => {
      sessions.add(route.request().postDataJSON().session.id);
      const isFirst = cluster.isRunning(leader);
      if (isFirst) cluster.signal(leader, "SIGSTOP");
      else if (accepted === 0)
        await until("both remaining witnesses see b up", async () => {
          const answer = await cluster.ask(SEEN, { kind: "plan", group: "shop", to: siteId("b") });
          return answer.kind === "plan" && answer.preview.refusal?.code !== "not_eligible";
        });
      const [response] = await Promise.all([
        route.fetch({ headers: await route.request().allHeaders() }),
        isFirst && new Promise((resolve) => setTimeout(resolve, 300)).then(() => cluster.kill(leader)),
      ]);
      if (response.ok() && ++accepted === 1) await route.abort();
      else await route.fulfill({ response });
    });
    await button("Move shop to b").dblclick();
    await closed();
    await headline("shop moved to b");
    assert.deepEqual([sessions.size, accepted, await lastEpoch()], [1, 2, epoch + 1]);
  });

  test("says that there is no leader when two of three witnesses are gone, and ends with the token", async () => {
    losesRequests = true;
    const session = { id: "revoke-the-operator", sequence: 1 };
    await open("/");
    await sees("Only 2 of 3 witnesses respond");
    const revoke = { kind: "access_revoke", name: "operator", untilWallMs: 0, by: "e2e", session } as const;
    await until("the token is revoked", async () => (await cluster.ask(SEEN, revoke)).kind === "accepted");
    await headline("Log in to see the cluster");
    await Promise.all([cluster.kill("w-a"), cluster.kill("w-b")]);
    await logIn(tokens.viewer);
    await headline("No leader: nothing can fail over.");
    await sees("1 of 3 witnesses responds, and 2 are needed.");
    await sees(`pointsman status --address ${cluster.place("w-a").admin}`);
    await assertAccessible();
    await assertFitsPhone();
    await page.getByRole("link", { name: "Open w-b" }).waitFor();
    const manual = await page.getByRole("link", { name: "docs/incidents/no-leader.md" }).getAttribute("href");
    const fetched = (url: unknown) =>
      page.evaluate<string>(`fetch("${url}").then((answer) => answer.text())`);
    assert.match(await fetched(manual), /^# /);
    assert.match(await fetched(manual?.replace("incidents/no-leader", "../README")), /not in the manual/);
    await open("/groups/shop/moves/2");
    await page.locator("header").getByText("No leader: nothing can fail over.").waitFor();
  });
});
