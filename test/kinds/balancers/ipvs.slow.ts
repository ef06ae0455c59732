/**
 * Breaks each prerequisite of a switch of a real IPVS: the preflight check names it, or the failover works.
 *
 * IPVS runs under qemu, and the agent outside in a namespace. So each server listens at the same address in both, and
 * the agent sees a copy of the guest's sysctl.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { ipvs } from "../../../src/kinds/balancers/ipvs/config.js";
import type { IpvsConfig } from "../../../src/kinds/balancers/ipvs/driver.js";
import { prepareDirector, VIRTUAL_SERVICE } from "../../support/director.js";
import { scratchDirectory } from "../../support/directories.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { skipWithout } from "../../support/programs.js";
import { Segment } from "../../support/segment.js";
import { mountSmallDisk } from "../../support/small-disk.js";
import { until } from "../../support/until.js";
import { assertFailover, type Expected, startSwitcher, stops } from "./fixture.js";

const HOST = "10.77.0.1";
const [A, B, OTHER] = [`${HOST}:8101`, `${HOST}:8102`, `${HOST}:8103`];
const SERVICE = `-t ${VIRTUAL_SERVICE}`;
const SYSCTL = "/proc/sys/net/ipv4/vs/expire_quiescent_template";

interface Row extends Expected {
  /** Arguments of ipvsadm, run while site a serves. */
  readonly rule?: string;
  /** Shell commands, run in the agent's data directory. */
  readonly damage?: string;
  readonly portsOfB?: readonly number[];
  readonly sysctl?: 1;
  /** The connection limits after the failover. */
  readonly limits?: RegExp;
}

const ROWS: Readonly<Record<string, Row>> = {
  "nothing is broken": {},
  "an unlisted server": {
    rule: `-a ${SERVICE} -r ${OTHER} -m -w 1`,
    ...stops("verify", `also has the server ${OTHER}`),
  },
  "an unlisted server of weight 0": { rule: `-a ${SERVICE} -r ${OTHER} -m -w 0` },
  "a missing server": { rule: `-d ${SERVICE} -r ${B}`, ...stops("route", "lacks a server") },
  "a missing service": { rule: `-D ${SERVICE}`, ...stops("route", "lacks a server") },
  "a wrong port": { portsOfB: [8104], ...stops("verify", "no server of site b") },
  sh: { rule: `-E ${SERVICE} -s sh -b sh-port`, ...stops("verify", "sh-fallback") },
  "sh with fallback": { rule: `-E ${SERVICE} -s sh -b sh-port,sh-fallback` },
  mh: { rule: `-E ${SERVICE} -s mh`, ...stops("verify", "mh-fallback") },
  "mh with fallback": { rule: `-E ${SERVICE} -s mh -b mh-port,mh-fallback` },
  dh: { rule: `-E ${SERVICE} -s dh`, ...stops("verify", "another scheduler") },
  "connection limits": {
    rule: `-e ${SERVICE} -r ${A} -m -w 1 -x 100 -y 50`,
    limits: /:8101 +100 +50 .*\n.*:8102 +0 +0 /,
  },
  "a server that only the director's kernel reaches": {
    portsOfB: [8102, 8104],
    says: /^warning: .*:8104 of site b/,
  },
  persistence: { rule: `-E ${SERVICE} -s wrr -p 300`, ...stops("verify", "expire_quiescent_template") },
  "persistence with the sysctl": { rule: `-E ${SERVICE} -s wrr -p 300`, sysctl: 1 },
  "a full disk": { damage: "! cat /dev/zero >filler", ...stops("route", "ENOSPC") },
  "a read-only file system": { damage: 'mount -o remount,ro "$PWD"', ...stops("route", "EROFS") },
  "an immutable file": { damage: "chattr +i epoch", ...stops("route", "EPERM") },
  "another group's epoch": { damage: "sed -i s/group=/group=x/ epoch", ...stops("route", "another group") },
};

