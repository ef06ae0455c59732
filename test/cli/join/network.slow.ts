/** Joins across real networks: NAT, a firewall that blocks one direction, IPv6, and an agent with its gate. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { AdminClient } from "../../../src/client/admin-client.js";
import { temporaryDirectory } from "../../support/directories.js";
import { NetLab, skipWithoutNetns } from "../../support/netns.js";
import { until } from "../../support/until.js";
import { call, MAIN, type Running, run } from "../command.js";
import { printed, refused, succeeded } from "./fixture.js";

const skip = skipWithoutNetns();

/** Four machines, each with the folder of its number; w-a runs on the first, at `host`. */
async function machines(t: TestContext, host: string) {
  const net = NetLab.create({ sites: 4 });
  const folder = temporaryDirectory("join");
  t.after(async () => {
    await net.destroy();
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  });
  const sh = (machine: number, script: string): string => net.run(machine, "sh", ["-ec", script]);
  const start = (machine: number, line: string): Running => {
    const child = net.spawn(machine, process.execPath, [MAIN, ...line.split(" ")], {
      stdio: ["ignore", "pipe", "pipe"],
    });
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream?.on("data", (text: Buffer) => {
        output += text;
      });
    const done = once(child, "close").then(([exit]) => ({ exit, stdout: "", stderr: output }));
    return { child, done, stdout: () => "", stderr: () => output };
  };
  sh(1, `ip link add six type veth peer name six netns ${net.namespace(2)}`);
  for (const machine of [1, 2])
    sh(machine, `ip link set six up; ip addr add fd00::${machine}/64 dev six nodad`);
  const group =
    '{ mode: observe, fence: none, sites: { a: { targets: { web: { tcp: "10.0.1.1:80" } } }, b: { targets: { web: { http: "http://10.0.2.1:8080/" } } } } }';
  mkdirSync(`${folder}/1`);
  writeFileSync(
    `${folder}/1/pointsman.yaml`,
    `cluster: shop
version: 1
tls: { directory: ${folder}/1/tls }
witnesses: { w-a: { site: a, peer: "${host}:7400", admin: "${host}:7401", dashboard: "${host}:7403" } }
sites: [a, b]
groups: { shop: ${group}, wiki: ${group} }
`,
  );
  succeeded(await run(["tls", "init", `${folder}/1/pointsman.yaml`, "--dir", `${folder}/ca`]));
  cpSync(`${folder}/ca/w-a`, `${folder}/1/tls`, { recursive: true });
  start(1, `run --config ${folder}/1/pointsman.yaml --witness w-a --data ${folder}/1/data`);
  const address = `${folder}/1/data/admin.sock`;
  const client = new AdminClient({ address });
  await until("it leads", async () => (await client.members()).logVersion >= 11);
  return {
    net,
    folder,
    sh,
    client,
    fileOf: (path: string) => parse(readFileSync(join(folder, path), "utf8")),
    /** Resolves with a function that runs the printed line on a machine. */
    async invite(words: string) {
      const command = call(`invite ${words} --dir ${folder}/ca -a ${address}`.split(" "));
      const line = await printed(command, /join \S+ pm1_\S+/);
      const join = (machine: number, flags = "") =>
        start(machine, `${line} --out ${folder}/${machine}${flags}`);
      return Object.assign(join, { command });
    },
    /** Runs the command that `join` asks for. */
    obey: async (machine: number, joining: Running) =>
      start(machine, await printed(joining, /(?<=\n {2}pointsman ).*(?=\n)/)),
  };
}

test("a witness joins over IPv6, after a try with a wrong address", { skip }, async (t) => {
  const { invite, obey, fileOf } = await machines(t, "[fd00::1]");
  const line = await invite("witness --site b");
  const wrong = line(2, " --host fd00::99");
  await printed(wrong, /through NAT.*Waiting for you/s);
  wrong.child.kill();
  const joining = line(2);
  await obey(2, joining);
  assert.match(succeeded(await joining.done), /w-b has joined at fd00::2\./);
  assert.equal(fileOf("2/pointsman-local.yaml").listen, undefined);
});

