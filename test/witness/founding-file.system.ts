/** A file founds a cluster, and changes nothing afterwards. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { AdminClient } from "../../src/client/admin-client.js";
import { run } from "../cli/command.js";
import { document, startWitness } from "../cli/run-fixture.js";
import { until } from "../support/until.js";

test("an edited file changes nothing and is reported, until `config apply` has it", async () => {
  const { file, data } = await document("founding");
  const text = await readFile(file, "utf8");
  const address = join(data, "admin.sock");
  const client = new AdminClient({ address, timeoutMs: 60_000 });
  const first = startWitness(file, data);
  await until("the text is stored", async () => (await client.getConfig()).versions[0]?.hasDocument);
  assert.equal((await client.status()).configDiffers, false);
  first.child.kill();
  await first.exit;

  const hook = "    promote: { exec: [/bin/true] }\n";
  await writeFile(file, `${text.replace("version: 1", "version: 2")}    stability: 3s\n`);
  startWitness(file, data);
  await until("the witness says so", async () => (await client.status()).configDiffers);
  assert.match((await run(["status", "-a", address])).stdout, /has been edited.*pointsman config apply/);
  assert.equal((await client.getConfig({ linearizable: true })).version, 1);

  // The file also allows its new hook, without a restart.
  await writeFile(file, text + hook);
  const { exit, stdout, stderr } = await run([
    "config",
    "apply",
    file,
    "--yes",
    "-a",
    address,
    "--timeout",
    "1m",
  ]);
  assert.equal(exit, 0, stdout + stderr);
  await until("the warning ends", async () => !(await client.status()).configDiffers);
  await client.applyConfig({ document: text });
  await until("the next check has run", async () => (await client.getConfig()).version === 3);
  assert.equal((await client.status()).configDiffers, false, "a file that is only older is no edit");
});

test("a new witness refuses a file without `fence`, and no later start listens without TLS unasked", async () => {
  const { file, data } = await document("unstated");
  const text = await readFile(file, "utf8");
  const refusal = async (changed: string): Promise<string> => {
    await writeFile(file, changed);
    const { exit, output } = startWitness(file, data);
    assert.equal(await exit, 78, output());
    return output();
  };
  assert.match(await refusal(text.replace("    fence: none\n", "")), /does not state groups.shop.fence/);
  assert.match(
    await refusal(text.replace(/admin: "?127.0.0.1(:\d+)"?/, 'admin: "0.0.0.0$1"')),
    /TLS is on.*tls init/,
  );
  await writeFile(file, text);
  const founder = startWitness(file, data);
  await until("it is founded", () => new AdminClient({ address: join(data, "admin.sock") }).getConfig());
  founder.child.kill();
  await founder.exit;
  await writeFile(join(file, "../pointsman-local.yaml"), 'listen: { admin: "0.0.0.0:1" }\n');
  assert.match(await refusal(text), /listen beyond loopback/);
});
