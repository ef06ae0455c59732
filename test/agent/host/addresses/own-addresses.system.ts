/**
 * The host keeps its own addresses and routes, whatever the agent adds or removes beside them, in every order of
 * events.
 */
import assert from "node:assert/strict";
import { after, before, type TestContext, test } from "node:test";
import type { GroupResources } from "../../../../src/config/host-config.js";
import { skipWithoutNetns } from "../../../support/netns.js";
import { Segment } from "../../../support/segment.js";
import { until } from "../../../support/until.js";
import { groupResources, HostProcess } from "../fixture.js";

const skip = skipWithoutNetns();
const LONG_MS = 600_000;
const OWN = ["10.77.0.1/24", "fd77::1/64"];
const GATEWAY = "10.77.0.254";
const NEIGHBOUR = 2;

let segment: Segment;
before(() => {
  if (skip === false) segment = Segment.create(2);
});
after(() => segment?.destroy());

const virtual = (host: number, device = "eth0"): GroupResources["addresses"] => [
  { address: `10.77.0.${host}`, prefix: 24, interface: device },
  { address: `fd77::${host}`, prefix: 64, interface: device },
];

function sh(script: string): string {
  return segment.run(1, "sh", ["-c", script]);
}

function addressesOf(device = "eth0"): string[] {
  return [...sh(`ip addr show dev ${device} scope global`).matchAll(/inet6? (\S+)/g)].map(
    ([, one]) => one ?? "",
  );
}

/** DHCP and its like: the host's own addresses and its default route. */
function configure(device = "eth0"): void {
  for (const address of OWN) sh(`ip addr replace ${address} dev ${device} nodad`);
  sh(`ip route replace default via ${GATEWAY}`);
}

function rename(device: string, name: string): void {
  sh(`ip link set ${device} down; ip link set ${device} name ${name}; ip link set ${name} up`);
}

async function begin(t: TestContext, ...groups: GroupResources[]): Promise<HostProcess> {
  const agent = new HostProcess(segment, 1, { groups });
  t.after(() => {
    agent.process.kill("SIGKILL");
    sh("ip addr flush dev eth0 scope global; sysctl -qw net.ipv6.conf.eth0.disable_ipv6=0");
  });
  await agent.call("start");
  return agent;
}

function onlyOwn(device = "eth0"): void {
  assert.deepEqual(addressesOf(device).sort(), OWN);
  const routes = sh("ip route show");
  assert.match(routes, new RegExp(`^default via ${GATEWAY}`, "m"));
  assert.match(
    routes,
    new RegExp(`^10.77.0.0/24 dev ${device} proto kernel scope link src 10.77.0.1 $`, "m"),
  );
  assert.equal(routes.trim().split("\n").length, 2, routes);
}

for (const promotes of [0, 1]) {
  const setting = `promote_secondaries=${promotes}`;
  const set = (): void =>
    void sh(`for i in all eth0; do sysctl -qw net.ipv4.conf.$i.promote_secondaries=${promotes}; done`);

  for (const [order, isLate] of [
    ["were there first", false],
    ["come late, by DHCP", true],
  ] as const) {
    test(`own addresses that ${order} stay when the group moves away, with ${setting}`, {
      skip,
    }, async (t) => {
      set();
      if (isLate) sh("ip addr flush dev eth0 scope global");
      else configure();
      const agent = await begin(t, groupResources({ addresses: virtual(50) }));
      await agent.serve({ forMs: LONG_MS });
      if (isLate) configure();
      assert.match(sh("ip route get 10.77.0.2"), / src 10\.77\.0\.1 /, "its own connections do not use ours");
      assert.equal(await agent.call("close"), null);
      await until("ours are gone", () => addressesOf().length === 2);
      onlyOwn();
    });
  }

  test(`own addresses, and those of another group, stay when an agent dies, with ${setting}`, {
    skip,
  }, async (t) => {
    set();
    sh("ip addr flush dev eth0 scope global");
    const groups = ["web", "mail"].map((group, i) =>
      groupResources({ group, addresses: virtual(50 + i).slice(0, 1) }),
    );
    const agent = await begin(t, ...groups);
    await agent.serve({ group: "web", forMs: 2000 });
    await agent.serve({ group: "mail", forMs: LONG_MS });
    configure();
    agent.process.kill("SIGKILL");
    await until("the lifetime of one is over", () => !addressesOf().includes("10.77.0.50/32"));
    assert.deepEqual(addressesOf().sort(), [OWN[0], "10.77.0.51/32", OWN[1]]);
    sh("ip addr del 10.77.0.51/32 dev eth0");
    onlyOwn();
  });
}

