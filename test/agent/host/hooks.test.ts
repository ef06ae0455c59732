/**
 * Hooks and the watchdog of an agent: both are programs and files of the host, and need no right of their own.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { runAgentHook } from "../../../src/agent/host/hooks.js";
import { Watchdog } from "../../../src/agent/host/watchdog.js";
import type { HostConfig } from "../../../src/config/host-config.js";
import type { HookOrder } from "../../../src/core/agent/contract.js";
import { epoch } from "../../../src/core/base/ids.js";
import { scratchDirectory } from "../../support/directories.js";
import { groupResources } from "./fixture.js";

const folder = scratchDirectory({ after }, "hooks");

function configWith(name: HookOrder["name"], script: string, timeoutMs = 30_000): HostConfig {
  const hooks = {
    drain: null,
    promote: null,
    demote: null,
    [name]: { command: ["sh", "-c", script], timeoutMs },
  };
  const groups = [groupResources({ hooks })];
  return { cluster: "acme", agent: "eu-1", site: "eu", groups, watchdog: null };
}

function order(name: HookOrder["name"], plan: HookOrder["plan"]): HookOrder {
  return { name, group: "web", epoch: epoch(7), attempt: 2, plan, deadlineMs: 30_000 };
}

const PLAN = { kind: "failover", from: "us", to: "eu", reason: "us is down" } as const;

test("a hook of an agent is given who, what and why, in its environment and as JSON", async () => {
  const script = "env | grep ^POINTSMAN_ | sort; cat";
  const outcome = await runAgentHook(
    configWith("promote", script),
    order("promote", PLAN),
    new AbortController().signal,
  );
  assert.equal(outcome.kind, "done");
  const lines = outcome.detail.split("\n");
  assert.deepEqual(lines.slice(0, -1), [
    "POINTSMAN_AGENT=eu-1",
    "POINTSMAN_ATTEMPT=2",
    "POINTSMAN_CLUSTER=acme",
    "POINTSMAN_EPOCH=7",
    "POINTSMAN_FROM=us",
    "POINTSMAN_FROM_DOWN=true",
    "POINTSMAN_GROUP=web",
    "POINTSMAN_IDEMPOTENCY_KEY=web:7:promote",
    "POINTSMAN_KIND=failover",
    "POINTSMAN_SITE=eu",
    "POINTSMAN_STEP=promote",
    "POINTSMAN_TO=eu",
  ]);
  const told = JSON.parse(lines.at(-1) ?? "") as Record<string, unknown>;
  assert.deepEqual([told["reason"], told["epoch"], told["step"]], ["us is down", 7, "promote"]);
});

test("a hook can tell a forced failover from a planned move, although both are switchovers", async () => {
  const config = configWith("promote", "echo $POINTSMAN_FROM_DOWN");
  const told = async (leavesDownSite: boolean) => {
    const plan = { ...PLAN, kind: "switchover", leavesDownSite } as const;
    return (await runAgentHook(config, order("promote", plan), new AbortController().signal)).detail;
  };
  assert.deepEqual([await told(true), await told(false)], ["true", "false"]);
});

test("a demote of an agent that is cut off knows no plan, and is told that its own site lets go", async () => {
  const script = 'echo "$POINTSMAN_FROM to <$POINTSMAN_TO>"';
  const outcome = await runAgentHook(
    configWith("demote", script),
    order("demote", null),
    new AbortController().signal,
  );
  assert.equal(outcome.detail, "eu to <>");
});

test("a hook that the agent does not have is done, and one whose time is cut short is unknown", async () => {
  const config = configWith("drain", "sleep 1000");
  const none = await runAgentHook(config, order("promote", PLAN), new AbortController().signal);
  assert.equal(none.kind, "done");
  const cancelled = new AbortController();
  const running = runAgentHook(config, order("drain", PLAN), cancelled.signal);
  cancelled.abort();
  assert.equal((await running).kind, "unknown");
});

test("a watchdog is told to stand down only when the agent ends in peace", async () => {
  const device = join(folder, "watchdog");
  writeFileSync(device, "");
  const watchdog = new Watchdog(device);
  await watchdog.start();
  watchdog.feed();
  watchdog.feed();
  assert.equal(readFileSync(device, "utf8"), "..");
  watchdog.stop();
  assert.equal(readFileSync(device, "utf8"), "..V");
  watchdog.feed();
  assert.equal(readFileSync(device, "utf8"), "..V", "what was closed is not fed");
});

test("a watchdog that is not there, or that nobody reads, is refused with what to do", async () => {
  await assert.rejects(new Watchdog(join(folder, "none")).start(), /ENOENT.*modprobe softdog/);
  const fifo = join(folder, "fifo");
  execFileSync("mkfifo", [fifo]);
  await assert.rejects(new Watchdog(fifo).start(), /ENXIO/);
});

test("a hook beside a database is given the primary's last reading, which is empty if unknown", async () => {
  const config = configWith(
    "promote",
    'echo "$POINTSMAN_PRIMARY_POSITION/$POINTSMAN_PRIMARY_AGE_MS/$POINTSMAN_SYNCED"',
  );
  const told = async (data: NonNullable<HookOrder["data"]>): Promise<string> =>
    (
      await runAgentHook(config, { ...order("promote", PLAN), data }, new AbortController().signal)
    ).detail.trim();
  assert.equal(await told({ position: 4096, ageMs: 0, synced: ["eu", "ap"] }), "4096/0/eu,ap");
  assert.equal(await told({ position: null, ageMs: null, synced: [] }), "//");
});
