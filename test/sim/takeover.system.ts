/** Takeovers, step by step. Random ones are played by sim/takeover-rounds.ts. */
import assert from "node:assert/strict";
import { Dice } from "../../sim/dice.js";
import { drawTakeoverPlan } from "../../sim/random-plan.js";
import { runSimulation } from "../../sim/run.js";
import { type TakeoverCommand, takeOver } from "../../sim/world/takeover-command.js";
import { leads } from "../../sim/world.js";
import { witnessId } from "../../src/core/base/ids.js";
import { votersOf } from "../../src/core/model/members.js";
import { SKIPPED_INDICES } from "../../src/core/state-machine/restore.js";
import { LEASE_MS, Scene, scenario, withFailsafe } from "./failsafe-fixture.js";

/** Longer than returning witnesses wait for their votes. */
const REJOIN_MS = 15_000;

function crash(scene: Scene, ...witnesses: string[]): void {
  for (const id of witnesses) scene.world.crash(scene.world.process(id));
}

function start(scene: Scene, ...witnesses: string[]): void {
  for (const id of witnesses) scene.world.start(scene.world.process(id));
}

/** Site a is off, and so are those witnesses. Returns what repairs its network. */
function lose(scene: Scene, witnesses = ["w-a", "w-c"]): () => void {
  crash(scene, ...witnesses);
  for (const host of scene.hosts.all) if (host.site === "a") host.powerOff();
  const survivors = scene.world.processes.flatMap(({ id }) => (witnesses.includes(id) ? [] : [id]));
  const lift = scene.cut("site a", "site b", ...survivors);
  scene.world.run(3 * LEASE_MS);
  return lift;
}

/** The refusal, or what became of each group. */
function command(scene: Scene, at: string, to: string, more: Partial<TakeoverCommand> = {}): string {
  const result = takeOver(scene.world, scene.world.process(at), { to, ...more }) ?? assert.fail("no answer");
  return "groups" in result
    ? result.groups.map(({ stage, message }) => `${stage}: ${message}`).join("\n")
    : `refused: ${result.message}`;
}

function voters(scene: Scene): string {
  return votersOf(scene.state)
    .map(({ witness }) => witness)
    .join();
}

function withoutAgents(seed: number, shape: ConstructorParameters<typeof Scene>[1] = {}): Scene {
  const scene = new Scene(seed, { agents: 0, ...shape });
  scene.until("a is primary", () => scene.group()?.plan?.status === "done");
  scene.world.run(LEASE_MS);
  return scene;
}

scenario("random takeovers end with one whole cluster", (seed) => {
  for (const one of [seed, seed + 1000])
    assert.equal(runSimulation({ plan: drawTakeoverPlan(one) }).violation, null);
});

scenario("the survivor moves the group, and voters return only in pairs", (seed) => {
  const scene = new Scene(seed).begin();
  lose(scene);
  const onAsked: TakeoverCommand["onAsked"] = ({ silent, confirmation }) => {
    assert.deepEqual([silent, confirmation.agents], [["w-a", "w-c"], ["a-1"]]);
    assert.equal(scene.state.takeover, undefined, "nothing changes before the confirmation");
  };
  assert.equal(command(scene, "w-b", "b", { onAsked }), "done: site b is primary");
  assert.equal(scene.group()?.mode, "automatic");
  start(scene, "w-c");
  scene.serves("b", REJOIN_MS);
  assert.equal(voters(scene), "w-b");
  start(scene, "w-a");
  scene.serves("b", REJOIN_MS);
  assert.equal(voters(scene), "w-a,w-b,w-c");
  assert.match(command(scene, "w-b", "b"), /^refused: .*has a leader/);
});

scenario("it is refused while a witness within reach has a leader", (seed) => {
  const scene = withoutAgents(seed, { witnesses: 5 });
  const leader = scene.leader().id;
  const [lone = "", , ...rest] = scene.world.processes.flatMap(({ id }) => (id === leader ? [] : [id]));
  scene.cut(lone, leader, ...rest);
  scene.world.run(LEASE_MS);
  assert.match(command(scene, lone, "a"), /^refused: .*has a leader/);
});