test("two witnesses join at once, and one that a voter cannot reach does not vote", { skip }, async (t) => {
  const { invite, obey, sh, client } = await machines(t, "10.0.1.1");
  const lines = [await invite("witness --site b"), await invite("witness")];
  await Promise.all(
    lines.map(async (line, at) => {
      const joining = line(at + 2);
      await obey(at + 2, joining);
      succeeded(await joining.done);
    }),
  );
  const block = (rule: string): string =>
    sh(4, `nft 'flush ruleset; table ip f { chain in { type filter hook input priority 0; ${rule}; }; }'`);
  const line = await invite("witness");
  block("ip saddr 10.0.2.1 tcp sport 7400 drop");
  refused(await line(4).done, /cannot reach w-b at 10.0.2.1:7400/);
  const [follower, source] =
    (await client.members()).leader === "w-b" ? ["w-c", "10.0.3.1"] : ["w-b", "10.0.2.1"];
  block(`ip saddr ${source} tcp dport 7400 drop`);
  const joining = line(4);
  await obey(4, joining);
  await printed(joining, new RegExp(`no connection from ${follower} has arrived`));
  assert.equal((await client.members()).members.at(-1)?.member.role, "learner");
  block("accept");
  assert.match(succeeded(await joining.done), /w-d has joined/);
});

test("an agent joins on its own host only, and learns of a further group and a witness behind NAT", {
  skip,
}, async (t) => {
  const { invite, obey, sh, fileOf } = await machines(t, "10.0.1.1");
  const finish = async (machine: number, joining: Running): Promise<string> => {
    await obey(machine, joining);
    return succeeded(await joining.done);
  };
  const line = await invite("agent shop --site b");
  refused(await line(3).done, /go to 10.0.2.1, which is not this host/);
  const first = line(2);
  const agent = await obey(2, first);
  assert.match(succeeded(await first.done), /invite agent shop --site a/);
  assert.deepEqual(fileOf("2/agent.yaml").groups, {
    shop: { ports: { tcp: [8080], assumed: [80, 443, "443/udp"], allow: ["witnesses"], refuse: "reset" } },
  });

  // The first machine sees the third as 10.0.3.99.
  sh(
    1,
    `nft 'table ip n { chain in { type nat hook input priority 100; ip saddr 10.0.3.1 snat to 10.0.3.99; }; chain out { type nat hook output priority -100; ip daddr 10.0.3.99 dnat to 10.0.3.1; }; }'`,
  );
  sh(
    2,
    "nft 'table ip n { chain out { type nat hook output priority -100; ip daddr 10.0.3.99 dnat to 10.0.3.1; }; }'",
  );
  assert.match(await finish(3, (await invite("witness"))(3)), /joined at 10.0.3.99.*agents learn/s);
  await until("the agent admits it", () => sh(2, "nft list ruleset").includes("ip saddr 10.0.3.99 return"));
  await until("the agent dials it", () => sh(2, "ss -tn state established").includes("10.0.3.99:7400"));
  await until("the agent remembers it", () =>
    JSON.stringify(fileOf("2/agent-data/members.json")).includes("10.0.3.99"),
  );

  const further = await invite("agent wiki --site b --address 10.0.2.50");
  refused(await further(1, " --despite-checks --interface c0").done, /lacks the key/);
  const second = further(2);
  await printed(second, /agent reload/);
  agent.child.kill();
  await agent.done;
  await obey(2, first);
  succeeded(await second.done);
  const { witnesses, groups } = fileOf("2/agent.yaml");
  assert.equal(witnesses["w-c"], "10.0.3.99:7400");
  assert.deepEqual(groups.shop.ports.allow, ["witnesses"]);
  assert.deepEqual(groups.wiki, { addresses: { address: "10.0.2.50/24", interface: "c0" } });
});

test("an agent that returns during an invitation for its name is not revoked by the withdrawal", {
  skip,
}, async (t) => {
  const { invite, obey, client } = await machines(t, "10.0.1.1");
  const isHeard = async (): Promise<boolean> =>
    (await client.status()).agents.some(({ agent, ageMs }) => agent === "b" && ageMs < 3000);
  const first = (await invite("agent shop --site b"))(2);
  const agent = await obey(2, first);
  succeeded(await first.done);
  agent.child.kill();
  await agent.done;
  await until("it is silent", async () => !(await isHeard()));
  const line = await invite("agent shop --replace b");
  const stranger = line(3, " --despite-checks");
  await printed(stranger, /Now run this/);
  stranger.child.kill();
  await stranger.done;
  await obey(2, first);
  await until("it is back", isHeard);
  line.command.interrupt();
  refused(await line.command.done, /an agent b is running.*access revoke agent\/b --older-than/s);
  assert.deepEqual((await client.listAccess()).revocations, []);
});

