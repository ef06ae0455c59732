/** What switches claim about lost data, and how rejoins correct that. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isResumption, watchResumes } from "../../sim/checks/data-resumes.js";
import { isFinding, watchSetAside } from "../../sim/checks/set-aside.js";
import { backUp } from "../../sim/faults/data.js";
import { epoch } from "../../src/core/base/ids.js";
import { DISCARD_MAX } from "../../src/core/model/database/data.js";
import { describeWaiting } from "../../src/core/model/database/text.js";
import { movesOf } from "../../src/core/model/move.js";
import { PAGER_EVENTS } from "../../src/core/model/notify.js";
import { cutFaultText } from "../../src/core/model/status/readiness.js";
import { A, B, decideCommand, withPrimary } from "../core/model/fixture.js";
import { DataScene, LOSS } from "./data-fixture.js";
import { type Edit, scenario } from "./failsafe-fixture.js";

const withDefaultPager: Edit = (config) => ({
  ...config,
  notify: (config.notify ?? []).map((one) => (one.id === "pager" ? { ...one, events: PAGER_EVENTS } : one)),
});

class ReportScene extends DataScene {
  readonly untilTold = watchSetAside(this.world, this.hosts);

  get findings(): string[] {
    return this.state.history.filter(isFinding).map(({ message }) => message);
  }

  /** Fails over to b, and runs until the rejoin of a has counted what it wrote meanwhile. */
  diverge(): void {
    const heal = this.isolate("a");
    this.writesAt("b");
    heal();
    this.until("a has counted", () => this.at("a").diverged !== undefined);
  }
}

scenario("a few transactions are reported once to all who heard the claim, whoever restarts", (seed) => {
  const scene = new ReportScene(seed, "none", { notify: true }, withDefaultPager).settlesAt("a");
  const received: string[] = [];
  scene.at("b").ailments.add("stalled");
  scene.until("commits wait", () => scene.at("a").log.length >= scene.at("b").log.length + 2);
  scene.at("a").crash();
  scene.at("b").ailments.clear();
  const hear = scene.deaf("a-1");
  scene.writesAt("b");
  assert.match(scene.group()?.plan?.endReason ?? "", /was lost, unless a session .*: commits waited/);

  hear();
  scene.until("a has counted", () => scene.at("a").diverged !== undefined);
  scene.stopWitnesses()();
  scene.world.receivers.onAttempt = ({ receiver, message }, _, fate) => {
    for (const { event, count, text } of message.notices)
      if (fate === "accepted" && event === "data_set_aside") received.push(`${receiver.id} ${count} ${text}`);
  };
  scene.untilTold();
  scene.until("both receivers have it", () => received.length === 2, 60_000);
  scene.settlesAt("b");
  scene.crash("a-1");
  scene.stopWitnesses()();
  scene.world.run(10_000);

  const transactions = scene.at("a").diverged?.transactions ?? assert.fail();
  assert.ok(transactions <= DISCARD_MAX);
  const text = `correction to the switch of shop from a: the old primary had ${transactions} transactions that the new one lacks, probably never acknowledged, unless a session turned synchronous commit off. The rejoin of a sets this data aside in /lost`;
  assert.deepEqual(scene.findings, [text]);
  assert.deepEqual(received.sort(), [`chat 1 ${text}`, `pager 1 ${text}`]);
  assert.deepEqual(scene.group()?.plan?.loss?.setAside, { transactions });
});

scenario("a rejoin that waits is reported before consent and not again, and so is the next one", (seed) => {
  const scene = new ReportScene(seed, LOSS).settlesAt("a");
  for (const round of [1, 2]) {
    scene.diverge();
    scene.untilTold();
    assert.match(scene.findings.at(-1) ?? "", /possibly acknowledged.*waits for your decision/);
    scene.discardAt("a");
    scene.settlesAt("b").switchover("a");
    scene.settlesAt("a").stays();
    assert.equal(scene.findings.length, round);
  }
});

scenario("a late rejoin corrects its own switch, not the latest", (seed) => {
  const scene = new ReportScene(seed, LOSS, { sites: 3 }).settlesAt("a");
  const heal = scene.isolate("a");
  scene.writesAt("b");
  scene.switchover("c");
  scene.writesAt("c");
  heal();
  scene.until("it is told", () => scene.findings.some((text) => text.startsWith("correction")));
  const corrected = movesOf(scene.group() ?? assert.fail()).filter(({ loss }) => loss?.setAside);
  assert.deepEqual(
    corrected.map(({ from }) => from),
    ["a"],
  );
});

