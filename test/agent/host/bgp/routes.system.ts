/**
 * A host route by real BIRD and real ExaBGP, as a router on the same segment learns it: it comes with the lease and
 * goes with it, also when the agent was killed or stopped.
 */
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { askBird } from "../../../../src/agent/host/bgp/bird.js";
import { canKeepRoutes } from "../../../../src/agent/host/bgp/exabgp.js";
import { birdSessionFault } from "../../../../src/agent/host/checks.js";
import type { HostHandover } from "../../../../src/agent/host/contract.js";
import type { GroupResources } from "../../../../src/config/host-config.js";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";
import { skipWithoutNetns } from "../../../support/netns.js";
import { Segment } from "../../../support/segment.js";
import { until } from "../../../support/until.js";
import { groupResources, HostProcess } from "../fixture.js";

const skip = skipWithoutNetns();
const HELPER = fileURLToPath(new URL("../../../../src/agent/host/bgp/exabgp-helper.js", import.meta.url));
const VIP = "10.50.0.1";
const ROUTER = 3;
const LONG_MS = 600_000;
const SHORT_MS = 1500;

let segment: Segment;
let folder: string;
const daemons = new Map<number, ChildProcess>();
before(() => {
  if (skip !== false) return;
  segment = Segment.create(3);
  folder = temporaryDirectory("routes");
  const neighbour = (host: number): string =>
    `protocol bgp h${host} { passive yes; local ${segment.address(ROUTER)} as 65003; neighbor ${segment.address(host)} as 6500${host};
      hold time 240; ipv4 { import all; export none; }; }`;
  bird(ROUTER, `protocol kernel { ipv4 { export all; }; }\n${neighbour(1)}\n${neighbour(2)}`);
  // Host 1 speaks by BIRD, host 2 by ExaBGP.
  bird(
    1,
    `protocol direct vip { disabled yes; ipv4; interface "lo"; }
    protocol bgp upstream { local ${segment.address(1)} as 65001; neighbor ${segment.address(ROUTER)} as 65003;
      connect delay time 0; ipv4 { import none; export where net = ${VIP}/32; next hop self; }; }`,
  );
  exabgp();
});
after(() => {
  segment?.destroy();
  if (folder !== undefined) removeDirectory(folder);
});

function bird(host: number, protocols: string): void {
  const file = join(folder, `bird-${host}.conf`);
  writeFileSync(
    file,
    `router id ${segment.address(host)};\nprotocol device { scan time 1; }\n${protocols}\n`,
  );
  const args = [
    "-f",
    "-c",
    file,
    "-s",
    join(folder, `bird-${host}.ctl`),
    "-P",
    join(folder, `bird-${host}.pid`),
  ];
  daemons.set(host, segment.spawn(host, "bird", args, { stdio: "ignore" }));
}

/** ExaBGP runs with the setting that the manual recommends. */
function documentedApiVersion(): string {
  const page = readFileSync(new URL("../../../../../docs/reference/agent.md", import.meta.url), "utf8");
  const version = /`exabgp\.api\.version=(\d+)`/.exec(page)?.[1];
  assert.ok(
    version !== undefined,
    "docs/reference/agent.md says which version of ExaBGP's API the helper speaks",
  );
  return version;
}

function exabgp(): void {
  const file = join(folder, "exabgp.conf");
  writeFileSync(
    file,
    `process pointsman { run ${process.execPath} ${HELPER} ${join(folder, "exabgp.sock")}; encoder text; }
    neighbor ${segment.address(ROUTER)} {
      router-id ${segment.address(2)}; local-address ${segment.address(2)}; local-as 65002; peer-as 65003;
      family { ipv4 unicast; }
      api { processes [ pointsman ]; }
    }`,
  );
  const env = {
    ...process.env,
    "exabgp.daemon.user": "root",
    "exabgp.log.destination": "stderr",
    "exabgp.api.version": documentedApiVersion(),
  };
  daemons.set(2, segment.spawn(2, "exabgp", [file], { stdio: "ignore", env }));
}

