/** The drain of a planned move in a real kernel: a server on one host, a client on a second, a witness on a third. */
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { after, before, type TestContext, test } from "node:test";
import type { GroupResources } from "../../../../src/config/host-config.js";
import { skipWithoutNetns } from "../../../support/netns.js";
import { Segment } from "../../../support/segment.js";
import { until } from "../../../support/until.js";
import { groupResources, HostProcess } from "../fixture.js";

const skip = skipWithoutNetns();
const LONG_MS = 600_000;
const [CLIENT, WITNESS] = [2, 3];
const [WEB, DATABASE] = [8080, 5432];
const SERVER = `
  const { createServer } = require("node:net");
  const echo = () => createServer((s) => { s.on("error", () => {}); s.pipe(s); });
  echo().listen(${WEB}, "::", () => echo().listen(${DATABASE}, "::", () => console.log("ready")));`;

let segment: Segment;
before(async () => {
  if (skip !== false) return;
  segment = Segment.create(3);
  const server = segment.spawn(1, process.execPath, ["-e", SERVER], { stdio: ["ignore", "pipe", "inherit"] });
  await new Promise((resolve) => server.stdout?.once("data", resolve));
});
after(() => segment?.destroy());

/** A connection that has one exchange, and then stays silent until `end`. */
function connect(t: TestContext, from: number, host: string, port = WEB) {
  const script = `
    const socket = require("node:net").connect(${port}, "${host}", () => socket.write("x"));
    socket.on("data", () => console.log("ok")).on("error", (error) => console.log(error.code));
    process.stdin.on("data", () => socket.end());`;
  const child = segment.spawn(from, process.execPath, ["-e", script], { stdio: ["pipe", "pipe", "inherit"] });
  t.after(() => child.kill("SIGKILL"));
  const said: string[] = [];
  createInterface({ input: child.stdout ?? assert.fail() }).on("line", (line) => said.push(line));
  const says = (word: string) => until(`the client says ${word}`, () => said.includes(word));
  return { said, says, end: () => child.stdin?.write("\n") };
}

/** The client has sent its first packet twice, and got no answer. */
function untilHeldBack(): Promise<unknown> {
  const listing = () => segment.run(CLIENT, "ss", ["-Htni", "state", "syn-sent"]);
  return until("the client tries again", () => /\bretrans:/.test(listing()));
}

async function serving(t: TestContext, resources: Partial<GroupResources>): Promise<HostProcess> {
  const database = { hosts: { "site-1": `${segment.address(1)}:${DATABASE}` } } as never;
  const agent = new HostProcess(segment, 1, { groups: [groupResources({ ...resources, database })] });
  t.after(async () => {
    await agent.call("stop");
    agent.process.kill("SIGKILL");
    segment.run(1, "nft", ["flush", "ruleset"]);
    for (const host of [1, CLIENT]) segment.run(host, "ss", ["--kill", "-t", "state", "connected"]);
  });
  await agent.call("start");
  await agent.call("witnesses", { addresses: [segment.address(WITNESS), `fd77::${WITNESS}`] });
  await agent.serve({ forMs: LONG_MS });
  return agent;
}

const at = (address: string, prefix: number) => ({ addresses: [{ address, prefix, interface: "eth0" }] });
const fenced = (allow: readonly string[] = []) =>
  ({ ports: { ports: [{ protocol: "tcp", from: 5000, to: 9000 }], allow, refuse: "drop" } }) as const;

