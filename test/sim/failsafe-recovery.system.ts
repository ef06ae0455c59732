/**
 * Agents may be serving on a failsafe membership that the witnesses know nothing of: that of a cluster which was
 * restored or re-created (rule F9 of docs/internals/protocol.md), or that of a group under its former name.
 */

import assert from "node:assert/strict";
import type { ClusterShape } from "../../sim/document.js";
import { Violation } from "../../sim/violation.js";
import { hasUnknownFailsafe } from "../../src/core/model/agents/failsafe.js";
import type { State } from "../../src/core/model/state.js";
import {
  type Edit,
  LEASE_MS,
  Scene,
  scenario,
  withFailsafe,
  withGroups,
  withLease,
} from "./failsafe-fixture.js";

/** A cluster that got its first failsafe membership after the backup was taken. */
function backedUp(
  seed: number,
  shape: Partial<ClusterShape> = {},
  first?: Edit,
): { scene: Scene; backup: State } {
  const scene = new Scene(seed, { ...shape, failsafe: "off" }, first).begin();
  const backup = scene.state;
  scene.apply(withFailsafe(shape.failsafe ?? "standbys"));
  scene.serves("a", LEASE_MS);
  return { scene, backup };
}

/** Agents ignore a cluster whose log is shorter than one that they have heard of. */
function growLog(scene: Scene, index: number): void {
  while (scene.state.appliedIndex <= index) scene.hold();
}

function onlyGroups(scene: Scene, ...ids: string[]): Edit {
  return (config) => ({ ...config, groups: scene.whole.groups.filter(({ id }) => ids.includes(id)) });
}

scenario("F9: a restored cluster resumes its primary, with a new failsafe membership", (seed) => {
  const scene = new Scene(seed).begin();
  scene.replaceCluster(scene.state);
  scene.untilOpen("");
  scene.resume();
  scene.untilOpen("a");
  scene.untilPanel(["b-1"]);
  scene.stopWitnesses();
  scene.serves("a");
});

scenario("F9: a restored cluster waits for all sites but one", (seed) => {
  const { scene, backup } = backedUp(seed, { sites: 3 });
  scene.host("c-1").powerOff();
  scene.untilPanel(["b-1"]);
  scene.apart("a-1");
  const hear = scene.deaf("b-1");
  scene.replaceCluster(backup);
  scene.host("c-1").start();
  scene.switchover("c", { primaryDown: true });
  scene.serves("a");
  hear();
  scene.movesTo("c");
});

scenario("F9: a restored cluster does not trust the release of the site that its backup names", (seed) => {
  const { scene, backup } = backedUp(seed, { sites: 3 });
  scene.switchover("b");
  scene.movesTo("b");
  scene.host("a-1").powerOff();
  scene.untilPanel(["c-1"]);
  scene.apart("b-1");
  const hear = scene.deaf("c-1");
  scene.replaceCluster(backup);
  scene.host("a-1").start();
  scene.switchover("c");
  scene.serves("b");
  hear();
  scene.movesTo("c");
});

scenario("F9: a restored cluster gives its ticket's site no lease while another site may serve", (seed) => {
  const { scene, backup } = backedUp(seed, { sites: 3 });
  scene.switchover("b");
  scene.movesTo("b");
  scene.host("a-1").powerOff();
  scene.untilPanel(["c-1"]);
  scene.apart("b-1");
  const heal = scene.apart("c-1");
  scene.replaceCluster(backup);
  scene.host("a-1").start();
  scene.resume();
  scene.serves("b");
  heal();
  scene.untilOpen("a");
});

scenario("F9: a restored cluster waits for the longer lease of its backup", (seed) => {
  const { scene, backup } = backedUp(seed, {}, withLease(4 * LEASE_MS));
  scene.apart("a-1");
  const hear = scene.deaf("b-1");
  scene.replaceCluster(backup, withLease(LEASE_MS));
  scene.switchover("b", { primaryDown: true });
  scene.serves("a", 4 * LEASE_MS);
  hear();
  scene.movesTo("b");
});

for (const diskMs of [2, 170])
  scenario(
    `F9: a restored cluster keeps to the \`always\` of its file, with disks that take ${diskMs} ms`,
    (seed) => {
      const { scene, backup } = backedUp(seed, { failsafe: "always" });
      scene.apart("a-1");
      scene.world.diskMs = [diskMs, diskMs];
      scene.replaceCluster(backup);
      scene.resume();
      scene.serves("a", 5 * LEASE_MS);
      scene.host("a-1").powerOff();
      scene.switchover("b", { primaryOff: true });
      scene.movesTo("b");
    },
  );

scenario(
  "F9: a member that was just powered off does not end the lease that its last promise gave",
  (seed) => {
    const { scene, backup } = backedUp(seed, { sites: 3 });
    scene.host("c-1").powerOff();
    scene.untilPanel(["b-1"]);
    const hear = scene.deaf("a-1");
    scene.apart("b-1");
    scene.replaceCluster(backup);
    scene.host("c-1").start();
    scene.switchover("c");
    scene.serves("a");
    scene.host("b-1").powerOff();
    scene.switchover("c", { primaryOff: true });
    scene.untilOpen("");
    hear();
    scene.movesTo("c");
  },
);

