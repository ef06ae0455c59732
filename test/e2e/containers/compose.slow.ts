/**
 * Types the commands of examples/docker/README.md, with whichever engine `docker` talks to.
 * `.ci/containers/with-podman` provides one. The demo's ports and network must be free.
 */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { expectTrueStatus } from "../../support/true-status.js";
import { until } from "../../support/until.js";
import { THIS } from "../../upgrade/packages.js";
import { act } from "../harness/act.js";
import { Blocks, shellIn } from "../harness/containers/shell.js";
import { launchBrowser, skipBrowser } from "../harness/dashboard/browser.js";

const README = new Blocks("examples/docker/README.md");
const PROJECT = `pointsman-test-${process.pid}`;
const env = { ...process.env, COMPOSE_PROJECT_NAME: PROJECT, POINTSMAN_IMAGE: `${PROJECT}:local` };
const sh = shellIn(THIS, env);
const SLOWLY = { everyMs: 1000, timeoutMs: 180_000 };
const hasEngine = process.env["CI"] === "true" || spawnSync("docker", ["info"]).status === 0;

/** `docker compose up`, in the first terminal. */
function up() {
  const child = spawn("bash", ["-c", `exec ${README.with("up --build")}`], { cwd: THIS, env });
  const terminal = {
    output: "",
    /** The sites that have answered the client, in turn. Two at once would alternate. */
    turns: () =>
      [...terminal.output.matchAll(/site (\w) answers(?! again)/g)].map(([, site]) => site).join(""),
    /** The client reports every change within a second. */
    async isServed() {
      assert.equal(child.exitCode, null, "the demo has ended");
      return terminal.output.match(/(?<=site \w )(answers|has stopped answering)/g)?.at(-1) === "answers";
    },
    /** Waits for as many turns, and fails if they are others. */
    async shows(turns: string, timeoutMs = SLOWLY.timeoutMs) {
      const isOver = () => terminal.turns().length >= turns.length || child.exitCode !== null;
      await until(`the client sees ${turns}`, isOver, { timeoutMs });
      assert.equal(terminal.turns(), turns);
    },
    async interrupt() {
      if (child.kill("SIGINT")) await once(child, "close");
    },
  };
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (terminal.output += text));
  return terminal;
}

async function status(witness: string) {
  return JSON.parse(await sh(`docker compose exec -T ${witness} pointsman status --json`));
}

async function group() {
  return (await status("witness-c")).groups[0];
}

async function untilReady({ isServed }: ReturnType<typeof up>, to: string): Promise<void> {
  const isReady = ({ readiness }: Awaited<ReturnType<typeof group>>) =>
    readiness.state === "ready" && readiness.to === to;
  await until(`site ${to} is ready to take over`, async () => isReady(await group()), SLOWLY);
  const witnesses = Object.fromEntries(
    ["witness-a", "witness-b", "witness-c"].map((name) => [name, () => status(name)]),
  );
  await expectTrueStatus("served", { groups: ["shop"], witnesses, isServed }, SLOWLY);
}

const healthCheck = (service: string): Promise<string> =>
  sh(`docker compose exec -T ${service} timeout 5 node dist/src/cli/health-check.js`);

