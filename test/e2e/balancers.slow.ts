/** A real nginx and a real IPVS, changed by the agent on their host, and seen from a client. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { stringify } from "yaml";
import { Balancers } from "../../src/agent/balancers.js";
import { AdminClient } from "../../src/client/admin-client.js";
import { loadAgentConfig } from "../../src/config/agent-file.js";
import { prepareDirector, VIRTUAL_SERVICE } from "../support/director.js";
import { NetLab, skipWithoutNetns } from "../support/netns.js";
import { skipWithout } from "../support/programs.js";
import { always, until } from "../support/until.js";
import { act } from "./harness/act.js";
import { type Cluster, COMMAND, withCluster } from "./harness/cluster.js";
import { GROUP, type Section } from "./harness/document.js";
import { siteMachine } from "./harness/machine.js";

/** The balancer's number in the lab, behind the sites and the tie-breaker. */
const HOST = 4;
const PORT = 8080;

interface Product {
  /** Its section in the agent's file. */
  readonly section: Section;
  /** Called when the agent runs. */
  readonly start: () => Promise<void>;
  /** Does what an order from the past, a reboot or a restored backup would: it sends to site a. */
  readonly fallBack: () => void;
  /** Makes every change fail; returns what repairs it. */
  readonly damage: () => () => void;
  readonly damageWords: RegExp;
}

async function play(t: TestContext, lab: NetLab, productIn: (cluster: Cluster) => Product): Promise<void> {
  const sites = Object.fromEntries(
    ["a", "b"].map((site, at) => [site, { targets: { web: { tcp: `${lab.address(at + 1)}:8101` } } }]),
  );
  const options = {
    machines: { "w-a": siteMachine(lab, 1), "w-b": siteMachine(lab, 2), "w-c": siteMachine(lab, 3) },
    groups: {
      [GROUP]: {
        sites,
        stability: "1s",
        holdDown: "1s",
        route: [{ balancer: { agents: "lb", drain: "2s", timeout: "20s" } }],
      },
    },
    startWitnesses: false,
  };
  await withCluster(options, async (cluster) => {
    const product = productIn(cluster);
    const file = join(cluster.directory, "agent.yaml");
    const witnesses = Object.fromEntries(cluster.witnesses.map(({ id, peer }) => [id, peer]));
    const data = join(cluster.directory, "lb");
    writeFileSync(
      file,
      stringify({
        cluster: "e2e",
        agent: "lb",
        site: "edge",
        data,
        witnesses,
        tls: "off",
        balancers: { [GROUP]: product.section },
      }),
    );
    const startAgent = (): void =>
      cluster.startProgram("lb", siteMachine(lab, HOST), [COMMAND, "agent", "--config", file]);
    startAgent();
    await product.start();
    for (const { id } of cluster.witnesses) await cluster.startWitness(id);
    const client = new AdminClient({ address: cluster.adminAddresses, by: "e2e" });
    const answer = async (): Promise<string> => {
      const init = { signal: AbortSignal.timeout(30_000), headers: { connection: "close" } };
      const response = await fetch(`http://${lab.managementAddress(HOST)}:${PORT}/`, init);
      return ((await response.json()) as { service: string }).service;
    };
    const serves = async (site: "a" | "b"): Promise<void> => {
      await cluster.settled("w-c", site);
      await always(`clients reach only ${site}`, 700, async () => (await answer()) === `${site}/web`);
    };

    await act(t, "the first primary gets the clients", () => serves("a"));
    await act(t, "a switchover drains, switches and verifies", async () => {
      await cluster.switchover("w-c", "b", "test");
      await serves("b");
      const steps = (await cluster.group("w-c")).plan?.steps.map(
        ({ step, outcome }) => `${step}: ${outcome?.message}`,
      );
      assert.match(
        steps?.join("\n") ?? "",
        /drain: agent lb: drained: 0 sessions.*\nroute: agent lb: \w+ sends to b\nverify: .*accepts connections/,
      );
    });
    await act(t, "orders from the past are refused, also by an agent that was started again", async () => {
      const loaded = await loadAgentConfig(file);
      assert.ok(loaded.kind === "accepted");
      const { epoch } = (await cluster.group("w-c")).ticket;
      const balancers = new Balancers(loaded.config.balancers ?? []);
      for (const late of [
        { action: "switch", site: "a", epoch: epoch - 1 },
        { action: "drain", site: "b", epoch },
      ] as const)
        assert.equal((await balancers.carryOut({ ...late, group: GROUP })).code, "stale_epoch");
      await serves("b");
    });
    await act(t, "a switch that was lost is repeated", async () => {
      await cluster.kill("lb");
      product.fallBack();
      await until("clients reach a", async () => (await answer()) === "a/web");
      const logged = (): string => readFileSync(join(cluster.directory, "lb.log"), "utf8");
      const before = logged().length;
      startAgent();
      // One answer of b proves nothing: during a reload of nginx, old and new workers both accept for a moment.
      await until("the agent has switched again", () => logged().slice(before).includes("sends to b"));
      await serves("b");
    });
    await act(t, "what would make the switch fail is named before", async () => {
      const repair = product.damage();
      await until("the plan names it", async () => {
        const { refusal, obstacle } = await client.plan({ group: GROUP, to: "a" });
        return product.damageWords.test(`${refusal?.message} ${obstacle}`);
      });
      repair();
      await until(
        "it is ready again",
        async () => (await client.explain({ group: GROUP })).report.readiness?.state === "ready",
      );
    });
    await act(t, "a failover", async () => {
      await cluster.kill("b/web");
      await serves("a");
      assert.equal((await cluster.group("w-c")).plan?.kind, "failover");
    });
  });
}

