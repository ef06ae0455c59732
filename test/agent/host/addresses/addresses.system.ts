/**
 * Virtual addresses between two hosts of one segment and a client that remembers where they were.
 */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { skipWithoutNetns } from "../../../support/netns.js";
import { Segment } from "../../../support/segment.js";
import { until } from "../../../support/until.js";
import { groupResources, HostProcess } from "../fixture.js";

const skip = skipWithoutNetns();
const V4 = "10.77.0.50";
const V6 = "fd77::50";
const CLIENT = 3;
const GROUP = groupResources({
  addresses: [
    { address: V4, prefix: 32, interface: "eth0" },
    // Written in another way than `ip` writes it.
    { address: "fd77:0:0::0050", prefix: 128, interface: "eth0" },
  ],
});
const LONG_MS = 600_000;

let segment: Segment;
before(() => {
  if (skip === false) segment = Segment.create(3);
});
after(() => segment?.destroy());

async function begin(t: { after(end: () => void): void }, host: number): Promise<HostProcess> {
  const agent = new HostProcess(segment, host, { groups: [GROUP] });
  t.after(() => {
    agent.process.kill("SIGKILL");
    for (const address of [`${V4}/32`, `${V6}/128`]) {
      segment.run(host, "sh", ["-c", `ip addr del ${address} dev eth0 2>/dev/null; true`]);
    }
  });
  await agent.call("start");
  return agent;
}

function addressesOf(host: number): string {
  return segment.run(host, "ip", ["addr", "show", "dev", "eth0"]);
}

/** Where the client believes an address to be. */
function believed(address: string): string | undefined {
  const entries = segment.run(CLIENT, "ip", ["neigh", "show"]).split("\n");
  return /lladdr (\S+)/.exec(entries.find((line) => line.startsWith(`${address} `)) ?? "")?.[1];
}

function hardware(host: number): string {
  return segment.run(host, "cat", ["/sys/class/net/eth0/address"]).trim();
}

/** The client talks with both addresses, so that it knows where they are, and keeps believing it. */
function talk(): void {
  for (const address of [V4, V6]) segment.run(CLIENT, "ping", ["-c", "1", "-W", "5", address]);
}

test("a client that knows the old host is led to the new one by itself, for IPv4 and IPv6", {
  skip,
}, async (t) => {
  const [old, next] = [await begin(t, 1), await begin(t, 2)];
  await old.serve({ forMs: LONG_MS });
  talk();
  assert.deepEqual([believed(V4), believed(V6)], [hardware(1), hardware(1)]);
  assert.equal(await old.call("close"), null);
  await next.serve({ forMs: LONG_MS });
  await until(
    "the client believes the new host",
    () => believed(V4) === hardware(2) && believed(V6) === hardware(2),
  );
  talk();
  assert.doesNotMatch(addressesOf(1), /10\.77\.0\.50|fd77::50/);
});

test("a neighbour that missed the announcement because a cable was out gets it when it is back", {
  skip,
}, async (t) => {
  const agent = await begin(t, 1);
  await agent.serve({ forMs: LONG_MS });
  // It may still believe the host of the test before, until the first announcement is there.
  await until("the client talks to it", () => {
    talk();
    return true;
  });
  const wrong = ["lladdr", "02:00:00:00:00:99", "dev", "eth0", "nud", "stale"];
  segment.plug(1, false);
  // The client learns something else meanwhile.
  for (const address of [V4, V6]) segment.run(CLIENT, "ip", ["neigh", "replace", address, ...wrong]);
  segment.plug(1, true);
  await until("the client is told", () => believed(V4) === hardware(1) && believed(V6) === hardware(1));
});

test("an address that another host answers for is not taken, and it is said whose it is", {
  skip,
}, async (t) => {
  segment.run(2, "ip", ["addr", "add", `${V4}/32`, "dev", "eth0"]);
  const agent = await begin(t, 1);
  t.after(() => segment.run(2, "sh", ["-c", `ip addr del ${V4}/32 dev eth0 2>/dev/null; true`]));
  await agent.call("arm", { forMs: LONG_MS });
  assert.match(
    String(await agent.call("open")),
    new RegExp(`${V4} on eth0 is not taken, because the host ${hardware(2)}`),
  );
  assert.doesNotMatch(addressesOf(1), /10\.77\.0\.50/);
  assert.match(addressesOf(1), /fd77::50/, "the other address is free");
  segment.run(2, "ip", ["addr", "del", `${V4}/32`, "dev", "eth0"]);
  await until("it is taken with a later renewal", async () => {
    await agent.serve({ slot: 1, forMs: LONG_MS, fresh: false });
    return addressesOf(1).includes(V4);
  });
});

