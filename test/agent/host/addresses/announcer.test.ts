/** The announcements of many addresses take turns. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Announcer } from "../../../../src/agent/host/addresses/announcer.js";
import type { VirtualAddress } from "../../../../src/config/host-config.js";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";
import { until } from "../../../support/until.js";

test("routine repeats run ten at a time, and do not hold up the repeat of a new address", async (t) => {
  const folder = temporaryDirectory("announcer");
  const log = join(folder, "log");
  writeFileSync(log, "");
  writeFileSync(join(folder, "arping"), `#!/bin/sh\necho "$*" >> ${log}\nexec sleep 100\n`, { mode: 0o755 });
  process.env["PATH"] = `${folder}:${process.env["PATH"]}`;
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const [held, fresh] = [new Announcer(() => {}), new Announcer(() => {})];
  t.after(() => {
    held.stop();
    fresh.stop();
    // The time limit ends the programs.
    t.mock.timers.runAll();
    removeDirectory(folder);
  });
  const on = (address: string): VirtualAddress => ({ address, prefix: 24, interface: "absent0" });
  const sent = (network: string): number => readFileSync(log, "utf8").split(`-s ${network}`).length - 1;
  held.resume(Array.from({ length: 100 }, (_, at) => on(`192.0.2.${at + 1}`)));
  t.mock.timers.tick(3000);
  await until("routine repeats run", () => sent("192.0.2") >= 10);
  fresh.announce([on("198.51.100.1")]);
  t.mock.timers.tick(200);
  await until("the new address is announced twice", () => sent("198.51.100") === 2);
  assert.equal(sent("192.0.2"), 10);
});
