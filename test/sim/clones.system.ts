/** Who inherits the name of an agent that has a database: its rebooted machine, a clone, or a replacement. */
import assert from "node:assert/strict";
import type { Host } from "../../sim/hosts/host.js";
import { siteId } from "../../src/core/base/ids.js";
import type { AdminRequest } from "../../src/core/model/admin.js";
import { DataScene } from "./data-fixture.js";
import { LEASE_MS, Scene, scenario } from "./failsafe-fixture.js";
import { untilObstacle, untilReady } from "./machines-fixture.js";

function settled(seed: number): DataScene {
  return new DataScene(seed, "none").settlesAt("a");
}

/** Powers the agent's machine off, and boots a clone of it. */
function bootCloneFirst(scene: Scene, agent: string): { original: Host; clone: Host } {
  const original = scene.host(agent);
  original.powerOff();
  return { original, clone: scene.hosts.clone(original) };
}

function getsNothing({ world }: Scene, host: Host, forMs = 8 * LEASE_MS): void {
  assert.equal(
    world.runUntil(() => host.passes("shop"), forMs),
    false,
  );
}

function accept(site: string, acceptHost: string): AdminRequest {
  return { kind: "rejoin", group: "shop", site: siteId(site), acceptHost, by: "ann" };
}

function refusalOf(scene: Scene, request: AdminRequest): string {
  const answer = scene.ask(request);
  return answer.kind === "refused" ? answer.message : assert.fail(`it is ${answer.kind}`);
}

scenario("a clone that boots first gets no lease, and the original serves again when it boots", (seed) => {
  const scene = settled(seed);
  scene.hold();
  const { original, clone } = bootCloneFirst(scene, "a-1");
  getsNothing(scene, clone);
  assert.match(
    untilObstacle(scene, "agent_refused"),
    new RegExp(
      `may be a clone.*own machine \\(ip a-1, mac a-1\\).*--site a --accept-host ${clone.machine}\``,
    ),
  );
  original.start();
  scene.writesAt("a");
  assert.ok(original.passes("shop"));
  assert.match(
    untilObstacle(scene, "agent_twice"),
    new RegExp(`the one at ${clone.machine} gets no lease.*reboot it.*then accept it`),
  );
  clone.scrap();
  scene.resume();
  untilReady(scene);
});

scenario("the group fails over while a clone waits, and a resume does not accept the clone", (seed) => {
  const scene = settled(seed);
  scene.hold();
  const { clone } = bootCloneFirst(scene, "a-1");
  untilObstacle(scene, "agent_refused");
  scene.resume();
  scene.writesAt("b");
  getsNothing(scene, clone);
  assert.notEqual(scene.state.agentHosts?.["a-1"]?.host, clone.id);
});

scenario("a restored cluster still tells the clone from the machine that is off", (seed) => {
  const scene = settled(seed);
  const backup = scene.state;
  scene.hold();
  const { original, clone } = bootCloneFirst(scene, "a-1");
  scene.replaceCluster(backup);
  scene.resume();
  scene.hold();
  getsNothing(scene, clone);
  original.start();
  scene.until("the original serves", () => original.passes("shop"));
});

scenario(
  "one identifier is enough for a rebooted machine, also one that it got after its first boot",
  (seed) => {
    const scene = settled(seed);
    scene.hold();
    const host = scene.host("a-1");
    for (const ids of [
      ["ip a-1", "mac second"],
      ["ip third", "mac second"],
    ]) {
      host.powerOff();
      host.machineIds = ids;
      host.start();
      scene.untilOpen("a", 5 * LEASE_MS);
    }
    host.machineIds = ["ip fourth", "mac second"];
    scene.world.run(LEASE_MS);
    host.powerOff();
    host.machineIds = ["ip fourth"];
    host.start();
    scene.untilOpen("a", 5 * LEASE_MS);
  },
);

scenario("a primary that was moved to a new machine serves once a person accepts it", (seed) => {
  const scene = settled(seed);
  scene.hold();
  const host = scene.host("a-1");
  assert.match(refusalOf(scene, accept("a", host.machine)), /no new machine at site a is waiting/);
  host.powerOff();
  host.machineIds = ["ip new", "mac new"];
  host.start();
  // By then the lead has left the failed site, and the new leader has listened for a lease.
  getsNothing(scene, host, 12 * LEASE_MS);
  assert.match(refusalOf(scene, accept("a", "10.9.9.9")), /no machine at 10\.9\.9\.9 .* only the one at a-1/);
  assert.match(refusalOf(scene, accept("b", host.machine)), /no new machine at site b/);
  assert.match(refusalOf(scene, accept("z", host.machine)), /has no site z; there are: a, b/);
  const update = /If its address has changed, .*checks.*`hosts`.*`listen`.*access rules/;
  assert.match(untilObstacle(scene, "agent_refused"), update);
  scene.insist(accept("a", host.machine));
  scene.untilOpen("a", 5 * LEASE_MS);
  const line = scene.state.history.find(({ message }) =>
    /new machine \(ip new, mac new\).*ann/.test(message),
  );
  assert.match(line?.message ?? "", update);
  host.powerOff();
  scene.untilOpen("");
  host.start();
  scene.untilOpen("a", 5 * LEASE_MS);
});

scenario("no person can take the name from a machine that is reporting", (seed) => {
  const scene = settled(seed);
  const clone = scene.hosts.clone(scene.host("a-1"));
  for (let look = 0; look < 10; look++) {
    scene.world.run(LEASE_MS / 3);
    assert.match(refusalOf(scene, accept("a", clone.machine)), /no new machine/);
  }
  scene.serves("a");
});

scenario(
  "without a database, a clone that boots first keeps the name, and nobody is called a copy",
  (seed) => {
    const scene = new Scene(seed).begin();
    scene.hold();
    const { original, clone } = bootCloneFirst(scene, "a-1");
    scene.until("the clone serves", () => clone.passes("shop"));
    original.start();
    getsNothing(scene, original);
    assert.ok(clone.passes("shop"));
    const message = untilObstacle(scene, "agent_twice");
    assert.match(message, /Find out which is the clone/);
    assert.doesNotMatch(message, /copy|original|accept/);
  },
);

scenario("of two machines that boot together, the one that had the name gets it again", (seed) => {
  const scene = new Scene(seed).begin();
  scene.hold();
  const { original, clone } = bootCloneFirst(scene, "a-1");
  scene.world.run(LEASE_MS / 4);
  original.start();
  getsNothing(scene, clone);
  assert.ok(original.passes("shop"));
});
