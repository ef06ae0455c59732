/** A virtual address that the host had before its agent: when it is taken over, and what the host keeps. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { type TestContext, test } from "node:test";
import type { GroupResources, VirtualAddress } from "../../../../src/config/host-config.js";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";
import { skipWithoutNetns } from "../../../support/netns.js";
import { Segment } from "../../../support/segment.js";
import { until } from "../../../support/until.js";
import { groupResources, HostProcess } from "../fixture.js";

const skip = skipWithoutNetns();
const V4: VirtualAddress = { address: "10.77.0.50", prefix: 24, interface: "eth0" };
const V6: VirtualAddress = { address: "fd77::50", prefix: 64, interface: "eth0" };
const ADD_V4 = "ip addr add 10.77.0.50/24 dev eth0";
const FLUSH = "ip -4 addr flush dev eth0";
const ADD_OWN = "ip addr add 10.77.0.1/24 dev eth0";
const GATEWAY = "ip route add default via 10.77.0.254";
const ROUTES = "ip -4 route show table all type unicast; ip -6 route show root fd00::/8";

interface Scene {
  readonly segment: Segment;
  /** Stands for the root of the host's files, and is searched first for programs. */
  readonly folder: string;
  sh(script: string): string;
  /** As `ip` shows the address. */
  shown(one: VirtualAddress): string;
  write(path: string, text: string): void;
  start(...groups: Partial<GroupResources>[]): Promise<HostProcess>;
}

/** Host 1 after `setup`, with a gate that is bypassed as before `enable`. Host 2 is a client. */
function scene(t: TestContext, setup: string): Scene {
  const [segment, folder] = [Segment.create(2), temporaryDirectory("foreign")];
  t.after(() => {
    segment.destroy();
    removeDirectory(folder);
  });
  const sh = (script: string): string => segment.run(1, "sh", ["-ec", script]);
  sh(`for i in all eth0; do sysctl -qw net.ipv4.conf.$i.promote_secondaries=0; done; ${setup}`);
  return {
    segment,
    folder,
    sh,
    shown: ({ address }) => sh(`ip -oneline addr show to ${address}`),
    write(path, text) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), text, { mode: 0o755 });
    },
    async start(...groups) {
      const agent = new HostProcess(segment, 1, { groups: groups.map(groupResources) }, folder);
      await agent.call("start", { fresh: true });
      return agent;
    },
  };
}

async function serve(agent: HostProcess, facts: Parameters<HostProcess["serve"]>[0] = {}): Promise<void> {
  await agent.serve(facts);
  await agent.call("idle");
}

/** Opens a connection from the client. The returned function sends a line through it, and waits for the echo. */
async function connect(segment: Segment, address: string): Promise<() => Promise<unknown>> {
  const node = (host: number, script: string) => {
    const { stdin, stdout } = segment.spawn(host, process.execPath, ["-e", script]);
    return { stdin, lines: createInterface({ input: stdout ?? assert.fail("no output") }) };
  };
  const server = node(1, `net.createServer((s) => s.pipe(s)).listen(7, "${address}", () => console.log())`);
  await once(server.lines, "line");
  const client = node(2, `process.stdin.pipe(net.connect(7, "${address}")).pipe(process.stdout)`);
  const echo = (): Promise<unknown> => {
    client.stdin?.write("ping\n");
    return once(client.lines, "line", { signal: AbortSignal.timeout(30_000) });
  };
  await echo();
  return echo;
}

const NETWORK_ROUTE = "ip route add 10.77.0.0/24 dev eth0 proto kernel scope link metric 100 src";
const MANAGED = `${FLUSH}; ${ADD_V4} noprefixroute; ${ADD_OWN} noprefixroute; ${NETWORK_ROUTE} 10.77.0.50`;

const TAKEN: Readonly<Record<string, readonly [VirtualAddress, string]>> = {
  "a secondary address with a label": [V4, `${ADD_V4} label eth0:1`],
  "the first address of its network": [
    V4,
    `${FLUSH}; ${ADD_V4}; ${ADD_OWN}; ip addr add 10.77.0.9/24 dev eth0`,
  ],
  "an address with two other prefixes": [V4, "for p in 28 32; do ip addr add 10.77.0.50/$p dev eth0; done"],
  "an address of NetworkManager": [V4, `${MANAGED}; ${NETWORK_ROUTE.replace("add", "append")} 10.77.0.1`],
  "an IPv6 address": [V6, "ip addr add fd77::50/64 dev eth0 nodad"],
  "an IPv6 address with another prefix": [{ ...V6, prefix: 128 }, "ip addr add fd77::50/64 dev eth0 nodad"],
};