/** The host that the router sends to, or null. */
function sendsTo(): string | null {
  return /via (\S+)/.exec(segment.run(ROUTER, "ip", ["route", "show", `${VIP}/32`]))?.[1] ?? null;
}

async function begin(t: { after(end: () => void): void }, host: number): Promise<HostProcess> {
  const routes: GroupResources["routes"] =
    host === 1
      ? [{ kind: "bird", socket: join(folder, "bird-1.ctl"), protocol: "vip" }]
      : [{ kind: "exabgp", socket: join(folder, "exabgp.sock"), prefix: `${VIP}/32`, nextHop: "self" }];
  const addresses = [{ address: VIP, prefix: 32, interface: "lo" }];
  const agent = new HostProcess(segment, host, { groups: [groupResources({ addresses, routes })] });
  t.after(() => agent.process.kill("SIGKILL"));
  await until("the agent begins, and its daemon runs", async () => {
    agent.problems.length = 0;
    await agent.call("start");
    for (const { message } of agent.problems) throw new Error(message);
    return true;
  });
  return agent;
}

for (const [host, daemon] of [
  [1, "BIRD"],
  [2, "ExaBGP"],
] as const) {
  test(`${daemon}: the route comes with the lease and goes when it is given back`, { skip }, async (t) => {
    const agent = await begin(t, host);
    await agent.serve({ forMs: LONG_MS });
    await until("the router knows the way", () => sendsTo() === segment.address(host));
    assert.equal(await birdSessionFault(join(folder, `bird-${ROUTER}.ctl`)), null);
    segment.run(ROUTER, "ping", ["-c", "1", "-W", "5", VIP]);
    assert.equal(await agent.call("close"), null);
    await until("the router has forgotten it", () => sendsTo() === null);
    assert.deepEqual(agent.problems, []);
  });

  test(`${daemon}: the route stays when the agent hands over, and its successor can withdraw it`, {
    skip,
  }, async (t) => {
    const first = await begin(t, host);
    await first.serve({ forMs: LONG_MS });
    await until("the router knows the way", () => sendsTo() === segment.address(host));
    await first.call("leave");
    const second = await begin(t, host);
    // The daemon's own state, since the router would learn of a withdrawal only later.
    if (host === 1) assert.match(await askBird(join(folder, "bird-1.ctl"), "show protocols vip"), / up /);
    else assert.match(readFileSync(join(folder, "exabgp.sock.routes"), "utf8"), /^10\.50\.0\.1\/32 /);
    assert.equal(await second.call("close"), null);
    await until("the router has forgotten it", () => sendsTo() === null);
  });

  test(`${daemon}: the route of a primary that leaves outlasts its lease and its agent`, {
    skip,
  }, async (t) => {
    const agent = await begin(t, host);
    t.after(() => segment.run(host, "ip", ["addr", "del", `${VIP}/32`, "dev", "lo"]));
    await agent.serve({ forMs: SHORT_MS });
    if (host === 2) assert.ok(await canKeepRoutes(join(folder, "exabgp.sock")));
    await agent.call("keep");
    const note = (await agent.call("leave")) as HostHandover;
    const successor = new HostProcess(segment, host, {});
    t.after(() => successor.process.kill("SIGKILL"));
    await successor.call("start");
    await successor.call("inherit", { note });
    await sleep(SHORT_MS + 2500);
    await until("the router knows the way", () => sendsTo() === segment.address(host));
    segment.run(ROUTER, "ping", ["-c", "1", "-W", "5", VIP]);
    if (host === 2) assert.equal(readFileSync(join(folder, "exabgp.sock.routes"), "utf8"), "");
  });

  for (const signal of ["SIGKILL", "SIGSTOP"] as const) {
    test(`${daemon}: the route goes with the lease when the agent gets ${signal}`, { skip }, async (t) => {
      const agent = await begin(t, host);
      await agent.serve({ slot: 0, forMs: LONG_MS });
      await until("the router knows the way", () => sendsTo() === segment.address(host));
      await agent.serve({ slot: 1, forMs: SHORT_MS, fresh: false });
      // Beside the gate the rest is prolonged too, or here: made shorter.
      await until("the address has the new lifetime, or has already expired", () =>
        /^$|valid_lft [1-3]sec/.test(segment.run(host, "ip", ["addr", "show", "to", VIP])),
      );
      agent.process.kill(signal);
      await until("the router has forgotten it", () => sendsTo() === null);
    });
  }
}

