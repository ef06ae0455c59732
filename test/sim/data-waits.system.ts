/** Commits that wait for a standby, and standbys that wait for a reader (docs/internals/protocol.md, C10 to C12). */
import assert from "node:assert/strict";
import { backUp } from "../../sim/faults/data.js";
import { WRITERS_MAX } from "../../sim/hosts/database.js";
import { DISCARD_MAX } from "../../src/core/model/database/data.js";
import { DataScene, LOSS } from "./data-fixture.js";
import { scenario, withGroups } from "./failsafe-fixture.js";

function strict(seed: number, sites = 2): DataScene {
  return new DataScene(seed, "none", { dataStrict: true, sites }).settlesAt("a");
}

scenario("strict: a lost standby stops the commits, and may still take over", (seed) => {
  const scene = strict(seed);
  scene.at("b").ailments.add("broken");
  scene.until("people are told", () => /data\.strict/.test(scene.group()?.notServed?.text ?? ""));
  scene.at("a").crash();
  scene.settlesAt("b");
  scene.until("the outage ends", () => scene.group()?.notServed === undefined);
});

scenario("strict: a new primary waits until the operator lets it continue alone", (seed) => {
  const scene = strict(seed);
  scene.isolate("a");
  scene.movesTo("b");
  scene.until("people are told", () => scene.group()?.notServed?.database === "b");
  scene.apply(withGroups((group) => ({ ...group, data: { lossBytes: null, applyMs: 1000 } })));
  scene.writesAt("b");
});

scenario("strict: either of two standbys is enough, whichever was lost last", (seed) => {
  const scene = strict(seed, 3);
  scene.at("b").ailments.add("broken");
  scene.untilSynced("c");
  scene.writesAt("a");
  scene.at("c").ailments.add("broken");
  scene.stays();
  scene.at("b").ailments.clear();
  scene.untilSynced("b");
  scene.writesAt("a");
});

scenario("strict: a lost standby is dropped once nobody knows what it had confirmed", (seed) => {
  const scene = strict(seed);
  scene.at("b").ailments.add("broken");
  scene.stays();
  scene.crash("a-1");
  scene.untilSynced("");
  scene.stays();
  scene.at("b").ailments.clear();
  scene.settlesAt("a");
});

scenario("strict: a standby that comes back older is not synced while it catches up", (seed) => {
  const scene = strict(seed);
  const restore = backUp(scene.host("b-1"), scene.at("b"), false);
  scene.world.run(3000);
  restore();
  scene.at("b").ailments.add("slow");
  scene.untilSynced("");
  scene.at("b").ailments.clear();
  scene.settlesAt("a");
});

scenario("many waiting commits are set aside without a person, also at a third site", (seed) => {
  const scene = new DataScene(seed, "none", { sites: 3 }).settlesAt("a");
  scene.at("a").writers = WRITERS_MAX;
  scene.at("b").ailments.add("stalled");
  scene.world.run(1000);
  scene.at("a").crash();
  scene.settlesAt("b");
  for (const site of ["a", "c"]) assert.ok((scene.at(site).diverged?.transactions ?? 0) > DISCARD_MAX);
  assert.equal(scene.group()?.source?.covers, undefined);
});

scenario("what a primary acknowledged alone still needs consent", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.at("a").writers = WRITERS_MAX;
  scene.at("b").ailments.add("broken");
  scene.until("a commits alone", () => scene.at("a").waitsFor.length === 0);
  scene.world.run(100);
  scene.at("a").ailments.add("idle");
  scene.world.outside.set("shop/a/web", "refused");
  scene.stays();
  scene.switchover("b", { despiteChecks: true, primaryDown: true });
  scene.until("a has compared its log", () => scene.at("a").diverged !== undefined);
  assert.equal(scene.at("a").diverged?.isWaiting, true);
});

scenario("a reader is ended for a planned move, and not before", (seed) => {
  const scene = new DataScene(seed, LOSS).settlesAt("a");
  scene.at("b").ailments.add("reader");
  const heal = scene.isolate("b");
  scene.stays();
  heal();
  scene.settlesAt("a");
  assert.ok(scene.at("b").isBlocked);
  scene.switchover("b");
  scene.writesAt("b");
});

scenario("a reader that has made the standby unfit is ended when the primary is lost", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.at("b").ailments.add("backlog");
  scene.until("the reader is named", () =>
    JSON.stringify(scene.state.history).includes("waits for a report"),
  );
  scene.isolate("a");
  scene.writesAt("b");
});

scenario("only a managed database gets upkeep", (seed) => {
  const scene = new DataScene(seed, LOSS);
  scene.at("b").setUp("b");
  scene.at("a").ailments.add("untidy");
  scene.world.run(4000);
  assert.ok(scene.at("a").ailments.has("untidy"));
  const managed = new DataScene(seed, LOSS).settlesAt("a");
  managed.at("a").ailments.add("untidy");
  managed.until("the upkeep is done", () => !managed.at("a").ailments.has("untidy"));
});