scenario("it is refused while a majority answers without electing anyone", (seed) => {
  const scene = withoutAgents(seed);
  for (const id of ["w-a", "w-c"]) scene.world.stallDisk(scene.world.process(id));
  crash(scene, scene.leader().id, "w-b");
  start(scene, "w-b");
  scene.world.run(3 * LEASE_MS);
  assert.match(command(scene, "w-b", "a"), /^refused: .*a majority is reachable/);
});

scenario("it is refused while an agent gets leases from a leader", (seed) => {
  const scene = new Scene(seed).begin();
  scene.cut("w-b", "w-a", "w-c");
  scene.world.run(3 * LEASE_MS);
  assert.match(command(scene, "w-b", "b"), /^refused: .*agent a-1 still gets leases/);
});

scenario("of two survivors, only the one with the later log may take over", (seed) => {
  const scene = new Scene(seed, { witnesses: 5 }).begin();
  crash(scene, "w-b");
  scene.hold();
  scene.world.run(LEASE_MS);
  lose(scene, ["w-a", "w-c", "w-e"]);
  start(scene, "w-b");
  assert.match(command(scene, "w-b", "b"), /^refused: .*run the command at w-d/);
  assert.equal(command(scene, "w-d", "b"), "done: site b is primary, and the group stays on hold (ann)");
});

scenario("a primary that is up is never left on a guess", (seed) => {
  const scene = withoutAgents(seed);
  crash(scene, "w-a", "w-c");
  scene.world.run(2 * LEASE_MS);
  assert.match(command(scene, "w-b", "b"), /^refused: .*site a, is up/);
  assert.equal(command(scene, "w-b", "a"), "done: site a is primary");
});

scenario(
  "a site that serves on the failsafe keeps its group, though the survivor missed the switch",
  (seed) => {
    const scene = new Scene(seed).begin();
    crash(scene, "w-c");
    scene.switchover("b");
    scene.movesTo("b");
    scene.untilPanel(["a-1"]);
    crash(scene, "w-a", "w-b");
    scene.world.run(3 * LEASE_MS);
    start(scene, "w-c");
    assert.equal(command(scene, "w-c", "a"), "done: site b is primary");
    scene.serves("b");
  },
);

scenario("a failing promotion check needs a flag", (seed) => {
  const scene = withoutAgents(seed);
  scene.apply((config) => ({
    ...config,
    groups: config.groups.map((group) => ({
      ...group,
      sites: group.sites.map((at) => ({
        ...at,
        targets: at.targets.flatMap((web) => [
          web,
          { ...web, id: "db", required: false, forPromotion: true },
        ]),
      })),
    })),
  }));
  scene.world.run(LEASE_MS);
  scene.world.outside.set("shop/b/db", "wrong");
  lose(scene);
  assert.match(command(scene, "w-b", "b"), /^refused: .*--despite-checks/);
  assert.equal(command(scene, "w-b", "b", { despiteChecks: true }), "done: site b is primary");
  assert.equal(scene.state.configSource, "cluster");
});

scenario("the confirmation does not cover an agent that falls silent after it", (seed) => {
  const scene = new Scene(seed, { sites: 3 }).begin();
  lose(scene);
  const onAsked = (): void => {
    scene.apart("c-1");
    scene.world.run(3 * LEASE_MS);
  };
  assert.match(command(scene, "w-b", "b", { onAsked }), /^refused: agent c-1 fell silent/);
});

scenario("a failed step ends the command, and repeating it completes the takeover", (seed) => {
  const scene = withoutAgents(seed, { fence: true });
  const { outside } = scene.world;
  const repair = lose(scene);
  outside.hooks.set("fence", "fails");
  const mend = outside.makeNamesHostile("shop", "refuses");
  assert.match(command(scene, "w-b", "b"), /^blocked: route failed/);
  mend();
  assert.equal(command(scene, "w-b", "b"), "done: site b is primary");
  assert.equal(outside.name("shop")?.site, "b");
  repair();
  outside.set("shop/b/web", "refused");
  scene.until(
    "the next failover ends",
    () => scene.group()?.plan?.to === "a" && scene.group()?.plan?.status !== "running",
    60_000,
  );
  assert.match(scene.group()?.plan?.endReason ?? "", /^fence failed/, "only a takeover excuses the fence");
});

