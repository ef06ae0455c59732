/**
 * A real Keepalived pair at each site, with an nginx on each host in front of the site's service. The pair decides
 * which of its hosts has the address, and Pointsman which pair may have it. The files are those that `import` writes.
 */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import { NetLab, skipWithoutNetns } from "../support/netns.js";
import { skipWithout } from "../support/programs.js";
import { expectTrueStatus } from "../support/true-status.js";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { COMMAND, withCluster } from "./harness/cluster.js";
import { command } from "./harness/command.js";
import { CALM_FAST, GROUP, type Section } from "./harness/document.js";
import { siteMachine } from "./harness/machine.js";

/** By their numbers in the lab, behind the witnesses. */
const HOSTS = { "a-1": 4, "a-2": 5, "b-1": 6, "b-2": 7 } as const;
type Host = keyof typeof HOSTS;
const CLIENT = 8;
const VIP = "10.60.0.100";
/** Prints the host that answers, twenty times a second. */
const CLIENT_SCRIPT = `setInterval(() => require("http").get("http://${VIP}/", { agent: false, timeout: 500 }, (response) => {
  if (response.statusCode === 200) console.log(response.headers["x-host"]);
  response.resume();
}).on("timeout", function () { this.destroy(); }).on("error", () => {}), 50);`;

function instance(host: Host, more = ""): string {
  return `vrrp_instance shop {
  interface lan0
  virtual_router_id ${host.startsWith("a") ? 51 : 52}
  priority ${host.endsWith("1") ? 150 : 100}
  advert_int 0.3
  virtual_ipaddress {
    ${VIP}/24
  }
  ${more}
}
`;
}