test("IPVS", { skip: skipWithoutNetns() || skipWithout("ipvsadm", "qemu-system-x86_64") }, async (t) => {
  const director = prepareDirector(t, {
    host: "127.0.0.1",
    port: 80,
    servers: { [A]: "a", [B]: "b", [`${HOST}:8104`]: "b" },
  });
  if (director === null) return;
  const segment = Segment.create(1);
  t.after(() => segment.destroy());
  segment.spawn(1, "qemu-system-x86_64", director.qemu, { stdio: "ignore" });
  segment.spawn(1, process.execPath, [
    "-e",
    "for (const port of [8101, 8102]) net.createServer().listen(port)",
  ]);
  process.env["PATH"] = `${director.bin}:${process.env["PATH"]}`;
  const ipvsadm = (words: string, input = ""): string =>
    segment.run(1, "timeout", ["10", "ipvsadm", words], input);
  const client = async (): Promise<string> =>
    JSON.parse(segment.run(1, "curl", ["-s", "--noproxy", "*", "127.0.0.1"])).service;
  await until("the director runs", () => ipvsadm("-S -n").includes(B), { timeoutMs: 180_000, everyMs: 500 });

  for (const [service, a, b] of [
    ["-f 7", "10.77.0.11", "10.77.0.12:0"],
    ["-f 7 -6", "[2001:db8:0::11]", "[2001:db8::12]:0"],
  ] as const)
    await t.test(`servers without a port: ${service}`, async (t) => {
      ipvsadm("-C; ip addr add 2001:db8::1/64 dev eth0; true");
      ipvsadm("-R", `-A ${service} -s wrr\n-a ${service} -r ${a}:0 -g -w 1\n-a ${service} -r ${b} -g -w 0`);
      const settings = ipvs.build(
        ipvs.schema.parse({ fwmark: 7, servers: { a, b } }),
        "shop",
        scratchDirectory(t),
      );
      const switcher = startSwitcher(t, settings, { under: ["ip", "netns", "exec", segment.namespace(1)] });
      assert.deepEqual([await switcher.preflight(), await switcher.move("b")], ["", "done"]);
      for (const rule of [/11\]?:0 -g -w 0/, /12\]?:0 -g -w 1/]) assert.match(ipvsadm("-S -n"), rule);
    });

  for (const [
    name,
    { rule, damage = "", portsOfB = [8102], sysctl = 0, limits, ...expected },
  ] of Object.entries(ROWS))
    await t.test(name, async (t) => {
      const disk = mountSmallDisk(t, "64k");
      if (disk === null) return;
      const servers = [8101, ...portsOfB].map((port, at) => ({
        site: at === 0 ? "a" : "b",
        host: HOST,
        port,
        parameters: [],
      }));
      // The guest's shell reads this line.
      ipvsadm(`-C; echo ${sysctl} >${SYSCTL}`);
      ipvsadm(
        "-R",
        [
          `-A ${SERVICE} -s wrr`,
          ...servers.map(({ port }) => `-a ${SERVICE} -r ${HOST}:${port} -m -w 0`),
        ].join("\n"),
      );
      const copy = `mount -t tmpfs tmpfs /proc/sys/net/ipv4; mkdir /proc/sys/net/ipv4/vs; echo ${sysctl} >${SYSCTL}; exec "$@"`;
      const settings: IpvsConfig = {
        kind: "ipvs",
        group: "shop",
        service: ["-t", VIRTUAL_SERVICE],
        file: `${disk.path}/epoch`,
        servers,
      };
      const switcher = startSwitcher(t, settings, {
        under: ["ip", "netns", "exec", segment.namespace(1), "sh", "-ec", copy, "sh"],
      });
      assert.equal(await switcher.move("a"), "done");

      if (rule !== undefined) ipvsadm(rule);
      execFileSync("sh", ["-ec", damage], { cwd: disk.path, stdio: "pipe" });
      if (expected.fails === undefined) assert.equal(await client(), "a");
      await assertFailover(switcher, expected, client);
      if (limits !== undefined) assert.match(ipvsadm("-L -n --thresholds"), limits);
    });
});