scenario("with `always`, the old site stops when only its witness reaches the survivor", (seed) => {
  const scene = new Scene(seed, {}, withFailsafe("always")).begin();
  lose(scene);
  assert.equal(command(scene, "w-b", "b"), "done: site b is primary");
  scene.hosts.onChange = () => undefined;
  const lift = scene.cut("w-b", "w-a");
  for (const far of ["w-b", "site b"]) scene.cut(far, "w-c");
  scene.cut("site b", "w-a");
  scene.world.run(3 * LEASE_MS);
  start(scene, "w-a", "w-c");
  scene.host("a-1").start();
  scene.untilOpen("a,b", 10 * LEASE_MS);
  lift();
  scene.untilOpen("b", LEASE_MS);
});

scenario("an old leader that reaches only the second survivor steps down", (seed) => {
  const scene = withoutAgents(seed, { witnesses: 5 });
  const lost = ["w-a", "w-c", "w-e"];
  lose(scene, lost);
  const at = /^done/.test(command(scene, "w-b", "b")) ? "w-b" : "w-d";
  if (at === "w-d") assert.match(command(scene, at, "b"), /^done/);
  scene.cut(at, ...lost);
  const lift = scene.cut(at === "w-b" ? "w-d" : "w-b", ...lost);
  const hasOldLeader = () => lost.some((id) => leads(scene.world.process(id)));
  // Word of the takeover that is still in flight must not reach them.
  scene.world.run(3 * LEASE_MS);
  start(scene, ...lost);
  scene.until("the old majority has a leader", hasOldLeader);
  lift();
  scene.until("it steps down", () => !hasOldLeader(), LEASE_MS / 2);
  scene.world.run(LEASE_MS);
  crash(scene, ...lost);
  // Only their disks may tell them now.
  scene.cut(at === "w-b" ? "w-d" : "w-b", ...lost);
  scene.world.run(3 * LEASE_MS);
  start(scene, ...lost);
  assert.equal(scene.world.runUntil(hasOldLeader, 5 * LEASE_MS), false);
  assert.match(JSON.stringify(scene.world.process("w-a").witness?.status()), /is superseded by a takeover/);
});

scenario("a learner takes over in turn, and all three vote in the end", (seed) => {
  const scene = new Scene(seed).begin();
  lose(scene);
  assert.match(command(scene, "w-b", "b"), /^done/);
  start(scene, "w-c");
  scene.world.run(2 * LEASE_MS);
  crash(scene, "w-b");
  // Long enough to forget a heartbeat that arrives two seconds late.
  scene.world.run(3 * LEASE_MS);
  assert.equal(command(scene, "w-c", "b"), "done: site b is primary");
  start(scene, "w-a", "w-b");
  scene.serves("b", REJOIN_MS);
  assert.deepEqual(scene.state.config?.witnesses, scene.config.witnesses);
});

scenario("a takeover exceeds an earlier one that only an agent knows of", (seed) => {
  const scene = new Scene(seed).begin();
  lose(scene, ["w-a", "w-b"]);
  assert.match(command(scene, "w-c", "b"), /^done/);
  crash(scene, "w-c");
  scene.cut("site a", "w-a");
  scene.world.run(3 * LEASE_MS);
  start(scene, "w-a");
  assert.equal(command(scene, "w-a", "b"), "done: site b is primary");
  scene.serves("b");
});

scenario("a takeover exceeds the abandoned rival of the last one, although nobody knows of it", (seed) => {
  const scene = withoutAgents(seed);
  const takeOverAtC = (): number => {
    crash(scene, "w-a", "w-b");
    scene.world.run(3 * LEASE_MS);
    assert.match(command(scene, "w-c", "a"), /^done/);
    return scene.state.appliedIndex;
  };
  const abandoned = takeOverAtC();
  crash(scene, "w-c");
  scene.world.wipe(scene.world.process("w-c"));
  scene.world.outside.deleteName("shop");
  scene.world.run(3 * LEASE_MS);
  start(scene, "w-b");
  assert.match(command(scene, "w-b", "a"), /^done/);
  assert.ok(abandoned - scene.state.appliedIndex > SKIPPED_INDICES / 2, "the rivals share a generation");
  start(scene, "w-a", "w-c");
  scene.until("all vote", () => voters(scene) === "w-a,w-b,w-c");
  scene.world.run(LEASE_MS);
  assert.ok(takeOverAtC() >= abandoned + SKIPPED_INDICES, "it reuses the rival's log indexes");
});

