/**
 * The preflight checks of agents, with real agents in namespaces and real witnesses: `status` names what is broken at
 * the standby, and is ready again after the repair. Each row has a group of its own, so the rows run side by side.
 *
 * Hosts 1 to 4 are the sites a to d. Host 5 has the witnesses and the services, and plays the stranger.
 */
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { stringify } from "yaml";
import { AdminClient } from "../../src/client/admin-client.js";
import type { GroupReport, StatusReport } from "../../src/core/model/admin.js";
import { skipWithoutNetns } from "../support/netns.js";
import { Segment } from "../support/segment.js";
import { until } from "../support/until.js";
import { type Cluster, COMMAND, withCluster } from "./harness/cluster.js";
import { command } from "./harness/command.js";
import type { Section } from "./harness/document.js";
import type { Machine } from "./harness/machine.js";

const HELPER = fileURLToPath(new URL("../../src/agent/host/bgp/exabgp-helper.js", import.meta.url));
const HOST = { a: 1, b: 2, c: 3, d: 4, rest: 5 } as const;
type Site = Exclude<keyof typeof HOST, "rest">;
type Daemon = "bird" | "exabgp" | "server";
/** `reportOf` sets the pace. */
const NO_PAUSE = { everyMs: 0 };

interface Row {
  readonly group: string;
  /** Default: b. */
  readonly standby?: Site;
  /** What the standby holds. The primary holds a port. */
  readonly holds: Section;
  /** The group's `client` check. */
  readonly client?: Section;
  /** Things that break one after the other. */
  readonly faults: readonly Fault[];
}

interface Fault {
  readonly code: string;
  readonly says: RegExp;
  /** The group stays ready. */
  readonly isWarning?: true;
  /** After a few seconds the standby counts as down, which is the obstacle then; the fault is a warning beside it. */
  readonly takesDown?: true;
  break(): unknown;
  repair(): unknown;
}

class Lab {
  readonly segment = Segment.create(5);
  readonly #daemons = new Map<string, ChildProcess>();
  directory = "";

  machine(host: number): Machine {
    const address = this.segment.address(host);
    return {
      host: address,
      adminHost: address,
      port: (wish) => Promise.resolve(wish),
      spawn: (program, args, options) => this.segment.spawn(host, program, args, options),
    };
  }

  sh(host: keyof typeof HOST, line: string): string {
    return this.segment.run(HOST[host], "sh", ["-ec", line]);
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  script(name: string, text = "#!/bin/sh\n"): void {
    rmSync(this.path(name), { force: true });
    writeFileSync(this.path(name), text, { mode: 0o755 });
  }

  /** Puts the real program into the PATH of a site. */
  install(site: Site, tool: string): void {
    const real = execFileSync("sh", ["-c", `command -v ${tool}`], { encoding: "utf8" }).trim();
    rmSync(this.path(`bin-${site}/${tool}`), { force: true });
    symlinkSync(real, this.path(`bin-${site}/${tool}`));
  }

  /** A veth pair: `name` is the interface, and `name-sw` the port at the other end of its cable. */
  addInterface(site: Site, name: string): void {
    this.sh(
      site,
      `ip link add ${name} type veth peer name ${name}-sw; ip link set ${name} up; ip link set ${name}-sw up`,
    );
  }

  writeBirdConfig(protocol: string): void {
    const direct = `protocol direct ${protocol} { disabled yes; ipv4; interface "lo"; }`;
    writeFileSync(this.path("bird.conf"), `router id 10.77.0.2;\nprotocol device { }\n${direct}\n`);
  }

  startDaemon(name: Daemon): void {
    const [program = "", ...args] = {
      bird: ["bird", "-f", "-c", this.path("bird.conf"), "-s", this.path("bird.sock")],
      exabgp: [process.execPath, HELPER, this.path("exabgp.sock")],
      server: [process.execPath, "-e", "require('net').createServer().listen(8102, '10.77.0.2')"],
    }[name];
    this.#daemons.set(
      name,
      this.segment.spawn(HOST.b, program, args, { stdio: ["pipe", "ignore", "ignore"] }),
    );
  }

