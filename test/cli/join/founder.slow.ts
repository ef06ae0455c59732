/** The machine on which `init` ran loses its data after the cluster has grown. */
import assert from "node:assert/strict";
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { call, run, start } from "../command.js";
import { firstWitness, printed, refused, succeeded } from "./fixture.js";

test("the first witness founds no second cluster on an empty disk, and can be replaced there", async () => {
  const { at, client, first, joinWitness, startWitness } = await firstWitness();
  const [file, dir] = [at("a/pointsman.yaml"), at("a/pointsman-tls")];
  writeFileSync(file, `# Created by \`pointsman init www.example.com\`.\n\n${readFileSync(file, "utf8")}`);
  renameSync(at("ca"), dir);
  await client.adoptConfig();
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
