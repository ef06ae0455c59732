/** Which groups the copy of a new cluster's file lets an agent leave alone. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { utimes, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { epochPath } from "../../src/agent/epoch-file.js";
import { markFounding, observedAtFounding } from "../../src/agent/founding.js";
import { joiningPath } from "../../src/agent/host/systemd/service-deadline.js";
import { foundingPath } from "../../src/config/founding-path.js";
import { scratchDirectory } from "../support/directories.js";

const OWNER = { cluster: "acme", agent: "b" };
const SITES = `{ a: { targets: { web: { tcp: "10.1.0.10:80" } } }, b: { targets: { web: { tcp: "10.2.0.10:80" } } } }`;
const COPY = `cluster: acme
version: 1
witnesses: { w-a: { site: a, peer: "10.1.0.5:7400", admin: "10.1.0.5:7401" } }
sites: [a, b]
groups:
  shop: { mode: observe, fence: agent, sites: ${SITES} }
  wiki: { fence: agent, sites: ${SITES} }
`;
const CASES = [
  ["a new host", COPY, null, ["shop"], /^$/],
  ["a host whose agent has only waited so far", COPY, { epochs: {} }, ["shop"], /^$/],
  ["no copy", null, null, [], /^$/],
  ["a copy with errors", "groups: [", null, [], /has errors/],
  ["another cluster's copy", COPY.replace("acme", "other"), null, [], /for cluster other/],
  ["a former primary", COPY, { epochs: { shop: 1 } }, [], /not new/],
  ["a standby", COPY, { epochs: { shop: 0 }, ungated: { shop: false } }, [], /not new/],
  ["a group that may be renamed", COPY, { epochs: { store: 3 } }, [], /not new/],
  ["damaged epochs", COPY, { epochs: 7 }, [], /not new/],
] as const;

for (const [name, copy, epochs, expected, warning] of CASES)
  test(`groups left alone with ${name}: ${expected.join(", ") || "none"}`, async (t) => {
    const dataDir = scratchDirectory(t, "founding");
    const path = foundingPath(dataDir);
    if (copy !== null) await writeFile(path, copy);
    if (epochs !== null) await writeFile(epochPath(dataDir), JSON.stringify({ ...OWNER, ...epochs }));
    const warnings: string[] = [];
    const config = { ...OWNER, dataDir, groups: [{ group: "shop" }, { group: "wiki" }] };
    const groups = await observedAtFounding(config, (message) => warnings.push(message));
    assert.match(warnings.join(), warning);
    assert.deepEqual(groups, expected);
  });

test("a copy that comes back from a backup is ignored", async (t) => {
  const config = { ...OWNER, dataDir: scratchDirectory(t, "founding"), groups: [{ group: "shop" }] };
  await writeFile(foundingPath(config.dataDir), COPY);
  const backedUp = new Date(Date.now() - 60_000);
  await utimes(foundingPath(config.dataDir), backedUp, backedUp);
  const warnings: string[] = [];
  assert.deepEqual(await observedAtFounding(config, (message) => warnings.push(message)), []);
  assert.match(warnings.join(), /was restored/);
});

test("only the units of an observed group may start at boot", async (t) => {
  const dataDir = scratchDirectory(t, "founding");
  await writeFile(foundingPath(dataDir), COPY);
  await markFounding({ ...OWNER, dataDir, groups: [{ group: "shop" }, { group: "wiki" }] }, assert.fail);
  assert.deepEqual(
    ["shop", "wiki"].map((group) => existsSync(joiningPath(dataDir, group))),
    [true, false],
  );
});
