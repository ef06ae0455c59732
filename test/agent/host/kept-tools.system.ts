/** The programs that an agent keeps running, its brief wait for strangers, and many groups on one host. */
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { temporaryDirectory } from "../../support/directories.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { Segment } from "../../support/segment.js";
import { until } from "../../support/until.js";
import { groupResources, HostProcess } from "./fixture.js";

const skip = skipWithoutNetns();
const V4 = "10.77.0.50";

interface Scene {
  readonly segment: Segment;
  sh(host: number, script: string): string;
  /** Puts a script in front of a program; in the script, that name is the real program. Gives the lines of `$LOG`. */
  wrap(tool: string, script: string): () => string[];
  /** An agent on host 1 with so many groups. The first is `web`, with the address V4. */
  start(count?: number, device?: string): Promise<HostProcess>;
}

function scene(t: TestContext): Scene {
  const segment = Segment.create(2);
  const tools = temporaryDirectory("kept");
  t.after(() => {
    segment.destroy();
    rmSync(tools, { recursive: true, force: true, maxRetries: 3 });
  });
  return {
    segment,
    sh: (host, script) => segment.run(host, "sh", ["-ec", script]),
    wrap: (tool, script) => {
      const log = join(tools, `${tool}.log`);
      const real = segment.run(1, "sh", ["-c", `command -v ${tool}`]).trim();
      // The agent itself is started by `ip netns`.
      const head = `#!/bin/sh\n[ "$1" = netns ] && exec ${real} "$@"\nLOG=${log} PATH='${process.env["PATH"]}'`;
      writeFileSync(log, "");
      writeFileSync(join(tools, tool), `${head}\n${script}\n`, { mode: 0o755 });
      return () => readFileSync(log, "utf8").split("\n").slice(0, -1);
    },
    start: async (count = 1, device = "eth0") => {
      const groups = Array.from({ length: count }, (_, at) =>
        groupResources({
          group: `web${at || ""}`,
          addresses: [{ address: `10.77.0.${50 + at}`, prefix: 24, interface: device }],
        }),
      );
      const agent = new HostProcess(segment, 1, { groups }, tools);
      await agent.call("start");
      return agent;
    },
  };
}

/** Without ARP nothing is probed, which would happen to refresh the names that `ip` remembers. */
const NEW_LINK = "ip link add v0 up arp off type veth";

test("an address goes to the interface that has the name now, not to a renamed one", { skip }, async (t) => {
  const { sh, start } = scene(t);
  sh(1, NEW_LINK);
  const agent = await start(1, "v0");
  await agent.serve();
  sh(1, `ip link set v0 down; ip link set v0 name former up; ${NEW_LINK}`);
  await agent.serve({ slot: 1, forMs: 90_000 });
  assert.match(sh(1, `ip -brief addr show to ${V4}`), /^v0@/m);
});

test("an address from DHCP is left alone on an interface that was created again", { skip }, async (t) => {
  const { sh, start } = scene(t);
  sh(1, NEW_LINK);
  const agent = await start(1, "v0");
  sh(1, `ip link del v0; ${NEW_LINK}; ip addr add ${V4}/32 dev v0 valid_lft 9000 preferred_lft 9000`);
  await agent.serve();
  await agent.call("idle");
  assert.match(sh(1, `ip addr show to ${V4}`), /^.*\n.*\/32 .*\n +valid_lft \d{4}sec.*\n$/);
});

test("an operator's address is recognised under an interface's alternative name", { skip }, async (t) => {
  const { sh, start } = scene(t);
  sh(1, `ip link property add dev eth0 altname enp0s1; ip addr add ${V4}/24 dev eth0`);
  const agent = await start(1, "enp0s1");
  await agent.serve();
  await agent.call("idle");
  assert.doesNotMatch(sh(1, `ip addr show to ${V4}`), /valid_lft forever/);
});

