/** Databases (docs/protocol.md, C1 to C6). The scene's checkers catch every acknowledged write that is lost. */
import assert from "node:assert/strict";
import { DataScene, LOSS } from "./data-fixture.js";
import { scenario } from "./failsafe-fixture.js";

for (const loss of ["none", LOSS] as const)
  scenario(`loss ${loss}: a killed primary is replaced, rejoins, and takes over again`, (seed) => {
    const scene = new DataScene(seed, loss).settlesAt("a");
    assert.equal(scene.at("a").stops + scene.at("b").stops, 0, "going live restarted a database");
    scene.at("a").kill();
    scene.settlesAt("b");
    scene.switchover("a");
    scene.settlesAt("a");
    assert.deepEqual(scene.group()?.plan?.loss, { behindBytes: 0, unseenMs: 0 });
  });
