/** Which releases of Node.js count as weak, and that the packages pin none of them. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { nodeWeakness, runtimeWarnings } from "../../src/text/node-weakness.js";

const read = (path: string): string => readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8");

test("a Node.js that a stranger can crash is reported with the release that fixes it; a mended one is not", () => {
  const weak = {
    "22.24.0": ["20.20.2", "21.7.3", "22.9.0", "22.23.5"],
    "24.24.0": ["23.11.1", "24.3.0", "24.16.0", "24.22.3", "24.23.0"],
    "26.15.1": ["25.99.0", "26.2.0", "26.15.0"],
  };
  for (const [fixed, all] of Object.entries(weak)) {
    for (const node of all) assert.ok(nodeWeakness(node, "1.70.0")?.endsWith(`(fixed in ${fixed})`), node);
    assert.equal(nodeWeakness(fixed, "1.68.1"), null);
    assert.ok(read("docs/reference/security.md").includes(fixed));
  }
  for (const node of ["22.100.0", "24.24.1", "26.16.0", "27.0.0-alpha.0.6.0", "100.0.0", "", "unknown"])
    assert.equal(nodeWeakness(node), null, node);
});

test("a current Node.js with an old HTTP/2 library is reported", () => {
  for (const nghttp2 of ["1.9.0", "1.68.0"])
    assert.match(nodeWeakness("24.24.0", nghttp2) ?? "", /fixed in nghttp2 1\.68\.1/);
  assert.equal(nodeWeakness("24.24.0", "2.0.0"), null);
});

test("processes on the same weak Node.js share one warning", () => {
  const warnings = runtimeWarnings([
    { name: "witness/w-a", node: "24.16.0" },
    { name: "witness/w-b", node: "24.24.0" },
    { name: "agent/a", node: "24.16.0" },
    { name: "agent/b", node: "20.20.2" },
  ]);
  assert.deepEqual(
    warnings.map((one) => one.split(" has ")[0]),
    ["agent/a, witness/w-a: Node.js 24.16.0", "agent/b: Node.js 20.20.2"],
  );
});

test("the makers' build that the packages pin is not weak, on either architecture", () => {
  const pinned = [...read(".ci/release/node.lock").matchAll(/node-v([\d.]+)-linux-(\w+)\.tar\.gz$/gm)];
  assert.deepEqual(
    pinned.map(([, version = "", arch]) => [arch, nodeWeakness(version)]),
    [
      ["x64", null],
      ["arm64", null],
    ],
  );
});
