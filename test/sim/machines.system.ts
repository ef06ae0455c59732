/** Machines that are removed, restored and cloned, step by step. Random years are played by sim/year. */
import assert from "node:assert/strict";
import { watchBypass } from "../../sim/checks/bypass.js";
import { beforeEnabling } from "../../sim/enable-rounds.js";
import type { Host } from "../../sim/hosts/host.js";
import { Violation } from "../../sim/violation.js";
import { takeOver } from "../../sim/world/takeover-command.js";
import { epoch, siteId } from "../../src/core/base/ids.js";
import type { State } from "../../src/core/model/state.js";
import type { TakeoverReport } from "../../src/core/model/takeover.js";
import { messageOf } from "../../src/kinds/notifiers/message.js";
import { type Edit, LEASE_MS, Scene, scenario, withGroups, withoutAgent } from "./failsafe-fixture.js";
import { untilObstacle, untilReady } from "./machines-fixture.js";

/** The message with which a planned move is refused. */
function refusal(scene: Scene, to: string): string {
  const answer = scene.ask({ kind: "switchover", group: "shop", to: siteId(to), by: "ann", reason: "" });
  return answer.kind === "refused" ? answer.message : assert.fail(`the move is ${answer.kind}`);
}

function withAgents(site: string, ...agents: string[]): Edit {
  return withGroups((group) => ({
    ...group,
    sites: group.sites.map((at) => (at.site === site ? { ...at, agents } : at)),
  }));
}

/** The title and text of each notification from now on. */
function pages(scene: Scene): string[] {
  const sent: string[] = [];
  scene.world.receivers.onAttempt = ({ message }) => {
    const { title, ...rest } = messageOf("prod", "pager", message);
    sent.push(`${title}\n${JSON.stringify(rest)}`);
  };
  return sent;
}

/** Only this host lets traffic in, at every instant of that time. */
function servesAlone(scene: Scene, host: Host, forMs: number): void {
  const serving = () => scene.hosts.all.filter((one) => one.passes("shop")).map(({ machine }) => machine);
  if (scene.world.runUntil(() => serving().join() !== host.machine, forMs))
    throw new Violation("Outage", `[${serving()}] serve, not ${host.machine}`);
}

function cloneOf(scene: Scene, agent: string): Host {
  return scene.hosts.clone(scene.host(agent));
}

/** Agent a-2 is added while w-b is down, and w-b then takes over alone. Returns the command's words. */
function takeOverWithoutAgent(scene: Scene, timeoutMs = 10 * LEASE_MS): string {
  const { world } = scene;
  const before = scene.config;
  world.crash(world.process("w-b"));
  scene.apply(withAgents("a", "a-1", "a-2"));
  const added = scene.hosts.add("a-2", siteId("a"), {});
  scene.until("a-2 serves", () => added.passes("shop") && scene.group()?.ticket.ungated === undefined);
  world.run(2 * LEASE_MS);
  scene.stopWitnesses();
  world.start(world.process("w-b"));
  world.run(3 * LEASE_MS);
  scene.config = before;
  const words: string[] = [];
  takeOver(world, world.process("w-b"), {
    to: "a",
    timeoutMs,
    onAsked: ({ groups }) => words.push(...groups.map(({ message }) => message)),
  });
  return words.join("\n");
}

