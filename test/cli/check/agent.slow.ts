/** `pointsman agent check` on hosts that lack something: each lack is named, with what to do about it. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { AgentCheck } from "../../../src/cli/check/agent.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { Segment } from "../../support/segment.js";
import { until } from "../../support/until.js";
import { MAIN } from "../command.js";

const skip = skipWithoutNetns();
const NFT = skip === false ? execFileSync("sh", ["-c", "command -v nft"], { encoding: "utf8" }).trim() : "";
const NEAR = "{ addresses: { address: 10.77.0.50/24, interface: eth0 } }";

let segment: Segment;
let folder = "";
before(() => {
  if (skip !== false) return;
  segment = Segment.create(1);
  folder = temporaryDirectory("check");
});
after(() => {
  segment?.destroy();
  if (folder !== "") removeDirectory(folder);
});

interface Host {
  /** Programs that are found first: name and shell script. */
  readonly tools?: Readonly<Record<string, string>>;
  /** Run before, in the same mount namespace. */
  readonly before?: string;
  /** More lines of the agent's file. */
  readonly more?: string;
}

/** What is wrong on the host, by what was checked. A warning begins with a question mark. */
function check(group: string, { tools = {}, before = "true", more = "" }: Host = {}): Record<string, string> {
  const bin = mkdtempSync(join(folder, "bin-"));
  for (const [tool, script] of Object.entries(tools)) {
    writeFileSync(join(bin, tool), `#!/bin/sh\n${script}\n`);
    chmodSync(join(bin, tool), 0o755);
  }
  const file = join(bin, "agent.yaml");
  const identity = `cluster: acme\nsite: a\ndata: ${folder}/data\nwitnesses: { w-a: "10.77.0.9:7400" }\n${more}`;
  writeFileSync(file, `${identity}groups: { shop: ${group} }\n`);
  const run = `${before}; PATH=${bin}:$PATH ${process.execPath} ${MAIN} agent check --json --config ${file} || true`;
  const { host } = JSON.parse(segment.run(1, "sh", ["-c", run])) as AgentCheck;
  return Object.fromEntries(
    host.flatMap(({ what, problem, isNeeded }) =>
      problem === null ? [] : [[what, `${isNeeded ? "" : "? "}${problem}`]],
    ),
  );
}

test("a host that has all has no problem", { skip }, () => {
  assert.deepEqual(check(NEAR), {});
});

test("a `listen` address that the host lacks, or that no other host reaches, is a warning", { skip }, () => {
  const problemsOf = (listen: string): string =>
    Object.values(check(NEAR, { more: `listen: ${listen}\n` })).join();
  assert.equal(problemsOf(segment.address(1)), "");
  assert.match(problemsOf("10.77.0.99"), /^\? cannot listen on 10.77.0.99:7404 .*an address of this host/);
  assert.match(problemsOf("127.0.1.1"), /^\? .*other hosts cannot reach/);
});

test("another arping than the one of iputils is no use", { skip }, () => {
  const arping = `echo "ARPing 2.23, by Thomas Habets <thomas@habets.se>" >&2; exit 1`;
  assert.match(
    check(NEAR, { tools: { arping } })["program arping"] ?? "",
    /^this program is not the one from iputils/,
  );
});

test("an ndptool that cannot name an address is a warning", { skip }, () => {
  const group = '{ addresses: [{ address: "fd77::50/64", interface: eth0 }] }';
  assert.equal(check(group)["program ndptool"], undefined);
  const ndptool = `printf '%s\\n' "ndptool [options] command" "-t --msg-type=TYPE" "-i --ifname=IFNAME"`;
  assert.match(
    check(group, { tools: { ndptool } })["program ndptool"] ?? "",
    /^\? this version lacks the option --target: install libndp-tools \(libndp on RHEL and SUSE\) 1\.8/,
  );
});

test("an address is looked at where it will be", { skip }, () => {
  segment.run(1, "ip", ["addr", "add", "10.77.0.51/32", "dev", "eth0"]);
  segment.run(1, "ip", ["addr", "add", "10.98.0.1/24", "dev", "lo"]);
  const places = [
    "10.99.0.50/24, interface: eth0",
    "10.77.0.51/24, interface: eth0",
    "10.98.0.50/24, interface: lo",
  ];
  const found = check(`{ addresses: [${places.map((place) => `{ address: ${place} }`).join(", ")}] }`);
  assert.match(found["address 10.99.0.50"] ?? "", /^\? this host has no address of its own in that network/);
  assert.match(found["address 10.77.0.51"] ?? "", /^\? somebody else put it on eth0/);
  assert.match(found["address 10.98.0.50"] ?? "", /^\? 10\.98\.0\.1 is in the same network on lo/);
});

