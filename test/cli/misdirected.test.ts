/** A managed name that somebody else has repointed is critical, however many records it has and whoever reports it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { World } from "../../sim/world.js";
import { siteId } from "../../src/core/base/ids.js";
import { FAULT_FACTS_VERSION, THIS_RELEASE } from "../../src/core/model/log/log-version.js";
import { isMisdirected, namesEpochRecord } from "../../src/core/model/status/legacy-text.js";
import { worstFaults } from "../../src/core/model/status/readiness.js";
import { encodeValue, TYPE, txtRdata } from "../../src/io/dns/rdata.js";
import { encodeEpochMark } from "../../src/kinds/routes/zone/epoch.js";
import { findNameFaults } from "../../src/kinds/routes/zone/name-faults.js";
import { findCnameConflict } from "../../src/kinds/routes/zone/other-records.js";
import { checkStatus } from "../../src/text/summary.js";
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

const byTextAlone = ({ code, message }: { code: string; message: string }) =>
  isMisdirected({ code, message, witnesses: [] });

test("a repointed name is recognised by its field, and by its text wherever that is truncated", () => {
  for (let count = 1; count <= 100; count++)
    for (const mark of [markOf("shop"), []]) {
      const found = faultsWith(count, mark).map((one) => [one.isMisdirected, byTextAlone(one)]);
      assert.deepEqual(found, [[true, true]], `${count} records`);
    }
});

test("a foreign change that only blocks the next switch is not taken for a repointed name", () => {
  for (const mark of [markOf("other"), [txtRdata("x".repeat(900))]])
    assert.deepEqual(
      faultsWith(1, mark).map((one) => [one.isMisdirected, byTextAlone(one)]),
      [[undefined, false]],
    );
  const name = "n".repeat(253);
  const wanted = new Map([[name, new Map([[TYPE.CNAME, [1]]])]]);
  const order = { wanted, names: [], mark: { site: "s".repeat(63) } };
  const message = findCnameConflict(order as never, [{ name, type: "MX", value: "" }]) ?? assert.fail();
  const cut = worstFaults(faultsWith(1).map((one) => ({ ...one, message })));
  assert.deepEqual(
    cut.map((one) => [one.message.length, byTextAlone(one)]),
    [[400, false]],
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
  assert.match(await printed("status mail --check"), /WARNING: mail: not ready.*reworded/);
});

test("beside an older member the fault is logged without its new field, once, and is still critical", () => {
  const release = { ...THIS_RELEASE, logVersion: FAULT_FACTS_VERSION - 1 };
  const world = new World({ seed: 1, config, loss: 0, delayMs: [1, 5], release });
  world.run(8000);
  world.outside.faults.set("shop", faultsWith(25));
  world.run(10_000);
  const witness = world.process("w-b").witness ?? assert.fail();
  const { appliedIndex } = witness.state;
  world.run(5000);
  assert.ok(witness.state.appliedIndex - appliedIndex < 3);
  assert.doesNotMatch(JSON.stringify(witness.state), /isMisdirected/);
  const response = witness.status();
  assert.ok(response.kind === "status");
  assert.equal(checkStatus(response.status).state, "critical");
});

test("a name that another cluster manages is distinguished from one that no cluster does", () => {
  const found = [markOf("other"), []].flatMap((mark) => faultsWith(1, mark));
  assert.deepEqual(
    found.map((one) => namesEpochRecord(one)),
    [true, false],
  );
});
