/** A planned move that serves nobody is no success, but its exit code stays. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { hasClientCheck, warnUnlessServed } from "../../src/cli/follow/refused-clients.js";
import { AdminClient } from "../../src/client/admin-client.js";
import { AdminError } from "../../src/client/error.js";
import { clientKey } from "../../src/core/model/status/clients.js";
import type { Cli } from "../../src/text/terminal.js";
import { MAIN } from "./command.js";
import { cluster } from "./simulated-cluster.js";

function withTtl(context: TestContext, ttlSeconds: number) {
  const shape = { ...SMALL_CLUSTER, agents: 1, client: true };
  const groups = documentOf(shape).groups.map((group) => ({
    ...group,
    route: group.route.map((route) => ({ ...route, ttlSeconds })),
  }));
  return cluster(context, shape, false, { groups });
}

test("a switchover does not wait out a long TTL", async (context) => {
  const { command } = await withTtl(context, 300);
  const { stderr } = await command("switchover shop --to b --wait");
  assert.match(stderr, /^DNS caches may lead clients to the old site for .*pointsman status shop$/m);
});

test("a switchover whose clients are served warns of nothing", async (context) => {
  const { command } = await withTtl(context, 2);
  const { exit, stderr } = await command("switchover shop --to b --wait");
  assert.equal(exit, 0);
  assert.doesNotMatch(stderr, /warning/);
});

test("a switchover after which the client check fails warns, and prints the way back", async (context) => {
  const { world, command } = await withTtl(context, 2);
  world.outside.set(clientKey("shop"), "refused");
  const { exit, stdout, stderr } = await command("switchover shop --to b --wait --json");
  assert.equal(exit, 0);
  assert.equal(JSON.parse(stdout).plan.to, "b");
  assert.match(
    stderr,
    /warning: clients .* at b: .*client check.*\nTo move it back: pointsman switchover shop --to a --wait/,
  );
});

test("a move is not taken for served if no witness answers afterwards", async (context) => {
  const { address, command, report } = await withTtl(context, 2);
  await command("switchover shop --to b --wait");
  const client = new AdminClient({ address });
  context.mock.method(client, "status", () =>
    Promise.reject(new AdminError("unreachable", "unreachable", "")),
  );
  const notes: string[] = [];
  const cli: Pick<Cli, "note"> = { note: (text) => notes.push(text) };
  await warnUnlessServed(client, report().group.plan ?? assert.fail(), 1000, cli as Cli);
  assert.deepEqual(notes, [
    "warning: no witness says whether clients are served. See `pointsman status shop`",
  ]);
});

test("a client check without a result is still waited for, and a group without one is not", () => {
  assert.ok(hasClientCheck({ check: "http https://www.example.com/" }));
  assert.ok(!hasClientCheck({ check: "gate, database writes, site checks" }));
});

async function withRefusingStandby(context: TestContext) {
  const lab = await withTtl(context, 2);
  lab.standby.setRefusing(true);
  assert.ok(lab.happens(() => lab.report().readiness?.state === "not_ready", 30_000));
  return lab;
}

/** Types the command at a terminal, and gives the answer to its question. */
async function typed(line: string, answer: string) {
  const child = spawn("script", ["-qec", `${process.execPath} ${MAIN} ${line} --timeout 1m`, "/dev/null"]);
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text;
    if (text.includes("[y/N]")) child.stdin.write(`${answer}\n`);
  });
  const [exit] = await once(child, "close");
  return { exit, output };
}

test("at a terminal, a move to a site that would refuse clients needs a yes", async (context) => {
  const { address, report } = await withRefusingStandby(context);
  for (const line of ["switchover shop --to b", "drill shop"]) {
    const { exit, output } = await typed(`${line} -a ${address}`, "n");
    assert.notEqual(exit, 0);
    assert.match(output, /warning: .*port 80 is local.*Move anyway\?.*nothing was moved/s);
    assert.equal(report().group.plan?.kind, "initial");
  }
  const { exit, output } = await typed(`switchover shop --to b --wait -a ${address}`, "y");
  assert.equal(exit, 0, output);
  assert.equal(report().group.ticket.site, "b");
});

test("a script's drill goes ahead beside a known obstacle, but is not called a success", async (context) => {
  const { command } = await withRefusingStandby(context);
  const { exit, stdout, stderr } = await command("drill shop");
  assert.equal(exit, 0, stderr);
  assert.match(stderr, /warning: .*port 80 is local/);
  assert.match(stdout, /The drill ended, but a failover may fail.*port 80 is local/s);
  assert.doesNotMatch(stdout, /succeeded/);
});