for (const [name, [one, setup]] of Object.entries(TAKEN))
  for (const end of ["expires", "is released"])
    test(`${name} is taken over under a connection, and ${end} alone`, { skip }, async (t) => {
      const { segment, sh, shown, start } = scene(t, `${setup}; ${GATEWAY}`);
      const others = (): string[] =>
        (sh("ip addr show dev eth0 scope global").match(/inet6? \S+/g) ?? [])
          .filter((line) => !line.includes(one.address))
          .sort();
      const before = others();
      const echo = await connect(segment, one.address);
      const agent = await start({ addresses: [one] });
      await agent.call("arm");
      await agent.call("idle");
      assert.match(shown(one), /valid_lft forever/, "there is no lease yet");
      assert.equal(await agent.call("faults", { primary: "site-1" }), "");
      await serve(agent);
      assert.match(shown(one), /^.* valid_lft \d+sec .*\n$/);
      await echo();
      assert.deepEqual(
        agent.problems.map(({ message }) => message.includes("has taken it over")),
        [true],
      );
      if (end === "expires") {
        await serve(agent, { slot: 1, forMs: 1000, fresh: false });
        agent.process.kill("SIGKILL");
      } else await agent.call("close");
      await until("it is gone", () => shown(one) === "");
      assert.deepEqual(others(), before);
      assert.match(sh("ip route get 192.0.2.1"), /via 10\.77\.0\.254 dev eth0 src 10\.77\.0\.1 /);
      assert.match(sh("ip route get 10.77.0.2"), /^10\.77\.0\.2 dev eth0 src 10\.77\.0\.1 /);
      assert.match(sh("ip -6 route"), /^fd77::\/64 dev eth0 proto kernel metric 256 pref/m);
    });

const LINK = "ip link add v0 type veth peer name v1; ip link set v1 up; ip link set v0 up";
const ON_LINK = { address: "10.88.0.50", prefix: 32, interface: "v0" };

const LEFT: Readonly<Record<string, readonly [VirtualAddress, string, RegExp]>> = {
  "the only address": [V4, `${FLUSH}; ${ADD_V4}; ${GATEWAY}`, /only address there/],
  "the only IPv6 address": [
    V6,
    "ip addr del fd77::1/64 dev eth0; ip addr add fd77::50/64 dev eth0 nodad",
    /only/,
  ],
  "the only one in its network": [
    V4,
    `${FLUSH}; ip addr add 10.1.0.1/24 dev eth0; ${ADD_V4}`,
    /no other address/,
  ],
  "one beside another group's": [
    V4,
    `${FLUSH}; ${ADD_V4}; ip addr add 10.77.0.51/24 dev eth0`,
    /only address/,
  ],
  "one from DHCP": [V4, `${ADD_V4} valid_lft 300 preferred_lft 300`, /DHCP/],
  "one from a router": [
    V6,
    "ip addr add fd77::50/64 dev eth0 valid_lft 300 preferred_lft 300",
    /DHCP or a router/,
  ],
  "a route's source": [
    V4,
    `${ADD_V4}; ${GATEWAY} src 10.77.0.50 table 7`,
    /`default via 10.77.0.254 dev eth0 table 7`/,
  ],
  "the source of the only route to its network": [V4, MANAGED, /the route `10.77.0.0\/24 dev eth0/],
  "the only address of a routed interface": [
    ON_LINK,
    `${LINK} arp off; ip addr add 10.88.0.50/32 dev v0; ip route add 10.99.0.0/16 dev v0`,
    /only address there/,
  ],
};

for (const [name, [one, setup, why]] of Object.entries(LEFT))
  test(`${name} stays, and the warning says why`, { skip }, async (t) => {
    const { folder, sh, shown, write, start } = scene(t, setup);
    write("/etc/systemd/network/lan.network", `Address=${one.address}/${one.prefix}\n`);
    const state = (): string => (shown(one) + sh(ROUTES)).replace(/\d+sec|tentative | linkdown/g, "");
    const before = state();
    const agent = await start(
      { addresses: [one] },
      { group: "mail", addresses: [{ ...V4, address: "10.77.0.51" }] },
    );
    await serve(agent);
    const faults = String(await agent.call("faults", { primary: "site-1", root: folder }));
    assert.match(faults, why);
    assert.doesNotMatch(faults, /BIRD|address_configured/);
    await agent.call("close");
    await agent.call("idle");
    assert.equal(state(), before);
  });

test("the only address of an interface that leads nowhere is taken over", { skip }, async (t) => {
  const onLoopback = { address: "10.89.0.50", prefix: 32, interface: "lo" };
  const { shown, start } = scene(
    t,
    `${LINK} arp off; ip addr add 10.88.0.50/32 dev v0; ip addr add 10.89.0.50/32 dev lo`,
  );
  await serve(await start({ addresses: [ON_LINK, onLoopback] }));
  for (const one of [ON_LINK, onLoopback]) assert.match(shown(one), /valid_lft \d+sec/);
});

test("an address that Keepalived's file lists stays", { skip }, (t) => {
  const { folder, sh, write } = scene(t, ADD_V4);
  write(
    "/keepalived/conf.d/web.conf",
    "vrrp_instance web {\n virtual_ipaddress {\n  10.77.0.50/24 dev eth0\n }\n}\n",
  );
  const module = new URL("../../../../src/agent/host/addresses/foreign-addresses.js", import.meta.url);
  write(
    "/examine.mjs",
    `import { examineForeign } from "${module}";
    console.log((await examineForeign(${JSON.stringify([V4])}, []))[0].obstacle);
    process.exit();`,
  );
  const said = sh(
    `unshare --mount sh -ec "mount --bind ${folder} /etc; ${process.execPath} /etc/examine.mjs"`,
  );
  assert.match(said, /^\/etc\/keepalived\/conf.d\/web.conf gives it to Keepalived/);
});

test("the address stays if the agent's own copy cannot be added", { skip }, async (t) => {
  const { shown, sh, write, start } = scene(t, ADD_V4);
  const ip = sh("command -v ip").trim();
  write(
    "/ip",
    `#!/bin/sh\n[ "$1" = -force ] || exec ${ip} "$@"\nsed -u '/^addr replace/s/eth0/eth9/' | ${ip} "$@"\n`,
  );
  const agent = await start({ addresses: [V4] });
  await serve(agent);
  assert.match(agent.problems[0]?.message ?? "", /could not be added/);
  assert.match(shown(V4), /10\.77\.0\.50\/24 .*valid_lft forever/);
});

