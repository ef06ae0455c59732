/**
 * Slowly acquired leases, in the simulator: over slow links, where the site still serves, and on a host whose gate is
 * too slow to serve at all, so that the group moves to a site that can.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { watchOnePrimary } from "../../sim/checks/one-primary.js";
import { Clients } from "../../sim/clients.js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { Hosts } from "../../sim/hosts/hosts.js";
import { leads, World } from "../../sim/world.js";
import type { ClusterConfig } from "../../src/core/model/config.js";
import { PROFILES } from "../../src/schema/defaults.js";

/** A world with the default timings of a profile, in which site a serves. */
function served(profile: ClusterConfig["timings"]["profile"], agents = 1) {
  const { timings } = PROFILES[profile];
  const config = { ...documentOf({ ...SMALL_CLUSTER, agents }), timings };
  const world = new World({ seed: 3, config, loss: 0, delayMs: [1, 2] });
  const hosts = new Hosts(world);
  watchOnePrimary(world, hosts);
  const serving = (): string => hosts.open("shop").join();
  assert.ok(
    world.runUntil(() => serving() === "a", 30_000),
    "a never served",
  );
  world.run(10_000);
  return { world, hosts, serving };
}

/** The total time without a serving site during `forMs` of virtual time. Unit: ms. */
function shutMs(world: World, serving: () => string, forMs: number): number {
  let shut = 0;
  for (let ms = 0; ms < forMs; ms += 5) {
    world.run(5);
    if (serving() === "") shut += 5;
  }
  return shut;
}

for (const agents of [1, 2])
  test(`with 300 ms each way between all places a site serves without a gap, agents: ${agents}`, () => {
    const { world, serving } = served("wan", agents);
    // No probe waits this long for an answer.
    new Clients(world).ask({ wish: "hold", group: "shop", at: "w-a", patient: true });
    world.run(2000);
    world.network.delayMs = [300, 300];
    assert.equal(shutMs(world, serving, 60_000), 0);
  });

/** Runs for `forMs`, and returns the sites that served, in order, and what moved the group. */
function watchMoves(world: World, serving: () => string, forMs: number) {
  const sites: string[] = [serving()];
  const reasons: string[] = [];
  world.watch({
    onEffect: ({ id }, effect) => {
      if (id !== "w-c" || effect.kind !== "publish" || effect.event.kind !== "audit") return;
      const { kind, message } = effect.event.record;
      if (kind === "decision") reasons.push(message);
    },
  });
  for (let ms = 0; ms < forMs; ms += 5) {
    world.run(5);
    if (serving() !== sites.at(-1)) sites.push(serving());
  }
  return { sites, reasons };
}

for (const profile of ["fast", "wan"] as const)
  test(`a host whose gate opens too slowly to serve is left for a site that can, profile: ${profile}`, () => {
    const { world, hosts, serving } = served(profile);
    hosts.host("a-1").tools = "too slow";
    const { sites, reasons } = watchMoves(world, serving, 15_000);
    // The agent may find its gate open when it considers the lease expired, and closes it.
    assert.deepEqual([...new Set(sites)], ["a", "", "b"]);
    assert.equal(sites.at(-1), "b");
    assert.match(reasons.join("; "), /^[^;]*failover[^;]* to b/);
    const { evidence = [] } = world.processes[0]?.witness?.state.groups["shop"]?.plan ?? {};
    assert.match(
      evidence.join("\n"),
      /agent a-1 is reporting, but lets no traffic in although its site is primary/,
    );
  });

test("between two sites that are both too slow to serve the group does not go back and forth", () => {
  const { world, hosts, serving } = served("fast");
  for (const host of hosts.all) host.tools = "too slow";
  const { reasons } = watchMoves(world, serving, 300_000);
  assert.ok(reasons.length <= 3, reasons.join("; "));
});

test("while nobody could be renewed no site is left for it, nor when everybody comes back", () => {
  const { world, hosts, serving } = served("fast");
  for (const stops of ["witnesses", "agents", "leader"]) {
    if (stops === "witnesses") for (const process of world.processes) world.crash(process);
    if (stops === "agents") for (const host of hosts.all) host.kill();
    if (stops === "leader") for (const process of world.processes.filter(leads)) world.crash(process);
    world.run(stops === "agents" ? 900 : 10_000);
    for (const process of world.processes) world.start(process);
    for (const host of hosts.all) host.start();
    const { reasons } = watchMoves(world, serving, 10_000);
    assert.deepEqual(reasons, [], stops);
    assert.equal(serving(), "a", stops);
  }
});
