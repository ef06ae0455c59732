/**
 * A failover from a primary that is serving on promises: its gate is shut before the fence finishes, and the fence does
 * finish. The rules F1 to F8 are those of docs/internals/protocol.md.
 */
import assert from "node:assert/strict";
import type { Packet } from "../../sim/hosts/hosts.js";
import { Agent } from "../../src/core/agent/agent.js";
import type { AgentInput } from "../../src/core/agent/contract.js";
import { siteId } from "../../src/core/base/ids.js";
import { PRIMARY_SILENT } from "../../src/core/model/agents/failsafe.js";
import { targetKey } from "../../src/core/model/config.js";
import {
  LEASE_MS,
  Scene,
  scenario,
  withFailsafe,
  withGroups,
  withLease,
  withoutAgent,
} from "./failsafe-fixture.js";

/** Site a goes on serving on the promises of b-1, which does not hear of the fence. Returns what lets it hear. */
function blockFence(scene: Scene): () => void {
  const hear = scene.deaf("b-1");
  scene.apart("a-1");
  scene.untilFence();
  scene.serves("a");
  return hear;
}

function failService(scene: Scene): void {
  scene.world.outside.set(targetKey("shop", siteId("a"), "web"), "refused");
}

/** From now on, keeps copies of those packets; the returned function starts delivering them again and again. */
function record(scene: Scene, kind: Packet["kind"]): () => void {
  const copies: (() => void)[] = [];
  const end = scene.intercept((packet, deliver) => {
    if (packet.kind === kind && packet.agent === "a-1") copies.push(deliver);
    return false;
  });
  const replay = (): void => {
    end();
    for (const deliver of copies) deliver();
    scene.world.agenda.in(LEASE_MS / 5, replay);
  };
  return replay;
}

/**
 * Runs until b-1 has reported the fence's membership version; then it can reach only site a. Returns a function that
 * ends the cut.
 */
function loseMemberAfterFloor(scene: Scene): () => void {
  scene.apart("a-1");
  scene.untilFence();
  scene.world.run(50);
  return scene.apart("b-1");
}

function finishFence(scene: Scene, heal: () => void): void {
  scene.until("the fence finishes", () => !scene.isFencing);
  heal();
  scene.movesTo("b");
}

scenario("F1: without a failsafe membership, a primary that is cut off stops", (seed) => {
  const scene = new Scene(seed, { failsafe: "off" }).begin();
  scene.apart("a-1");
  scene.movesTo("b");
});

scenario(
  "F1: a fence waits for a failsafe membership that was replaced without the agents' knowledge",
  (seed) => {
    const scene = new Scene(seed).begin();
    const hear = scene.deaf("b-1");
    scene.apart("a-1");
    scene.apply(withFailsafe("off"));
    scene.untilPanel(null);
    scene.untilFence();
    scene.serves("a");
    hear();
    scene.movesTo("b");
  },
);

scenario("F1: a site that regains its ticket keeps its former failsafe memberships", (seed) => {
  // The rollback fails soon, because a-1 never hears of it.
  const route = { deadlineMs: LEASE_MS, retry: { limit: 1, backoffMs: 0, backoffMaxMs: 0 }, onFailure: null };
  const scene = new Scene(
    seed,
    {},
    withGroups((group) => ({ ...group, steps: { route } })),
  ).begin();
  scene.deaf("a-1");
  scene.switchover("b");
  scene.untilFence();
  const hear = scene.deaf("b-1");
  scene.insist({ kind: "abort", group: "shop", by: "ann", reason: "" });
  scene.until("site a has the ticket again", () => scene.group()?.ticket.status === "held");
  // Only a move from a site that is down does not wait for b-1 to hear of it.
  failService(scene);
  scene.world.run(LEASE_MS);
  scene.switchover("b");
  scene.untilFence();
  scene.serves("a");
  hear();
  scene.movesTo("b");
});

scenario("F2: a new process with a blank disk opens nothing on the word of a deposed leader", (seed) => {
  const scene = new Scene(seed, { failsafe: "always" }).begin();
  const { world } = scene;
  const deposed = scene.leader();
  const others = world.processes.filter((one) => one !== deposed).map(({ id }) => id);
  scene.cut(deposed.id, ...others);
  world.pause(deposed);
  deposed.clock.fallAsleep(world.agenda.nowMs, false);
  scene.switchover("b");
  scene.movesTo("b");
  const heal = scene.cut("site a", ...others);
  scene.host("a-1").kill();
  scene.host("a-1").memory = {};
  scene.host("a-1").start();
  deposed.clock.wake(world.agenda.nowMs);
  world.resume(deposed);
  scene.until("a-1 believes the deposed leader", () => scene.host("a-1").memory["shop"]?.own === 1);
  scene.serves("b");
  heal();
  scene.serves("b", LEASE_MS);
});

