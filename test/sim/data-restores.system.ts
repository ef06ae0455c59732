/** Databases that go back in time, and impostors (docs/internals/protocol.md, C8 and C9). */

import assert from "node:assert/strict";
import { backUp } from "../../sim/faults/data.js";
import { takeOver } from "../../sim/world/takeover-command.js";
import { siteId } from "../../src/core/base/ids.js";
import { shortfall } from "../../src/core/model/database/history.js";
import { groupWarnings } from "../text/problem-lines.js";
import { DataScene, LOSS } from "./data-fixture.js";
import { LEASE_MS, STRAY_MS, scenario, withLease } from "./failsafe-fixture.js";

const RESUME = { kind: "resume", group: "shop", by: "ann" } as const;
const ACCEPT = { kind: "rejoin", group: "shop", site: siteId("a"), acceptRestore: true, by: "ann" } as const;

/** Returns the restore, which also starts the server. */
function snapshot(scene: DataScene, site: string, isWholeHost = false) {
  const restore = backUp(scene.host(`${site}-1`), scene.at(site), isWholeHost);
  return () => {
    restore();
    scene.at(site).start();
  };
}

function reportOf(scene: DataScene) {
  const answer = scene.ask({ kind: "status", linearizable: false });
  return (answer.kind === "status" && answer.status.groups[0]) || assert.fail();
}

function refusalOf(scene: DataScene, request: Parameters<DataScene["ask"]>[0]) {
  const answer = scene.ask(request);
  return answer.kind === "refused" ? answer.message : assert.fail(`it was ${answer.kind}`);
}

function staysReadOnly(scene: DataScene, why = /gone back in time.*--accept-restore/) {
  scene.world.run(8000);
  assert.notEqual(scene.at("a").state, "primary");
  assert.match(groupWarnings(reportOf(scene)).join("\n"), why);
}

/** No process remembers anything, and the standby stays away. */
function forgetAll(scene: DataScene) {
  for (const agent of ["a-1", "b-1"]) scene.host(agent).powerOff();
  scene.stopWitnesses()();
}

for (const loss of ["none", LOSS] as const)
  for (const what of ["directory", "host"]) {
    scenario(
      `C8, loss ${loss}: a restored ${what} gives way to a fit standby, however little it lacks`,
      (seed) => {
        const scene = new DataScene(seed, loss).settlesAt("a");
        scene.world.outside.whileStopped = () => null;
        scene.hold();
        const restore = snapshot(scene, "a", what === "host");
        scene.world.run(300);
        const last = scene.at("b").log.at(-1);
        restore();
        staysReadOnly(scene);
        scene.insist(RESUME);
        scene.settlesAt("b");
        assert.ok(scene.at("a").has(last));
      },
    );

    scenario(`C8, loss ${loss}: a restored ${what} pages while the standby is away`, (seed) => {
      const scene = new DataScene(seed, loss).settlesAt("a");
      const restore = snapshot(scene, "a", what === "host");
      scene.host("b-1").powerOff();
      scene.world.run(8000);
      restore();
      staysReadOnly(scene);
      assert.equal(scene.group()?.notedCode, "all_down");
    });
  }

scenario("C8: an older copy that starts before the standby's report arrives still gives way", (seed) => {
  const scene = new DataScene(seed, LOSS).settlesAt("a");
  scene.world.outside.whileStopped = () => null;
  scene.hold();
  const restore = snapshot(scene, "a");
  const lift = scene.deaf("a-1");
  scene.world.run(450);
  const last = scene.at("b").log.at(-1);
  restore();
  scene.world.run(400);
  lift();
  staysReadOnly(scene);
  scene.insist(RESUME);
  scene.settlesAt("b");
  assert.ok(scene.at("a").has(last));
});

scenario("C8: restarted witnesses wait for the standby's report before an older copy resumes", (seed) => {
  const leaseMs = 4000;
  const scene = new DataScene(seed, "none", {}, withLease(leaseMs)).settlesAt("a");
  scene.until("the log names the standby", () => scene.group()?.reached?.followers.length === 1);
  scene.world.outside.whileStopped = () => null;
  scene.hold();
  const restore = snapshot(scene, "a", true);
  scene.world.run(300);
  const last = scene.at("b").log.at(-1);
  const lift = scene.cut("site b", "site a", "w-a", "w-b", "w-c");
  const start = scene.stopWitnesses();
  restore();
  start();
  // Long enough for the primary to get a lease, but the witnesses wait for two.
  scene.world.run(1.75 * leaseMs);
  lift();
  staysReadOnly(scene);
  scene.insist(RESUME);
  scene.settlesAt("b");
  assert.ok(scene.at("a").has(last));
});

