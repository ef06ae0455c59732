/** Tests that this package still offers everything that a release offered. They start no cluster. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { codes, commandLine, configKeys, exportsOf, lacking, protocols } from "./contract.js";
import { compareDocuments } from "./documents.js";
import { metricNames } from "./metrics.js";
import { installReleased, RELEASES, type Released, skipWithoutHistory } from "./released.js";

/** Modules of 0.1.0 that went together with what they did; all others are found by their former paths, too. */
const DELETED = [
  "src/drivers/config/apart-reader",
  "src/drivers/dns/endpoint",
  "src/drivers/dns/pace",
  "src/drivers/exec/executable",
  "src/drivers/transport/commit-news",
].flatMap((module) => [`${module}.js`, `${module}.d.ts`]);

function modules(root: string): readonly string[] {
  const files = readdirSync(join(root, "dist"), { recursive: true, encoding: "utf8" });
  return files.filter((file) => /\.(js|d\.ts)$/.test(file));
}

/** Programs may import any file of 0.1.0 and 0.2.0. `root`: as in `testContract`. */
export function testModules(release: Released, root: () => string): void {
  test(`every module of ${release.version} is still there`, { skip: skipWithoutHistory(release) }, () => {
    const present = [...modules(root()), ...(release === RELEASES["0.1.0"] ? DELETED : [])];
    assert.deepEqual(lacking(modules(installReleased(release).root), present), []);
  });
}

/** `root` gives the folder of this build, unless the tests are skipped. `changeEvery`: as in `compareDocuments`. */
export function testContract(release: Released, root: () => string, changeEvery = 1): void {
  const { version } = release;
  const options = { skip: skipWithoutHistory(release) };
  const isFirst = release === RELEASES["0.1.0"];

  test(
    `every command, flag, exit code, error code, call, message and field of ${version} is still there`,
    options,
    async () => {
      const released = installReleased(release);
      const [before, now] = [await commandLine(released.root), await commandLine(root())];
      assert.ok(before.offered.length > 300, "the command line was read");
      assert.deepEqual(lacking(before.offered, now.offered), []);
      const verbs = new Set(before.offered);
      const asked = lacking(now.required, before.required).filter((line) =>
        verbs.has(line.replace(/(:| --).*/, "")),
      );
      assert.deepEqual(asked, [], "what an old script does not give");
      const calls = protocols(released.root);
      assert.ok(calls.length > 300, "the protocols were read");
      assert.deepEqual(lacking(calls, protocols(root())), []);
      const known = codes(released.root);
      assert.ok(known.length > 100, "the codes were read");
      assert.deepEqual(lacking(known, codes(root())), []);
    },
  );

  // Later releases promise only their entry points (docs/reference/client.md).
  if (isFirst || release === RELEASES["0.2.0"]) testModules(release, root);

  test(`a witness and an agent start with every document that ${version} started with`, options, async () => {
    const { taken, refused } = await compareDocuments(release, root(), changeEvery);
    assert.ok(taken > 100 / changeEvery, `${taken} documents were taken by the release`);
    assert.deepEqual(refused, []);
  });

  test(`every metric of ${version} is still there`, options, () => {
    const names = metricNames(installReleased(release).root);
    assert.ok(names.length > 30, `${names.length} metrics were read`);
    assert.deepEqual(lacking(names, metricNames(root())), []);
  });

  // The first release had neither a JSON Schema nor a library.
  if (isFirst) return;

  test(`every configuration key and choice of ${version} is still there`, options, async () => {
    const keys = await configKeys(installReleased(release).root);
    assert.deepEqual(lacking(["cluster.groups.NAME.mode: approve", "agent.groups.NAME.ports.tcp"], keys), []);
    assert.deepEqual(lacking(keys, await configKeys(root())), []);
  });

  const examples = {
    pointsman: ["function AdminError", "AdminClient.status", "declaration Backup"],
    "pointsman/sim": ["function rehearse", "declaration Verdict"],
  };
  for (const [entry, known] of Object.entries(examples))
    test(`"${entry}" exports everything that it did in ${version}`, options, async () => {
      const names = await exportsOf(installReleased(release).root, entry);
      assert.deepEqual(lacking(known, names), [], "the exports were read");
      assert.deepEqual(lacking(names, await exportsOf(root(), entry)), []);
    });
}
