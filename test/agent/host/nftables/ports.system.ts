/**
 * The fence around a site that serves under its own addresses: real servers on one host, clients on two others.
 */
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";
import { scratchDirectory } from "../../../support/directories.js";
import { skipWithoutNetns } from "../../../support/netns.js";
import { Segment } from "../../../support/segment.js";
import { until } from "../../../support/until.js";
import { THIS } from "../../../upgrade/packages.js";
import { groupResources, HostProcess } from "../fixture.js";

const skip = skipWithoutNetns();
const LONG_MS = 600_000;
/** Echoes on 8080 and 8081 of TCP and on 5353 of UDP. */
const SERVER = `
  const { createServer } = require("node:net");
  for (const port of [8080, 8081]) createServer((s) => { s.on("error", () => {}); s.pipe(s); }).listen(port, "::");
  const udp = require("node:dgram").createSocket("udp4");
  udp.on("message", (text, from) => udp.send(text, from.port, from.address)).bind(5353, () => console.log("ready"));`;

let segment: Segment;
before(async () => {
  if (skip !== false) return;
  segment = Segment.create(3);
  const server = segment.spawn(1, process.execPath, ["-e", SERVER], { stdio: ["ignore", "pipe", "inherit"] });
  await new Promise((resolve) => server.stdout?.once("data", resolve));
});
after(() => segment?.destroy());

interface Port {
  readonly port: number;
  readonly host?: string;
  readonly protocol?: "tcp" | "udp";
}

const FENCED: readonly Port[] = [
  { port: 8080 },
  { port: 8080, host: "fd77::1" },
  { port: 5353, protocol: "udp" },
];

/**
 * What comes of one connection or one datagram to each: "ok", an error's code, or "silence". `patienceMs`: short when
 * no answer is the answer, else as long as a busy machine may need.
 */
function knock(from: number, ports: readonly Port[], patienceMs = 25_000): string[] {
  const asked = ports.map((port) => ({ host: segment.address(1), protocol: "tcp", ...port }));
  const script = `
    const knock = ({ host, port, protocol }) => new Promise((end) => {
      setTimeout(end, ${patienceMs}, "silence");
      if (protocol === "tcp") {
        const socket = require("node:net").connect(port, host, () => socket.write("x"));
        socket.on("data", () => end("ok")).on("error", (error) => end(error.code));
      } else {
        const socket = require("node:dgram").createSocket("udp4");
        socket.on("message", () => end("ok")).on("error", (error) => end(error.code));
        socket.connect(port, host, () => socket.send("x"));
      }
    });
    Promise.all(${JSON.stringify(asked)}.map(knock)).then((words) => {
      console.log(words.join(" "));
      process.exit();
    });`;
  return segment.run(from, process.execPath, ["-e", script]).trim().split(" ");
}

