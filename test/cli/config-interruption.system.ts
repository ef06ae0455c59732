/** A real witness refuses a change that disrupts a service, unless it is intended or the client cannot say so. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { AdminClient } from "../../src/client/admin-client.js";
import type { AdminResponse } from "../../src/core/model/admin.js";
import type { ConfigTrial } from "../../src/protocol/admin/wire-config.js";
import { until } from "../support/until.js";
import { run } from "./command.js";
import { document, startWitness } from "./run-fixture.js";

test("renaming a group that serves at its second site needs --allow-interruption", async () => {
  const { file, data, metrics } = await document("renamed");
  // The witness's own metrics port is the service.
  const text = (await readFile(file, "utf8"))
    .replaceAll(/tcp: "[^"]+"/g, `tcp: "127.0.0.1:${metrics}"`)
    .replace("mode: hold", "stability: 0s");
  const [next, renamed] = [`${file}.next`, text.replace("shop:", "store:")];
  await Promise.all([writeFile(file, text), writeFile(next, renamed)]);
  startWitness(file, data);
  const address = join(data, "admin.sock");
  const client = new AdminClient({ address, timeoutMs: 60_000 });
  const ask = async (expected: number, ...words: string[]): Promise<string> => {
    const { exit, stdout, stderr } = await run([...words, "-a", address, "--timeout", "1m"]);
    assert.equal(exit, expected, stdout + stderr);
    return stdout + stderr;
  };
  const isSettled = async (): Promise<boolean> =>
    (await client.status()).groups[0]?.group.plan?.status === "done";
  await until("shop has a primary", isSettled);
  await until("it has moved to b", () => ask(0, "switchover", "shop", "--to", "b", "--wait"));

  const told = /INTERRUPTS {2}store: gets its first primary at a, without fencing b, which serves now/;
  assert.match(await ask(0, "config", "diff", next), told);
  assert.match(await ask(1, "config", "apply", next, "--dry-run", "--json"), /"interrupts": ?true/);
  assert.match(await ask(1, "config", "apply", next, "--yes", "--despite-trial"), /add --allow-interruption/);
  await assert.rejects(client.applyConfig({ document: renamed }), { code: "config_conflict" });

  const asReleased = { document: renamed, baseVersion: 1, despiteTrial: false, by: "ann", reason: "" };
  const { answer: trial } = await client.withWitness<ConfigTrial>((witness) =>
    witness.tryConfig(asReleased, 60_000),
  );
  assert.equal(trial.refusal, null);
  assert.match(trial.differences[0]?.text ?? "", /^WARNING: .* without fencing b/);
  const { answer } = await client.withWitness<AdminResponse>((witness) =>
    witness.applyConfig(asReleased, 60_000),
  );
  assert.match(answer.kind === "accepted" ? answer.message : "", /store: WARNING/);
  await until("store has a primary", isSettled);

  assert.match(
    await ask(1, "config", "rollback", "1", "--yes"),
    /shop: gets its former primary b back, without fencing a/,
  );
  assert.match(
    await ask(0, "config", "rollback", "1", "--yes", "--allow-interruption"),
    /version 3 is in force/,
  );
  assert.match(await ask(0, "config", "history"), /shop: WARNING/);
});
