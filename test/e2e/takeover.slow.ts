/**
 * The primary's site and the tie-breaker are lost, and the operator follows docs/incidents/no-leader.md, on the
 * packaged layout with the files from `init`: agents, TLS, default timings, and witnesses that run as an ordinary user.
 */
import assert from "node:assert/strict";
import { chownSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { Page } from "playwright-core";
import { NOTIFY_EVENTS } from "../../src/core/model/notify.js";
import { scratchDirectory } from "../support/directories.js";
import { until } from "../support/until.js";
import { THIS } from "../upgrade/packages.js";
import { act } from "./harness/act.js";
import { launchBrowser, skipBrowser } from "./harness/dashboard/browser.js";
import { type ReceivedWebhook, startWebhookReceiver } from "./harness/listeners.js";
import {
  loseMajority,
  meet,
  returnBehindCut,
  says,
  seconds,
  sudo,
  takeOver,
  threeVoters,
} from "./harness/takeover-acts.js";
import { readChat, readReturningSite, subjectOf } from "./harness/takeover-reader.js";
import {
  DASHBOARD_PORT,
  type Deployment,
  type DeploymentOptions,
  NOBODY,
  PLACE,
  PLACES,
  withDeployment,
} from "./harness/tickets/deployment.js";
import { GROUP, skipTickets } from "./harness/tickets/scene.js";
import { clockMs } from "./harness/tickets/watched.js";

const OPTIONS = { skip: skipTickets() || skipBrowser(), timeout: 900_000 };
const CONFIG = "/etc/pointsman/pointsman.yaml";

type Pages = readonly ReceivedWebhook[];

function withPager(
  t: TestContext,
  body: (on: Deployment, pages: Pages, chat: Pages) => Promise<void>,
): Promise<void> {
  const folder = scratchDirectory(t, "pager");
  const secretFile = join(folder, "key");
  writeFileSync(secretFile, "routing-key", { mode: 0o600 });
  const urlFile = join(folder, "url");
  writeFileSync(urlFile, "", { mode: 0o600 });
  for (const path of [folder, secretFile, urlFile]) chownSync(path, NOBODY, NOBODY);
  let pages: Pages = [];
  let chat: Pages = [];
  const edit: DeploymentOptions["edit"] = async (document, { lab }) => {
    const pager = await startWebhookReceiver(lab.managementHost);
    t.after(() => pager.close());
    pages = pager.received;
    const slack = await startWebhookReceiver(lab.managementHost);
    t.after(() => slack.close());
    chat = slack.received;
    writeFileSync(urlFile, slack.url);
    document.notify = {
      chat: { slack: { secretFile: urlFile }, gather: "1s" },
      pager: { pagerduty: { url: pager.url, secretFile }, events: NOTIFY_EVENTS },
    };
    document.groups[GROUP] = { ...document.groups[GROUP], stability: "1s", holdDown: "1s" };
  };
  return withDeployment({ root: THIS, unprivileged: true, edit }, async (on) => {
    assert.equal((await on.ready()).group.ticket.site, "a");
    await body(on, pages, chat);
  });
}

/** The incidents that Pointsman has yet to resolve. Those that report a switch are left to a person. */
function openIncidents(pages: Pages): readonly string[] {
  const last = new Map(pages.map(({ body }) => [String(body["dedup_key"]), body["event_action"]]));
  // So is this one, which the old majority opens if it runs for long enough.
  last.delete("witness_lost.w-b.pager.shop");
  return [...last].flatMap(([key, action]) => (action === "trigger" && /^[a-z]/.test(key) ? key : []));
}

async function openDashboard(t: TestContext, on: Deployment): Promise<Page> {
  const token = await sudo(on, "pointsman access grant ben --role viewer 2>/dev/null");
  const browser = await launchBrowser();
  t.after(() => browser.close());
  const page = await browser.newPage({ ignoreHTTPSErrors: true });
  page.setDefaultTimeout(90_000);
  await page.goto(`https://${on.network.lab.managementAddress(PLACE.b)}:${DASHBOARD_PORT}/`);
  await page.getByLabel("Token").fill(token.trim());
  await page.keyboard.press("Enter");
  return page;
}

/** `stoppedMs`: when site a last answered. */
async function backToNormal(t: TestContext, on: Deployment, pages: Pages, stoppedMs: number): Promise<void> {
  await act(t, "nothing is left to clean up", async () => {
    await on.ready();
    await says(on, "pointsman status --check", /^POINTSMAN OK/);
    assert.equal(await sudo(on, `pointsman config diff ${CONFIG}`), "no differences\n");
    await until("every incident is resolved", () => {
      assert.deepEqual(openIncidents(pages), []);
      return true;
    });
  });
  await act(t, "each witness restarts, and the gate at b has never shut", async () => {
    for (const place of PLACES) {
      await on.witness(place).restart();
      await on.ready();
    }
    await says(on, "pointsman status --check", /^POINTSMAN OK/);
    const span = { fromMs: (await on.served("b", 0)).atMs, toMs: clockMs() };
    t.diagnostic(`unanswered: ${await on.unansweredMs(span)} ms of ${seconds(span.toMs - span.fromMs)}`);
    assert.deepEqual(on.shuts("b"), []);
    assert.equal(on.kernels.a.at(-1)?.atMs, stoppedMs, "site a has served again");
  });
  await act(t, "the former majority fails over without w-b", async () => {
    const fromMs = clockMs();
    await Promise.all([on.service("b"), on.agent("b"), on.witness("b")].map((unit) => unit.powerOff()));
    const { atMs } = await on.served("a", fromMs);
    t.diagnostic(`an ordinary failover: ${seconds(atMs - fromMs)}`);
    assert.equal(on.overlapMs({ fromMs, toMs: clockMs() }), 0);
  });
}

test("one command brings the service back, and the lost witnesses rejoin", OPTIONS, (t) =>
  withPager(t, async (on, pages) => {
    const { lab } = on.network;
    const page = await openDashboard(t, on);
    await act(t, "pager, status and dashboard say that the shop is not served", async () => {
      const fromMs = clockMs();
      await loseMajority(on);
      const isAlarm = (text: string): boolean => text.includes('"critical"') && text.includes("NOT SERVED");
      const signs = {
        pager: until("a critical page", () => pages.some(({ body }) => isAlarm(JSON.stringify(body)))),
        status: says(on, "pointsman status", /shop is NOT SERVED.*sudo pointsman takeover --to b/s),
        dashboard: page.getByText("shop is NOT SERVED").first().waitFor(),
      };
      await Promise.all(
        Object.entries(signs).map(async ([name, sign]) => {
          await sign;
          t.diagnostic(`${name}: ${seconds(clockMs() - fromMs)} after the loss`);
        }),
      );
      assert.match(await sudo(on, "pointsman status --check", 2), /CRITICAL: shop is NOT SERVED.*NO LEADER/);
    });
    await act(t, "w-b takes over", async () => {
      await takeOver(t, on);
      await page.getByText("shop came back at b").first().waitFor();
      assert.equal(await sudo(on, `pointsman config diff ${CONFIG}`), "no differences\n");
      await page.close();
    });
    await returnBehindCut(on);
    const stoppedMs = await meet(t, on, () => lab.cutOnly([[PLACE.b, PLACE.c]]));
    await act(t, "w-a rejoins with its old disk, and w-c with an empty one", async () => {
      await on.witness("c").powerOff();
      rmSync(on.host("c").outside("/var/lib/pointsman"), { recursive: true });
      writeFileSync(on.host("c").outside(CONFIG), await sudo(on, "pointsman config show 2>/dev/null"));
      lab.heal();
      await on.witness("c").start();
      await threeVoters(t, on);
    });
    await backToNormal(t, on, pages, stoppedMs);
  }),
);

test("the same after config apply, when only the tie-breaker meets the survivor at first", OPTIONS, (t) =>
  withPager(t, async (on, pages) => {
    const { lab } = on.network;
    await sudo(on, `sed 's/holdDown: 1s/holdDown: 2s/' ${CONFIG} | pointsman config apply - --yes`);
    await loseMajority(on);
    await takeOver(t, on);
    assert.match(await sudo(on, "pointsman config show"), /w-a:.*w-b:.*w-c:/s);
    await sudo(on, "pointsman config rollback 1 --yes");
    await returnBehindCut(on);
    const stoppedMs = await meet(t, on, () => lab.cutOnly([[PLACE.a, PLACE.b]]));
    lab.heal();
    await threeVoters(t, on);
    await backToNormal(t, on, pages, stoppedMs);
  }),
);

test("with the network restored first, as the manual says, the old site never serves", OPTIONS, (t) =>
  withPager(t, async (on, pages, chat) => {
    const told = (words: RegExp): string[] => chat.map(subjectOf).filter((one) => words.test(one));
    const lose = async (): Promise<void> => {
      await loseMajority(on);
      await until("the chat hears that there is no leader", () => told(/NO LEADER/).length > 0);
      await takeOver(t, on);
      await until("the chat hears of the takeover", () => told(/TAKEOVER: shop FAILED OVER/).length > 0);
    };
    await readChat(on, chat, lose());
    const stoppedMs = on.kernels.a.at(-1)?.atMs ?? 0;
    const comeBack = async (): Promise<void> => {
      on.network.lab.heal();
      on.network.bridge("a", true);
      await Promise.all([on.agent("a"), on.witness("a"), on.witness("c")].map((unit) => unit.start()));
      await threeVoters(t, on);
      await on.service("a").start();
      await until("the chat hears that all is well", () => /failover again/.test(told(/ready/).at(-1) ?? ""));
    };
    const returning = comeBack();
    const [said] = await Promise.all([readReturningSite(on, returning), readChat(on, chat, returning)]);
    for (const line of [...said, ...chat.map(subjectOf)]) t.diagnostic(line);
    assert.equal(told(/TAKEOVER|FAILED OVER|leader heard|on hold/).length, 1);
    await backToNormal(t, on, pages, stoppedMs);
  }),
);