for (const { what, slowMs } of [
  { what: "directory", slowMs: 2500 },
  { what: "host", slowMs: 8000 },
])
  scenario(`C8: a restored ${what} that is slow to answer still gives way`, (seed) => {
    const scene = new DataScene(seed, LOSS).settlesAt("a");
    scene.world.outside.whileStopped = () => null;
    scene.hold();
    const restore = snapshot(scene, "a", what === "host");
    scene.world.run(300);
    const last = scene.at("b").log.at(-1);
    const lift = scene.deaf("a-1");
    restore();
    scene.world.run(what === "host" ? 2000 : 300);
    scene.at("a").ailments.add("unreadable");
    lift();
    scene.world.run(slowMs);
    assert.equal(reportOf(scene).data?.sites[1]?.unfit, null);
    scene.at("a").ailments.clear();
    staysReadOnly(scene);
    scene.insist(RESUME);
    scene.settlesAt("b");
    assert.ok(scene.at("a").has(last));
  });

scenario("C8: the log alone shows that a host is older by over a minute", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.world.run(3000);
  const restore = snapshot(scene, "a", true);
  scene.world.run(65_000);
  forgetAll(scene);
  restore();
  staysReadOnly(scene);
});

scenario("C8: the standby alone shows it, even if it starts a little later", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.hold();
  scene.world.run(3000);
  const restore = snapshot(scene, "a", true);
  scene.world.run(1000);
  forgetAll(scene);
  restore();
  scene.world.run(1.5 * LEASE_MS);
  scene.at("b").start();
  scene.host("b-1").start();
  staysReadOnly(scene);
});

scenario("C8: without witnesses, a reloaded agent does not forget that its database is behind", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  const restore = snapshot(scene, "a");
  scene.world.run(4000);
  scene.stopWitnesses();
  restore();
  scene.world.run(500);
  scene.reload("a-1");
  scene.world.run(6000);
  assert.notEqual(scene.at("a").state, "primary");
});

scenario("C8: a restored database that starts writable is stopped, even between two readings", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.hold();
  const restore = snapshot(scene, "a");
  scene.world.run(4000);
  restore();
  scene.at("a").state = "primary";
  // Its commits wait for a standby that can no longer follow.
  scene.at("a").holdsCommits = true;
  scene.until("it is stopped", () => scene.at("a").state !== "primary", 1000);
  staysReadOnly(scene);
});

for (const remedy of [RESUME, ACCEPT])
  scenario(
    `C8: an older copy that has outgrown the original stays read-only, until ${remedy.kind}`,
    (seed) => {
      const scene = new DataScene(seed, "none").settlesAt("a");
      scene.hold();
      const restore = snapshot(scene, "a");
      scene.world.run(4000);
      const { length } = scene.at("a").log;
      restore();
      while (scene.at("a").log.length <= length) scene.at("a").checkpoint();
      staysReadOnly(scene);
      assert.match(reportOf(scene).standing.message, /although its log is long enough/);
      scene.insist(remedy);
      scene.writesAt(remedy === ACCEPT ? "a" : "b");
    },
  );

scenario("C8: an unanswered reading of the older copy leaves the standby fit", (seed) => {
  const scene = new DataScene(seed, LOSS).settlesAt("a");
  scene.world.outside.whileStopped = () => null;
  scene.hold();
  const restore = snapshot(scene, "a");
  scene.world.run(300);
  restore();
  scene.world.run(6000);
  scene.at("a").ailments.add("unreadable");
  scene.world.run(400);
  scene.at("a").ailments.delete("unreadable");
  staysReadOnly(scene);
  scene.insist(RESUME);
  scene.settlesAt("b");
});