/** A connection that sends a letter every 50 ms, and says "ok" once and how it ended. */
function talker(from: number, port: number): { readonly said: string[]; readonly process: ChildProcess } {
  const script = `
    const socket = require("node:net").connect(${port}, "${segment.address(1)}");
    socket.on("error", (error) => { console.log(error.code); process.exit(); });
    socket.once("data", () => console.log("ok"));
    setInterval(() => socket.write("x"), 50);`;
  const child = segment.spawn(from, process.execPath, ["-e", script], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const said: string[] = [];
  if (child.stdout !== null) createInterface({ input: child.stdout }).on("line", (line) => said.push(line));
  return { said, process: child };
}

async function begin(
  t: { after(end: () => void): void },
  refuse: "drop" | "reset",
  tools = "",
): Promise<HostProcess> {
  const ports = {
    ports: [
      { protocol: "tcp", from: 8080, to: 8080 },
      { protocol: "udp", from: 5300, to: 5399 },
    ],
    allow: [segment.address(3)],
    refuse,
  } as const;
  const agent = new HostProcess(segment, 1, { groups: [groupResources({ ports })] }, tools);
  t.after(() => {
    agent.process.kill("SIGKILL");
    segment.run(1, "nft", ["flush", "ruleset"]);
  });
  await agent.call("start");
  return agent;
}

test("a site without a ticket answers nobody but those who are always allowed, and on no other port less than before", {
  skip,
}, async (t) => {
  const agent = await begin(t, "drop");
  assert.deepEqual(knock(2, FENCED, 1500), ["silence", "silence", "silence"]);
  assert.deepEqual(knock(2, [{ port: 8081 }]), ["ok"], "a port that is not fenced");
  assert.deepEqual(knock(3, [{ port: 8080 }]), ["ok"], "a witness that probes");
  assert.deepEqual(knock(1, [{ port: 8080, host: "127.0.0.1" }]), ["ok"], "the host itself");
  await agent.serve({ forMs: LONG_MS });
  assert.deepEqual(knock(2, FENCED), ["ok", "ok", "ok"]);
});

test("with `reset` a connection that is open at the lease's end is cut, with no process alive, and new ones are refused", {
  skip,
}, async (t) => {
  const agent = await begin(t, "reset");
  await agent.serve({ slot: 0, forMs: LONG_MS });
  const { said } = talker(2, 8080);
  await until("the connection is used", () => said.includes("ok"));
  await agent.serve({ slot: 1, forMs: 500, fresh: false });
  agent.process.kill("SIGKILL");
  await until("it is cut", () => said.includes("ECONNRESET"));
  assert.deepEqual(knock(2, FENCED), ["ECONNREFUSED", "ECONNREFUSED", "ECONNREFUSED"]);
  assert.deepEqual(knock(3, [{ port: 8080 }]), ["ok"]);
});

test("a port that is translated before it reaches its service, as containers publish theirs, is fenced too", {
  skip,
}, async (t) => {
  // 8080 leads to the service on 8081, which nobody fences.
  const published =
    "table ip nat { chain p { type nat hook prerouting priority -100; tcp dport 8080 redirect to 8081; }; }";
  const agent = await begin(t, "reset");
  segment.run(1, "nft", ["-f", "-"], published);
  assert.deepEqual(knock(2, [{ port: 8080 }]), ["ECONNREFUSED"]);
  await agent.serve({ forMs: LONG_MS });
  assert.deepEqual(knock(2, [{ port: 8080 }]), ["ok"]);
});

test("a kernel without `fib` fences too, from the boot to the agent's stop", { skip }, async (t) => {
  const tools = scratchDirectory(t, "no-fib");
  const script = `#!/bin/bash\nPATH=${process.env["PATH"]}\nexec nft "$@" < <(sed -u 's/fib /missing /g')\n`;
  writeFileSync(join(tools, "nft"), script, { mode: 0o755 });
  const file = join(tools, "agent.yaml");
  const agentFile = { cluster: "acme", site: "a", agent: "host-1", witnesses: { w: "127.0.0.1:7400" } };
  writeFileSync(
    file,
    JSON.stringify({ ...agentFile, groups: { web: { ports: { tcp: 8080, refuse: "reset" } } } }),
  );
  const command = [process.execPath, join(THIS, "dist/src/cli/main.js"), "agent", "fence", "--lay"];
  segment.run(1, "env", [`PATH=${tools}`, ...command, "--config", file]);
  assert.deepEqual(knock(2, [{ port: 8080 }]), ["ECONNREFUSED"]);

  const agent = await begin(t, "reset", tools);
  assert.ok(agent.problems.some(({ message }) => message.includes("only forwards")));
  assert.deepEqual(knock(2, FENCED), ["ECONNREFUSED", "ECONNREFUSED", "ECONNREFUSED"]);
  await agent.serve({ forMs: LONG_MS });
  assert.deepEqual(knock(2, FENCED), ["ok", "ok", "ok"]);
  await agent.call("stop");
  assert.deepEqual(knock(2, [{ port: 8080 }, { port: 8081 }]), ["ECONNREFUSED", "ok"]);
  assert.doesNotMatch(segment.run(1, "nft", ["list", "ruleset"]), /fib/);
});

test("a fence outlives its agent, shut: a site whose agent was stopped has no ticket", {
  skip,
}, async (t) => {
  const agent = await begin(t, "reset");
  await agent.serve({ forMs: LONG_MS });
  await agent.call("stop");
  assert.deepEqual(knock(2, [{ port: 8080 }]), ["ECONNREFUSED"]);
  assert.deepEqual(knock(3, [{ port: 8080 }]), ["ok"]);
});

test("with `reset` a standby still replicates from the same port of another host", { skip }, async (t) => {
  await begin(t, "reset");
  const primary = segment.spawn(2, process.execPath, ["-e", SERVER], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.after(() => primary.kill());
  await new Promise((resolve) => primary.stdout?.once("data", resolve));
  assert.deepEqual(knock(1, [{ port: 8080, host: segment.address(2) }]), ["ok"]);
});