test("a network that answers for a host that is gone does not keep the address from the next one", {
  skip,
}, async (t) => {
  // Host 2 answers the question for the address, and nothing else.
  segment.run(2, "ip", ["addr", "add", `${V4}/32`, "dev", "eth0"]);
  segment.run(
    2,
    "nft",
    ["-f", "-"],
    `table ip mute { chain c { type filter hook input priority 0; ip daddr ${V4} drop; }; }`,
  );
  t.after(() => {
    segment.run(2, "ip", ["addr", "del", `${V4}/32`, "dev", "eth0"]);
    segment.run(2, "nft", ["delete", "table", "ip", "mute"]);
  });
  const agent = await begin(t, 1);
  await agent.serve({ forMs: LONG_MS });
  assert.match(addressesOf(1), /10\.77\.0\.50/);
  assert.deepEqual(
    agent.problems.map(({ code }) => code),
    ["hands_address_doubtful"],
  );
});

test("an address that has to stay is neither changed nor removed, but announced and guarded", {
  skip,
}, async (t) => {
  segment.run(1, "ip", ["addr", "add", `${V4}/32`, "dev", "eth0"]);
  segment.run(1, "ip", ["route", "add", "192.0.2.0/24", "via", "10.77.0.254", "src", V4]);
  const wrong = ["lladdr", "02:00:00:00:00:99", "dev", "eth0", "nud", "stale"];
  segment.run(CLIENT, "ip", ["neigh", "replace", V4, ...wrong]);
  const agent = await begin(t, 1);
  assert.match(addressesOf(1), /10\.77\.0\.50/, "after the start");
  await agent.serve({ forMs: LONG_MS });
  await until("the client is told", () => believed(V4) === hardware(1));
  for (const slot of [1, 0, 1] as const) await agent.serve({ slot, forMs: LONG_MS, fresh: false });
  await agent.call("idle");
  await agent.call("close");
  await agent.call("idle");
  assert.match(addressesOf(1), /10\.77\.0\.50\/32 scope global eth0\n\s+valid_lft forever/);
  assert.doesNotMatch(addressesOf(1), /fd77::50/, "ours is gone");
  await agent.call("stop");
  const rules = segment.run(1, "nft", ["list", "ruleset"]);
  assert.match(
    rules,
    /ip daddr 10\.77\.0\.50 jump gate-web/,
    "what a person put there is guarded without an agent too",
  );
});

test("an interface that is not there costs its own address, with words for it, and no gate", {
  skip,
}, async (t) => {
  const addresses = [{ address: V4, prefix: 32, interface: "eth9" }];
  const agent = new HostProcess(segment, 1, { groups: [groupResources({ addresses })] });
  t.after(() => agent.process.kill("SIGKILL"));
  await agent.call("start");
  assert.match(
    segment.run(1, "nft", ["list", "ruleset"]),
    /iifname "eth9" ip daddr 10\.77\.0\.50 jump gate-web/,
  );
  await agent.call("arm", { forMs: LONG_MS });
  assert.match(String(await agent.call("open")), /could not be added: Cannot find device "eth9"/);
});

test("a renewal prolongs the lifetime, and without one the kernel removes the address", {
  skip,
}, async (t) => {
  const agent = await begin(t, 1);
  await agent.serve({ slot: 0, forMs: 1000 });
  await agent.serve({ slot: 1, forMs: LONG_MS, fresh: false });
  await until("the lifetime is long", () =>
    /10\.77\.0\.50[^\n]*\n\s+valid_lft (5\d\d|60\d)sec/.test(addressesOf(1)),
  );
  await agent.serve({ slot: 0, forMs: 1000, fresh: false });
  await agent.call("idle");
  agent.process.kill("SIGSTOP");
  await until("the kernel has removed both", () => !/10\.77\.0\.50|fd77::50/.test(addressesOf(1)));
});

test("an address that a network manager removes is back before the next renewal, unless the gate is shut", {
  skip,
}, async (t) => {
  const agent = await begin(t, 1);
  const monitors = (): string =>
    segment.run(1, "sh", ["-c", `pgrep -P ${agent.process.pid} -f '^ip .*monitor'; true`]).trim();
  await agent.serve({ forMs: LONG_MS });
  await agent.serve({ forMs: LONG_MS, slot: 1, fresh: false });
  await agent.call("idle");
  // Nothing else shows that it has subscribed.
  await until("ip listens", () =>
    /^\S+\s+0\s+\d+\s+0*[1-9a-f]/m.test(segment.run(1, "cat", ["/proc/net/netlink"])),
  );
  for (const address of [`${V4}/32`, `${V6}/128`]) {
    segment.run(1, "ip", ["addr", "del", address, "dev", "eth0"]);
    await until(`${address} is back`, () => addressesOf(1).includes(address));
  }
  assert.doesNotMatch(addressesOf(1), /(10\.77\.0\.50|fd77::50).*\n.*valid_lft forever/);
  assert.notEqual(monitors(), "");
  assert.equal(await agent.call("close"), null);
  await until("the watch has ended", () => monitors() === "");
  await agent.call("idle");
  assert.doesNotMatch(addressesOf(1), /10\.77\.0\.50|fd77::50/);
});