scenario(
  "C6: a complete database with restored settings acknowledges nothing without its synced site",
  (seed) => {
    const scene = new DataScene(seed, "none").settlesAt("a");
    scene.hold();
    scene.at("a").shutDown();
    scene.at("a").waitsFor = [];
    scene.at("b").ailments.add("stalled");
    scene.at("a").start();
    scene.writesAt("a");
    assert.deepEqual(scene.group()?.source?.synced, []);
  },
);

scenario("C8: a new source is recognised as restored, even if no reading of it was ever heard", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  const restore = snapshot(scene, "b", true);
  scene.world.run(2000);
  scene.host("a-1").powerOff();
  scene.until("b is promoted", () => scene.at("b").state === "primary");
  while (scene.group()?.source?.site !== "b") scene.world.run(1);
  restore();
  scene.world.run(8000);
  assert.notEqual(scene.at("b").state, "primary");
});

scenario("C9: a standby that is restored once it has the ticket gives it back", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  const restore = snapshot(scene, "b", true);
  scene.world.run(2000);
  scene.jobs("b").faults.set("promote", "fails");
  scene.host("a-1").powerOff();
  scene.until("b has the ticket", () => scene.group()?.ticket.site === "b");
  restore();
  scene.jobs("b").faults.clear();
  scene.until("the failover fails", () => scene.group()?.plan?.status === "failed");
  const epoch = scene.group()?.lastEpoch;
  scene.insist(RESUME);
  scene.world.run(2000);
  assert.equal(scene.group()?.lastEpoch, epoch);
  scene.at("b").upstream = null;
  scene.host("a-1").start();
  scene.settlesAt("a");
});

scenario("C8: a restarted server that does not answer leaves its standby fit, but only briefly", (seed) => {
  const scene = new DataScene(seed, LOSS).settlesAt("a");
  scene.world.outside.whileStopped = () => null;
  scene.hold();
  scene.at("a").shutDown();
  scene.world.run(3000);
  scene.at("a").ailments.add("unreadable");
  scene.at("a").start();
  scene.world.run(1800);
  assert.equal(reportOf(scene).data?.sites[1]?.unfit, null);
  scene.world.run(3000);
  assert.match(reportOf(scene).data?.sites[1]?.unfit ?? "", /could not read its position/);
});

scenario(
  "C5: the downtime of a source that is slow to answer as it resumes does not count as writing",
  (seed) => {
    const scene = new DataScene(seed, LOSS).settlesAt("a");
    scene.world.outside.whileStopped = () => null;
    scene.hold();
    scene.at("a").shutDown();
    scene.world.run(6000);
    scene.at("a").start();
    scene.until("it is promoted", () => scene.at("a").state === "primary");
    scene.at("a").ailments.add("unreadable");
    for (let ms = 0; ms < 400; ms += 20) {
      scene.world.run(20);
      assert.doesNotMatch(reportOf(scene).data?.sites[1]?.unfit ?? "", /could not read|lag is unknown/);
    }
  },
);

scenario("C8: no standby is rebuilt from a restored database that runs without its agent", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.hold();
  const restore = snapshot(scene, "a");
  scene.world.run(300);
  scene.host("a-1").powerOff();
  restore();
  Object.assign(scene.at("a"), { state: "primary", holdsCommits: true });
  scene.world.run(8000);
  assert.equal(scene.at("b").diverged, undefined);
  scene.insist(RESUME);
  scene.writesAt("b");
});

scenario("C8: a database whose history is unknown is not promoted", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.hold();
  const restore = snapshot(scene, "a");
  scene.world.run(4000);
  scene.jobs("a").faults.set("inspect", "fails");
  restore();
  scene.world.run(6000);
  assert.equal(scene.at("a").state, "standby");
  assert.match(reportOf(scene).standing.message, /cannot be made writable: its tool failed/);
});

scenario("C8: a crash that loses less than `loss` needs no person", (seed) => {
  const scene = new DataScene(seed, LOSS, { dataBufferMs: 700 }).settlesAt("a");
  const crash = snapshot(scene, "a", true);
  scene.world.run(700);
  scene.host("b-1").powerOff();
  crash();
  scene.until("a writes again", () => scene.at("a").mayAcknowledge);
});

