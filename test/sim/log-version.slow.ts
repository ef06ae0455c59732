/** Log versions in long simulated runs: configurations and empty disks that wait for an upgrade. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RELEASE_BEFORE } from "../../sim/faults/releases.js";
import type { Process } from "../../sim/world.js";
import { witnessId } from "../../src/core/base/ids.js";
import { THIS_RELEASE } from "../../src/core/model/log/log-version.js";
import { ask, begun, install, TOO_OLD, WITH_HOLDS } from "./log-version-fixture.js";
import { twoSites } from "./two-sites.js";

test("an empty disk with a release that is too old is told what to do, takes nothing, and joins with the newer one", () => {
  const w = begun(4, []);
  w.run(5000);
  const c = w.process("w-c");
  w.crash(c);
  w.wipe(c);
  w.run(5000);
  const replace = { successor: null, site: null, peers: [], admin: null, dns: null, force: true, by: "ann" };
  const answer = ask(w, { kind: "member_replace", witness: witnessId("w-c"), ...replace });
  assert.equal(answer.kind, "accepted", JSON.stringify(answer));
  const told: string[] = [];
  w.watch({
    onEffect: ({ id }, effect) => {
      if (id === "w-c" && effect.kind === "publish" && effect.event.kind === "warning")
        told.push(`${effect.event.code}: ${effect.event.message}`);
    },
  });
  c.release = TOO_OLD;
  w.start(c);
  w.run(20_000);
  assert.match(told.join("\n"), /no_member: w-. refuses messages from .*w-c runs a release older than/);
  assert.equal(c.witness?.state.appliedIndex, 0);
  install(w, c, THIS_RELEASE);
  assert.ok(
    w.runUntil(
      () => c.witness?.state.members.some(({ node, role }) => node === 4 && role === "voter") ?? false,
      30_000,
    ),
  );
});

test("a configuration waits for the witnesses that could not read it, and a warning names them", () => {
  const document = { ...twoSites(), leaders: [witnessId("w-a")], version: 2 };
  const w = begun(6, [WITH_HOLDS, WITH_HOLDS, RELEASE_BEFORE]);
  const told: string[] = [];
  w.watch({
    onEffect: (_, effect) => {
      if (effect.kind === "publish" && effect.event.kind === "warning") told.push(effect.event.message);
    },
  });
  const inForce = (): boolean => w.processes.every(({ witness }) => witness?.state.config?.version === 2);
  const [a, b, c] = w.processes as [Process, Process, Process];
  // The last one gets the configuration with its release: the older one would not start with it.
  for (const process of [a, b]) process.config = document;
  for (const process of [a, b, c]) {
    install(w, process, process.release);
    w.run(5000);
  }
  w.runUntil(() => told.some((line) => line.includes("is not taken")), 60_000);
  assert.match(
    told.join("\n"),
    /configuration .* is not used: .*an older release runs at w-c: upgrade it there/,
  );
  assert.equal(inForce(), false);
  c.config = document;
  install(w, c, WITH_HOLDS);
  assert.ok(w.runUntil(inForce, 20_000));
});