scenario("F2: a successor keeps to the lease of the cluster, which is shorter than the default", (seed) => {
  const scene = new Scene(seed).begin();
  const hear = blockFence(scene);
  scene.reload("a-1");
  scene.serves("a", LEASE_MS);
  hear();
  scene.movesTo("b");
});

scenario(
  "F3: one member that has heard of the fence stops the primary, whatever the others promise",
  (seed) => {
    const scene = new Scene(seed, { sites: 3 }).begin();
    scene.apart("a-1", "c-1");
    scene.movesTo("b");
  },
);

scenario(
  "F3: late promises for earlier requests open nothing, not even at a successor that reuses their numbers",
  (seed) => {
    const scene = new Scene(seed).begin();
    const replay = record(scene, "promise");
    scene.serves("a", 4 * LEASE_MS);
    scene.reload("a-1");
    scene.serves("a", LEASE_MS / 2);
    replay();
    scene.apart("a-1");
    scene.movesTo("b");
  },
);

scenario(
  "F3: a member that crashes after hearing of the fence promises nothing, despite an earlier handover state",
  (seed) => {
    const scene = new Scene(seed).begin();
    scene.reload("b-1");
    scene.serves("a", LEASE_MS);
    const heal = loseMemberAfterFloor(scene);
    scene.crash("b-1");
    finishFence(scene, heal);
  },
);

scenario("F3: a member that drops a group and takes it up again promises nothing for it", (seed) => {
  const scene = new Scene(seed, { groups: 2 }).begin();
  const heal = loseMemberAfterFloor(scene);
  for (const groups of [["mail"], ["mail", "shop"]]) {
    scene.host("b-1").groups = groups;
    scene.reload("b-1");
  }
  finishFence(scene, heal);
});

scenario("F4: a late reply does not give a holder its former failsafe membership back", (seed) => {
  const scene = new Scene(seed, { failsafe: "always" }).begin();
  const replay = record(scene, "reply");
  scene.serves("a", LEASE_MS / 4);
  replay();
  scene.apply(withFailsafe("off"));
  scene.serves("a", 2 * LEASE_MS);
  scene.apart("a-1");
  scene.movesTo("b");
});

scenario("F5: a member that has just crashed has been quiet only since its start", (seed) => {
  const scene = new Scene(seed).begin();
  const hear = blockFence(scene);
  scene.crash("b-1");
  hear();
  scene.movesTo("b");
});

scenario(
  "F5: a holder that cannot shut its gate ends the failsafe membership only a lease after its last promise",
  (seed) => {
    const scene = new Scene(seed).begin();
    const hear = scene.deaf("b-1");
    const heal = scene.apart("a-1");
    scene.untilFence();
    scene.serves("a");
    scene.host("a-1").tools = "fail";
    // Otherwise the failover is called off.
    scene.world.outside.set("shop/a/web", "refused");
    heal();
    finishFence(scene, hear);
  },
);

scenario("F6: a fence waits until a member has heard of it, and has been quiet for a lease", (seed) => {
  const scene = new Scene(seed).begin();
  const hear = blockFence(scene);
  assert.equal(scene.group()?.notedCode, PRIMARY_SILENT);
  hear();
  scene.movesTo("b", "shop", 2 * LEASE_MS);
});

scenario("F6: the wait allows for a slow clock at the holder and fast ones elsewhere", (seed) => {
  const scene = new Scene(seed, {}, withLease(5 * LEASE_MS)).begin();
  const { nowMs } = scene.world.agenda;
  scene.host("a-1").clock.setRate(nowMs, 0.95);
  for (const { clock } of [scene.host("b-1"), ...scene.world.processes]) clock.setRate(nowMs, 1.05);
  blockFence(scene)();
  scene.movesTo("b");
});

scenario("F6: the wait is for the longest lease that the ticket has had", (seed) => {
  const scene = new Scene(seed, {}, withLease(3 * LEASE_MS)).begin();
  const hear = blockFence(scene);
  scene.apply(withLease(LEASE_MS));
  hear();
  scene.movesTo("b");
});