for (const dataBufferMs of [0, 700])
  scenario(
    `C8: with a buffer of ${dataBufferMs} ms, a restore within \`loss\` does not pass for a crash`,
    (seed) => {
      const scene = new DataScene(seed, 1000 * LOSS, { dataBufferMs }).settlesAt("a");
      scene.host("b-1").powerOff();
      const restore = snapshot(scene, "a", true);
      scene.world.run(3000);
      restore();
      staysReadOnly(scene, /more than a crash can lose.*--accept-restore/);
      scene.insist(ACCEPT);
      scene.writesAt("a");
    },
  );

scenario("C8: the log remembers what was on disk, also of the last writes before a quiet time", (seed) => {
  const scene = new DataScene(seed, 1000 * LOSS, { dataBufferMs: 5000 }).settlesAt("a");
  scene.at("a").ailments.add("idle");
  scene.world.run(6000);
  const restore = snapshot(scene, "a", true);
  // The next record is then due as soon as clients write.
  scene.world.run(130_000);
  scene.at("a").ailments.delete("idle");
  scene.world.run(500);
  scene.at("a").ailments.add("idle");
  scene.world.run(65_000);
  forgetAll(scene);
  restore();
  staysReadOnly(scene, /more than a crash can lose/);
});

scenario("C8: after a power cut everywhere, a source that has lost its buffer resumes by itself", (seed) => {
  const scene = new DataScene(seed, 1000 * LOSS, { dataBufferMs: 1000 }).settlesAt("a");
  const { reached } = scene.group() ?? {};
  scene.world.runUntil(() => scene.group()?.reached?.atMs !== reached?.atMs, 70_000);
  scene.at("a").loseBuffer();
  assert.ok(shortfall(scene.at("a").branches(), scene.group()?.reached?.branches ?? []) > 0);
  forgetAll(scene);
  scene.host("a-1").start();
  scene.at("a").start();
  scene.until("a writes again", () => scene.at("a").mayAcknowledge);
});

scenario("C8: the newer directory, once it is back, resumes by itself", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.hold();
  const restore = snapshot(scene, "a");
  scene.world.run(1000);
  const undo = snapshot(scene, "a");
  restore();
  staysReadOnly(scene);
  undo();
  scene.settlesAt("a");
  assert.equal(reportOf(scene).data?.sites[0]?.unfit, null);
});

scenario(
  "C8: one command accepts a restore, and the standby's later writes need consent of their own",
  (seed) => {
    const scene = new DataScene(seed, "none").settlesAt("a");
    scene.hold();
    assert.match(refusalOf(scene, ACCEPT), /not known to have gone back/);
    const restore = snapshot(scene, "a");
    scene.world.run(4000);
    restore();
    staysReadOnly(scene);
    assert.match(refusalOf(scene, { ...ACCEPT, site: siteId("b") }), /is at a, not b/);
    assert.match(refusalOf(scene, { ...ACCEPT, discard: true }), /give one/);
    scene.insist(ACCEPT);
    assert.deepEqual(scene.group()?.source?.synced, []);
    scene.writesAt("a");
    assert.ok(scene.state.history.some(({ message }) => /^ann accepts .* it lacks .* kB/.test(message)));
    scene.until("b waits", () => scene.at("b").diverged?.isWaiting === true);
    scene.discardAt("b");
    scene.settlesAt("a");
  },
);

scenario("C8: accepting one restore covers no older one", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.hold();
  const older = snapshot(scene, "a");
  scene.world.run(1000);
  const newer = snapshot(scene, "a");
  scene.world.run(1000);
  newer();
  staysReadOnly(scene);
  const lift = scene.deaf("a-1");
  scene.insist(ACCEPT);
  older();
  scene.world.run(500);
  lift();
  staysReadOnly(scene);
});

/** b is restored as it takes over. The rollback returns mail to a, but cannot drain shop. */
function afterSplitRollback(seed: number) {
  const scene = new DataScene(seed, LOSS, { groups: 2, together: "with" }).settlesAt("a");
  const restore = snapshot(scene, "b");
  scene.world.run(4000);
  scene.switchover("b");
  scene.until("b is the source", () => scene.group()?.source?.site === "b");
  restore();
  scene.until("the rollback fails", () => scene.group()?.plan?.status === "failed", 60_000);
  scene.movesTo("a", "mail");
  scene.hold();
  scene.at("a").start();
  scene.insist({ ...ACCEPT, site: siteId("b") });
  scene.stays();
  assert.match(
    reportOf(scene).data?.sites[0]?.unfit ?? "",
    /last position of the database at b is not known/,
  );
  return scene;
}

