/** A host's firewall is flushed or restored at the worst moments. Clients on other hosts judge. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { pathOf } from "../../../../src/agent/host/name-socket.js";
import type { GroupResources } from "../../../../src/config/host-config.js";
import { MAIN } from "../../../cli/command.js";
import { scratchDirectory } from "../../../support/directories.js";
import { skipWithoutNetns } from "../../../support/netns.js";
import { Segment } from "../../../support/segment.js";
import { until } from "../../../support/until.js";
import { groupResources, HostProcess } from "../fixture.js";

const skip = skipWithoutNetns();
const LONG_MS = 600_000;
const [SERVER, CLIENT, WITNESS, CONTAINER] = [1, 2, 3, 4];
const WEB = groupResources({
  ports: {
    ports: [
      { protocol: "tcp", from: 8080, to: 8080 },
      { protocol: "udp", from: 5350, to: 5359 },
    ],
    allow: ["10.77.0.3", "fd77::3"],
    refuse: "reset",
  },
});
const FENCED = ["tcp 10.77.0.1 8080", "tcp fd77::1 8080", "udp 10.77.0.1 5353", "udp fd77::1 5353"];
const ECHO = `
  for (const port of [8080, 8081]) net.createServer((s) => s.on("error", () => {}).pipe(s)).listen(port, "::");
  const udp = dgram.createSocket("udp6");
  udp.on("message", (text, from) => udp.send(text, from.port, from.address, () => {})).bind(5353, () => console.log("ready"));`;
/** Resolves with "ok", an error's code, or "silence". */
const KNOCK = `const knock = (target, ms) => new Promise((end) => {
  const [protocol, host, port] = target.split(" ");
  setTimeout(end, ms, "silence");
  const socket = protocol === "tcp" ? new net.Socket() : dgram.createSocket("udp" + net.isIP(host));
  socket.on("data", () => { end("ok"); socket.end(); }).on("message", () => { end("ok"); socket.close(); });
  socket.on("error", (error) => end(error.code));
  socket.connect(Number(port), host, () => (protocol === "tcp" ? socket.write("x") : socket.send("x")));
});`;

class Stage {
  readonly segment = Segment.create(4);

  static async begin(t: TestContext): Promise<Stage> {
    const stage = new Stage();
    t.after(() => stage.segment.destroy());
    await stage.node(SERVER, ECHO);
    return stage;
  }

  /** Resolves when the script has printed something. */
  async node(host: number, script: string): Promise<ChildProcess> {
    const child = this.segment.spawn(host, process.execPath, ["-e", script], { stdio: "pipe" });
    await once(child.stdout ?? child, "data");
    return child;
  }

  sh(line: string, host = SERVER): string {
    return this.segment.run(host, "sh", ["-ec", line]);
  }

  async agent(group: GroupResources = WEB): Promise<HostProcess> {
    const agent = new HostProcess(this.segment, SERVER, { groups: [group] });
    await agent.call("start");
    return agent;
  }

  /** The different results. */
  knock(from: number, targets: readonly string[], patienceMs = 20_000): string {
    const script = `${KNOCK} Promise.all(${JSON.stringify(targets)}.map((one) => knock(one, ${patienceMs})))
      .then((all) => { console.log([...new Set(all)].join()); process.exit(); });`;
    return this.segment.run(from, process.execPath, ["-e", script]).trim();
  }

  assertSilent(targets = FENCED): void {
    assert.equal(this.knock(CLIENT, targets, 700), "silence");
  }

