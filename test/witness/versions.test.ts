/** Which version of the configuration each witness has applied. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { leads, World } from "../../sim/world.js";
import type { WitnessId } from "../../src/core/base/ids.js";
import type { VersionMessage } from "../../src/core/model/config-change.js";
import { Versions } from "../../src/witness/config/versions.js";

/** The witnesses of a running cluster; `sent` has all that they say to each other. */
function cluster() {
  const world = new World({ seed: 3, config: documentOf(SMALL_CLUSTER), loss: 0, delayMs: [5, 15] });
  world.run(5000);
  const state = world.processes.find(leads)?.witness?.state;
  assert.ok(state !== undefined);
  const sent: VersionMessage[] = [];
  const all = new Map<WitnessId, Versions>();
  for (const { id } of world.processes) {
    const send = (to: WitnessId, message: VersionMessage): void => {
      sent.push(message);
      all.get(to)?.onMessage(id, message);
    };
    all.set(id, new Versions(id, () => state, send));
  }
  return { all: [...all.values()], sent };
}

test("witnesses that have announced their version are not asked for it", async () => {
  const { all, sent } = cluster();
  for (const versions of all) versions.announce();
  assert.deepEqual(
    (await all[0]?.ofAll())?.map(({ version }) => version),
    [1, 1, 1],
  );
  assert.deepEqual(sent, Array(6).fill({ kind: "config_version", version: 1, isQuestion: false }));
});
