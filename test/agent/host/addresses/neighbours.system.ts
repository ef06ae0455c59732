/**
 * Whether another host has an address is asked on the wire, with the programs that hosts have, and whoever cannot be
 * told is not passed over in silence.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { unpackDebian } from "../../../support/debian.js";
import { scratchDirectory } from "../../../support/directories.js";
import { skipWithoutNetns } from "../../../support/netns.js";
import { Segment } from "../../../support/segment.js";
import { until } from "../../../support/until.js";
import { groupResources, HostProcess } from "../fixture.js";

const skip = skipWithoutNetns();
const V4 = "10.77.0.50";
const V6 = "fd77::50";
const GROUP = groupResources({
  addresses: [
    { address: V4, prefix: 24, interface: "eth0" },
    { address: V6, prefix: 64, interface: "eth0" },
  ],
});

let segment: Segment;
before(() => {
  if (skip !== false) return;
  segment = Segment.create(2);
  sh(2, `ip addr add ${V4}/32 dev eth0; ip addr add ${V6}/128 dev eth0 nodad`);
});
after(() => segment?.destroy());

function sh(host: number, script: string): string {
  return segment.run(host, "sh", ["-c", script]);
}

/** A folder with that one program. */
function front(t: TestContext, tool: string, script: string): string {
  const folder = scratchDirectory(t, "front");
  writeFileSync(join(folder, tool), `#!/bin/sh\n${script}\n`);
  chmodSync(join(folder, tool), 0o755);
  return folder;
}

/** Starts an agent on host 1, and lets it ask for the addresses that host 2 has. */
async function refuses(t: TestContext, tools = ""): Promise<void> {
  const agent = new HostProcess(segment, 1, { groups: [GROUP] }, tools);
  t.after(() => agent.process.kill("SIGKILL"));
  await agent.call("start");
  await agent.call("arm", { forMs: 60_000 });
  const answer = String(await agent.call("open"));
  for (const address of [V4, V6]) {
    assert.match(answer, new RegExp(`${address} on eth0 is not taken, because the host \\S+ answers for it`));
    assert.doesNotMatch(sh(1, "ip addr show dev eth0"), new RegExp(address));
  }
}

test("an ip that does not know `use` asks all the same (iproute2 before 5.16)", { skip }, async (t) => {
  const ip = execFileSync("sh", ["-c", "command -v ip"], { encoding: "utf8" }).trim();
  // The old program ends a batch at the first word that it does not know. The backstop's listing has none.
  const old = `case "$*" in "-oneline -batch -") exec ${ip} "$@" ;; *-batch*) ;; *) exec ${ip} "$@" ;; esac
sed -u '/ use$/{s/use$/unknown/;q}' | ${ip} "$@" 2>&1 | sed -u 's/"unknown"/"use"/'
exit 255`;
  await refuses(t, front(t, "ip", old));
});

test("an interface that came up a moment ago is waited for", { skip }, async (t) => {
  sh(1, "ip link set eth0 down; ip link set eth0 up");
  await refuses(t);
});

const hasAddress = (): boolean => sh(1, "ip addr show dev eth0").includes(V4);

async function startAgent(t: TestContext): Promise<HostProcess> {
  const agent = new HostProcess(segment, 1, { groups: [GROUP] });
  t.after(() => agent.process.kill("SIGKILL"));
  await agent.call("start");
  // It adopts the gate that the test before left open.
  await agent.call("close");
  await until("no address is left over", () => !hasAddress());
  return agent;
}

test("the silence that an agent met while it was cut off does not count when its lease returns", {
  skip,
}, async (t) => {
  const agent = await startAgent(t);
  // The cut is behind the switch: the host keeps its carrier.
  sh(0, "ip link set h1 nomaster");
  await agent.call("arm", { forMs: 2000 });
  // An unanswered request is repeated when its lease would have ended.
  await sleep(2000);
  await agent.call("arm", { forMs: 60_000 });
  await until("the address waits behind the gate", hasAddress);
  sh(0, "ip link set h1 master br0");
  assert.match(
    String(await agent.call("open")),
    /10\.77\.0\.50 on eth0 is not taken.*fd77::50 on eth0 is not taken/,
  );
  assert.equal(hasAddress(), false);
});

