/** `pointsman agent` as a process on a host of its own: how it begins, how it ends, and that there is one of a name. */
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { skipWithoutNetns } from "../support/netns.js";
import { Segment } from "../support/segment.js";
import { until } from "../support/until.js";
import { MAIN } from "./command.js";

interface Started {
  readonly child: ChildProcess;
  readonly output: () => string;
  readonly exit: Promise<number | null>;
}

/** One host, and a file for an agent that has no witness to talk to. */
function stage(
  t: TestContext,
  group = "{ addresses: { address: 10.77.0.50/24, interface: eth0 } }",
): { segment: Segment; start: (...words: string[]) => Started } {
  const segment = Segment.create(1);
  const directory = temporaryDirectory("agent");
  t.after(() => {
    segment.destroy();
    removeDirectory(directory);
  });
  const file = join(directory, "agent.yaml");
  const identity = `cluster: acme\nsite: a\ndata: ${join(directory, "data")}\n`;
  writeFileSync(file, `${identity}witnesses: { w-a: "10.77.0.9:7400" }\ngroups: { shop: ${group} }\n`);
  const start = (...words: string[]): Started => {
    const child = segment.spawn(1, process.execPath, [MAIN, "agent", ...words, "--config", file], {
      stdio: ["ignore", "pipe", "pipe"],
    });
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream?.setEncoding("utf8").on("data", (text: string) => {
        output += text;
      });
    const exit = once(child, "close").then(([code]) => code as number | null);
    return { child, output: () => output, exit };
  };
  return { segment, start };
}

test("an agent that is asked to stop leaves nothing behind, and no second one runs beside it", {
  skip: skipWithoutNetns(),
}, async (t) => {
  const { segment, start } = stage(t);
  const first = start();
  await until("the agent has begun", () => first.output().includes("started"));
  assert.match(segment.run(1, "nft", ["list", "tables"]), /pointsman-acme-a/);
  const second = start();
  assert.equal(await second.exit, 69);
  assert.match(second.output(), /agent_running/);
  first.child.kill("SIGTERM");
  assert.equal(await first.exit, 0, first.output());
  assert.match(first.output(), /all gates are shut/);
  assert.equal(segment.run(1, "nft", ["list", "tables"]).trim(), "");
});

test("agent check names what is missing, and changes nothing on the host", {
  skip: skipWithoutNetns(),
}, async (t) => {
  const { segment, start } = stage(t);
  execFileSync("ip", ["-n", segment.namespace(1), "link", "del", "eth0"]);
  const check = start("check");
  assert.equal(await check.exit, 69, check.output());
  assert.match(check.output(), /interface eth0 +FAILS +there is no such interface/);
  assert.match(check.output(), /witness w-a +FAILS/);
  assert.match(check.output(), /nftables +(ok|warning)/);
  assert.equal(segment.run(1, "nft", ["list", "tables"]).trim(), "");
});

test("after a restart of the host the gate can be laid shut before any agent runs, and never disturbs one that does", {
  skip: skipWithoutNetns(),
}, async (t) => {
  const { segment, start } = stage(t);
  const rules = (): string => segment.run(1, "nft", ["list", "table", "inet", "pointsman-acme-a"]);
  const lay = start("fence", "--lay");
  assert.equal(await lay.exit, 0, lay.output());
  assert.match(rules(), /chain gate-shop \{\s+drop\s+\}/);
  const first = rules();
  const agent = start();
  await until("the agent has begun", () => agent.output().includes("started"));
  // Each run of an agent lays the gate anew, with a mark of its own.
  await until("the gate is the agent's own", () => rules() !== first);
  // It then shuts each group's gate, which changes the mark once more. A new table would change it each time.
  await until("a late --lay leaves the agent's gate as it is", async () => {
    const laid = rules();
    const late = start("fence", "--lay");
    assert.equal(await late.exit, 0, late.output());
    assert.match(late.output(), /already exists/);
    return rules() === laid;
  });
});

test("a file that was accepted once starts its agent with a warning, and agent check refuses it", {
  skip: skipWithoutNetns(),
}, async (t) => {
  const { segment, start } = stage(t, '{ ports: { tcp: [8000-8099, 8050], allow: "fe80::1%eth0" } }');
  const check = start("check");
  assert.equal(await check.exit, 78, check.output());
  assert.match(check.output(), /error .*allow.*names an interface/);
  const fence = start("fence", "--check");
  assert.equal(await fence.exit, 0, fence.output());
  assert.match(fence.output(), /warning .*names an interface/);
  const agent = start();
  await until("the agent has begun", () => agent.output().includes("started"));
  assert.match(agent.output(), /"level":"warn".*names an interface/);
  assert.match(
    segment.run(1, "nft", ["list", "table", "inet", "pointsman-acme-a"]),
    /tcp dport 8000-8099 jump/,
  );
});