  /** Knocks every 5 ms while the firewall restarts as Debian's does, and resolves with the different results. */
  async underRestarts(patienceMs: number, meanwhile: () => Promise<unknown>): Promise<string[]> {
    const client = await this.node(
      CLIENT,
      `${KNOCK} const targets = ${JSON.stringify(FENCED)}, all = [];
      const timer = setInterval(() => all.push(knock(targets[all.length % 4], ${patienceMs})), 5);
      console.log("ready");
      process.stdin.resume().on("end", async () => {
        clearInterval(timer);
        console.log([...new Set(await Promise.all(all))].join());
        process.exit();
      });`,
    );
    for (let round = 0; round < 6; round++) {
      const script = "nft flush ruleset; nft 'flush ruleset; table inet filter {}'";
      const restart = spawn("ip", ["netns", "exec", this.segment.namespace(SERVER), "sh", "-ec", script]);
      const [[code]] = await Promise.all([once(restart, "exit"), sleep(5 * round).then(meanwhile)]);
      assert.equal(code, 0);
      await until("the gate is back", () => this.hasGate());
    }
    client.stdin?.end();
    const [said] = await once(client.stdout ?? client, "data");
    return String(said).trim().split(",");
  }

  hasGate(): boolean {
    return this.sh("nft list ruleset").includes("chain gate-web");
  }

  policies(): string {
    return this.sh("ip xfrm policy");
  }

  /** The guard's process; empty if there is none. */
  guard(): string {
    const pids = this.sh(`ip netns pids ${this.segment.namespace(SERVER)}`).match(/\d+/g) ?? [];
    return pids.filter((pid) => this.sh(`cat /proc/${pid}/comm 2>&1 || :`) === "bash\n").join();
  }
}

async function kill(agent: HostProcess): Promise<void> {
  agent.process.kill("SIGKILL");
  await once(agent.process, "exit");
}

test("a flush opens no standby, even if its agent is stopped, and shuts out nobody else", {
  skip,
}, async (t) => {
  const stage = await Stage.begin(t);
  const agent = await stage.agent();
  assert.equal(stage.knock(CLIENT, FENCED), "ECONNREFUSED", "the gate's refusals get out");
  assert.ok(!(await stage.underRestarts(500, async () => {})).includes("ok"));
  await agent.call("stop");
  await kill(agent);
  stage.sh("nft flush ruleset");
  stage.assertSilent();
  assert.equal(stage.knock(WITNESS, FENCED), "ok");
  assert.equal(stage.knock(SERVER, [...FENCED, "tcp ::1 8080", "tcp 127.0.0.1 8080"]), "ok");
  assert.equal(stage.knock(CLIENT, ["tcp 10.77.0.1 8081"]), "ok", "a port that is not fenced");
  await stage.node(CLIENT, ECHO);
  assert.equal(stage.knock(SERVER, ["tcp 10.77.0.2 8080", "tcp fd77::2 8080"]), "ok", "replication");
  stage.sh("ip xfrm policy deleteall flag localok");
  assert.equal(stage.knock(CLIENT, FENCED), "ok", "opened by hand");
});

test("a flush costs a primary no client and no renewal", { skip }, async (t) => {
  const stage = await Stage.begin(t);
  const agent = await stage.agent();
  await agent.serve({ forMs: LONG_MS });
  // Without this, the first datagrams would wait for the neighbour's address.
  assert.equal(stage.knock(CLIENT, FENCED), "ok");
  assert.deepEqual(await stage.underRestarts(20_000, async () => {}), ["ok"]);
  let renewals = 0;
  const renew = (): Promise<void> =>
    agent.serve({ slot: ++renewals % 2 === 0 ? 0 : 1, forMs: LONG_MS, fresh: false });
  assert.deepEqual(await stage.underRestarts(20_000, renew), ["ok"]);
  await agent.call("arm", { slot: 1, forMs: LONG_MS });
  await agent.call("holdBack", { forMs: LONG_MS });
  stage.sh("nft flush ruleset");
  assert.equal(await agent.call("open", { slot: 1, fresh: false }), null);
  stage.assertSilent(FENCED.slice(0, 2));
  await agent.call("holdBack", { forMs: 0 });
  assert.equal(stage.knock(CLIENT, FENCED), "ok", "a lease that was requested before the flush");
});

