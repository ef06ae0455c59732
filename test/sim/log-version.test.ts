/**
 * Witnesses of different releases in one cluster: the log version advances when every member can read it, and a witness
 * that cannot is told so and keeps its data.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { watchReleases } from "../../sim/checks/releases.js";
import { RELEASE_BEFORE } from "../../sim/faults/releases.js";
import { type Process, World } from "../../sim/world.js";
import { witnessId } from "../../src/core/base/ids.js";
import { LOG_VERSION, THIS_RELEASE } from "../../src/core/model/log/log-version.js";
import { ask, begun, install, TOO_OLD, WITH_HOLDS } from "./log-version-fixture.js";
import { twoSites } from "./two-sites.js";

const BEFORE = RELEASE_BEFORE.logVersion;
/** The log versions of three witnesses that are all on the previous release, and all on this one. */
const [FORMER, NEWEST] = [BEFORE, LOG_VERSION].map((version) => [version, version, version].join());
const HOLD = { kind: "hold", group: "shop", by: "ann", reason: "" } as const;

function versions(w: World): string {
  return w.processes.map(({ witness }) => witness?.state.logVersion ?? 0).join();
}

function holdsUp(w: World): string[] {
  const answer = ask(w, { kind: "members" });
  assert.ok(answer.kind === "members");
  return answer.report.members.flatMap(({ member, progress }) =>
    progress?.holdsUpgrade == null ? [] : [`${member.witness} ${progress.holdsUpgrade}`],
  );
}

test("a new cluster has the newest log version with its first configuration", () => {
  // The members appear in the state together with the configuration.
  const w = begun(1, []);
  assert.equal(versions(w), NEWEST);
});

test("a rolling upgrade can be reverted until the last member has it, also by one that is down", () => {
  const w = begun(2, [RELEASE_BEFORE, RELEASE_BEFORE, RELEASE_BEFORE]);
  const [a, b, c] = w.processes as [Process, Process, Process];
  install(w, a, THIS_RELEASE);
  install(w, b, THIS_RELEASE);
  w.run(20_000);
  assert.equal(versions(w), FORMER);
  install(w, a, RELEASE_BEFORE);
  w.run(20_000);
  install(w, a, THIS_RELEASE);
  w.run(1000);
  // Nobody knows with which release the last one will come back.
  w.crash(c);
  w.run(20_000);
  assert.equal(versions(w), `${BEFORE},${BEFORE},0`);
  assert.deepEqual(holdsUp(w), ["w-c not_heard"]);
  w.start(c);
  w.run(20_000);
  assert.equal(versions(w), FORMER);
  if (c.witness?.leaderContactAgeMs(1e15) !== 0) assert.deepEqual(holdsUp(w), ["w-c older_release"]);
  install(w, c, THIS_RELEASE);
  assert.ok(w.runUntil(() => versions(w) === NEWEST, 20_000));
  assert.deepEqual(holdsUp(w), []);
});

test("a witness that goes back after the upgrade stops at the entry that it cannot read, and goes on with the newer release", () => {
  const w = begun(3, [THIS_RELEASE, THIS_RELEASE, THIS_RELEASE]);
  assert.ok(w.runUntil(() => versions(w) === NEWEST, 5000));
  const c = w.processes.find(({ witness }) => witness?.leaderContactAgeMs(1e15) !== 0);
  assert.ok(c !== undefined);
  const goBack = (): void => {
    install(w, c, RELEASE_BEFORE);
    w.run(5000);
  };
  assert.throws(goBack, /command upgrade is of a newer release: install that one here too/);
  w.crash(c);
  c.release = THIS_RELEASE;
  w.start(c);
  assert.ok(w.runUntil(() => versions(w) === NEWEST, 20_000));
});

