/**
 * Cases in which site a has a second member, a2, with its own host and agent. Keepalived gives the address to the
 * leader, and Patroni's synchronous mode keeps its own failovers from losing rows.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parseDocument } from "yaml";
import { until } from "../../../support/until.js";
import { type Deployment, PLACE } from "../tickets/deployment.js";
import type { Host } from "../tickets/host.js";
import { HOSTS, VIP } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import type { Unit } from "../tickets/unit.js";
import { ASYNC, type Case, on as casesOn } from "./cases.js";
import { powerOff } from "./faults.js";
import type { PatroniMember } from "./patroni-member.js";
import type { Act } from "./play.js";
import { PORT } from "./postgresql-client.js";
import type { DataScene, Servers, Setup } from "./scene.js";

const A2 = 4;
const LEASE = "/run/pointsman-agent/shop.lease";
const KEEPALIVED = `global_defs {\n vrrp_version 3\n script_user root\n}
vrrp_script lease {\n script "/bin/sh ${LEASE}"\n interval 1\n init_fail\n}
vrrp_script leader {\n script "/usr/bin/curl -sf http://127.0.0.1:8008/primary"\n interval 1\n init_fail\n}
vrrp_instance shop {
  interface lan0
  virtual_router_id 1
  advert_int 0.2
  virtual_ipaddress {\n ${VIP}/24\n }
  track_script {\n lease\n leader\n }
}
`;

/** Site a of the current deployment. The host and the agent are those of a2. */
let site: { a: PatroniMember; a2: PatroniMember; host: Host; agent: Unit };

function startKeepalived(host: Host): void {
  writeFileSync(host.outside("/run/keepalived.conf"), KEEPALIVED);
  host.spawn(
    ["sh", "-c", "rm -f /run/*keepalived.pid /run/vrrp.pid; exec keepalived -nPf /run/keepalived.conf"],
    { stdio: "ignore" },
  );
}

async function databases(servers: Servers, on: Deployment): Promise<void> {
  const { lab } = on.network;
  for (const name of HOSTS) {
    const file = on.host(name).outside("/etc/pointsman/agent.yaml");
    const document = parseDocument(readFileSync(file, "utf8"));
    document.setIn(
      ["groups", GROUP, "database", "patroni", "hosts", "a"],
      [lab.address(PLACE.a), lab.address(A2)],
    );
    if (name === "a") document.setIn(["groups", GROUP, "keepalived"], LEASE);
    writeFileSync(file, String(document));
  }
  const { host, agent } = await on.addHost("a2", A2, "a");
  const a = servers.a as PatroniMember;
  const a2 = a.addPeer("a2", host, lab.address(A2), lab.managementAddress(A2));
  site = { a, a2, host, agent };
  on.otherLogs.set("database-a2", a2.log).set("manager-a2", a2.otherLog);
  await a.create();
  await a.patch({ synchronous_mode: true });
  await Promise.all([a2.start(), servers.b.copy("a")]);
  await agent.start();
  for (const one of [on.host("a"), host]) startKeepalived(one);
}

const TWO_MEMBERS: Setup = {
  ...ASYNC,
  others: 1,
  databases,
  sites: ({ lab }) => {
    const port = (number: number): object => ({ tcp: `${lab.address(number)}:${PORT}` });
    return {
      a: { agents: { any: ["a", "a2"] }, targets: { service: { any: [port(PLACE.a), port(A2)] } } },
      b: { targets: { service: port(PLACE.b) } },
    };
  },
};

function eventually(what: string, holds: () => Promise<boolean>): Promise<unknown> {
  return until(what, holds, { everyMs: 250, timeoutMs: 90_000 });
}

function synchronous(): Promise<unknown> {
  return eventually("site a has a synchronous standby", async () =>
    Object.values(await site.a.roles()).includes("sync_standby"),
  );
}

/** Waits until that member takes writes from outside, and site b gets them. */
async function serves({ writers, servers }: DataScene, name: "a" | "a2"): Promise<void> {
  await eventually(`${name} is writable`, () => site[name].isWritable());
  await writers.served("a");
  const { id } = writers.latest("outside", "a", 0) ?? assert.fail();
  await eventually(`site b follows ${name}`, () => servers.b.has(id));
}

async function switchTo(scene: DataScene, name: "a" | "a2"): Promise<void> {
  await synchronous();
  if (await site[name].isWritable()) return;
  await site.a.control("switchover", "--force", "--candidate", name);
  await serves(scene, name);
}

function withoutMove(act: (scene: DataScene) => Promise<void>): Act {
  return async (scene) => {
    const before = (await scene.report()).group.lastEpoch;
    await synchronous();
    await act(scene);
    await switchTo(scene, "a");
    assert.equal((await scene.report()).group.lastEpoch, before, "a switch between the sites was begun");
  };
}

/** Its host answers nothing meanwhile, not even with a reset. */
async function whileA2IsDead(scene: DataScene, act: () => Promise<void>): Promise<void> {
  const { lab } = scene.on.network;
  lab.isolate(A2);
  await powerOff(scene, "a", site.host);
  await act();
  lab.heal();
  startKeepalived(site.host);
  await Promise.all([site.a2.start(), site.agent.start()]);
}

async function moveTo(scene: DataScene, to: "a" | "b"): Promise<void> {
  await scene.beginMove(to);
  await scene.writers.served(to);
  if (to === "a") await switchTo(scene, "a");
}

async function bothFollow(scene: DataScene): Promise<void> {
  await scene.settle();
  const { id } = scene.writers.latest("outside", "b", 0) ?? assert.fail();
  await eventually("both members follow site b under Patroni", async () => {
    await scene.consent(await scene.report(), "a");
    await Promise.all([site.a.roles(), site.a2.roles()]);
    return site.a2.has(id);
  });
  await scene.settle();
}

export const SITE_CASES: readonly Case[] = casesOn("members", TWO_MEMBERS, {
  "patronictl-switchover": withoutMove((scene) => switchTo(scene, "a2")),
  "leader-killed": withoutMove(async (scene) => {
    site.a.kill();
    await scene.writers.served("a");
  }),
  "leaders-agent-dead": withoutMove(async (scene) => {
    await scene.on.agent("a").powerOff();
    await serves(scene, "a2");
    await scene.on.agent("a").start();
  }),
  "leaders-host-dead": withoutMove(async (scene) => {
    await switchTo(scene, "a2");
    await synchronous();
    await whileA2IsDead(scene, () => serves(scene, "a"));
  }),
  "move-and-back": async (scene) => {
    await moveTo(scene, "b");
    await bothFollow(scene);
    await moveTo(scene, "a");
  },
  "move-with-a-member-dead": async (scene) => {
    await synchronous();
    await whileA2IsDead(scene, async () => {
      await scene.settle();
      await moveTo(scene, "b");
      await scene.settle();
    });
    await bothFollow(scene);
    await moveTo(scene, "a");
  },
  "site-cut-off": async (scene) => {
    const { lab } = scene.on.network;
    await synchronous();
    for (const inside of [PLACE.a, A2])
      for (const outside of [PLACE.b, PLACE.c]) lab.cutBoth(inside, outside);
    await scene.writers.served("b");
    // Until Patroni has elected a2, and has been stopped for lack of a lease.
    for (let polls = 0; polls === 0 || site.host.processes("patroni").length > 0; polls++, await sleep(50)) {
      assert.ok(polls < 1000, "a2 was never elected");
      for (const member of [site.a, site.a2])
        assert.ok(!(await member.isWritable().catch(() => false)), "site a is writable");
    }
    lab.heal();
    await bothFollow(scene);
  },
});