test("a gate that was installed again ends with the lease that it had", { skip }, async (t) => {
  const stage = await Stage.begin(t);
  const agent = await stage.agent();
  await agent.serve({ forMs: 60_000 });
  const servedAtMs = performance.now();
  await sleep(300);
  const leftMs = 60_000 - (performance.now() - servedAtMs);
  stage.sh("nft flush ruleset");
  await until("the gate is back", () => stage.hasGate());
  const [, s, ms = 0] = /ip timeout (\d+)s(?:(\d+)ms)?/.exec(stage.sh("nft list ruleset")) ?? assert.fail();
  assert.ok(Number(s) * 1000 + Number(ms) <= leftMs);
});

for (const [fault, signal, isFlushedFirst] of [
  ["is killed, and the flush follows within the lease", "SIGKILL", true],
  ["freezes, and the flush follows within the lease", "SIGSTOP", true],
  ["is killed, and the flush follows after the lease", "SIGKILL", false],
] as const)
  test(`a lease ends although the primary's agent ${fault}`, { skip }, async (t) => {
    const stage = await Stage.begin(t);
    const addresses = [
      { address: "10.77.0.50", prefix: 32, interface: "eth0" },
      { address: "fd77::50", prefix: 128, interface: "eth0" },
    ];
    const targets = [...FENCED, "tcp 10.77.0.50 8081", "tcp fd77::50 8081"];
    const agent = await stage.agent({ ...WEB, addresses });
    await agent.serve({ forMs: LONG_MS });
    assert.equal(stage.knock(CLIENT, targets), "ok");
    await until("the guard runs", () => stage.guard());
    await agent.serve({ slot: 1, forMs: 700, fresh: false });
    await agent.call("idle");
    agent.process.kill(signal);
    // The addresses stay, as they do with Keepalived.
    const keep =
      "ip address replace 10.77.0.50/32 dev eth0; ip address replace fd77::50/128 dev eth0 nodad preferred_lft 0";
    stage.sh(isFlushedFirst ? `nft flush ruleset; ${keep}` : keep);
    await until("the lease has ended", () => stage.policies().includes("dst fd77::50/128"));
    stage.sh("nft flush ruleset");
    stage.assertSilent(targets);
    assert.equal(stage.knock(WITNESS, FENCED), "ok");

    agent.process.kill("SIGCONT");
    await (signal === "SIGSTOP" ? agent : await stage.agent({ ...WEB, addresses })).serve({ forMs: LONG_MS });
    assert.equal(stage.knock(CLIENT, targets), "ok", "under the next lease");
  });

test("saved rules with the agent's table open no standby, and do not keep a primary shut", {
  skip,
}, async (t) => {
  const stage = await Stage.begin(t);
  const file = join(scratchDirectory(t, "saved"), "nftables.conf");
  const agent = await stage.agent();
  const shut = stage.sh("nft list ruleset");
  await agent.call("bypass");
  const open = stage.sh("nft list ruleset");
  await agent.serve({ forMs: LONG_MS });
  for (const text of [`flush ruleset\n${shut}`, shut]) {
    writeFileSync(file, text);
    stage.sh(`nft -f ${file}`);
    await until("the primary serves", () => stage.knock(CLIENT, FENCED) === "ok");
  }
  await agent.call("close");
  await agent.call("idle");
  await kill(agent);
  writeFileSync(file, `flush ruleset\n${open}`);
  stage.sh(`nft -f ${file}`);
  stage.assertSilent();
});