  /** Its socket stays behind. */
  killDaemon(name: Daemon): void {
    this.#daemons.get(name)?.kill("SIGKILL");
  }
}

const on = (device: string, address: string): Section => ({ addresses: { address, interface: device } });

function rowsOf(lab: Lab, cluster: () => Cluster): Row[] {
  const atB = (broken: string, repaired: string): Pick<Fault, "break" | "repair"> => ({
    break: () => lab.sh("b", broken),
    repair: () => lab.sh("b", repaired),
  });
  const hook = (name: string, port: number): Section => ({
    ports: { tcp: port },
    [name]: { exec: [lab.path(name)] },
  });
  const remount = (options: string): unknown =>
    execFileSync("nsenter", ["-m", "-t", String(cluster().pid("agent-d")), "sh", "-ec", options], {
      cwd: "/",
    });
  const data = lab.path("data-d");
  const protocol = (name: string): unknown => {
    lab.writeBirdConfig(name);
    return lab.sh("b", `birdc -s ${lab.path("bird.sock")} configure`);
  };
  return [
    {
      group: "renamed",
      holds: on("lan1", "10.1.0.10/24"),
      faults: [
        {
          code: "hands_no_interface",
          says: /interface lan1: there is no such interface/,
          takesDown: true,
          ...atB(
            "ip link set lan1 down; ip link set lan1 name ens19 up",
            "ip link set ens19 down; ip link set ens19 name lan1 up",
          ),
        },
      ],
    },
    {
      group: "link",
      holds: on("lan2", "10.2.0.10/24"),
      faults: [
        {
          code: "hands_interface_down",
          says: /interface lan2: it is down.*ip link set lan2 up/,
          ...atB("ip link set lan2 down", "ip link set lan2 up"),
        },
        {
          code: "hands_interface_down",
          says: /interface lan2: it has no carrier/,
          ...atB("ip link set lan2-sw down", "ip link set lan2-sw up"),
        },
      ],
    },
    {
      group: "family",
      holds: on("lan3", "fd03::10/64"),
      faults: [
        {
          code: "hands_no_ipv6",
          says: /interface lan3: IPv6 is disabled/,
          ...atB(
            "echo 1 >/proc/sys/net/ipv6/conf/lan3/disable_ipv6",
            "echo 0 >/proc/sys/net/ipv6/conf/lan3/disable_ipv6",
          ),
        },
      ],
    },
    {
      group: "promote",
      holds: hook("promote", 9001),
      faults: [
        {
          code: "hook_not_started",
          says: /hook promote: .* Windows line ends/,
          break: () => lab.script("promote", "#!/bin/sh\r\n"),
          repair: () => lab.script("promote"),
        },
      ],
    },
    {
      group: "rehearsal",
      holds: {
        ports: { tcp: 9003 },
        promote: { exec: ["/bin/true"], rehearse: [lab.path("dry-run")] },
        // A standby does not rehearse this one.
        demote: { exec: ["/bin/true"], rehearse: ["/bin/false"] },
      },
      faults: [
        {
          code: "rehearsal_failed",
          says: /the test run of hook promote fails: .*exit code 1: rehearsal from a to b/,
          break: () =>
            lab.script(
              "dry-run",
              "#!/bin/sh\necho $POINTSMAN_KIND from $POINTSMAN_FROM to $POINTSMAN_TO $$; exit 1\n",
            ),
          repair: () => lab.script("dry-run"),
        },
      ],
    },
    {
      group: "watch",
      holds: { ports: { tcp: 9004 }, watch: [{ pidFile: lab.path("db.pid"), runsAt: "primary" }] },
      faults: [
        {
          code: "hands_watch_failed",
          says: /cannot tell whether the process of .*db.pid runs/,
          isWarning: true,
          ...atB(`mkdir ${lab.path("db.pid")}`, `rmdir ${lab.path("db.pid")}`),
        },
      ],
    },
    {
      group: "demote",
      holds: hook("demote", 9002),
      faults: [
        {
          code: "hook_not_started",
          says: /hook demote: .* may not be run/,
          isWarning: true,
          break: () => chmodSync(lab.path("demote"), 0o644),
          repair: () => lab.script("demote"),
        },
      ],
    },
    {
      group: "bird",
      holds: {
        ...on("lo", "10.50.0.1/32"),
        routes: [{ bird: { protocol: "vip", socket: lab.path("bird.sock") } }],
      },
      faults: [
        {
          code: "hands_route_failed",
          says: /protocol vip at .*: BIRD has no such protocol/,
          break: () => protocol("renamed"),
          repair: () => protocol("vip"),
        },
        {
          code: "hands_route_failed",
          says: /BIRD does not answer/,
          break: () => lab.killDaemon("bird"),
          repair: () => lab.startDaemon("bird"),
        },
      ],
    },
    {
      group: "exabgp",
      holds: {
        ...on("lo", "10.50.0.2/32"),
        routes: [{ exabgp: { prefix: "10.50.0.2/32", socket: lab.path("exabgp.sock") } }],
      },
      faults: [
        {
          code: "hands_route_failed",
          says: /pointsman-exabgp does not answer/,
          break: () => lab.killDaemon("exabgp"),
          repair: () => lab.startDaemon("exabgp"),
        },
      ],
    },
    {
      group: "listening",
      holds: on("lo", "10.50.0.4/32"),
      client: { tcp: "10.50.0.4:8102" },
      faults: [
        {
          code: "not_listening",
          says: /listens on `port 8102` only at 10\.77\.0\.2, so clients would be refused at 10\.50\.0\.4/,
          break: () => lab.startDaemon("server"),
          repair: () => lab.killDaemon("server"),
        },
      ],
    },
    {
      group: "stranger",
      holds: on("eth0", "10.77.0.50/24"),
      faults: [
        {
          code: "hands_address_in_use",
          says: /address 10\.77\.0\.50: (\w\w:){5}\w\w answers for it/,
          break: () => lab.sh("rest", "ip addr add 10.77.0.50/32 dev eth0"),
          repair: () => lab.sh("rest", "ip addr del 10.77.0.50/32 dev eth0"),
        },
      ],
    },
    {
      group: "options",
      standby: "c",
      holds: on("lo", "10.50.0.3/32"),
      faults: [
        {
          code: "hands_no_tool",
          says: /program ip: .* -json .* iproute2/,
          break: () =>
            lab.script("bin-c/ip", "#!/bin/sh\necho 'BusyBox v1.36.1 multi-call binary.' >&2\nexit 1\n"),
          repair: () => lab.install("c", "ip"),
        },
      ],
    },
    {
      group: "host",
      standby: "d",
      holds: on("eth0", "10.77.0.54/24"),
      faults: [
        {
          code: "hands_no_tool",
          says: /program arping: .* iputils-arping/,
          isWarning: true,
          break: () => rmSync(lab.path("bin-d/arping")),
          repair: () => lab.install("d", "arping"),
        },
        {
          code: "hands_data_unwritable",
          says: /directory .*data-d: its file system is read-only/,
          break: () => remount(`mount -t tmpfs -o ro tmpfs ${data}`),
          repair: () => remount(`umount -l ${data}`),
        },
        {
          code: "hands_data_unwritable",
          says: /directory .*data-d: its file system is full/,
          break: () => remount(`mount -t tmpfs -o size=4k tmpfs ${data}; echo full >${data}/filler`),
          repair: () => remount(`umount -l ${data}`),
        },
      ],
    },
  ];
}

