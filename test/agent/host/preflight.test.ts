/** How an agent with many groups runs its preflight checks, and what it tells of them. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { HostPreflight } from "../../../src/agent/host/preflight.js";
import { scratchDirectory } from "../../support/directories.js";
import { until } from "../../support/until.js";
import { groupResources } from "./fixture.js";

test("more hooks than fit into a round are all checked, and a fault of all groups is logged once", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const folder = scratchDirectory(t, "preflight");
  const dataDir = join(folder, "data");
  const groups = Array.from({ length: 40 }, (_, at) => {
    const drain = { command: [join(folder, `drain-${at}`)], timeoutMs: 1000 };
    return groupResources({ group: `g${at}`, hooks: { drain, promote: null, demote: null } });
  });
  const told = new Map<string, string>();
  const logged: string[] = [];
  const logAs = (level: string) => (fields: Record<string, unknown>) =>
    void logged.push(`${level} ${fields["code"]}`);
  const preflight = new HostPreflight({
    cluster: "acme",
    agent: "b",
    site: "b",
    hostFaults: () => [],
    groups,
    dataDir,
    epochFile: join(dataDir, "epochs.json"),
    onChecked: (group, faults) => {
      // Whether this machine has nft does not matter here.
      const own = faults.filter(({ code }) => code !== "hands_no_nft");
      told.set(group, own.map(({ code, blocks }) => `${code} ${blocks}`).join(", "));
    },
    log: { warn: logAs("warn"), info: logAs("info") },
  });
  preflight.start();
  t.after(() => preflight.stop());
  const allAre = (faults: string) =>
    until(faults, () => {
      t.mock.timers.tick(2000);
      return groups.every(({ group }) => told.get(group) === faults);
    });

  await allAre("hands_data_unwritable true, hook_not_started false");
  mkdirSync(dataDir);
  await allAre("hook_not_started false");
  assert.deepEqual(
    logged.filter((line) => line.endsWith("hands_data_unwritable")),
    ["warn hands_data_unwritable", "info hands_data_unwritable"],
  );
  assert.equal(logged.filter((line) => line === "warn hook_not_started").length, groups.length);
});

test("a database is checked again soon after a change of role, but not at once, however often it changes", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const dataDir = scratchDirectory(t, "preflight");
  const checkedAtMs: number[] = [];
  const faults = async () => {
    checkedAtMs.push(nowMs);
    return [];
  };
  const preflight = new HostPreflight({
    cluster: "acme",
    agent: "b",
    site: "b",
    hostFaults: () => [],
    groups: [groupResources({ group: "shop" })],
    databases: new Map([["shop", { faults, database: { writablePaths: [] } }]]),
    dataDir,
    epochFile: join(dataDir, "epochs.json"),
    onChecked: () => {},
    log: { warn: () => {}, info: () => {} },
  });
  preflight.start();
  t.after(() => preflight.stop());
  while (nowMs < 4000) {
    await setImmediate();
    if (nowMs >= 1500) preflight.onDatabaseChanged();
    nowMs += 500;
    t.mock.timers.tick(500);
  }
  assert.deepEqual(checkedAtMs, [0, 4000]);
});