test("an address that was added without a carrier is given up if its owner answers later", {
  skip,
}, async (t) => {
  const agent = await startAgent(t);
  segment.plug(1, false);
  await until("the carrier is gone", () => sh(1, "ip link show eth0").includes("NO-CARRIER"));
  await agent.serve({ forMs: 60_000 });
  segment.plug(1, true);
  await until("the owner is reported", async () => {
    await agent.serve({ forMs: 60_000, fresh: false });
    return agent.problems.some(
      ({ code, message }) => code === "hands_address_in_use" && message.includes(V4),
    );
  });
  assert.equal(hasAddress(), false);
});

test("a ping that may not ask proves nothing", { skip }, async (t) => {
  await refuses(t, front(t, "ping", "echo 'ping: socket: Operation not permitted' >&2; exit 2"));
});

test("a host without an address of its own in the network hears who has the address", { skip }, async (t) => {
  // Its way to the address is another interface.
  sh(
    1,
    `ip addr flush dev eth0 scope global; ip link add m0 type veth peer name m1; ip link set m1 up; ip link set m0 up
    ip addr add 192.0.2.1/24 dev m0; ip route add default via 192.0.2.254
    ip addr add 2001:db8::1/64 dev m0 nodad; ip -6 route add default via 2001:db8::2`,
  );
  t.after(() =>
    sh(1, "ip link del m0; ip addr add 10.77.0.1/24 dev eth0; ip addr add fd77::1/64 dev eth0 nodad"),
  );
  sh(1, "ip -6 route flush fd77::/64");
  await t.test("without a route to the network", (t) => refuses(t));
  // An earlier lease leaves such a route for IPv6, and an administrator may add one.
  sh(1, "ip route add 10.77.0.0/24 dev eth0; ip -6 route add fd77::/64 dev eth0 expires 60");
  t.after(() =>
    sh(1, "ip route del 10.77.0.0/24 dev eth0 proto boot; ip -6 route del fd77::/64 dev eth0 proto boot"),
  );
  await t.test("with such a route", (t) => refuses(t));
});

test("a host with addresses of its own in the network takes those that answer no ping", {
  skip,
}, async (t) => {
  const drop = "icmp type echo-request drop; icmpv6 type echo-request drop";
  segment.run(2, "nft", [`table inet mute { chain c { type filter hook input priority 0; ${drop}; }; }`]);
  t.after(() => sh(2, "nft delete table inet mute"));
  const agent = await startAgent(t);
  await agent.serve({ forMs: 60_000 });
  for (const address of [V4, V6]) assert.match(sh(1, "ip addr show dev eth0"), new RegExp(address));
  assert.deepEqual(new Set(agent.problems.map(({ code }) => code)), new Set(["hands_address_doubtful"]));
  await agent.call("close");
  await until("the addresses are given up", () => !hasAddress());
});

test("an arping that is another program than that of iputils is reported", { skip }, async (t) => {
  const root = unpackDebian(t, ["arping", "libpcap0.8", "libnet1"]);
  if (root === null) return;
  const start = `LD_LIBRARY_PATH=$(echo ${root}/usr/lib/*-linux-gnu) exec ${root}/usr/sbin/arping "$@"`;
  const addresses = [{ address: "10.77.0.60", prefix: 24, interface: "eth0" }];
  const groups = [groupResources({ addresses })];
  const agent = new HostProcess(segment, 1, { groups }, front(t, "arping", start));
  t.after(() => agent.process.kill("SIGKILL"));
  await agent.call("start");
  await agent.serve();
  await until("it is told", () => agent.problems.length > 0);
  assert.equal(agent.problems[0]?.code, "hands_not_announced");
  assert.match(
    agent.problems[0]?.message ?? "",
    /10\.77\.0\.60 could not be announced on eth0: arping failed/,
  );
});

test("the check for unexpected owners finds one, and leaves a static neighbour entry alone", { skip }, () => {
  sh(1, `ip neigh replace ${V4} dev eth0 lladdr 02:00:00:00:00:50 nud permanent`);
  const checks = new URL("../../../../src/agent/host/checks.js", import.meta.url).href;
  const script = `const { unexpectedOwnerFaults } = await import("${checks}");
    const faults = await unexpectedOwnerFaults(${JSON.stringify(GROUP.addresses)}, []);
    console.log(faults.map(([{ address }]) => address).join());`;
  const found = (): string => segment.run(1, process.execPath, ["--input-type=module", "-e", script]).trim();
  assert.doesNotMatch(found(), new RegExp(V4));
  assert.match(sh(1, `ip neigh show to ${V4}`), /02:00:00:00:00:50 PERMANENT/);
  sh(1, `ip neigh del ${V4} dev eth0`);
  assert.match(found(), new RegExp(V4));
});