scenario("F9: an agent that no longer has the group does not block a restored cluster", (seed) => {
  const { scene, backup } = backedUp(seed);
  scene.apart("a-1");
  const hear = scene.deaf("b-1");
  scene.replaceCluster(backup);
  scene.switchover("b", { primaryDown: true });
  scene.serves("a");
  scene.host("b-1").groups = [];
  scene.crash("b-1");
  hear();
  scene.until("the fence ends", () => scene.group()?.ticket.site === "b");
});

/** Site a goes on serving for an earlier cluster. No switch to b would begin (M5), but a fence would also wait. */
function servesUnfenced(scene: Scene, forMs?: number): void {
  scene.serves("a", forMs);
  if (!hasUnknownFailsafe(scene.group() ?? assert.fail()))
    throw new Violation("S1 OnePrimary", "a fence would not wait for a");
}

scenario(
  "F9: a backup that is restored twice waits for the failsafe membership of the cluster in between",
  (seed) => {
    const { scene, backup } = backedUp(seed);
    scene.replaceCluster(backup);
    scene.resume();
    scene.untilPanel(["b-1"]);
    const { appliedIndex } = scene.state;
    scene.apart("a-1");
    scene.replaceCluster(backup);
    growLog(scene, appliedIndex);
    servesUnfenced(scene);
    scene.crash("b-1");
    scene.switchover("b", { primaryDown: true });
    scene.movesTo("b");
  },
);

scenario("F9: a newer backup replaces a restored cluster whose log has grown longer", (seed) => {
  const { scene, backup } = backedUp(seed);
  for (const site of ["b", "a"]) {
    scene.switchover(site);
    scene.movesTo(site);
  }
  const newer = scene.state;
  scene.replaceCluster(backup);
  growLog(scene, scene.state.appliedIndex + newer.appliedIndex);
  scene.resume();
  scene.untilPanel(["b-1"]);
  const { appliedIndex } = scene.state;
  scene.apart("a-1");
  scene.replaceCluster(newer);
  growLog(scene, appliedIndex);
  scene.switchover("b", { primaryDown: true });
  scene.movesTo("b");
});

scenario(
  "F9: after two restores, a member gives no promise under a failsafe membership that it had never heard of",
  (seed) => {
    const { scene, backup } = backedUp(seed);
    growLog(scene, backup.appliedIndex + 40);
    const newer = scene.state;
    scene.replaceCluster(backup);
    scene.world.run(2 * LEASE_MS);
    const hear = scene.deaf("b-1");
    const reach = scene.drop(["ask"], "b-1");
    scene.resume();
    scene.untilOpen("a");
    scene.serves("a", LEASE_MS);
    scene.apart("a-1");
    scene.replaceCluster(newer);
    hear();
    scene.switchover("b", { primaryDown: true });
    scene.movesTo("b");
    reach();
    scene.serves("b");
  },
);

scenario(
  "F9: a re-created cluster waits until the agents left from the earlier one are restarted",
  (seed) => {
    const scene = new Scene(seed).begin();
    scene.apart("a-1");
    scene.replaceCluster(null);
    servesUnfenced(scene, 5 * LEASE_MS);
    scene.reload("b-1");
    servesUnfenced(scene);
    scene.crash("b-1");
    scene.switchover("b");
    scene.movesTo("b");
  },
);

scenario("a renamed group waits until the failsafe membership of its former name has ended", (seed) => {
  const scene = new Scene(seed, { sites: 3, groups: 2 }, (config) => ({
    ...config,
    groups: config.groups.slice(0, 1),
  })).begin();
  const { hosts } = scene;
  const { onChange } = hosts;
  hosts.onChange = (host, effect) => {
    onChange(host, effect);
    const open = new Set([...hosts.open("shop"), ...hosts.open("mail")]);
    if (open.size > 1) throw new Violation("S1 OnePrimary", `the group is served at ${[...open]}`);
  };
  scene.host("c-1").powerOff();
  scene.untilPanel(["b-1"]);
  scene.apart("a-1");
  const hear = scene.deaf("b-1");
  scene.apply(onlyGroups(scene));
  scene.serves("a", 2 * LEASE_MS);
  scene.host("c-1").start();
  scene.apply((config) =>
    withGroups((group) => ({ ...group, mode: "hold" }))(onlyGroups(scene, "mail")(config)),
  );
  scene.switchover("c", { group: "mail" });
  scene.serves("a", 5 * LEASE_MS);
  hear();
  scene.movesTo("c", "mail");
});

scenario("a group that is removed and comes back still waits for its former failsafe membership", (seed) => {
  const scene = new Scene(seed).begin();
  scene.deaf("a-1");
  const hear = scene.deaf("b-1");
  scene.apply(onlyGroups(scene));
  assert.equal(scene.group(), undefined);
  scene.apply(onlyGroups(scene, "shop"));
  // Its gate may have been removed meanwhile, so nothing moves until the agent has reported again.
  scene.until("the agent is known to hold the gate", () => scene.group()?.ticket.ungated === undefined);
  scene.apart("a-1");
  scene.untilFence();
  scene.serves("a");
  hear();
  scene.movesTo("b");
});