scenario("C8: an accepted restore serves, although a rollback has taken its partner elsewhere", (seed) => {
  const scene = afterSplitRollback(seed);
  scene.resume();
  scene.settlesAt("b");
  assert.equal(reportOf(scene).standing.code, "apart");
  scene.switchover("a");
  scene.writesAt("a");
});

scenario("C8: if that site is lost instead, status names the command that gives up its data", (seed) => {
  const scene = afterSplitRollback(seed);
  scene.host("b-1").powerOff();
  scene.stays();
  scene.resume();
  scene.stays();
  assert.match(
    reportOf(scene).standing.message,
    /bring b back.*`pointsman switchover shop --to a --despite-checks`$/,
  );
  scene.switchover("a", { despiteChecks: true });
  scene.writesAt("a");
});

/** The witnesses are restored to before a move to b, whose writes a lacks. */
function afterMissedMove(seed: number, loss: number | "none") {
  const scene = new DataScene(seed, loss).settlesAt("a");
  scene.world.run(2000);
  const backup = scene.state;
  scene.at("a").ailments.add("broken");
  scene.switchover("b");
  scene.writesAt("b");
  scene.world.run(500);
  scene.replaceCluster(backup);
  return scene;
}

for (const loss of ["none", 1000 * LOSS] as const)
  scenario(`C8, loss ${loss}: restored witnesses refuse to resume at a former primary`, (seed) => {
    const scene = afterMissedMove(seed, loss);
    scene.world.run(8000);
    const last = scene.at("b").log.at(-1);
    assert.match(refusalOf(scene, RESUME), /`pointsman switchover shop --to b --despite-checks`/);
    assert.match(reportOf(scene).data?.sites[0]?.unfit ?? "", /site b has writes that it lacks/);
    scene.switchover("b", { despiteChecks: true });
    scene.writesAt("b");
    assert.ok(scene.at("b").has(last));
  });

scenario("C8: restored witnesses that have missed a move do not take silence for an answer", (seed) => {
  const scene = afterMissedMove(seed, "none");
  scene.host("b-1").powerOff();
  // A report that is still on its way would reach the restarted witnesses.
  scene.world.run(STRAY_MS);
  scene.stopWitnesses()();
  scene.world.run(8000);
  assert.match(refusalOf(scene, RESUME), /missed a switch.*--accept-restore/);
  scene.insist(ACCEPT);
  scene.insist(RESUME);
});

scenario("C8: a resume that overtakes the agents' reports promotes no former primary either", (seed) => {
  const scene = afterMissedMove(seed, 1000 * LOSS);
  const lifts = [scene.apart("a-1"), scene.apart("b-1")];
  scene.stopWitnesses()();
  scene.insist(RESUME);
  scene.world.run(3 * LEASE_MS);
  for (const lift of lifts) {
    lift();
    scene.world.run(8000);
    assert.equal(scene.at("a").state, "standby");
  }
  staysReadOnly(scene, /site b has writes that it lacks.*--to b --despite-checks.*--accept-restore/);
});

scenario("C8: a takeover does not promote a restored primary", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  const { world } = scene;
  const restore = snapshot(scene, "a", true);
  world.run(4000);
  scene.host("b-1").powerOff();
  for (const id of ["w-b", "w-c"]) world.crash(world.process(id));
  restore();
  world.run(2 * LEASE_MS);
  takeOver(world, world.process("w-a"), { to: "a", despiteChecks: true });
  world.run(8000);
  assert.equal(scene.at("a").state, "standby");
  assert.match(reportOf(scene).data?.sites[0]?.unfit ?? "", /site b has writes that it lacks/);
  scene.insist(ACCEPT);
  scene.insist(RESUME);
  scene.writesAt("a");
});