/** `nft` on a host of another kind: it is asked line by line, and some lines have another answer. */
const nft = (pattern: string, answer: string): string => `exec 2>&1
while read -r line; do case "$line" in ${pattern}) echo '${answer}' ;; *) echo "$line" | ${NFT} -i ;; esac; done`;

test("a kernel that is too old for the file is reported, with what it refuses", { skip }, () => {
  const reset = "{ ports: { tcp: [80, 8000-8099], refuse: reset } }";
  assert.deepEqual(check(reset), {});
  const refused = "Error: Could not process rule: Operation not supported";
  const before59 = check(reset, { tools: { nft: nft('*"reject with"*', refused) } });
  assert.match(
    before59["nftables"] ?? "",
    /^`refuse: reset` needs Linux 5\.9; .* \(nft said: Error: Could not/,
  );
  const other = check(reset, { tools: { nft: nft('*"8000-8099"*', refused) } });
  assert.match(other["nftables"] ?? "", /^it refuses the rules of this file /);
});

test("a flowtable is reported, because its connections pass by the gate", { skip }, () => {
  const tables = "table inet f {\n flowtable ft {\n hook ingress priority filter\n }\n}";
  const found = check(NEAR, { tools: { nft: nft('"list flowtables"', tables) } });
  assert.match(found["flowtable ft"] ?? "", /^\? connections that it forwards/);
});

test("a watchdog that waits for a minute is reported", { skip }, () => {
  const device = join(folder, "watchdog0");
  const about = join(folder, "class/watchdog/watchdog0");
  mkdirSync(about, { recursive: true });
  writeFileSync(device, "");
  writeFileSync(join(about, "timeout"), "60\n");
  const before = `mount --bind ${folder}/class /sys/class`;
  const found = check("{ ports: { tcp: 80 } }", { before, more: `watchdog: ${device}\n` });
  assert.match(found[`watchdog ${device}`] ?? "", /^\? it resets this host only after 60 s/);
});

test("a service that a hook started is reported, because it ends with the agent", { skip }, () => {
  const unit = join(folder, "cgroup/system.slice/pointsman-agent.service");
  mkdirSync(unit, { recursive: true });
  // Its parent ends, as a hook does.
  const pid = segment.run(1, "sh", ["-c", "sleep 61 >/dev/null 2>&1 & echo $!"]).trim();
  writeFileSync(join(unit, "cgroup.procs"), `${pid}\n`);
  const found = check("{ ports: { tcp: 80 } }", { before: `mount --bind ${folder}/cgroup /sys/fs/cgroup` });
  process.kill(Number(pid), "SIGKILL");
  assert.match(found["process sleep 61"] ?? "", /^\? a hook started it, and it ends at the next restart/);
});

test("a protocol of BIRD that keeps its route without the agent is reported", { skip }, async () => {
  const socket = join(folder, "bird.ctl");
  const protocols = `protocol device { } protocol direct vip { disabled yes; ipv4; interface "lo"; }
    protocol static fixed { disabled yes; ipv4; route 10.50.0.1/32 blackhole; }`;
  writeFileSync(join(folder, "bird.conf"), `router id 10.77.0.1;\n${protocols}\n`);
  const args = ["-f", "-c", join(folder, "bird.conf"), "-s", socket, "-P", join(folder, "bird.pid")];
  segment.spawn(1, "bird", args, { stdio: "ignore" });
  const address = "addresses: { address: 10.50.0.1/32, interface: lo }";
  const routes = ["vip", "fixed", "nobody"].map(
    (name) => `{ bird: { protocol: ${name}, socket: ${socket} } }`,
  );
  await until("BIRD runs", () => existsSync(socket));
  const found = check(`{ ${address}, routes: [${routes.join(", ")}] }`);
  assert.deepEqual(Object.keys(found).sort(), ["BIRD's protocol fixed", "BIRD's protocol nobody"]);
  assert.match(found["BIRD's protocol fixed"] ?? "", /^\? it is of kind Static/);
  assert.match(found["BIRD's protocol nobody"] ?? "", /^BIRD has no such protocol/);
  const bare = check(`{ ports: { tcp: [80] }, routes: [${routes[0]}] }`);
  assert.match(bare["BIRD's protocol vip"] ?? "", /^\? its group has no `addresses`/);
});
