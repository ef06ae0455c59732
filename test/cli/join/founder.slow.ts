/** The machine on which `init` ran loses its data after the cluster has grown. */
import assert from "node:assert/strict";
import { chmodSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { until } from "../../support/until.js";
import { call, run, start } from "../command.js";
import { firstWitness, printed, refused, succeeded } from "./fixture.js";

test("the first witness founds no second cluster on an empty disk, and can be replaced there", async () => {
  const { at, first, joinWitness, startWitness } = await firstWitness();
  const [file, dir] = [at("a/pointsman.yaml"), at("a/pointsman-tls")];
  writeFileSync(file, `# Created by \`pointsman init www.example.com\`.\n\n${readFileSync(file, "utf8")}`);
  renameSync(at("ca"), dir);
  const invite = (machine: string, ...words: string[]) =>
    call(["invite", "witness", ...words, "--dir", dir, "-a", at(machine, "data/admin.sock")]);
  for (const [machine, host] of Object.entries({ b: "127.0.0.2", c: "127.0.0.3" })) {
    const inviting = invite("a", "--name", `w-${machine}`);
    await joinWitness(machine, `w-${machine}`, await printed(inviting, /pm1_\S+/), host);
    succeeded(await inviting.done);
  }
  first.child.kill("SIGKILL");
  await first.done;
  rmSync(at("a/data"), { recursive: true });
  const init = start(["init", "www.example.com", "--out", at("a")]);
  await printed(init, /Waiting for you|file_exists/);
  assert.equal(await printed(startWitness("a"), /no_voice|first document/), "no_voice");
  refused(await init.done, /invite witness --replace/);
  succeeded(await run(["members", "replace", "w-a", "--wait", "-a", at("b/data/admin.sock")]));
});

test("a file of the operator's learns the others too, and the witness warns when the old one is put back", async () => {
  const { at, ask, first, invite, joinWitness, startWitness } = await firstWitness();
  const file = at("a/pointsman.yaml");
  const original = readFileSync(file, "utf8").replace("  w-a:", "  # In the cellar.\n  w-a:");
  writeFileSync(file, original);
  chmodSync(file, 0o640);
  const elsewhere = await invite("witness", "--name", "w-b");
  await joinWitness("b", "w-b", elsewhere.token, "127.0.0.2");
  assert.match(succeeded(await elsewhere.done), /Copy `witnesses` .* into the configuration file of w-a/);

  renameSync(at("ca"), at("a/ca"));
  const here = call(["invite", "witness", "--dir", at("a/ca"), "-a", at("a/data/admin.sock")]);
  await joinWitness("c", "w-c", await printed(here, /pm1_\S+/), "127.0.0.3");
  assert.match(succeeded(await here.done), /pointsman.yaml now lists every witness/);
  const updated = readFileSync(file, "utf8");
  assert.match(updated, /# In the cellar.\n {2}w-a:.*w-b:.*w-c:/s);
  assert.equal(statSync(file).mode & 0o777, 0o640);

  const warning = /pointsman.yaml on w-a lists no other witness.*Copy `witnesses`/;
  const isWarned = async (): Promise<boolean> =>
    warning.test((await ask("status")).stdout.replace(/\s+/g, " "));
  const slowly = { everyMs: 1000, timeoutMs: 90_000 };
  writeFileSync(file, original);
  await until("the status warns", isWarned, slowly);
  await printed(first, warning);
  writeFileSync(file, updated);
  await until("the warning ends without a restart", async () => !(await isWarned()), slowly);

  first.child.kill("SIGKILL");
  await first.done;
  rmSync(at("a/data"), { recursive: true });
  assert.equal(await printed(startWitness("a"), /no_voice|first document/), "no_voice");
});