test("a standby refuses clients at once, while witnesses see it up and the primary keeps its connections", {
  skip,
}, async (t) => {
  const { net, folder, invite, obey, client } = await machines(t, "10.0.1.1");
  const node = (machine: number, script: string) =>
    net.spawn(machine, process.execPath, ["-e", script], { stdio: "ignore" });
  const echo = 'net.createServer((socket) => socket.on("error", () => {}).pipe(socket)).listen(80)';
  node(1, echo);
  node(2, "http.createServer((_, response) => response.end()).listen(8080)");
  const shop = async () => (await client.status()).groups[0] ?? assert.fail();
  const areUp = async (): Promise<boolean> => (await shop()).sites.every(({ verdict }) => verdict === "up");
  await until("both services run", areUp);
  const busy = node(
    3,
    'const socket = net.connect(80, "10.0.1.1").resume(); setInterval(() => socket.write("x"), 1)',
  );
  for (const [at, site] of ["a", "b"].entries()) {
    const joining = (await invite(`agent shop --site ${site}`))(at + 1);
    await obey(at + 1, joining);
    succeeded(await joining.done);
  }
  succeeded(
    await run(["enable", "shop", "--yes", "--despite-warnings", "-a", `${folder}/1/data/admin.sock`]),
  );
  const knock =
    'net.connect(8080, "10.0.2.1", process.exit).setTimeout(2000, process.exit).on("error", ({ code }) => console.log(code))';
  await until("b refuses", () => net.run(3, process.execPath, ["-e", knock]).includes("ECONNREFUSED"));
  await until("b could take over", async () => (await shop()).readiness?.to === "b" && (await areUp()));
  assert.equal(busy.exitCode, null);
});

test("a fenced database admits the other site, and a port that it is connected to stays open", {
  skip,
}, async (t) => {
  const { net, invite, obey, sh, fileOf } = await machines(t, "10.0.1.1");
  const node = (machine: number, script: string) =>
    net.spawn(machine, process.execPath, ["-e", script], { stdio: "ignore" });
  node(2, "for (const port of [8080, 5432, 8081, 25672]) net.createServer().listen(port)");
  await until("it listens", () => sh(2, "ss -ltn").includes(":25672"));
  node(1, 'net.connect(25672, "10.0.2.1")');
  await until("it replicates", () => sh(2, "ss -tn state established").includes(":25672"));
  const joining = (await invite("agent shop --site b --ports 5432,5060/udp --open 443/udp"))(2);
  await obey(2, joining);
  assert.match(succeeded(await joining.done), /replication is never blocked, 10.0.1.1 may always connect/);
  assert.deepEqual(fileOf("2/agent.yaml").groups.shop.ports, {
    tcp: [5432, 8080],
    udp: [5060],
    assumed: [80, 443, 8081],
    open: ["443/udp", 25672],
    allow: ["witnesses", "10.0.1.1"],
    refuse: "reset",
  });
});

test("a host whose kernel cannot reject still joins, and drops instead", { skip }, async (t) => {
  const { folder, invite, obey, sh, fileOf } = await machines(t, "10.0.1.1");
  const nft = sh(2, "command -v nft").trim();
  writeFileSync(`${folder}/nft`, `#!/bin/sh\nsed -u 's/reject/unsupported/g' | ${nft} "$@"\n`, {
    mode: 0o755,
  });
  const { PATH } = process.env;
  process.env["PATH"] = `${folder}:${PATH}`;
  t.after(() => Object.assign(process.env, { PATH }));
  const joining = (await invite("agent shop --site b"))(2);
  await obey(2, joining);
  assert.match(succeeded(await joining.done), /cannot reject/);
  assert.equal(fileOf("2/agent.yaml").groups.shop.ports.refuse, "drop");
});