test("BIRD: a protocol that the successor's file no longer names is disabled", { skip }, async (t) => {
  const first = await begin(t, 1);
  await first.serve({ forMs: LONG_MS });
  const note = (await first.call("leave")) as HostHandover;
  const second = new HostProcess(segment, 1, {});
  t.after(() => second.process.kill("SIGKILL"));
  await second.call("start");
  await second.call("inherit", { note });
  await until("the protocol is down", async () =>
    / down /.test(await askBird(join(folder, "bird-1.ctl"), "show protocols vip")),
  );
});

/** Kills the helper that ExaBGP runs; ExaBGP starts another one. */
function killHelper(): void {
  const pids = execFileSync("ip", ["netns", "pids", segment.namespace(2)], { encoding: "utf8" });
  const helpers = pids
    .trim()
    .split("\n")
    .filter((pid) => readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0")[1] === HELPER);
  assert.equal(helpers.length, 1);
  process.kill(Number(helpers[0]), "SIGKILL");
}

test("ExaBGP: the route goes with the lease when agent and helper are killed together", {
  skip,
}, async (t) => {
  const agent = await begin(t, 2);
  await agent.serve({ forMs: 6000 });
  await until("the router knows the way", () => sendsTo() === segment.address(2));
  killHelper();
  agent.process.kill("SIGKILL");
  await until("the router has forgotten it", () => sendsTo() === null);
});

test("ExaBGP: when the helper alone is killed, the agent controls the route through the next one", {
  skip,
}, async (t) => {
  const agent = await begin(t, 2);
  await agent.serve({ forMs: LONG_MS });
  await until("the router knows the way", () => sendsTo() === segment.address(2));
  killHelper();
  const recorded = (): string => readFileSync(join(folder, "exabgp.sock.routes"), "utf8");
  const old = recorded();
  await until(
    "the next helper has recorded a renewal",
    async () => {
      await agent.serve({ slot: 1, forMs: LONG_MS, fresh: false });
      return recorded() !== old;
    },
    { everyMs: 300 },
  );
  assert.equal(sendsTo(), segment.address(2));
  assert.equal(await agent.call("close"), null);
  await until("the router has forgotten it", () => sendsTo() === null);
});

test("a routing daemon that does not run is reported, with its socket and what to do", {
  skip,
}, async (t) => {
  const routes = [{ kind: "bird", socket: join(folder, "nobody.ctl"), protocol: "vip" }] as const;
  const agent = new HostProcess(segment, 2, { groups: [groupResources({ routes })] });
  t.after(() => agent.process.kill("SIGKILL"));
  await agent.call("start");
  await agent.call("arm", { forMs: LONG_MS });
  assert.match(
    String(await agent.call("open")),
    /nobody\.ctl did not enable the protocol vip: .*ENOENT.*\. Is it running/,
  );
});

// Last, since nobody starts the daemons again.
test("the route goes when the agent and BIRD, or ExaBGP, are killed together", { skip }, async (t) => {
  for (const host of [1, 2]) {
    const agent = await begin(t, host);
    await agent.serve({ forMs: LONG_MS });
    await until("the router knows the way", () => sendsTo() === segment.address(host));
    agent.process.kill("SIGKILL");
    daemons.get(host)?.kill("SIGKILL");
    await until("the router has forgotten it", () => sendsTo() === null);
  }
});