scenario("a survivor whose disk is damaged takes over, and leads again after a restart", (seed) => {
  const scene = new Scene(seed).begin();
  lose(scene);
  crash(scene, "w-b");
  scene.world.process("w-b").disk.damage("mark", new Dice(seed, "damage"));
  start(scene, "w-b");
  assert.equal(command(scene, "w-b", "b"), "done: site b is primary");
  crash(scene, "w-b");
  start(scene, "w-b");
  assert.equal(scene.leader().id, "w-b");
});

scenario("a backup from after a takeover restores to an ordinary cluster", (seed) => {
  const scene = new Scene(seed).begin();
  lose(scene);
  assert.match(command(scene, "w-b", "b"), /^done/);
  scene.insist({ kind: "member_remove", witness: witnessId("w-a"), force: false, by: "ann" });
  scene.replaceCluster(scene.state);
  scene.resume();
  scene.untilOpen("b", 5 * LEASE_MS);
});

scenario("a witness that returns with a damaged log gets its vote back", (seed) => {
  const scene = new Scene(seed).begin();
  lose(scene);
  assert.match(command(scene, "w-b", "b"), /^done/);
  scene.world.process("w-a").disk.damage("entry", new Dice(seed, "damage"));
  start(scene, "w-a", "w-c");
  scene.serves("b", REJOIN_MS);
  assert.equal(voters(scene), "w-a,w-b,w-c");
});

scenario("a survivor that missed a switch does not steer the operator to the old primary", (seed) => {
  const scene = new Scene(seed, {}, withFailsafe("off")).begin();
  crash(scene, "w-c");
  scene.switchover("b");
  scene.movesTo("b");
  crash(scene, "w-a", "w-b");
  scene.world.run(3 * LEASE_MS);
  start(scene, "w-c");
  for (const to of ["a", "b"]) assert.match(command(scene, "w-c", to), /^refused: .*has missed/);
  assert.equal(command(scene, "w-c", "b", { despiteChecks: true }), "done: site b is primary");
});

scenario("a timed hold outlasts the election of a witness whose old log ran on for longer", (seed) => {
  const scene = withoutAgents(seed);
  crash(scene, "w-b");
  scene.world.run(60_000);
  scene.hold();
  scene.world.run(LEASE_MS);
  lose(scene);
  start(scene, "w-b");
  assert.match(command(scene, "w-b", "b"), /^done/);
  start(scene, "w-a", "w-c");
  scene.until("all vote", () => voters(scene) === "w-a,w-b,w-c");
  scene.insist({ kind: "hold", group: "shop", by: "ann", reason: "", forMs: 20_000 });
  scene.world.run(LEASE_MS);
  crash(scene, "w-b");
  scene.world.run(5 * LEASE_MS);
  assert.equal(scene.group()?.mode, "hold");
});

scenario(
  "receivers hear of the failover and of the witnesses' return, but not of the takeover's own hold",
  (seed) => {
    const scene = new Scene(seed, { notify: true }).begin();
    lose(scene);
    const told = new Set<string>();
    scene.world.watch({
      onState: ({ witness }) => {
        for (const { notices } of witness?.state.notifications?.outboxes ?? [])
          for (const { event, subject } of notices) told.add(`${event} ${subject}`);
      },
    });
    assert.match(command(scene, "w-b", "b"), /^done/);
    start(scene, "w-a", "w-c");
    scene.world.run(REJOIN_MS);
    for (const event of ["switch_done shop", "witness_back w-a", "witness_back w-c"])
      assert.ok(told.has(event), event);
    assert.ok(!told.has("switch_blocked shop"));
  },
);

scenario("witnesses rejoin over links that lose and reorder packets", (seed) => {
  const scene = withoutAgents(seed);
  lose(scene);
  assert.match(command(scene, "w-b", "b"), /^done/);
  for (const id of ["w-a", "w-c"]) scene.world.network.impose(id, "w-b", { loss: 0.6, lateMs: 100 });
  start(scene, "w-a", "w-c");
  scene.until("all vote", () => voters(scene) === "w-a,w-b,w-c", 2 * REJOIN_MS);
});