test("the demo in containers", {
  skip: (!hasEngine && "no Docker engine answers") || skipBrowser(),
}, async (t) => {
  let terminal = up();
  const browser = await launchBrowser();
  t.after(async () => {
    await browser.close();
    console.log(await sh("docker compose logs --tail 3"), terminal.output.slice(-2500));
    await terminal.interrupt();
    rmSync(join(THIS, "demo.pem"), { force: true });
    await sh(`docker compose down --volumes; docker image rm ${env.POINTSMAN_IMAGE}`);
  });
  const page = await browser.newPage({ ignoreHTTPSErrors: true });
  const pageShows = (site: string) =>
    until(
      `the dashboard shows ${site} as primary`,
      async () => new RegExp(`^${site}\\s+primary$`, "m").test(await page.innerText("body")),
      { everyMs: 500 },
    );
  let dashboard = "";

  await act(t, "one command builds it, and only site a answers", async () => {
    await terminal.shows("a", 900_000);
    assert.doesNotMatch(terminal.output, /obsolete|npm notice/);
    await untilReady(terminal, "b");
    assert.equal((await group()).fence, "agent");
  });
  await act(t, "the dashboard opens at the printed address, without a login", async () => {
    dashboard = /dashboard: (\S+)/.exec(terminal.output)?.[1] ?? "";
    await page.goto(dashboard);
    await pageShows("a");
  });
  await act(t, "neither the dashboard nor the status has a warning", async () => {
    await until("the dashboard is green", async () => (await page.title()).startsWith("✓ Nothing is wrong"));
    assert.equal(
      await page.locator(".icon.care, .icon.down, .cut").count(),
      0,
      String(await page.textContent("main")),
    );
    for (const witness of ["witness-a", "witness-b", "witness-c"]) {
      const status = `docker compose exec -T ${witness} pointsman status`;
      assert.match(await sh(`${status} --check`), /^POINTSMAN OK/);
      assert.doesNotMatch(await sh(status), /^\s*!/m);
    }
  });
  await act(t, "a killed service fails over, and nothing moves back", async () => {
    await sh(README.with("kill web-a"));
    await terminal.shows("ab");
    await pageShows("b");
    await sh(README.with("start web-a"));
    await untilReady(terminal, "a");
    await terminal.shows("ab");
  });
  await act(t, "a site that is cut off stops before the other starts", async () => {
    const before = terminal.output.length;
    await sh(README.with("route add"));
    await terminal.shows("aba");
    assert.match(terminal.output.slice(before), /site b has stopped answering.*site a answers/s);
    await sh("docker compose exec -T web-b curl --fail http://127.0.0.1:8080/");
    await sh(README.with("route del"));
    await untilReady(terminal, "b");
    await terminal.shows("aba");
  });
  await act(t, "the commands for looking around work", async () => {
    const printed = await sh(README.with("switchover"));
    assert.doesNotMatch(printed, /unfenced/);
    assert.match(printed, /^10\.77\.0\.12$/m);
    await terminal.shows("abab");
    const [token = ""] = /pm_[\w-]+/.exec(await sh(README.with("access grant"))) ?? [];
    await page.goto(`https://127.0.0.1:${process.env["DASHBOARD_HTTPS_PORT"] ?? 7423}/`);
    await page.getByLabel("Token").fill(token);
    await page.keyboard.press("Enter");
    await page.getByText(/^log out/).waitFor();
    assert.match(await sh(README.with("--identity")), /shop/);
  });
  await act(
    t,
    "the health check notices a frozen witness or agent, although they share a network",
    async () => {
      for (const [frozen, other] of [
        ["witness-a", "agent-a"],
        ["agent-a", "witness-a"],
      ] as const) {
        await sh(`docker compose kill --signal STOP ${frozen}`);
        await assert.rejects(healthCheck(frozen));
        await healthCheck(other);
        await sh(`docker compose kill --signal CONT ${frozen}`);
        await healthCheck(frozen);
      }
      const inspect =
        "docker inspect --format '{{.State.Health.Status}}' $(docker compose ps -q witness-c agent-b)";
      const isHealthy = async () => (await sh(inspect)) === "healthy\nhealthy\n";
      await until("the engine calls them healthy", isHealthy, SLOWLY);
      await untilReady(terminal, "a");
      await terminal.shows("abab");
    },
  );
  await act(t, "the state survives `down` and `up`", async () => {
    const { epoch } = (await group()).group.ticket;
    await terminal.interrupt();
    assert.match(await sh("docker compose ps --all witness-c"), /Exited \(0\)/);
    await sh("docker compose down");
    terminal = up();
    await terminal.shows("b");
    await untilReady(terminal, "a");
    assert.equal((await group()).group.ticket.epoch, epoch);
    await terminal.shows("b");
  });
  await act(t, "a restart of a site, or of everything, starts no service before its fence", async () => {
    await sh("docker compose restart site-a");
    await untilReady(terminal, "a");
    await terminal.shows("b");
    await sh("docker compose exec -T witness-c pointsman hold shop --reason restart");
    await terminal.interrupt();
    await sh("docker compose up --detach; docker compose restart");
    const logs = () => sh("docker compose logs client");
    await until(
      "site b answers again",
      async () => /site b answers/.test((await logs()).split("dashboard:").at(-1) ?? ""),
      SLOWLY,
    );
    assert.doesNotMatch(await logs(), /site a answers/);
    await sh("docker compose down");
    terminal = up();
    await terminal.shows("b");
  });
  await act(t, "the client would notice two primaries", async () => {
    const lift = "nft flush ruleset; ip xfrm policy flush";
    await sh(`docker compose kill agent-a; docker compose exec -T site-a sh -c '${lift}'`);
    await until("both answer", () => terminal.turns().startsWith("baba"));
  });
  await act(t, "nothing is left afterwards", async () => {
    await terminal.interrupt();
    await sh(README.with("down --volumes"));
    assert.doesNotMatch(
      await sh("docker ps --all; docker volume ls; docker network ls"),
      new RegExp(PROJECT),
    );
    assert.deepEqual(README.unused, []);
  });
});