/** What each site holds, by group. Site a is the first of each. */
function holdingsOf(rows: readonly Row[]): Record<string, Partial<Record<Site, Section>>> {
  const stretched = {
    addresses: ["10.77.0.60/24", "fd77::60/64"].map((address) => ({ address, interface: "eth0" })),
  };
  const three = on("lan4", "10.4.0.10/24");
  return {
    ...Object.fromEntries(
      rows.map(({ group, standby = "b", holds }, at) => [
        group,
        { a: { ports: { tcp: 9100 + at } }, [standby]: holds },
      ]),
    ),
    stretched: { a: stretched, b: stretched },
    three: { a: three, b: three, c: three },
  };
}

function prepareHosts(lab: Lab): Promise<true> {
  for (const name of ["lan1", "lan2", "lan3"]) lab.addInterface("b", name);
  for (const site of ["a", "b", "c"] as const) lab.addInterface(site, "lan4");
  for (const name of ["promote", "demote", "dry-run"]) lab.script(name);
  lab.writeBirdConfig("vip");
  lab.startDaemon("bird");
  lab.startDaemon("exabgp");
  return until("the routing daemons listen", () =>
    ["bird", "exabgp"].every((name) => existsSync(lab.path(`${name}.sock`))),
  );
}

function startAgent(lab: Lab, cluster: Cluster, site: Site, holdings: ReturnType<typeof holdingsOf>): void {
  const groups = Object.entries(holdings).flatMap(([group, sites]) =>
    site in sites ? [[group, sites[site]]] : [],
  );
  const witnesses = Object.fromEntries(cluster.witnesses.map(({ id, peer }) => [id, peer]));
  const file = lab.path(`agent-${site}.yaml`);
  const data = lab.path(`data-${site}`);
  writeFileSync(
    file,
    stringify({ cluster: "e2e", site, data, witnesses, tls: "off", groups: Object.fromEntries(groups) }),
  );
  mkdirSync(lab.path(`bin-${site}`));
  for (const tool of ["ip", "ss", "nft", "arping", "ndptool", "ping"]) lab.install(site, tool);
  const words = [COMMAND, "agent", "--config", file];
  cluster.startProgram(`agent-${site}`, lab.machine(HOST[site]), words, { PATH: lab.path(`bin-${site}`) });
}