function labFor(t: TestContext): NetLab {
  const lab = NetLab.create({ sites: HOST, management: true });
  t.after(() => lab.destroy());
  return lab;
}

test("nginx", { skip: skipWithoutNetns() || skipWithout("nginx") }, async (t) => {
  const lab = labFor(t);
  await play(t, lab, ({ directory }) => {
    const [file, config, pidFile] = [
      join(directory, "shop.conf"),
      join(directory, "nginx.conf"),
      join(directory, "nginx.pid"),
    ];
    const text = `daemon off; pid ${pidFile}; error_log ${directory}/nginx.log; events {}
http { access_log off; upstream shop { include ${file}; } server { listen ${PORT}; location / { proxy_pass http://shop; } } }\n`;
    writeFileSync(config, text);
    // At b only the backup server answers.
    const servers = {
      a: `${lab.address(1)}:8101 weight=2`,
      b: [`${lab.address(2)}:1`, `${lab.address(2)}:8101 backup`],
    };
    return {
      section: { nginx: { file, config, pidFile, servers } },
      start: async () => {
        await until("the agent has written the file", () => readFileSync(file, "utf8").includes(" down;"));
        // Not started by the lab, which kills its programs: the workers would outlive their master.
        const nginx = spawn("ip", ["netns", "exec", lab.namespace(HOST), "nginx", "-c", config], {
          stdio: "ignore",
        });
        t.after(() => nginx.kill("SIGTERM"));
      },
      fallBack: () => {
        writeFileSync(
          file,
          `# pointsman: epoch=1 site=a group=${GROUP}\nserver ${lab.address(1)}:8101;\n# loaded\n`,
        );
        process.kill(Number(readFileSync(pidFile, "utf8")), "SIGHUP");
      },
      damage: () => {
        appendFileSync(config, "nonsense;\n");
        return () => writeFileSync(config, text);
      },
      damageWords: /agent lb: `nginx -T.*unknown directive "nonsense"/,
    };
  });
});

test("IPVS", { skip: skipWithoutNetns() || skipWithout("ipvsadm", "qemu-system-x86_64") }, async (t) => {
  const lab = labFor(t);
  const [a, b] = [`${lab.address(1)}:8101`, `${lab.address(2)}:8101`];
  const director = prepareDirector(t, {
    host: lab.managementAddress(HOST),
    port: PORT,
    servers: { [a]: "a/web", [b]: "b/web" },
  });
  if (director === null) return;
  lab.spawn(HOST, "qemu-system-x86_64", director.qemu, { stdio: ["ignore", "inherit", "inherit"] });
  process.env["PATH"] = `${director.bin}:${process.env["PATH"]}`;
  const ipvsadm = (words: string, timeout = 60_000): string =>
    execFileSync("ipvsadm", words.split(" "), { encoding: "utf8", input: "", timeout });
  await play(t, lab, () => ({
    section: { ipvs: { tcp: VIRTUAL_SERVICE, servers: { a: `${a} weight=3`, b } } },
    start: async () =>
      void (await until("the director runs", () => ipvsadm("-S -n", 5000).includes(b), {
        timeoutMs: 180_000,
        everyMs: 500,
      })),
    fallBack: () => {
      ipvsadm(`-e -t ${VIRTUAL_SERVICE} -r ${b} -m -w 0`);
      ipvsadm(`-e -t ${VIRTUAL_SERVICE} -r ${a} -m -w 1`);
    },
    damage: () => {
      ipvsadm(`-d -t ${VIRTUAL_SERVICE} -r ${a}`);
      return () => void ipvsadm(`-a -t ${VIRTUAL_SERVICE} -r ${a} -m -w 0`);
    },
    damageWords: /agent lb: the virtual service 10\.0\.2\.15:80 lacks a server/,
  }));
  const rules = ipvsadm("-S -n")
    .split("\n")
    .filter((line) => line.startsWith("-a"))
    .sort();
  assert.deepEqual(rules, [
    `-a -t ${VIRTUAL_SERVICE} -r ${a} -m -w 3`,
    `-a -t ${VIRTUAL_SERVICE} -r ${b} -m -w 0`,
    `-a -u ${VIRTUAL_SERVICE} -r ${a} -m -w 7`,
    `-a -u ${VIRTUAL_SERVICE} -r ${b} -m -w 7`,
  ]);
});