test("what not every member can read is refused with the names of those that cannot, and taken once all can", () => {
  const w = begun(5, [WITH_HOLDS, WITH_HOLDS, RELEASE_BEFORE]);
  const c = w.process("w-c");
  w.run(5000);
  assert.equal(versions(w), FORMER);
  if (c.witness?.leaderContactAgeMs(1e15) === 0) ask(w, { kind: "transfer", to: witnessId("w-a") });
  w.run(2000);
  const early = ask(w, HOLD);
  assert.ok(early.kind === "refused" && early.code === "older_release", JSON.stringify(early));
  assert.match(early.message, /an older release runs at w-c: upgrade it there/);
  // Refusing because a group is not on hold does not depend on the release, although the code could not be logged.
  const named = ask(w, { kind: "resume", group: "shop", by: "ann", session: { id: "s", sequence: 1 } });
  assert.ok(named.kind === "refused" && named.code === "not_held", JSON.stringify(named));
  w.crash(c);
  w.run(10_000);
  const silent = ask(w, HOLD);
  assert.ok(silent.kind === "refused" && silent.code === "older_release", JSON.stringify(silent));
  assert.match(silent.message, /nothing heard from w-c/);
  c.release = WITH_HOLDS;
  w.start(c);
  assert.ok(w.runUntil(() => versions(w) === NEWEST, 20_000));
  assert.equal(ask(w, HOLD).kind, "accepted");
});

test("a new cluster may begin with a configuration that needs the newest log version", () => {
  const document = { ...twoSites(), leaders: [witnessId("w-a")] };
  const w = new World({ seed: 7, config: document, loss: 0.02, delayMs: [5, 15] });
  for (const process of w.processes) install(w, process, WITH_HOLDS);
  assert.ok(w.runUntil(() => w.processes.every(({ witness }) => witness?.state.config != null), 20_000));
  assert.equal(versions(w), NEWEST);
});

/** Collects the witnesses' warnings. */
function warningsIn(w: World): () => string {
  const lines: string[] = [];
  w.watch({
    onEffect: ({ id }, effect) => {
      if (effect.kind === "publish" && effect.event.kind === "warning")
        lines.push(`${id}: ${effect.event.message}`);
    },
  });
  return () => lines.join("\n");
}

function oldCluster(seed: number): readonly [World, Process, Process, Process] {
  const w = begun(seed, [TOO_OLD, TOO_OLD, TOO_OLD]);
  assert.ok(w.runUntil(() => w.processes[0]?.witness?.state.groups["shop"]?.routed != null, 20_000));
  assert.equal(versions(w), "11,11,11");
  return [w, ...(w.processes as [Process, Process, Process])];
}

test("an older log is raised before anything else is written, without waiting for a silent member", () => {
  const [w, a, b] = oldCluster(8);
  for (const process of w.processes) w.crash(process);
  watchReleases(w);
  for (const process of [a, b]) install(w, process, THIS_RELEASE);
  assert.ok(w.runUntil(() => versions(w) === `${BEFORE},${BEFORE},0`, 20_000));
  assert.equal(ask(w, HOLD).kind, "accepted");
});

test("a witness that is too old is refused by name, and its vote elects nobody", () => {
  const [w, a, b, c] = oldCluster(9);
  const warnings = warningsIn(w);
  w.crash(b);
  install(w, a, THIS_RELEASE);
  w.run(20_000);
  assert.deepEqual([a.witness?.context.role.leader, c.witness?.context.role.leader], [null, null]);
  assert.equal(versions(w), "11,0,11");
  assert.match(warnings(), /w-a: w-c runs a release older than \d/);
  assert.match(warnings(), /w-c: w-a refuses messages from this witness: w-c runs a release older than/);
});

test("a witness that is upgraded alone leaves an older majority working, and says why it is out of date", () => {
  const [w, a] = oldCluster(10);
  install(w, a, THIS_RELEASE);
  w.run(20_000);
  assert.equal(ask(w, HOLD).kind, "accepted");
  assert.match(JSON.stringify(a.witness?.status()), /the leader w-[bc] runs a release older than/);
});
