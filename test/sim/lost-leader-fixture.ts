/** Loses the leader together with the standby's agent, so that only a new leader can keep the primary serving. */
import assert from "node:assert/strict";
import { watchElections } from "../../sim/checks/elections.js";
import { watchOnePrimary } from "../../sim/checks/one-primary.js";
import { Dice } from "../../sim/dice.js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { Hosts } from "../../sim/hosts/hosts.js";
import { leads, World } from "../../sim/world.js";
import { witnessId } from "../../src/core/base/ids.js";
import { PROFILES } from "../../src/schema/defaults.js";

export interface Loss {
  readonly seed: number;
  readonly profile: keyof typeof PROFILES;
  /** The preferred leaders. If only the lost one is preferred, the other two draw the longest timeouts. */
  readonly leaders?: readonly string[];
  /** The preferred survivor has missed the last entry, so only the other one can win. */
  readonly isBehind?: boolean;
}

/** How long the election took, and whether the primary's gate shut. */
export function loseLeader({ seed, profile, leaders, isBehind = false }: Loss) {
  const { timings } = PROFILES[profile];
  const shape = { ...SMALL_CLUSTER, agents: 1, tickMs: timings.tickMs };
  const config = { ...documentOf(shape), timings, ...(leaders && { leaders: leaders.map(witnessId) }) };
  const world = new World({ seed, config, loss: 0, delayMs: [15, 15] });
  // One late vote costs a second election, which may outlast a lease of the profile `fast`.
  world.network.strayShare = 0;
  const hosts = new Hosts(world);
  watchElections(world);
  watchOnePrimary(world, hosts);
  const serves = (): boolean => hosts.open("shop").join() === "a";
  assert.ok(world.runUntil(serves, 60_000));
  const lost = world.process("w-b");
  if (!leads(lost)) world.request(lost, { kind: "transfer", to: lost.id }, () => undefined);
  assert.ok(world.runUntil(() => leads(lost), 10_000));
  world.run(timings.electionMinMs + new Dice(seed, "loss").between(0, timings.electionMinMs));
  assert.ok(leads(lost) && serves());
  if (isBehind) {
    world.network.impose(lost.id, "w-c", { cut: true });
    world.request(lost, { kind: "hold", group: "shop", by: "test", reason: "" }, () => undefined);
    world.run(timings.heartbeatMs);
  }
  world.crash(lost);
  for (const host of hosts.all) if (host.site === "b") host.kill();
  const lostAtMs = world.agenda.nowMs;
  let hasShut = false;
  const look = (): void => {
    hasShut ||= !serves();
    world.agenda.in(5, look);
  };
  look();
  assert.ok(world.runUntil(() => world.processes.some(leads), 60_000));
  const electionMs = world.agenda.nowMs - lostAtMs;
  world.run(timings.electionMaxMs);
  return { electionMs, hasShut };
}