test("a lease that ends before it is opened takes nothing over", { skip }, async (t) => {
  const { shown, start } = scene(t, ADD_V4);
  const agent = await start({ addresses: [V4] });
  // The probe of the neighbours alone takes longer.
  await serve(agent, { forMs: 50 });
  assert.match(shown(V4), /^.*10\.77\.0\.50\/24 .*valid_lft forever.*\n$/);
});

test("a successor completes an interrupted takeover, under the lease that it adopts", { skip }, async (t) => {
  const { sh, shown, start } = scene(t, "ip addr add fd77::50/80 dev eth0 nodad");
  const first = await start({ addresses: [V4, V6] });
  await serve(first);
  await first.call("leave");
  sh(ADD_V4);
  const next = await start({ addresses: [V4, V6] });
  await serve(next, { slot: 1, fresh: false });
  assert.match(shown(V4), /^.*10\.77\.0\.50\/32 .*\n$/);
  await next.call("close");
  await next.call("idle");
  assert.equal(shown(V4) + shown(V6), "");
  assert.doesNotMatch(sh(ROUTES), /metric \d{10}/);
});

test("an IPv6 address that a standby's boot found in use works when it becomes primary", {
  skip,
}, async (t) => {
  const { segment, sh, shown, start } = scene(t, "true");
  segment.run(2, "ip", ["addr", "add", "fd77::50/64", "dev", "eth0", "nodad"]);
  sh("ip addr add fd77::50/64 dev eth0");
  await until("the duplicate is detected", () => shown(V6).includes("dadfailed"));
  segment.run(2, "ip", ["addr", "del", "fd77::50/64", "dev", "eth0"]);
  await serve(await start({ addresses: [V6] }));
  segment.run(2, "ping", ["-c", "1", "-W", "5", V6.address]);
});

test("a standby keeps the address, and names the line and a command that removes nothing else", {
  skip,
}, async (t) => {
  const { folder, sh, shown, write, start } = scene(t, `${FLUSH}; ${ADD_V4}; ${ADD_OWN}`);
  write("/etc/network/interfaces", "auto eth0\n\niface eth0 inet static\n\n  address 10.77.0.50/24\n");
  const agent = await start({ addresses: [V4] });
  const faults = async (facts = {}): Promise<string> =>
    String(await agent.call("faults", { root: folder, ...facts }));
  assert.match(await faults(), /^address_is_source: .*\n$/, "the group only observes");
  await agent.call("close");
  const said = await faults({ primary: "site-2" });
  assert.match(said, /^address_configured: .*interfaces, line 5: `address 10.77.0.50\/24`.*stanza/m);
  assert.notEqual(shown(V4), "");
  sh(/^hands_address_foreign: .* Run `(.*)`$/m.exec(said)?.[1] ?? assert.fail(said));
  assert.deepEqual(sh("ip -4 addr show dev eth0").match(/inet \S+/g), ["inet 10.77.0.1/24"]);
  assert.match(await faults({ primary: "site-2" }), /^address_configured: .*\n$/);
  write("/etc/network/interfaces", "");
  assert.equal(await faults({ primary: "site-2" }), "");
});

test("an observed group has nothing to say of an address from which the host does not send", {
  skip,
}, async (t) => {
  const { folder, start } = scene(t, `${FLUSH}; ${ADD_OWN}; ${ADD_V4}`);
  const agent = await start({ addresses: [V4] });
  assert.equal(await agent.call("faults", { root: folder }), "");
});