test("an ip that was stopped or killed is replaced, and no opening fails", { skip }, async (t) => {
  const { sh, wrap, start } = scene(t);
  const pids = wrap("ip", 'echo $$ >> $LOG; exec ip "$@"');
  const agent = await start();
  for (const signal of ["SIGSTOP", "SIGKILL"]) {
    process.kill(Number(pids().at(-1)), signal);
    await agent.serve();
    assert.notEqual(sh(1, `ip addr show to ${V4}`), "");
    await agent.call("close");
    await agent.call("idle");
  }
});

test("a request that fails, or ends ip, does not affect those sent with it", { skip }, (t) => {
  const script = `const { ipBatch } = await import("${new URL("../../../src/agent/host/addresses/ip-shell.js", import.meta.url)}");
    const lines = ["dev lo", "dev absent0", "to nonsense", "dev eth0"];
    for (const { hasFailed, output } of await Promise.all(lines.map((line) => ipBatch(["addr show " + line]))))
      console.log(hasFailed, /"(lo|absent0|nonsense|eth0)"/.exec(output)[1]);`;
  assert.equal(
    scene(t).segment.run(1, process.execPath, ["--input-type=module", "-e", script]),
    "false lo\ntrue absent0\ntrue nonsense\nfalse eth0\n",
  );
});

test("a stranger that came after the preflight check still keeps the address", { skip }, async (t) => {
  const { sh, start } = scene(t);
  const agent = await start();
  assert.deepEqual(await agent.call("preflight"), []);
  sh(2, `ip addr add ${V4}/32 dev eth0`);
  await assert.rejects(agent.serve(), /is not taken, because the host/);
});

test("a stranger that answers after the brief wait is named, and the address stays", { skip }, async (t) => {
  const { segment, sh, wrap, start } = scene(t);
  const answer = `ip addr replace ${V4}/32 dev eth0; arping -q -A -c 1 -I eth0 ${V4}`;
  wrap(
    "ip",
    `while read -r line; do
      echo "$line"
      case "$line" in "addr replace"*) ip netns exec ${segment.namespace(2)} sh -c '${answer}';; esac
    done | ip "$@"`,
  );
  const agent = await start();
  await agent.call("preflight");
  await agent.serve();
  await until("it is reported", async () => {
    await agent.serve({ fresh: false });
    return agent.problems.length > 0;
  });
  const hardware = sh(2, "cat /sys/class/net/eth0/address").trim();
  assert.match(
    agent.problems[0]?.message ?? "",
    new RegExp(`^${V4} was already taken when ${hardware} answered`),
  );
  assert.notEqual(sh(1, `ip addr show to ${V4}`), "");
});

test("a hundred groups share processes and transactions, but not their failures", { skip }, async (t) => {
  const { sh, wrap, start } = scene(t);
  const ip = wrap("ip", 'echo started >> $LOG; tee -a $LOG | ip "$@"');
  const lines = wrap("nft", 'tee -a $LOG | nft "$@"');
  sh(2, "echo 1 > /proc/sys/net/ipv4/conf/eth0/arp_accept");
  const agent = await start(100);
  const failed = async (verb: "arm" | "open" | "close", slot: 0 | 1): Promise<number[]> => {
    const results = (await agent.call(verb, { group: "*", slot, fresh: false })) as (string | null)[];
    return results.flatMap((failure, at) => (failure === null ? [] : [at]));
  };
  assert.deepEqual([await failed("arm", 0), await failed("open", 0)], [[], []]);
  assert.ok(ip().filter((line) => line === "started").length < 10, "processes");
  assert.ok(ip().filter((line) => line === "end-of-answer").length < 200, "round trips");
  assert.ok(lines().filter((line) => line.startsWith("delete element")).length < 10);
  await until("all are announced", () => sh(2, "ip -4 neigh").match(/\.\d{2,3} dev/g)?.length === 100);
  sh(1, "nft delete set arp pointsman-acme-host-1 lease-web7-1");
  assert.deepEqual([await failed("arm", 1), await failed("open", 1)], [[7], [7]]);
  assert.equal(sh(1, "nft list table inet pointsman-acme-host-1").match(/@lease-web\d*-1 /g)?.length, 99);
  assert.deepEqual(await failed("close", 0), [7]);
  await agent.call("idle");
  assert.equal(sh(1, "ip -4 addr show dynamic"), "");
});
