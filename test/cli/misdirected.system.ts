/** A managed name that somebody else has repointed is critical, however many records it has and whoever reports it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { siteId } from "../../src/core/base/ids.js";
import { worstFaults } from "../../src/core/model/status/readiness.js";
import { encodeValue, TYPE, txtRdata } from "../../src/io/dns/rdata.js";
import { encodeEpochMark } from "../../src/kinds/routes/zone/epoch.js";
import { findNameFaults } from "../../src/kinds/routes/zone/name-faults.js";
import { cluster } from "./simulated-cluster.js";

const config = documentOf(SMALL_CLUSTER);
const markOf = (group: string) => [encodeEpochMark({ epoch: 1, site: "a", group })];

/** What the real preflight check reports for a name with this many foreign addresses. */
function faultsWith(count: number, epochData = markOf("shop")) {
  const [group] = config.groups;
  const values = Array.from({ length: count }, (_, at) => encodeValue("A", `198.51.100.${100 + at}`));
  const context = { config, group, primary: siteId("a"), routed: null, epoch: 1 };
  const state = { name: "shop.example.test", epochData, sets: new Map([[TYPE.A, values]]) };
  return worstFaults(findNameFaults(group?.route[0] as never, context as never, [state]));
}

test("a repointed name is marked, but not a foreign change that only blocks the next switch", () => {
  const marks = [markOf("shop"), [], markOf("other"), [txtRdata("x".repeat(900))]];
  assert.deepEqual(
    marks.map((mark) => faultsWith(1, mark).map((one) => one.isMisdirected)),
    [[true], [true], [undefined], [undefined]],
  );
});

test("25 foreign records are critical, also behind a hold among many groups", async (context) => {
  const { world, command, printed, page } = await cluster(context, { agents: 0, groups: 11, oneCheck: true });
  world.outside.faults.set("shop", faultsWith(25));
  world.run(8000);
  for (const change of ["status", "hold shop --reason repair"]) {
    await command(change);
    for (const line of ["status --check", "status shop --check"])
      assert.match(await printed(line), /^POINTSMAN CRITICAL: shop: shop.example.test has A /, line);
    assert.match(page().detail.answer.headline, /does not point to its primary/);
  }
});

test("the field decides, whatever the sentence says, and only for the name's own group", async (context) => {
  const { world, printed } = await cluster(context, { agents: 0, groups: 2, together: "with" });
  world.outside.faults.set(
    "shop",
    faultsWith(1).map((one) => ({ ...one, message: "reworded" })),
  );
  world.run(8000);
  assert.match(await printed("status shop --check"), /CRITICAL: shop: reworded/);
  assert.match(await printed("status mail --check"), /WARNING: mail: NOT READY.*reworded/);
});

test("a name that another cluster manages is distinguished from one that no cluster does", () => {
  const found = [markOf("other"), []].flatMap((mark) => faultsWith(1, mark));
  assert.deepEqual(
    found.map((one) => one.isMisdirected !== true),
    [true, false],
  );
});