for (const [name, hostOf, resourcesOf] of [
  ["an IPv4 address", () => segment.address(100), () => at(segment.address(100), 24)],
  ["an IPv6 address", () => "fd77::100", () => at("fd77::100", 64)],
  ["fenced ports", () => segment.address(1), () => fenced()],
] as const) {
  test(`${name}: the wait ends with the last client's connection, and new clients get in afterwards`, {
    skip,
  }, async (t) => {
    const [host, agent] = [hostOf(), await serving(t, resourcesOf())];
    const running = connect(t, CLIENT, host);
    await running.says("ok");
    await agent.call("holdBack", { forMs: LONG_MS });
    const spared = [connect(t, WITNESS, host), connect(t, 1, host), connect(t, CLIENT, host, DATABASE)];
    for (const one of spared) await one.says("ok");
    const late = connect(t, CLIENT, host);
    await untilHeldBack();
    assert.equal(
      await agent.call("awaitRequests", { forMs: 300 }),
      "connections were still open after 300 ms",
    );
    const waited = agent.call("awaitRequests", { forMs: LONG_MS });
    running.end();
    assert.match(String(await waited), /^its connections ended after/);
    assert.deepEqual(late.said, []);
    await agent.call("holdBack", { forMs: 0 });
    await late.says("ok");
    assert.doesNotMatch(segment.run(1, "nft", ["list", "ruleset"]), /drain/);
    assert.deepEqual(agent.problems, []);
  });

  test(`${name}: a silent connection is reset when the group leaves`, { skip }, async (t) => {
    const [host, agent] = [hostOf(), await serving(t, resourcesOf())];
    const left = [connect(t, CLIENT, host), connect(t, CLIENT, host, DATABASE)];
    for (const one of left) await one.says("ok");
    assert.equal(await agent.call("close", { isFinal: true }), null);
    for (const one of left) await one.says("ECONNRESET");
    await agent.call("idle");
    await agent.serve({ forMs: LONG_MS });
    await connect(t, CLIENT, host).says("ok");
    assert.deepEqual(agent.problems, []);
  });
}

test("clients get in again by themselves when the agent has died", { skip }, async (t) => {
  const agent = await serving(t, fenced());
  await agent.call("holdBack", { forMs: 3000 });
  agent.process.kill("SIGSTOP");
  try {
    await connect(t, CLIENT, segment.address(1)).says("ok");
  } finally {
    agent.process.kill("SIGCONT");
  }
});

test("holding back admits nobody whom the gate shuts out", { skip }, async (t) => {
  const agent = await serving(t, fenced());
  await agent.call("close");
  await agent.call("holdBack", { forMs: LONG_MS });
  const client = connect(t, CLIENT, segment.address(1), DATABASE);
  await untilHeldBack();
  assert.deepEqual(client.said, []);
});

test("`ports.allow` is neither held back, nor waited for, nor reset", { skip }, async (t) => {
  const agent = await serving(t, fenced([`${segment.address(CLIENT)}/32`, "fd77:1::/64"]));
  await agent.call("holdBack", { forMs: LONG_MS });
  await connect(t, CLIENT, segment.address(1)).says("ok");
  assert.match(String(await agent.call("awaitRequests", { forMs: LONG_MS })), /^its connections ended/);
  await agent.call("close", { isFinal: true });
  await agent.call("idle");
  assert.match(segment.run(1, "ss", ["-Htn", "state", "established"]), new RegExp(`:${WEB} `));
  assert.deepEqual(agent.problems, []);
});

test("a gate that shuts only for a while resets nothing", { skip }, async (t) => {
  const agent = await serving(t, fenced());
  await connect(t, CLIENT, segment.address(1)).says("ok");
  await agent.call("close");
  await agent.call("idle");
  assert.match(segment.run(1, "ss", ["-Htn", "state", "established"]), new RegExp(`:${WEB} `));
});

test("behind NAT, where connections cannot be seen, the wait takes its whole limit", { skip }, async (t) => {
  const agent = await serving(t, at(segment.address(100), 24));
  const nat =
    "table ip docker { chain p { type nat hook prerouting priority -100; tcp dport 81 dnat to 172.17.0.2:80; }; }";
  segment.run(1, "nft", ["-f", "-"], nat);
  assert.match(String(await agent.call("awaitRequests", { forMs: 5000 })), /^waited 5000 ms .*NAT/);
});