scenario("C8: a busy group adds one entry a minute to the log, and an idle one none", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  const entriesIn = (ms: number) => {
    const before = scene.state.appliedIndex;
    scene.world.run(ms);
    return scene.state.appliedIndex - before;
  };
  scene.world.run(20_000);
  scene.at("a").ailments.add("idle");
  assert.equal(entriesIn(50_000), 1);
  scene.at("a").checkpoint();
  assert.equal(entriesIn(70_000), 0);
});

scenario("C9: a site is not synced while an impostor has its name, and the impostor is named", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.at("b").impostor = "recognised";
  scene.untilSynced("");
  scene.world.run(8000);
  assert.deepEqual([scene.group()?.source?.synced, scene.at("a").waitsFor], [[], []]);
  const { state, warnings = [] } = reportOf(scene).readiness ?? {};
  assert.equal(state, "not_ready");
  assert.match(warnings.find(({ code }) => code === "standby_impostor")?.message ?? "", /at copy-of-b/);
  scene.at("b").impostor = null;
  scene.settlesAt("a");
});

for (const loss of ["none", LOSS] as const)
  scenario(
    `C9, loss ${loss}: the standby's own position counts, if an impostor deceives the primary`,
    (seed) => {
      const scene = new DataScene(seed, loss).settlesAt("a");
      scene.at("b").ailments.add("stalled");
      scene.at("b").impostor = "unnoticed";
      scene.world.run(4000);
      assert.match(reportOf(scene).data?.sites[1]?.unfit ?? "", /less than it confirmed|further behind/);
      scene.host("a-1").powerOff();
      scene.stays();
    },
  );

scenario("C9: what an impostor confirms while no witness runs is held against the standby", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  const start = scene.stopWitnesses();
  scene.at("b").ailments.add("broken");
  scene.at("b").impostor = "recognised";
  scene.world.run(3000);
  scene.host("a-1").powerOff();
  start();
  scene.stays();
});

for (const loss of ["none", LOSS] as const)
  scenario(`C9, loss ${loss}: a standby that is restored after the grant needs force`, (seed) => {
    const scene = new DataScene(seed, loss).settlesAt("a");
    const restore = snapshot(scene, "b");
    scene.world.run(4000);
    scene.host("a-1").powerOff();
    const lift = scene.intercept(({ kind }) => kind === "reply" && scene.group()?.ticket.site === "b");
    scene.until("b has the ticket", () => scene.group()?.ticket.site === "b");
    restore();
    scene.world.run(300);
    lift();
    scene.until("the failover ends", () => scene.group()?.plan?.status !== "running");
    assert.match(scene.group()?.plan?.endReason ?? "", /confirmed in its name.*--despite-checks/);
    scene.switchover("b", { despiteChecks: true });
    scene.writesAt("b");
    assert.notEqual(scene.group()?.plan?.loss?.behindBytes, 0);
  });

scenario("C9: promoting a restored standby by hand does not get it past the comparison", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  const restore = snapshot(scene, "b");
  scene.world.run(4000);
  scene.host("a-1").powerOff();
  const lift = scene.intercept(({ kind }) => kind === "reply" && scene.group()?.ticket.site === "b");
  scene.until("b has the ticket", () => scene.group()?.ticket.site === "b");
  restore();
  scene.world.run(300);
  lift();
  const promotion = () => scene.group()?.plan?.steps.find(({ step }) => step === "promote");
  scene.until("b has failed the comparison", () => promotion()?.outcome?.code === "database_behind");
  Object.assign(scene.at("b"), { state: "primary", upstream: null, holdsCommits: true });
  scene.until("it is stopped", () => scene.at("b").state !== "primary", 3000);
  scene.until("the failover ends", () => scene.group()?.plan?.status !== "running");
  assert.match(scene.group()?.plan?.endReason ?? "", /confirmed in its name.*--despite-checks/);
  assert.equal(scene.group()?.source?.site, "a");
});

scenario("a forced failover to a synced standby does not claim a loss", (seed) => {
  const scene = new DataScene(seed, "none").settlesAt("a");
  scene.at("b").ailments.add("paused");
  scene.world.run(1000);
  scene.host("a-1").powerOff();
  scene.stays();
  scene.switchover("b", { despiteChecks: true });
  scene.writesAt("b");
  const { behindBytes, unseenMs } = scene.group()?.plan?.loss ?? {};
  assert.deepEqual([behindBytes, unseenMs], [0, 0]);
});
