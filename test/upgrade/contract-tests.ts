/** Tests that this package still offers everything that a release offered. They start no cluster. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { codes, commandLine, configKeys, exportsOf, lacking, protocols } from "./contract.js";
import { compareDocuments } from "./documents.js";
import { metricNames } from "./metrics.js";
import { installReleased, type Released, skipWithoutHistory } from "./released.js";

/** What this build breaks on purpose. Each has its step in docs/reference/upgrades.md. */
const BROKEN: readonly RegExp[] = [
  /^pointsman config adopt\b|AdoptConfig|^AdminClient\.adoptConfig$/,
  /^pointsman (init --(services|move)|(init|add) --addresses) VALUE$/,
  // Only files default to this folder; the guided `init` never did.
  /^pointsman init --out: "\." by default$/,
  /\.fence: "none" by default$|^unfenced$/,
  /\.maxClockDrift: "1%" by default$/,
  /\.client\.timeout: "3s" by default$|\.confirmCrash: true by default$/,
];

function lost(before: readonly string[], now: readonly string[]): string[] {
  return lacking(before, now).filter((line) => !BROKEN.some((pattern) => pattern.test(line)));
}

/** `root` gives the folder of this build, unless the tests are skipped. `changeEvery`: as in `compareDocuments`. */
export function testDocuments(release: Released, root: () => string, changeEvery = 1): void {
  const name = `a witness and an agent start with every document that ${release.version} started with`;
  test(name, { skip: skipWithoutHistory(release) }, async () => {
    const { taken, refused } = await compareDocuments(release, root(), changeEvery);
    assert.ok(taken > 100 / changeEvery, `${taken} documents were taken by the release`);
    assert.deepEqual(refused, []);
  });
}

/** `root`: as in `testDocuments`. */
export function testContract(release: Released, root: () => string): void {
  const { version } = release;
  const options = { skip: skipWithoutHistory(release) };

  test(
    `every command, flag, exit code, error code, call, message and field of ${version} is still there`,
    options,
    async () => {
      const released = installReleased(release);
      const [before, now] = [await commandLine(released.root), await commandLine(root())];
      assert.ok(before.offered.length > 300, "the command line was read");
      assert.deepEqual(lost(before.offered, now.offered), []);
      const verbs = new Set(before.offered);
      const asked = lacking(now.required, before.required).filter((line) =>
        verbs.has(line.replace(/(:| --).*/, "")),
      );
      assert.deepEqual(asked, [], "what an old script does not give");
      const calls = protocols(released.root);
      assert.ok(calls.length > 300, "the protocols were read");
      assert.deepEqual(lost(calls, protocols(root())), []);
      const known = codes(released.root);
      assert.ok(known.length > 100, "the codes were read");
      assert.deepEqual(lost(known, codes(root())), []);
    },
  );

  test(`every metric of ${version} is still there`, options, () => {
    const names = metricNames(installReleased(release).root);
    assert.ok(names.length > 30, `${names.length} metrics were read`);
    assert.deepEqual(lacking(names, metricNames(root())), []);
  });

  test(`every configuration key and choice of ${version} is still there`, options, async () => {
    const keys = await configKeys(installReleased(release).root);
    assert.deepEqual(lacking(["cluster.groups.NAME.mode: approve", "agent.groups.NAME.ports.tcp"], keys), []);
    assert.deepEqual(lost(keys, await configKeys(root())), []);
  });

  const examples = {
    pointsman: ["function AdminError", "AdminClient.status", "declaration Backup"],
    "pointsman/sim": ["function rehearse", "declaration Verdict"],
  };
  for (const [entry, known] of Object.entries(examples))
    test(`"${entry}" exports everything that it did in ${version}`, options, async () => {
      const names = await exportsOf(installReleased(release).root, entry);
      assert.deepEqual(lacking(known, names), [], "the exports were read");
      assert.deepEqual(lost(names, await exportsOf(root(), entry)), []);
    });
}