test("a Keepalived pair at each site", {
  skip: skipWithoutNetns() || skipWithout("keepalived", "nginx", "nft"),
}, async (t) => {
  const lab = NetLab.create({ sites: CLIENT, management: true });
  /** Both have children, which only SIGTERM ends. */
  const daemons = new Map<string, ChildProcess>();
  t.after(() => {
    for (const daemon of daemons.values()) daemon.kill("SIGTERM");
    lab.destroy();
  });
  const ip = (site: number, words: string): string => lab.run(site, "ip", words.split(" "));
  for (const words of ["link add br0 type bridge", "link set br0 up", "addr add 10.60.0.254/24 dev br0"])
    ip(CLIENT, words);
  for (const number of Object.values(HOSTS)) {
    ip(CLIENT, `link add h${number} type veth peer name lan0 netns ${lab.namespace(number)}`);
    ip(CLIENT, `link set h${number} master br0 up`);
    ip(number, `addr add 10.60.0.${number}/24 dev lan0`);
    ip(number, "link set lan0 up");
  }
  const siteOf = (site: string, at: number): Section => ({
    agents: { any: [`${site}-1`, `${site}-2`] },
    targets: { web: { tcp: `${lab.address(at)}:8101` } },
  });
  const options = {
    machines: { "w-a": siteMachine(lab, 1), "w-b": siteMachine(lab, 2), "w-c": siteMachine(lab, 3) },
    groups: {
      [GROUP]: {
        sites: { a: siteOf("a", 1), b: siteOf("b", 2) },
        fence: "agent",
        stability: "1s",
        holdDown: "1s",
      },
    },
    extra: {
      timings: {
        ...CALM_FAST,
        electionMin: "2s",
        electionMax: "3s",
        viewTimeout: "8s",
        lease: "4s",
        renewEvery: "400ms",
      },
    },
    startWitnesses: false,
  };
  await withCluster(options, async (cluster) => {
    const path = (...parts: string[]): string => join(cluster.directory, ...parts);
    writeFileSync(path("keepalived.conf"), instance("a-1"));
    const imported = await command([
      "import",
      path("keepalived.conf"),
      "--cluster",
      "e2e",
      "--out",
      path("imported"),
    ]);
    assert.equal(imported.exit, 0, imported.stderr);
    const witnesses = Object.fromEntries(cluster.witnesses.map(({ id, peer }) => [id, peer]));
    const startAgent = (host: Host): void =>
      cluster.startProgram(host, siteMachine(lab, HOSTS[host]), [
        COMMAND,
        "agent",
        "--config",
        path(host, "agent.yaml"),
      ]);
    const startDaemon = (host: Host, ...words: string[]): void => {
      daemons.set(
        `${host} ${words[0]}`,
        spawn("ip", ["netns", "exec", lab.namespace(HOSTS[host]), ...words], { stdio: "ignore" }),
      );
    };
    for (const host of Object.keys(HOSTS) as Host[]) {
      mkdirSync(path(host));
      const own = (name: string): string =>
        readFileSync(path("imported", name), "utf8").replaceAll("/run/pointsman-agent", path(host));
      const { tls: _, ...agent } = parse(own(`agent-${host}.yaml`)) as Section;
      writeFileSync(
        path(host, "agent.yaml"),
        stringify({ ...agent, witnesses, tls: "off", data: path(host) }),
      );
      const globals = "global_defs {\n  vrrp_version 3\n  script_user root\n}\n";
      writeFileSync(
        path(host, "keepalived.conf"),
        globals + own("keepalived-additions.conf") + instance(host, "track_script {\n pointsman_shop\n }"),
      );
      const backend = `${lab.address(host.startsWith("a") ? 1 : 2)}:8101`;
      const nginx = `daemon off; pid ${path(host, "nginx.pid")}; error_log ${path(host, "nginx.log")}; events {}
http { access_log off; server { listen 80; location / { add_header X-Host ${host}; proxy_pass http://${backend}; } } }\n`;
      writeFileSync(path(host, "nginx.conf"), nginx);
      startAgent(host);
      startDaemon(host, "nginx", "-c", path(host, "nginx.conf"));
      startDaemon(
        host,
        "keepalived",
        "-n",
        "-P",
        "-f",
        path(host, "keepalived.conf"),
        "-p",
        path(host, "pid"),
        "-r",
        path(host, "vrrp.pid"),
      );
    }
    for (const { id } of cluster.witnesses) await cluster.startWitness(id);
    const answers: string[] = [];
    const { stdout } = lab.spawn(CLIENT, process.execPath, ["-e", CLIENT_SCRIPT], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    createInterface({ input: stdout ?? assert.fail() }).on("line", (line) => answers.push(line));
    const serves = async (host: Host): Promise<void> => {
      const from = answers.length;
      await until(
        `${host} answers`,
        () => answers.length >= from + 10 && answers.slice(-10).every((one) => one === host),
      );
      const isServed = (): Promise<boolean> => {
        const known = answers.length;
        return until("the client gets another answer", () => answers.length > known);
      };
      // Witness w-b is cut off in one act.
      const witnesses = { "w-a": () => cluster.status("w-a"), "w-c": () => cluster.status("w-c") };
      await expectTrueStatus("served", { groups: [GROUP], witnesses, isServed });
    };
    const hasAddress = (host: Host): boolean => ip(HOSTS[host], "addr show dev lan0").includes(VIP);

    await act(t, "the master of the primary site serves", async () => {
      await serves("a-1");
      assert.deepEqual((Object.keys(HOSTS) as Host[]).filter(hasAddress), ["a-1"]);
    });
    await act(
      t,
      "when its agent dies the other host of the pair takes over, and the site stays primary",
      async () => {
        await cluster.settled("w-c", "a");
        await cluster.kill("a-1");
        await serves("a-2");
        await until("Keepalived has given the address up", () => !hasAddress("a-1"));
        assert.equal((await cluster.group("w-c")).lastEpoch, 1);
      },
    );
    await act(t, "a switchover", async () => {
      await cluster.switchover("w-c", "b", "test");
      await serves("b-1");
    });
    await act(t, "a failover from a site that is cut off, to one with a single agent", async () => {
      await until(
        "the hold-down is over",
        async () => (await cluster.status("w-c")).groups[0]?.readiness?.state === "ready",
      );
      for (const number of [2, HOSTS["b-1"], HOSTS["b-2"]]) lab.isolate(number);
      await serves("a-2");
      assert.equal((await cluster.settled("w-c", "a")).plan?.kind, "failover");
      await until("the pair at b has given the address up", () => !hasAddress("b-1") && !hasAddress("b-2"));
      lab.heal();
    });
    await act(
      t,
      "a Keepalived that still believes in an old lease takes the address, and no client reaches it",
      async () => {
        await cluster.kill("b-1");
        writeFileSync(path("b-1", "shop.lease"), "exit 0\n");
        await until("it has the address", () => hasAddress("b-1"));
        ip(CLIENT, "neigh flush dev br0");
        await serves("a-2");
      },
    );
    const sites = answers.map((host) => host[0]).filter((site, at, all) => site !== all[at - 1]);
    assert.deepEqual(sites, ["a", "b", "a"], "two sites never answered in turns");
  });
});
