/** `pointsman enable` against a real witness. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { PROBE_COMMENT } from "../../src/cli/setup/guided-file.js";
import { AdminClient } from "../../src/client/admin-client.js";
import { epoch } from "../../src/core/base/ids.js";
import { until } from "../support/until.js";
import { run } from "./command.js";
import { document, startWitness } from "./run-fixture.js";

test("enable shows what will change, and no hook runs before that is confirmed", async () => {
  const { file, data, metrics } = await document("enable");
  const promoted = `${file}.promoted`;
  const keys = ["mode: observe", "stability: 0s", `promote: { exec: [/bin/sh, -c, "echo > ${promoted}"] }`];
  // The witness's own metrics port is the service.
  const text = (await readFile(file, "utf8"))
    .replaceAll(/tcp: "[^"]+"/g, `tcp: "127.0.0.1:${metrics}"`)
    .replace(/( *)mode: hold/, keys.map((key) => `$1${key}`).join("\n"));
  await writeFile(file, text);
  startWitness(file, data);
  const ask = async (expected: number, ...words: string[]): Promise<string> => {
    const { exit, stdout, stderr } = await run([...words, "-a", join(data, "admin.sock"), "--timeout", "1m"]);
    assert.equal(exit, expected, stdout + stderr);
    return stdout + stderr;
  };
  await until(
    "b could take over",
    async () => JSON.parse(await ask(0, "status", "--json")).groups[0].readiness.to === "b",
  );

  assert.match(await ask(1, "enable", "shob", "--yes"), /shop/);
  assert.match(await ask(2, "enable", "shop"), /add --yes/);
  assert.match(await ask(1, "drill", "shop"), /pointsman enable shop/);
  const shown = await ask(0, "enable", "shop", "--dry-run");
  for (const line of [
    /first primary at a/,
    /promote hook runs for a/,
    /Nothing fences/,
    /invite witness/,
    /a is assumed to serve/,
  ])
    assert.match(shown, line);
  assert.match(await ask(1, "enable", "shop", "--yes"), /one witness.*notify add.*--despite-warnings/s);
  assert.ok(!existsSync(promoted));

  assert.match(
    await ask(0, "enable", "shop", "--yes", "--despite-warnings"),
    /site a is primary\. Automatic failover is on/,
  );
  assert.ok(existsSync(promoted));
  const again = JSON.parse(await ask(0, "enable", "shop", "--yes", "--json"));
  assert.deepEqual(again, { group: "shop", mode: "automatic", changed: false, trial: null, primary: "a" });
  assert.match(await ask(0, "enable", "shop", "--approve", "--yes"), /Failovers wait for your approval/);

  // The founding file, as it is kept in git, neither undoes `enable` nor is called outdated.
  await writeFile(file, text.replace("stability: 0s", "stability: 1s"));
  const applied = await ask(0, "config", "apply", file, "--yes");
  assert.doesNotMatch(applied, /mode|older than/);
  const { mode, stability } = parse(await ask(0, "config", "show")).groups.shop;
  assert.deepEqual([mode, stability], ["approve", "1s"]);
  assert.equal(JSON.parse(await ask(0, "status", "--json")).groups[0].group.mode, "approve");
  await writeFile(`${file}.none`, `${text.split("groups:")[0]}groups: {}\n`);
  await ask(0, "config", "apply", `${file}.none`, "--yes", "--allow-interruption");
  await ask(0, "config", "apply", file, "--yes");
  assert.equal(parse(await ask(0, "config", "show")).groups.shop.mode, "approve", "it returns as it was");
});

test("enable refuses a group whose leave was interrupted, and says how to finish that", async () => {
  const { file, data } = await document("enable-left");
  await writeFile(file, (await readFile(file, "utf8")).replace("mode: hold", "mode: observe"));
  startWitness(file, data);
  const socket = join(data, "admin.sock");
  const ask = (...words: string[]) => run([...words, "-a", socket, "--timeout", "1m"]);
  await until("the cluster stores its configuration", async () => (await ask("config", "show")).exit === 0);
  const client = new AdminClient({ address: socket, timeoutMs: 60_000 });
  await client.leave({ groups: [{ group: "shop", epoch: epoch(0) }], off: [], by: "test" });

  const { exit, stderr } = await ask("enable", "shop", "--yes");
  assert.equal(exit, 1);
  assert.match(stderr, /shop cannot be enabled: it has left Pointsman.*`pointsman leave shop`/);
});

test("enable removes the guided probe that a witness cannot reach, and keeps the operator's own", async () => {
  for (const [comment, isKept] of [
    [PROBE_COMMENT, false],
    [" Our own.", true],
  ] as const) {
    const { file, data, metrics } = await document(`enable-probe-${isKept}`);
    const verify = ["verify:", `  #${comment}`, "  timeout: 1s", '  probe: { tcp: "127.0.0.1:1" }'];
    const text = (await readFile(file, "utf8"))
      .replaceAll(/tcp: "[^"]+"/g, `tcp: "127.0.0.1:${metrics}"`)
      .replace(/( *)mode: hold/, ["mode: observe", ...verify].map((key) => `$1${key}`).join("\n"));
    await writeFile(file, text);
    startWitness(file, data);
    const ask = (...words: string[]) => run([...words, "-a", join(data, "admin.sock"), "--timeout", "1m"]);
    await until("the cluster stores its configuration", async () => (await ask("config", "show")).exit === 0);

    const { stderr } = await ask(
      "enable",
      "shop",
      "--yes",
      "--despite-trial",
      "--despite-warnings",
      "--wait",
      "1s",
    );
    assert.equal(/cannot reach the address of shop/.test(stderr), !isKept, stderr);
    const { mode, verify: left } = parse((await ask("config", "show")).stdout).groups.shop;
    assert.equal(mode, "automatic", stderr);
    assert.deepEqual(left, { timeout: "1s", ...(isKept && { probe: { tcp: "127.0.0.1:1" } }) });
  }
});