scenario("a takeover names an agent that its log lacks, and shuts its gate before any switch", (seed) => {
  const scene = new Scene(seed, { failsafe: "always" }).begin();
  assert.match(takeOverWithoutAgent(scene), /agent a-2 runs, but is not in this witness's configuration/);
  assert.equal(scene.host("a-2").passes("shop"), false);
  assert.match(untilObstacle(scene, "agent_refused"), /agent a-2, at .*add it to `agents` of its site/);
  scene.switchover("b");
  scene.movesTo("b");
});

scenario("a stray that hears no leader keeps the group from every other site until it is off", (seed) => {
  const scene = new Scene(seed, { failsafe: "always", notify: true }).begin();
  const sent = pages(scene);
  scene.intercept(({ kind, agent }) => kind === "reply" && agent === "a-2" && "takeover" in scene.state);
  takeOverWithoutAgent(scene);
  assert.match(untilObstacle(scene, "agent_stray"), /agent a-2, at .*--to a --primary-off/);
  assert.match(refusal(scene, "b"), /a-2/);
  // Silence is no evidence that it has stopped.
  scene.apart("a-2");
  scene.world.run(6 * LEASE_MS);
  assert.match(untilObstacle(scene, "agent_stray"), /a-2/);
  assert.match(refusal(scene, "b"), /a-2/);
  assert.ok(scene.host("a-2").passes("shop"));
  scene.host("a-2").scrap();
  scene.switchover("a", { primaryOff: true });
  scene.world.run(3 * LEASE_MS);
  scene.switchover("b");
  scene.movesTo("b");
  assert.match(sent.join("\n"), /switch_blocked.*agent a-2, at .* may be serving/);
});

scenario("a stray that appears later holds up a fence that has begun", (seed) => {
  const scene = new Scene(seed, { failsafe: "always", notify: true }).begin();
  const sent = pages(scene);
  const isLost = (agent: string): boolean => agent === "a-2" && scene.world.process("w-a").witness === null;
  const hide = scene.intercept(({ kind, agent }) => kind === "report" && isLost(agent));
  scene.intercept(({ kind, agent }) => kind === "reply" && isLost(agent));
  takeOverWithoutAgent(scene);
  const slow = scene.apart("a-1");
  scene.switchover("b");
  hide();
  untilObstacle(scene, "agent_stray");
  slow();
  scene.world.run(8 * LEASE_MS);
  assert.equal(scene.group()?.ticket.site, "a");
  assert.match(sent.join("\n"), /agent a-2, at .* may be serving/);
});

/** Interrupts the takeover before its switch. Returns what lets the survivor hear a-2, which serves all along. */
function takenOverOnHold(scene: Scene): () => void {
  const isLost = (agent: string): boolean => agent === "a-2" && scene.world.process("w-a").witness === null;
  const show = scene.intercept(({ kind, agent }) => kind === "report" && isLost(agent));
  scene.intercept(({ kind, agent }) => kind === "reply" && isLost(agent));
  takeOverWithoutAgent(scene, 3 * LEASE_MS);
  scene.until("the agents have confirmed", () => scene.group()?.failsafe?.former.length === 0);
  assert.ok(scene.group()?.takeover, "the command was interrupted before the switch");
  return show;
}

scenario("a repeated takeover waits for a stray, although its plan has no fence", (seed) => {
  const scene = new Scene(seed, { failsafe: "always" }).begin();
  takenOverOnHold(scene)();
  untilObstacle(scene, "agent_stray");
  const command = { to: "a", timeoutMs: 5 * LEASE_MS };
  takeOver(scene.world, scene.world.process("w-b"), command);
  assert.equal(scene.host("a-1").passes("shop"), false);
  scene.host("a-2").scrap();
  scene.world.run(3 * LEASE_MS);
  const onAsked = ({ groups, confirmation }: TakeoverReport): void => {
    assert.deepEqual(confirmation.agents, ["a-2"]);
    assert.match(
      groups[0]?.message ?? "",
      /agent a-2 was heard serving it, and is not known to have stopped/,
    );
  };
  takeOver(scene.world, scene.world.process("w-b"), { ...command, onAsked });
  scene.untilOpen("a");
});

scenario("a takeover stops when it hears a stray that was declared off", (seed) => {
  const scene = new Scene(seed, { failsafe: "always" }).begin();
  takenOverOnHold(scene)();
  untilObstacle(scene, "agent_stray");
  const reconnect = scene.apart("a-2");
  scene.world.run(3 * LEASE_MS);
  const onAsked = (): void => {
    reconnect();
    scene.world.run(LEASE_MS);
    scene.apart("a-2");
  };
  const result = takeOver(scene.world, scene.world.process("w-b"), { to: "a", onAsked });
  assert.match(JSON.stringify(result), /"blocked".*the host of agent a-2 is not off/);
  assert.equal(scene.host("a-1").passes("shop"), false);
});

scenario("a removed agent is retired, so a switch does not wait for it long afterwards", (seed) => {
  const scene = new Scene(seed, { agents: 2 }).begin();
  scene.host("a-2").scrap();
  scene.apply(withoutAgent("a-2"));
  scene.until("a-2 is retired", () => scene.group()?.ticket.lease?.agents.join() === "a-1");
  for (const agent of ["b-1", "b-2"]) scene.host(agent).scrap();
  scene.hosts.add("b-new", siteId("b"), {});
  scene.apply(withAgents("b", "b-new"));
  untilReady(scene);
  scene.switchover("b");
  scene.movesTo("b");
});

scenario("a removed agent is not retired while it can renew its lease by promises", (seed) => {
  const scene = new Scene(seed, { agents: 2 }).begin();
  scene.apart("a-2");
  scene.deaf("a-1", "b-1", "b-2");
  scene.apply(withoutAgent("a-2"));
  const isRetired = (): boolean => scene.group()?.ticket.lease?.agents.includes("a-2") === false;
  scene.world.runUntil(isRetired, 8 * LEASE_MS);
  assert.ok(!isRetired() || !scene.host("a-2").passes("shop"));
});

scenario("a removed agent is not retired before its last lease has expired", (seed) => {
  const scene = new Scene(seed, { agents: 2, failsafe: "off" }).begin();
  const isRemoved = (): boolean => !JSON.stringify(scene.state.config?.groups).includes("a-2");
  scene.intercept(({ agent }) => agent === "a-2" && isRemoved());
  scene.apply(withoutAgent("a-2"));
  scene.until("a-2 is retired", () => scene.group()?.ticket.lease?.agents.join() === "a-1");
  assert.equal(scene.host("a-2").passes("shop"), false);
});

scenario("a retired host whose gate never took effect is not said to have stopped", (seed) => {
  const scene = new Scene(seed).begin();
  const added = scene.hosts.add("a-2", siteId("a"), {});
  added.removeAgent();
  const isListed = (): boolean => JSON.stringify(scene.state.config?.groups).includes("a-2");
  scene.apply(withAgents("a", "a-1", "a-2"));
  // It hears the leader's consent to the bypass, but never gets a lease.
  scene.intercept(({ agent }) => agent === "a-2" && added.memory["shop"]?.ungated === true && isListed());
  added.start();
  scene.until("the consent is stored", () => added.memory["shop"]?.ungated === true);
  scene.apply(withoutAgent("a-2"));
  scene.until("a-2 is retired", () => scene.group()?.ticket.lease?.agents.join() === "a-1");
  assert.equal(added.gates.get("shop")?.isBypassed, true);
  const history = scene.state.history.map(({ message }) => message).join("\n");
  assert.match(history, /no longer waits for a-2: removed, and without a lease; .* may still serve/);
  assert.match(untilObstacle(scene, "agent_refused"), /agent a-2, .* so its host may serve/);
});

scenario("a planned move is refused while a removed agent may serve, and the primary goes on", (seed) => {
  const scene = new Scene(seed, { agents: 2, failsafe: "always" }).begin();
  scene.host("a-2").scrap();
  scene.world.run(LEASE_MS / 2);
  scene.apply(withoutAgent("a-2"));
  assert.match(untilObstacle(scene, "agent_removed"), /a-2 may still be serving .*--to a --primary-off/);
  assert.match(refusal(scene, "b"), /a-2 may still be serving/);
  scene.serves("a");
  scene.switchover("a", { primaryOff: true });
  scene.serves("a");
  untilReady(scene);
  scene.switchover("b");
  scene.movesTo("b");
});

/** Site a serves, and every gate is bypassed. */
function observed(seed: number): Scene {
  const scene = new Scene(seed, { failsafe: "always" }, (config) => beforeEnabling(config, "observe"));
  watchBypass(scene.world, scene.hosts);
  scene.world.outside.serve("shop", siteId("a"));
  for (const host of scene.hosts.all) {
    host.removeAgent();
    host.start();
  }
  scene.world.run(4 * LEASE_MS);
  return scene;
}

/** The standby boots from a copy of its state that says "only observed", while a serves under a lease. */
function restoreStandby(seed: number, prepare: (scene: Scene, standby: Host) => void): void {
  const scene = observed(seed);
  const standby = scene.host("b-1");
  const backup = standby.memory;
  assert.equal(backup["shop"]?.ungated, true);
  scene.apply(() => scene.whole);
  scene.movesTo("a");
  scene.world.run(3 * LEASE_MS);
  standby.kill();
  standby.memory = backup;
  standby.powerOff();
  prepare(scene, standby);
  standby.start();
  assert.equal(standby.gates.get("shop")?.isBypassed, true);
  scene.world.run(3 * LEASE_MS);
  assert.equal(standby.gates.get("shop")?.isBypassed, false);
  assert.notEqual(standby.memory["shop"]?.ungated, true);
}

scenario("a restored standby that reaches no witness is shut by the other site's agent", (seed) =>
  restoreStandby(seed, (_, standby) => {
    standby.cutFrom = "witnesses";
  }),
);

scenario("a restored standby is shut by a witness without a leader", (seed) =>
  restoreStandby(seed, (scene) => {
    scene.drop(["ask", "promise"], "a-1", "b-1");
    for (const id of ["w-a", "w-c"]) scene.world.crash(scene.world.process(id));
    scene.world.run(3 * LEASE_MS);
  }),
);

scenario("a clone of an observed primary is shut once the group is enabled", (seed) => {
  const scene = observed(seed);
  const clone = cloneOf(scene, "a-1");
  scene.world.run(3 * LEASE_MS);
  assert.equal(clone.gates.get("shop")?.isBypassed, true);
  scene.apply(() => scene.whole);
  scene.movesTo("a");
  scene.world.run(LEASE_MS);
  assert.equal(clone.gates.get("shop")?.isBypassed, false);
  servesAlone(scene, scene.host("a-1"), 2 * LEASE_MS);
});

/** Restores a backup from while the group observed, under a new cluster name. Returns the gates that are bypassed. */
function restoreObserved(scene: Scene, backup: State): () => string {
  scene.stopWitnesses();
  for (const host of scene.hosts.all) {
    host.kill();
    host.memory = {};
    host.gates.get("shop")?.close();
    host.start();
  }
  scene.replaceCluster(backup);
  return () =>
    scene.hosts.all.flatMap(({ agent, gates }) => (gates.get("shop")?.isBypassed ? agent : [])).join();
}

scenario("a backup from before `enable` opens no gate, neither on hold nor after a resume", (seed) => {
  const scene = observed(seed);
  const backup = scene.state;
  scene.apply(() => scene.whole);
  scene.movesTo("a");
  const bypassed = restoreObserved(scene, backup);
  scene.world.run(4 * LEASE_MS);
  assert.equal(bypassed(), "");
  assert.match(
    scene.group()?.holdReason ?? "",
    /only observed in that state.*switch over to the site that served/,
  );
  scene.resume();
  scene.movesTo("a");
  assert.equal(bypassed(), "");
});

scenario("a restored group that still observes opens its gates only when a person resumes it", (seed) => {
  const scene = observed(seed);
  const bypassed = restoreObserved(scene, scene.state);
  scene.world.run(4 * LEASE_MS);
  assert.equal(bypassed(), "");
  scene.resume();
  scene.until("both sites let traffic in", () => bypassed() === "a-1,b-1");
});

scenario("a restore shuts no gate of an observed group whose agents have kept their state", (seed) => {
  const scene = observed(seed);
  scene.replaceCluster(scene.state);
  const isShut = (): boolean => scene.hosts.all.some(({ gates }) => gates.get("shop")?.isBypassed !== true);
  assert.equal(scene.world.runUntil(isShut, 8 * LEASE_MS), false);
});

scenario("a takeover by a witness that missed `enable` opens no gate", (seed) => {
  const scene = observed(seed);
  const { world } = scene;
  world.crash(world.process("w-b"));
  scene.apply(() => scene.whole);
  scene.movesTo("a");
  scene.stopWitnesses();
  const standby = scene.host("b-1");
  standby.kill();
  standby.memory = {};
  standby.start();
  world.start(world.process("w-b"));
  world.run(3 * LEASE_MS);
  takeOver(world, world.process("w-b"), { to: "a", timeoutMs: 10 * LEASE_MS });
  scene.until("w-b has taken over", () => scene.state.takeover !== undefined);
  world.run(3 * LEASE_MS);
  assert.equal(standby.gates.get("shop")?.isBypassed, false);
  assert.match(scene.group()?.holdReason ?? "", /taken over.*only observed in that state/);
});

scenario("a primary that is resumed before the old leases have ended is not demoted", (seed) => {
  const scene = new Scene(seed).begin();
  const hooks: string[] = [];
  const { onStep } = scene.hosts;
  scene.hosts.onStep = (host, input, effects) => {
    onStep(host, input, effects);
    for (const effect of effects) if (effect.kind === "hook") hooks.push(`${host.agent} ${effect.hook.name}`);
  };
  const unheard = scene.drop(["report"], "b-1");
  scene.crash("a-1");
  scene.replaceCluster(scene.state);
  scene.resume();
  scene.world.run(LEASE_MS);
  unheard();
  scene.untilOpen("a", 5 * LEASE_MS);
  assert.deepEqual(hooks, []);
});

scenario("a hold on top of a restore's still names `resume`, if a switch was cut short", (seed) => {
  const scene = new Scene(seed);
  scene.until("the first ticket is granted", () => scene.group()?.ticket.status === "held");
  const backup = scene.state;
  scene.movesTo("a");
  scene.replaceCluster(backup);
  scene.hold();
  untilObstacle(scene, "no_primary");
  assert.match(untilObstacle(scene, "hold"), /`pointsman resume shop`/);
  scene.until("the agents have confirmed", () => scene.group()?.failsafe?.former.length === 0);
  const status = JSON.stringify(scene.ask({ kind: "status", linearizable: false }));
  assert.match(status, /site a gets no lease until it is confirmed as the primary/);
  scene.resume();
  untilReady(scene);
});

scenario("an agent that has seen a higher epoch is not ready, and `resume` moves past it", (seed) => {
  const scene = new Scene(seed).begin();
  const standby = scene.host("b-1");
  standby.kill();
  standby.memory = { shop: { ...(standby.memory["shop"] ?? assert.fail()), seen: epoch(2002) } };
  standby.start();
  assert.match(untilObstacle(scene, "agent_ahead"), /b-1 has seen later switches .*`pointsman resume shop`/);
  assert.match(refusal(scene, "b"), /b-1 has seen later switches .*`pointsman resume shop`/);
  scene.resume();
  untilReady(scene);
  scene.world.outside.set("shop/a/web", "refused");
  scene.movesTo("b");
});

scenario("a clone gets nothing, the original keeps serving, and the page names both", (seed) => {
  const scene = new Scene(seed, { notify: true }).begin();
  const sent = pages(scene);
  const [original, clone] = [scene.host("a-1"), cloneOf(scene, "a-1")];
  servesAlone(scene, original, 6 * LEASE_MS);
  const both = new RegExp(`at ${clone.machine} gets no lease, .* had the name first, at ${original.machine}`);
  assert.match(untilObstacle(scene, "agent_twice"), both);
  scene.until("the page is sent", () => sent.some((one) => /RUNS TWICE/.test(one) && both.test(one)));
  clone.scrap();
  untilReady(scene);
});

scenario("a clone that starts during an election gets nothing from the new leader", (seed) => {
  const scene = new Scene(seed).begin();
  const original = scene.host("a-1");
  const restart = scene.stopWitnesses();
  cloneOf(scene, "a-1");
  // The new leader hears the clone first, and has never heard the original.
  original.cutFrom = "witnesses";
  restart();
  scene.leader();
  servesAlone(scene, original, LEASE_MS / 2);
  original.cutFrom = null;
  servesAlone(scene, original, 5 * LEASE_MS);
  untilObstacle(scene, "agent_twice");
});

scenario("a known clone never stands in for its silent original, until it is rebooted", (seed) => {
  const scene = new Scene(seed).begin();
  scene.hold();
  const [original, clone] = [scene.host("a-1"), cloneOf(scene, "a-1")];
  untilObstacle(scene, "agent_twice");
  original.cutFrom = "witnesses";
  scene.world.crash(scene.leader());
  servesAlone(scene, original, 8 * LEASE_MS);
  original.scrap();
  clone.powerOff();
  clone.start();
  scene.until("the rebooted clone serves", () => clone.passes("shop"));
});

scenario("a clone's release does not free the ticket of its original", (seed) => {
  const scene = new Scene(seed).begin();
  const original = scene.host("a-1");
  cloneOf(scene, "a-1");
  untilObstacle(scene, "agent_twice");
  scene.switchover("b");
  original.cutFrom = "all";
  scene.world.crash(scene.leader());
  scene.movesTo("b");
});

scenario("a rebooted host is not taken for a clone", (seed) => {
  const scene = new Scene(seed).begin();
  scene.hold();
  const host = scene.host("a-1");
  host.powerOff();
  host.start();
  scene.untilOpen("a", 3 * LEASE_MS);
  scene.serves("a", 4 * LEASE_MS);
  assert.deepEqual([scene.group()?.agentFaults, scene.state.agentHosts?.["a-1"]?.copies], [undefined, []]);
});

scenario("a clone that was made with its memory is reported", (seed) => {
  const scene = new Scene(seed).begin();
  const clone = cloneOf(scene, "b-1");
  clone.kill();
  Object.defineProperty(clone, "id", { value: scene.host("b-1").id });
  clone.start();
  assert.match(untilObstacle(scene, "agent_twice"), /two processes report as agent b-1, at .* and .*/);
});