scenario("F6: an agent outside the failsafe membership cannot end it", (seed) => {
  const scene = new Scene(seed, { sites: 3 }).begin();
  scene.host("c-1").powerOff();
  scene.untilPanel(["b-1"]);
  const hear = blockFence(scene);
  scene.host("c-1").start();
  scene.serves("a");
  hear();
  scene.movesTo("b");
});

for (const isListed of [true, false])
  scenario(
    `F6: one holder of two cannot end the failsafe membership, if the other is ${isListed ? "silent" : "removed"}`,
    (seed) => {
      const scene = new Scene(seed, { agents: 2 }).begin();
      const hear = scene.deaf("b-1", "b-2");
      scene.apart("a-2");
      // Otherwise a-1 would tell the members about the failsafe membership that replaces a-2's (M3).
      const tell = scene.deaf("a-1");
      if (!isListed) scene.apply(withoutAgent("a-2"));
      failService(scene);
      scene.untilFence();
      tell();
      scene.serves("a");
      hear();
      scene.movesTo("b");
    },
  );

scenario("F6: a member that no configuration lists any more still ends its failsafe membership", (seed) => {
  const scene = new Scene(seed, { agents: 2 }, (config) =>
    withoutAgent("a-2")(withoutAgent("b-2")(config)),
  ).begin();
  const hear = blockFence(scene);
  scene.apply(() => withoutAgent("a-2")(withoutAgent("b-1")(scene.whole)));
  scene.serves("a");
  scene.host("b-1").groups = [];
  scene.reload("b-1");
  hear();
  scene.movesTo("b");
});

scenario(
  "F6: a fence by command also waits for the failsafe membership, after the configuration has dropped its agents",
  (seed) => {
    const scene = new Scene(seed).begin();
    const hear = scene.deaf("b-1");
    scene.apart("a-1");
    const hook = { command: ["/bin/true"], timeoutMs: 1000 };
    scene.apply(withGroups((group) => ({ ...group, fence: { kind: "exec", hook } })));
    failService(scene);
    scene.untilFence();
    scene.serves("a");
    hear();
    scene.until("site b gets the ticket", () => scene.group()?.ticket.site === "b");
  },
);

scenario(
  "F6: a holder whose requests arrive, and who hears nothing, delays a failover by a lease at most",
  (seed) => {
    const scene = new Scene(seed).begin();
    scene.drop(["report", "reply", "promise"], "a-1");
    scene.untilFence();
    scene.movesTo("b", "shop", 1.75 * LEASE_MS);
  },
);

scenario("F7: a member's successor remembers the membership version", (seed) => {
  const scene = new Scene(seed).begin();
  const heal = loseMemberAfterFloor(scene);
  scene.reload("b-1");
  finishFence(scene, heal);
});

scenario("F7: a new process releases only after shutting the gate that it adopted", (seed) => {
  const scene = new Scene(seed).begin();
  const holder = scene.host("a-1");
  const heal = scene.apart("a-1");
  scene.switchover("b");
  scene.untilFence();
  scene.crash("a-1");
  holder.tools = "too slow";
  heal();
  scene.movesTo("b");
});

scenario("F7: what a killed process had ordered does not open its successor's slot", (seed) => {
  const scene = new Scene(seed).begin();
  let isOpening = false;
  scene.hosts.onStep = ({ agent }, _, effects) => {
    isOpening = agent === "a-1" && effects.some((effect) => effect.kind === "open" && effect.slot === 0);
  };
  scene.until("a-1 orders a door to be opened", () => isOpening);
  scene.crash("a-1");
  // The successor learns that it holds the ticket, and then arms a slot again and again in vain.
  let isArming = false;
  scene.hosts.onStep = ({ agent }, _, effects) => {
    isArming = agent === "a-1" && effects.some(({ kind }) => kind === "arm");
  };
  scene.until("the successor arms a door", () => isArming);
  scene.apart("a-1");
  scene.movesTo("b");
  scene.serves("b");
});

scenario("F7: a handover without a successor ends in a failover", (seed) => {
  const scene = new Scene(seed).begin();
  scene.host("a-1").handOver();
  scene.movesTo("b");
});

scenario("F8: with `always`, a dead service fails over by itself", (seed) => {
  const scene = new Scene(seed, { failsafe: "always" }).begin();
  failService(scene);
  scene.movesTo("b", "shop", 1.5 * LEASE_MS);
});

