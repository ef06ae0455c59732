/** A process that an agent watches ends, in virtual time; the witnesses' probes see nothing wrong. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { PROCESS_CONFIRM_MS } from "../../sim/hosts/host.js";
import { Hosts } from "../../sim/hosts/hosts.js";
import { leads, World } from "../../sim/world.js";
import { seeds } from "./seeds.js";

const TICK_MS = 25;

function serving(seed: number) {
  const config = documentOf({ ...SMALL_CLUSTER, agents: 1, tickMs: TICK_MS });
  const world = new World({ seed, config, loss: 0, delayMs: [1, 2] });
  const hosts = new Hosts(world);
  world.run(8000 + 37 * seed);
  assert.deepEqual(hosts.open("shop"), ["a"]);
  const plan = () => world.processes.find(leads)?.witness?.state.groups["shop"]?.plan;
  return { world, hosts, plan };
}

test("its end is reported as soon as it has lasted, without waiting for a renewal, and the group moves", () => {
  for (const seed of seeds(4)) {
    const { world, hosts, plan } = serving(seed);
    const fromMs = world.agenda.nowMs;
    let reportedMs: number | null = null;
    hosts.onChange = (_, effect) => {
      if (effect?.kind === "report" && effect.report.groups[0]?.trouble != null)
        reportedMs ??= world.agenda.nowMs - fromMs;
    };
    hosts.host("a-1").setProcess("ended");
    assert.ok(world.runUntil(() => hosts.open("shop")[0] === "b", 1500));
    assert.ok(
      Math.abs((reportedMs ?? 0) - PROCESS_CONFIRM_MS) <= 2 * TICK_MS,
      `seed ${seed}: ${reportedMs} ms`,
    );
    assert.match(plan()?.reason ?? "", /agent a-1: /);
  }
});

test("a restart within `confirm` moves nothing", () => {
  const { world, hosts, plan } = serving(1);
  hosts.host("a-1").setProcess("ended");
  world.run(PROCESS_CONFIRM_MS - 2 * TICK_MS);
  hosts.host("a-1").setProcess("runs");
  world.run(3000);
  assert.equal(plan()?.epoch, 1);
});

test("a standby without its process does not take over, and the primary's gate stays open", () => {
  const { world, hosts, plan } = serving(1);
  hosts.host("b-1").setProcess("ended");
  world.run(1000);
  hosts.host("a-1").setProcess("ended");
  world.run(5000);
  assert.deepEqual([plan()?.epoch, hosts.open("shop")], [1, ["a"]]);
});
