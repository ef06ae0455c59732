/**
 * A new leader shortens its wait by the time for which its voters have heard no leader (docs/internals/protocol.md,
 * F10).
 */
import assert from "node:assert/strict";
import { Violation } from "../../sim/violation.js";
import { leads, type Process } from "../../sim/world.js";
import { siteId } from "../../src/core/base/ids.js";
import { targetKey } from "../../src/core/model/config.js";
import type { PeerMessage } from "../../src/core/witness/contract.js";
import { Scene, scenario, withFailsafe, withLease } from "./failsafe-fixture.js";

/** Long enough for an election and a failover's decision. */
const LEASE_MS = 4000;

function stage(seed: number) {
  const scene = new Scene(seed, {}, (config) => withFailsafe("off")(withLease(LEASE_MS)(config))).begin();
  // The log comes to rest, so that a witness that misses the leader's messages can still be elected.
  scene.world.run(3 * LEASE_MS);
  const leader = scene.leader();
  const [near, far] = scene.world.processes.filter((one) => one !== leader) as [Process, Process];
  return { scene, leader, near, far };
}

/** Changes messages between witnesses as they arrive; null drops one. */
function tamper({ world }: Scene, change: (message: PeerMessage, from: string) => PeerMessage | null): void {
  const deliver = world.input.bind(world);
  world.input = (process, incarnation, input) => {
    if (input.kind !== "message") return deliver(process, incarnation, input);
    const message = change(input.message, input.from);
    if (message !== null) deliver(process, incarnation, { ...input, message });
  };
}

/** For longer than a lease, `far` hears nothing from the leader, which renews leases with the third witness. */
function leaveOut({ world }: Scene, leader: Process, far: Process): () => void {
  const lift = world.network.impose(leader.id, far.id, { cut: true });
  world.run(1.5 * LEASE_MS);
  return lift;
}

/** Site a keeps its gate open for the rest of its lease, but has to be left. */
function strand(scene: Scene): void {
  scene.host("a-1").kill();
  scene.world.outside.set(targetKey("shop", siteId("a"), "web"), "refused");
}

/** Returns the time from the election until site b serves. */
function failOverUnder(scene: Scene, successor: Process): number {
  tamper(scene, (message, from) =>
    message.kind === "raft" && message.message.type === "MsgPreVote" && from !== successor.id
      ? null
      : message,
  );
  scene.until(`${successor.id} leads`, () => leads(successor));
  const electedAtMs = scene.world.agenda.nowMs;
  scene.movesTo("b");
  return scene.world.agenda.nowMs - electedAtMs;
}

function withoutQuietTime(message: PeerMessage): PeerMessage {
  return message.kind === "raft" ? { kind: "raft", message: message.message } : message;
}

/** No leader is elected for two leases. */
function failOverLate({ scene, leader, near, far }: ReturnType<typeof stage>): number {
  strand(scene);
  scene.world.crash(leader);
  const heal = scene.cut(near.id, far.id);
  scene.world.run(2 * LEASE_MS);
  heal();
  return failOverUnder(scene, far);
}

scenario("a new leader does not wait again for a lease that ran out before its election", (seed) => {
  const tookMs = failOverLate(stage(seed));
  if (tookMs > LEASE_MS / 2) throw new Violation("Outage", `the failover took ${tookMs} ms`);
});

scenario("a vote without a quiet time shortens nothing", (seed) => {
  const cast = stage(seed);
  tamper(cast.scene, withoutQuietTime);
  assert.ok(failOverLate(cast) >= LEASE_MS);
});

for (const [name, successor, isUntimed] of [
  ["only its voter heard the last leader", "far", false],
  ["only its voter, which sends no quiet time, heard the last leader", "far", true],
  ["only the new leader heard the last one", "near", false],
] as const)
  scenario(`the fence waits when ${name}`, (seed) => {
    const cast = stage(seed);
    const { scene, leader, far } = cast;
    if (isUntimed) tamper(scene, withoutQuietTime);
    leaveOut(scene, leader, far);
    strand(scene);
    scene.world.crash(leader);
    failOverUnder(scene, cast[successor]);
  });

scenario("the fence waits when the last leader is elected again", (seed) => {
  const { scene, leader, near, far } = stage(seed);
  const heal = leaveOut(scene, leader, far);
  strand(scene);
  scene.world.crash(near);
  scene.until("the leader steps down", () => !leads(leader));
  heal();
  failOverUnder(scene, leader);
});

scenario("the fence waits when the witness that heard the last leader has restarted", (seed) => {
  const { scene, leader, near, far } = stage(seed);
  leaveOut(scene, leader, far);
  strand(scene);
  scene.world.crash(leader);
  scene.world.crash(near);
  scene.world.run(100);
  scene.world.start(near);
  failOverUnder(scene, near);
});

scenario("the fence waits for the slowest host when fast clocks have counted most of the wait", (seed) => {
  const { scene, leader, near, far } = stage(seed);
  const { world } = scene;
  const leaseMs = 4 * LEASE_MS;
  scene.apply(withLease(leaseMs));
  scene.host("a-1").clock.setRate(world.agenda.nowMs, 0.95);
  for (const { clock } of [near, far]) clock.setRate(world.agenda.nowMs, 1.05);
  world.run(1000);
  strand(scene);
  world.crash(leader);
  const heal = scene.cut(near.id, far.id);
  world.run(0.8 * leaseMs);
  heal();
  failOverUnder(scene, far);
});