scenario("F8: with `always`, a lost site waits for --primary-off, and stays shut when it boots", (seed) => {
  const scene = new Scene(seed, { failsafe: "always" }).begin();
  const holder = scene.host("a-1");
  holder.handOver();
  scene.until("a-1 has left its note", () => !holder.isRunning);
  holder.powerOff();
  scene.world.run(4 * LEASE_MS);
  assert.deepEqual([scene.group()?.lastEpoch, scene.group()?.notedCode], [1, PRIMARY_SILENT]);
  scene.switchover("b", { primaryOff: true });
  scene.movesTo("b");
  scene.apart("a-1");
  holder.start();
  scene.serves("b", LEASE_MS);
});

scenario("F8: --primary-off ends a running fence, and an earlier one does not", (seed) => {
  const scene = new Scene(seed, { failsafe: "always", groups: 2 }).begin();
  const holder = scene.host("a-1");
  scene.hold();
  holder.powerOff();
  scene.switchover("b", { group: "mail" });
  scene.switchover("b", { group: "mail", primaryOff: true });
  holder.start();
  scene.untilOpen("a");
  scene.untilPanel([]);
  scene.apart("a-1");
  scene.switchover("b");
  scene.untilFence();
  scene.serves("a");
  holder.powerOff();
  scene.switchover("b", { primaryOff: true });
  scene.movesTo("b");
});

scenario("F8: --primary-off covers the dead half of a pair, and the other half must report", (seed) => {
  const scene = new Scene(seed, { failsafe: "always", agents: 2, anyAgent: true }).begin();
  scene.host("a-2").powerOff();
  const hear = scene.deaf("a-1");
  scene.switchover("b", { primaryOff: true });
  scene.untilFence();
  scene.serves("a");
  hear();
  scene.movesTo("b");
});

scenario("F8: the powerOff hook lets a lost site fail over by itself", (seed) => {
  const scene = new Scene(seed, { failsafe: "always", powerOff: true }).begin();
  scene.apart("a-1");
  scene.movesTo("b");
  scene.serves("b");
});

scenario(
  "F8: a slow powerOff hook does not end a failsafe membership that the site got after it booted",
  (seed) => {
    const powerOff = { command: ["/bin/true"], timeoutMs: 60_000 };
    const scene = new Scene(
      seed,
      { failsafe: "always" },
      withGroups((group) => ({ ...group, powerOff })),
    ).begin();
    const { world } = scene;
    let isRunning = false;
    world.watch({
      onEffect: (_, { kind }) => {
        isRunning ||= kind === "power_off";
      },
    });
    const heal = scene.cut("site a", "*");
    scene.until("the hook starts", () => isRunning);
    scene.hold();
    scene.host("a-1").powerOff();
    scene.host("a-1").start();
    heal();
    scene.untilPanel([]);
    scene.apart("a-1");
    scene.switchover("b");
    scene.untilFence();
    const leader = scene.leader();
    const outcome = { kind: "done", code: "ok", message: "off", retriable: false, detail: "" } as const;
    world.input(leader, leader.incarnation, { kind: "powered_off", group: "shop", outcome });
    scene.serves("a");
    scene.movesTo("b");
  },
);

scenario(
  "a member that is reverted to a memory snapshot is caught causing two primaries: S1 excludes that",
  (seed) => {
    const scene = new Scene(seed);
    const past: AgentInput[] = [];
    let incarnation = 0;
    scene.hosts.onStep = ({ agent }, input, effects) => {
      if (agent !== "b-1") return;
      past.push(input);
      for (const effect of effects) if (effect.kind === "report") ({ incarnation } = effect.report);
    };
    scene.crash("b-1");
    scene.begin();
    // The core is deterministic, so the same inputs give the same memory.
    const snapshot = new Agent({ agent: "b-1", site: siteId("b"), incarnation, groups: ["shop"] });
    for (const input of past) snapshot.step(input);
    const heal = loseMemberAfterFloor(scene);
    scene.hosts.onStep = ({ agent }, input) => {
      for (const effect of agent === "b-1" && input.kind === "message" ? snapshot.step(input) : [])
        if (effect.kind === "send")
          scene.host("a-1").hear({ kind: "message", message: effect.message, isDirect: true });
    };
    assert.throws(() => finishFence(scene, heal), { checker: "S1 FencedIsShut" });
  },
);