scenario("uncounted data that turns up after a clean rejoin is reported, and blames no switch", (seed) => {
  const scene = new ReportScene(seed, "none").settlesAt("a");
  scene.switchover("b");
  scene.settlesAt("b");
  scene.at("a").diverged = { id: "checkpoint", transactions: 0, keptIn: "/lost", isWaiting: false };
  scene.stays();
  scene.at("a").diverged = { id: "unrelated", transactions: null, keptIn: "/data", isWaiting: false };
  scene.untilTold();
  assert.match(scene.findings.join(), /^site a of shop had uncounted transactions .* shows where$/);
  assert.deepEqual(scene.group()?.plan?.loss, { behindBytes: 0, unseenMs: 0, basis: "drained" });
});

for (const isWiped of [false, true])
  scenario(
    `a rejoin that finds nothing ${isWiped ? "on a new disk proves nothing" : "corrects the loss"}`,
    (seed) => {
      const scene = new ReportScene(seed, LOSS).settlesAt("a");
      // On a slow link, a busy primary is always a write ahead.
      scene.at("a").ailments.add("idle");
      scene.until("b has every write", () => scene.at("b").has(scene.at("a").log.at(-1)));
      scene.host("a-1").powerOff();
      scene.writesAt("b");
      if (isWiped) scene.at("a").wipe();
      scene.host("a-1").start();
      scene.until("a is compared", () => scene.group()?.formerSources?.length === 0);
      assert.deepEqual(scene.group()?.plan?.loss?.setAside, isWiped ? undefined : { transactions: 0 });
      assert.deepEqual(scene.findings, []);
    },
  );

scenario("the rejoin of a primary that had gone back in time proves nothing either", (seed) => {
  const scene = new ReportScene(seed, LOSS).settlesAt("a");
  const restore = backUp(scene.host("a-1"), scene.at("a"), false);
  scene.world.run(3000);
  restore();
  scene.at("a").start();
  scene.settlesAt("b");
  scene.until("a is compared", () => scene.group()?.formerSources?.length === 0);
  assert.equal(scene.group()?.plan?.loss?.setAside, undefined);
});

scenario("the way back that `codes rejoin_waits` describes keeps the waiting site's writes", (seed) => {
  const scene = new ReportScene(seed, LOSS).settlesAt("a");
  scene.diverge();
  const last = scene.at("a").log.at(-1);
  scene.hold();
  scene.world.run(1000);
  scene.at("b").shutDown();
  scene.switchover("a", { primaryDown: true, despiteChecks: true });
  scene.writesAt("a");
  scene.resume();
  scene.discardAt("b");
  scene.settlesAt("a").untilTold();
  assert.ok(scene.at("b").has(last));
});

for (const how of ["read-only", "writable"])
  scenario(
    `a source that is started ${how} and resumes within \`loss\` is recorded once, whoever restarts`,
    (seed) => {
      const scene = new DataScene(seed, 1000 * LOSS, { dataBufferMs: 4000 }).settlesAt("a");
      const untilTold = watchResumes(scene.world, scene.hosts);
      const lines = () => scene.state.history.filter(isResumption).map(({ message }) => message);
      const a = scene.at("a");
      scene.host("b-1").powerOff();
      scene.world.run(8000);
      a.kill();
      a.start();
      scene.writesAt("a");
      assert.deepEqual(lines(), []);
      for (const count of [1, 2]) {
        const restore = backUp(scene.host("a-1"), a, false);
        scene.world.run(3000);
        restore();
        a.startsWritable = how === "writable";
        a.start();
        scene.writesAt("a");
        untilTold(count);
        // Until the next record, a new agent cannot tell this gap from that of another restore (protocol.md, C8.3).
        if (how === "writable") scene.world.run(3000);
        scene.reload("a-1");
        scene.stopWitnesses()();
        scene.writesAt("a");
        scene.world.run(8000);
        assert.equal(lines().length, count);
      }
      assert.match(
        lines()[0] ?? "",
        /^the database of shop at a has resumed without [\d.]+ kB of the log that it had/,
      );
    },
  );

test("an earlier log version keeps its text for a switch that lost nothing", () => {
  const log = withPrimary();
  const ofPlan = { group: "shop", epoch: epoch(2) };
  log.must({ kind: "upgrade", version: 12, nodes: log.state.members.map(({ node }) => node) });
  log.must(decideCommand({ ...ofPlan, plan: "failover", from: A, to: B, steps: ["promote"] }));
  log.must({ kind: "grant", ...ofPlan, site: B, loss: { behindBytes: 0, unseenMs: 0 } });
  assert.deepEqual(log.state.history.at(-1)?.detail, ["no acknowledged write was lost"]);
});

test("long names and paths cut neither choice from the fault of a waiting rejoin", () => {
  const found = { id: "", transactions: null, keptIn: "/long".repeat(100), isWaiting: true };
  const text = cutFaultText(describeWaiting(found, "g".repeat(63), "s".repeat(63)));
  assert.match(text, /to keep them.*--discard`/);
});
