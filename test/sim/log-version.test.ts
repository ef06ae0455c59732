/**
 * Witnesses of different releases in one cluster: the log version advances when every member can read it, and a witness
 * that cannot is told so and keeps its data.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Process, World } from "../../sim/world.js";
import { witnessId } from "../../src/core/base/ids.js";
import { LOG_VERSION, THIS_RELEASE } from "../../src/core/model/log/log-version.js";
import { ask, begun, COMING, FIRST, install } from "./log-version-fixture.js";
import { twoSites } from "./two-sites.js";

/** The log versions of three witnesses that are all on this release, and all on the next one. */
const [NEWEST, NEXT] = [LOG_VERSION, LOG_VERSION + 1].map((version) => [version, version, version].join());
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
  const w = begun(2, [FIRST, FIRST, FIRST]);
  const [a, b, c] = w.processes as [Process, Process, Process];
  install(w, a, THIS_RELEASE);
  install(w, b, THIS_RELEASE);
  w.run(20_000);
  assert.equal(versions(w), "0,0,0");
  install(w, a, FIRST);
  w.run(20_000);
  install(w, a, THIS_RELEASE);
  w.run(1000);
  // Nobody knows with which release the last one will come back.
  w.crash(c);
  w.run(20_000);
  assert.equal(versions(w), "0,0,0");
  assert.deepEqual(holdsUp(w), ["w-c not_heard"]);
  w.start(c);
  w.run(20_000);
  assert.equal(versions(w), "0,0,0");
  if (c.witness?.leaderContactAgeMs(1e15) !== 0) assert.deepEqual(holdsUp(w), ["w-c older_release"]);
  install(w, c, THIS_RELEASE);
  assert.ok(w.runUntil(() => versions(w) === NEWEST, 20_000));
  assert.deepEqual(holdsUp(w), []);
});

test("a witness that goes back after the upgrade stops at the entry that it cannot read, and goes on with the newer release", () => {
  const w = begun(3, []);
  assert.ok(w.runUntil(() => versions(w) === NEWEST, 5000));
  const c = w.processes.find(({ witness }) => witness?.leaderContactAgeMs(1e15) !== 0);
  assert.ok(c !== undefined);
  const goBack = (): void => {
    install(w, c, FIRST);
    w.run(5000);
  };
  assert.throws(goBack, /command upgrade is of a newer release: install that one here too/);
  w.crash(c);
  c.release = THIS_RELEASE;
  w.start(c);
  assert.ok(w.runUntil(() => versions(w) === NEWEST, 20_000));
});

test("what not every member can read is refused with the names of those that cannot, and taken once all can", () => {
  const w = begun(5, [COMING, COMING, THIS_RELEASE]);
  const c = w.process("w-c");
  w.run(5000);
  assert.equal(versions(w), NEWEST);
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
  c.release = COMING;
  w.start(c);
  assert.ok(w.runUntil(() => versions(w) === NEXT, 20_000));
  assert.equal(ask(w, HOLD).kind, "accepted");
});

test("a new cluster may begin with a configuration that needs the newest log version", () => {
  const document = { ...twoSites(), leaders: [witnessId("w-a")] };
  const w = new World({ seed: 7, config: document, loss: 0.02, delayMs: [5, 15] });
  for (const process of w.processes) install(w, process, COMING);
  assert.ok(w.runUntil(() => w.processes.every(({ witness }) => witness?.state.config != null), 20_000));
  assert.equal(versions(w), NEXT);
});