test("a host without an address of its own in the network reaches it by the virtual one, and no longer", {
  skip,
}, async (t) => {
  sh("ip addr flush dev eth0 scope global");
  const agent = await begin(t, groupResources({ addresses: virtual(50) }));
  await agent.serve({ forMs: LONG_MS });
  for (const address of [segment.address(NEIGHBOUR), `fd77::${NEIGHBOUR}`]) sh(`ping -c 1 -W 5 ${address}`);
  for (const address of ["10.77.0.50", "fd77::50"])
    segment.run(NEIGHBOUR, "ping", ["-c", "1", "-W", "5", address]);
  await agent.call("close");
  await until("it is gone", () => addressesOf().length === 0);
  assert.equal(sh("ip route show"), "");
});

test("an interface that gets another name keeps the host's addresses", { skip }, async (t) => {
  configure();
  const agent = await begin(t, groupResources({ addresses: virtual(50) }));
  await agent.serve({ forMs: 1500 });
  rename("eth0", "ens19");
  configure("ens19");
  await agent.call("close");
  await until("ours are gone", () => addressesOf("ens19").length === 2);
  onlyOwn("ens19");
  assert.equal(await agent.call("trouble"), null, "it may come back");
  await until("the host is no candidate", async () =>
    String(await agent.call("trouble")).startsWith("10.77.0.50 has no interface here: eth0 is missing"),
  );
  assert.equal(agent.problems.filter(({ message }) => message.includes("has no interface here")).length, 1);
  rename("ens19", "eth0");
  assert.equal(await agent.call("trouble"), null);
});

test("an interface that the file calls by another of its names is not missing", { skip }, async (t) => {
  sh("ip link property add dev eth0 altname enp3s0");
  t.after(() => sh("ip link property del dev eth0 altname enp3s0"));
  const agent = await begin(
    t,
    groupResources({ addresses: virtual(50, "enp3s0") }),
    groupResources({ group: "mail", addresses: virtual(51, "eth9") }),
  );
  await agent.serve({ forMs: LONG_MS });
  await until("an interface that is really missing is reported", () =>
    agent.call("trouble", { group: "mail" }),
  );
  assert.equal(await agent.call("trouble"), null);
  assert.ok(addressesOf().includes("10.77.0.50/32"));
});

test("an interface without IPv6 costs the IPv6 address alone", { skip }, async (t) => {
  configure();
  sh("sysctl -qw net.ipv6.conf.eth0.disable_ipv6=1");
  const agent = await begin(t, groupResources({ addresses: virtual(50) }));
  await agent.call("arm", { forMs: LONG_MS });
  assert.match(String(await agent.call("open")), /could not be added: .*IPv6 is disabled on this device/);
  assert.deepEqual(addressesOf(), [OWN[0], "10.77.0.50/32"]);
  assert.equal(await agent.call("close"), null);
  await until("ours is gone", () => addressesOf().length === 1);
  assert.deepEqual(addressesOf(), [OWN[0]]);
  assert.ok(
    agent.problems.every(({ code }) => code !== "hands_address_failed"),
    "nothing was left to remove",
  );
});

test("the route of an own IPv6 address from a router does not get the lease's lifetime", {
  skip,
}, async (t) => {
  sh(
    "ip addr flush dev eth0 scope global; ip addr add fd77::1/64 dev eth0 valid_lft 9000 preferred_lft 9000",
  );
  const agent = await begin(t, groupResources({ addresses: virtual(50).slice(1) }));
  await agent.serve();
  await agent.call("close");
  await agent.call("idle");
  assert.match(sh("ip -6 route show fd77::/64"), /^fd77::\/64 dev eth0 .* expires \d{4}sec .*\n$/);
});

test("an address that DHCP gave the host is not taken for one that an agent left", { skip }, async (t) => {
  sh(
    "ip addr flush dev eth0 scope global; ip addr add 10.77.0.50/24 dev eth0 valid_lft 120 preferred_lft 120",
  );
  const agent = await begin(t, groupResources({ addresses: virtual(50) }));
  assert.deepEqual(addressesOf(), ["10.77.0.50/24"]);
  await agent.serve({ forMs: LONG_MS });
  await agent.call("idle");
  await agent.call("close");
  await until("the other one is gone", () => addressesOf().length === 1);
  assert.deepEqual(addressesOf(), ["10.77.0.50/24"]);
});