test("a port that is published to a container stays shut when the firewall brings only NAT back", {
  skip,
}, async (t) => {
  const stage = await Stage.begin(t);
  await stage.node(CONTAINER, ECHO);
  stage.sh("echo 1 > /proc/sys/net/ipv4/ip_forward");
  const agent = await stage.agent();
  await kill(agent);
  stage.sh(`nft 'flush ruleset; table ip nat {
    chain p { type nat hook prerouting priority -100; ip daddr 10.77.0.1 tcp dport 8080 dnat to 10.77.0.4:8081; }
    chain m { type nat hook postrouting priority 100; ct status dnat masquerade; }; }'`);
  stage.assertSilent(FENCED.slice(0, 1));
  assert.equal(stage.knock(WITNESS, FENCED.slice(0, 1)), "ok");
  await (await stage.agent()).serve({ forMs: LONG_MS });
  assert.equal(stage.knock(CLIENT, FENCED.slice(0, 1)), "ok");
});

test("a flush opens no server in a range of ports that is too wide for a policy each", {
  skip,
}, async (t) => {
  const stage = await Stage.begin(t);
  const ports = [{ protocol: "tcp", from: 1024, to: 30_000 }] as const;
  const agent = await stage.agent(groupResources({ ports: { ports, allow: [], refuse: "drop" } }));
  await until("the server is found", () => stage.policies().includes("dport 8080"));
  await agent.call("stop");
  await kill(agent);
  stage.sh("nft flush ruleset");
  stage.assertSilent(FENCED.slice(0, 2));
});

test("the fence at boot survives a flush before the agent has started", { skip }, async (t) => {
  const stage = await Stage.begin(t);
  const folder = scratchDirectory(t, "lay");
  const groups = { web: { ports: { tcp: 8080, udp: 5353 } } };
  const file = { cluster: "acme", site: "a", data: folder, witnesses: { w: "127.0.0.1:7400" }, groups };
  writeFileSync(join(folder, "agent.yaml"), JSON.stringify(file));
  stage.sh(`${process.execPath} ${MAIN} agent fence --lay --config ${folder}/agent.yaml; nft flush ruleset`);
  stage.assertSilent();
});

test("an agent undoes what others do to its policies, and leaves theirs alone", { skip }, async (t) => {
  const stage = await Stage.begin(t);
  const agent = await stage.agent();
  const foreign = "src 192.0.2.1 dst 192.0.2.2 dir in action block";
  stage.sh(`ip xfrm policy flush; ip xfrm policy add ${foreign}`);
  await until("they are back", () => stage.policies().includes("dport 8080"));
  await agent.serve({ forMs: LONG_MS });
  await agent.call("idle");
  stage.sh("ip xfrm policy add src ::/0 dst ::/0 proto tcp dport 8080 dir in action block flag localok");
  await until("that one is gone", () => !stage.policies().includes("dport"));
  assert.match(stage.policies(), /192\.0\.2\.1/);
  assert.deepEqual(agent.problems, []);
});

test("a group that leaves, or is removed from the file, leaves no policy and no guard", {
  skip,
}, async (t) => {
  const stage = await Stage.begin(t);
  const primary = await stage.agent();
  await until("the guard runs", () => stage.guard());
  await primary.serve({ forMs: 1000 });
  await primary.call("keep");
  await sleep(1500);
  assert.equal(stage.knock(CLIENT, FENCED), "ok", "after its last lease");
  await primary.call("stop");
  await until("the guard has ended", () => stage.guard() === "");
  assert.equal(stage.policies(), "");
  await kill(primary);

  await kill(await stage.agent());
  stage.sh("nft flush ruleset");
  await new HostProcess(stage.segment, SERVER, { groups: [] }).call("start");
  await until("the guard has ended", () => stage.guard() === "");
  assert.equal(stage.policies(), "");
});

test("an agent of a release without the backstop is not shut in by it", { skip }, async (t) => {
  const stage = await Stage.begin(t);
  const agent = await stage.agent();
  await until("the guard runs", () => stage.guard());
  await agent.call("stop");
  await kill(agent);
  const name = JSON.stringify(pathOf("acme/host-1"));
  await stage.node(SERVER, `net.createServer().listen({ path: ${name} }, () => console.log("ready"))`);
  await until("the guard has ended", () => stage.guard() === "");
  assert.equal(stage.policies(), "");
});