test("what a standby's host lacks is said before a failover needs it", {
  skip: skipWithoutNetns(),
}, async (t) => {
  const lab = new Lab();
  t.after(() => lab.segment.destroy());
  const rest = lab.machine(HOST.rest);
  let port = 7400;
  const shared: Machine = { ...rest, port: () => Promise.resolve(port++) };
  const planned = rowsOf(lab, () => assert.fail("nothing runs yet"));
  const names = holdingsOf(planned);
  const target = { targets: { web: { tcp: `${rest.host}:8101` } } };
  const groups = Object.entries(names).map(([group, sites]) => {
    const each = Object.fromEntries(Object.keys(sites).map((site) => [site, target]));
    const { client } = planned.find((row) => row.group === group) ?? {};
    return [
      group,
      { sites: each, fence: "agent", holdDown: "0s", stability: "500ms", ...(client && { client }) },
    ];
  });
  const options = {
    machines: { "w-a": shared, "w-b": shared, "w-c": shared },
    serviceMachines: { a: rest, b: rest },
    startServices: false,
    groups: Object.fromEntries(groups),
    extra: {
      sites: ["a", "b", "c", "d"],
      timings: {
        profile: "wan",
        electionMin: "2s",
        electionMax: "3s",
        viewTimeout: "8s",
        lease: "5s",
        renewEvery: "1s",
      },
      probes: { interval: "2s", timeout: "2s" },
    },
    beforeStart: async (cluster: Cluster): Promise<void> => {
      lab.directory = cluster.directory;
      await Promise.all([prepareHosts(lab), cluster.startService("a/web")]);
      const holdings = holdingsOf(rowsOf(lab, () => cluster));
      for (const site of ["a", "b", "c", "d"] as const) startAgent(lab, cluster, site, holdings);
      await until("the agents run", () => ["a", "b", "c", "d"].every((site) => logOf(lab, site).length > 0));
    },
  };
  await withCluster(options, async (cluster) => {
    const address = `unix:${join(cluster.place("w-c").data, "admin.sock")}`;
    const client = new AdminClient({ address });
    // All rows wait for the same answer.
    let asking: Promise<StatusReport> | null = null;
    const reportOf = async (name: string): Promise<GroupReport | undefined> => {
      asking ??= sleep(300)
        .then(() => client.status())
        .finally(() => {
          asking = null;
        });
      return (await asking).groups.find(({ group }) => group.id === name);
    };
    await until("every group has its first primary", async () => {
      const reports = await Promise.all(Object.keys(names).map(reportOf));
      return reports.every((report) => report?.group.plan?.status === "done");
    });
    const ready = (group: string, to: string): Promise<true> =>
      until(
        `${group} is ready`,
        async () => {
          const { state, to: site, warnings, obstacles } = (await reportOf(group))?.readiness ?? {};
          assert.deepEqual({ obstacles, warnings }, { obstacles: [], warnings: [] });
          return state === "ready" && site === to;
        },
        NO_PAUSE,
      );

    const play = async (group: string, standby: Site, fault: Fault): Promise<void> => {
      await ready(group, standby);
      fault.break();
      await until(
        `status says ${fault.says}`,
        async () => {
          const { state, warnings = [], obstacles = [] } = (await reportOf(group))?.readiness ?? {};
          const said = fault.isWarning || fault.takesDown ? warnings : obstacles;
          assert.ok(
            said.some(({ code, message }) => code === fault.code && fault.says.test(message)),
            JSON.stringify(said),
          );
          return state === (fault.isWarning ? "ready" : "not_ready");
        },
        NO_PAUSE,
      );
      fault.repair();
      await ready(group, standby);
      const logged = logOf(lab, standby).filter(
        ({ event, msg }) => event === "preflight" && fault.says.test(msg),
      );
      assert.deepEqual(
        logged.map(({ level, code }) => [level, code]),
        [
          ["warn", fault.code],
          ["info", fault.code],
        ],
      );
    };
    const rows = rowsOf(lab, () => cluster);
    const played = rows.map(async ({ group, standby = "b", faults }) => {
      for (const fault of faults) await play(group, standby, fault);
    });
    await Promise.allSettled(played);
    for (const [at, { group }] of rows.entries()) await t.test(`row: ${group}`, () => played[at]);

    await t.test("on a stretched network the primary's answer is no fault", async () => {
      await ready("stretched", "b");
      // The standby has asked, in the same round in which it found the stranger.
      for (const held of ["10.77.0.60", "fd77::60"])
        assert.match(lab.sh("b", `ip neigh show ${held}`), /lladdr/);
      assert.deepEqual(
        logOf(lab, "b").filter(({ msg }) => /10\.77\.0\.60|fd77::60/.test(msg)),
        [],
      );
    });

    await t.test("a failover passes over the site that could not hold the address", async () => {
      await ready("three", "b");
      lab.sh("b", "ip link set lan4-sw down");
      await until("site c is next", async () => (await reportOf("three"))?.readiness?.to === "c", NO_PAUSE);
      const [status, plan] = await Promise.all([
        command(["status", "three", "-a", address]),
        command(["plan", "three", "--to", "b", "-a", address]),
      ]);
      assert.match(
        status.stdout,
        /ready: would fail over to c in about.*\n.*warning: .*interface lan4: it has no carrier/,
      );
      assert.match(plan.stdout, /would be refused now: .*interface lan4: it has no carrier/);
      // An agent that is stopped lets go at once.
      await cluster.stop("agent-a");
      await until("site c has the address", () => lab.sh("c", "ip addr show lan4").includes("10.4.0.10"), {
        everyMs: 250,
      });
      const { plan: move } = (await reportOf("three"))?.group ?? {};
      assert.deepEqual([move?.epoch, move?.kind, move?.to], [2, "failover", "c"]);
      assert.match(move?.reason ?? "", /site b fails a preflight check .*no carrier/);
    });
  });
});

function logOf(lab: Lab, site: string): { level: string; msg: string; event?: string; code?: string }[] {
  const lines = readFileSync(lab.path(`agent-${site}.log`), "utf8").split("\n");
  return lines.slice(0, -1).map((line) => JSON.parse(line));
}
